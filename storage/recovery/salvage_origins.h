// storage/recovery/salvage_origins.h — merges the eventual writes that any survivor holds into a salvaged state.
//
// Model: an origin's entries come from the logs. Where no log has them any more, that origin's rows in a state that has
//   merged them stand in. Rows that the salvaged state has seen before are left out, because it may have collected their
//   tombstones since.
// Errors: the stores'.
#pragma once
#include <span>
#include <vector>

#include "storage/recovery/salvage_log.h"
#include "storage/recovery/salvage_state.h"

namespace quorate {

class OriginMerge {
 public:
  // All must outlive it. Requires: the state is in an eventual era.
  OriginMerge(SalvagedState& state, const MergedLog& log, std::span<const StateCopy> copies,
              const KvLimits& limits)
      : state_(state), log_(log), copies_(copies), limits_(limits), era_(state.meta.mode.era) {}

  // All entries of the era that a survivor knows of.
  VersionVector Known() const;
  // Afterwards the state's vector covers `target`, and its losses list the entries that were not found.
  absl::Status MergeTo(const VersionVector& target);
  // Merges all branches of the logs that have forked.
  absl::Status MergeForks();

 private:
  absl::Status MergeNext(OriginAt target);
  absl::Status BridgeGap(OriginAt last);
  absl::Status MergeBranches(WriterId origin);
  absl::Status MergeEntry(WriterId origin, const OriginEntry& entry);
  // The rows that `origin` has changed after this time.
  absl::Status MergeRows(const StateCopy& copy, WriterId origin, Stamp after);
  // Tombstones may have been collected up to here.
  Stamp collected() const;

  SalvagedState& state_;
  const MergedLog& log_;
  std::span<const StateCopy> copies_;
  const KvLimits& limits_;
  const std::uint32_t era_;
};

}  // namespace quorate
