// storage/recovery/salvage_source.h — finds the copies of a namespace's state in the survivors' state stores.
//
// Model: each store is scanned once. What is unreadable is then hidden, so later reads succeed, and `lost` says where it was.
// Errors: the stores', except DataLoss.
#pragma once
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "engine/rows/meta.h"
#include "engine/rows/row_version.h"
#include "storage/recovery/salvage.h"
#include "storage/state/lost_ranges.h"
#include "storage/state/map_store.h"

namespace quorate {

// A state store whose changes stay in memory, on top of one that is only read.
struct OverlaidStore {
  // `base` must outlive the result. nullptr: an empty store.
  static absl::StatusOr<OverlaidStore> Open(const Kv* base, const Identity& identity);

  Identity identity;
  std::unique_ptr<Kv> base;
  std::unique_ptr<Kv> kv;
  MapStore map;
  LostRanges lost = {};
};

struct StateCopy {
  const OverlaidStore* store = nullptr;  // nullptr: the empty state of a new namespace
  MapSpace space;
  // Unless `has_meta`, its positions are lower bounds, and its digests and counts are meaningless.
  KvMeta meta = {};
  bool has_meta = false;
  bool is_intact = false;     // it matches its meta row
  bool may_be_stale = false;  // rows may be old or missing also outside the lost ranges
  bool is_lenient = false;    // read by skipping bad blocks, which may have hidden a later state
  bool is_auxiliary = false;  // it only supplies rows to the strict reading of its store
  Version newest = {};        // unless `has_meta`: of the row of its store that was changed last
};

// Each era has the other mode than the one before.
void AdvanceEra(ModeState& mode, std::uint32_t era);
// Of the row that was changed last.
absl::StatusOr<Version> NewestVersionIn(const StateCopy& copy);

class StateSources {
 public:
  // `survivor` must outlive this object.
  absl::Status Add(const Survivor& survivor);
  // By position, and of equal ones the intact last. The first is the empty state.
  absl::StatusOr<std::vector<StateCopy>> CopiesOf(GroupId group, const ModeState& birth);

 private:
  struct Source {
    const Survivor* survivor;
    bool is_set_aside;
    std::optional<OverlaidStore> strict = {};
    std::optional<OverlaidStore> lenient = {};  // only if `strict` is absent or damaged
    std::vector<MapSpace> spaces = {};
  };

  static absl::Status AddCopies(Source& source, const RecoveredGroup& log,
                                std::vector<StateCopy>& copies);

  std::deque<Source> sources_;
};

}  // namespace quorate
