// node/set_aside.h — reads the state stores that were set aside, and takes lost states back from them.
//
// Model: neither an I/O error nor a bad checksum proves that a file has changed, and a bad block may have held no row of a
//   state whose keys it spans. So such stores are read again, past the page cache and past what is still damaged. A state
//   that is whole there is taken back when the node starts (storage/recovery/take_back.h).
// Threads: any; nothing is shared.
#pragma once
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "node/settings.h"
#include "storage/recovery/recovery.h"
#include "storage/state/rocks_store.h"

namespace quorate {

// A state store without its damaged parts (storage/state/rocks_lenient.h). What is written to it stays in memory.
struct LenientMap {
  // If the identity row is lost, `identity` is assumed: the rows of another node would fail their checksums.
  static absl::StatusOr<LenientMap> Open(const std::string& directory, const Identity& identity);

  std::unique_ptr<Kv> files;
  std::unique_ptr<Kv> buffer;  // over `files`
  MapStore map;
};

struct SetAsideState {
  std::string directory;
  MapSpace space;
  std::string meta_row;  // empty: none could be read
  friend auto operator<=>(const SetAsideState&, const SetAsideState&) = default;
};

struct SetAsideReport {
  std::vector<GroupId> taken_back;
  std::set<SetAsideState> examined;  // another start would gain nothing from these
  absl::Status damage;               // the first that was skipped
};
// `disk` is the store under `map`. Errors: theirs.
absl::StatusOr<SetAsideReport> TakeBackSetAside(const Settings& settings, const LogStore& log,
                                                MapStore& map, const RocksStore& disk);

struct WantedState {
  MapSpace space;
  Index log_start;  // an older state is of no use
};
struct SetAsideProbe {
  std::vector<MapSpace> available;
  absl::Status obstacle;  // an I/O error, or a lack of disk space
};
// Looks for states that a restart may take back.
SetAsideProbe ProbeSetAside(const Settings& settings, std::span<const WantedState> wanted,
                            const std::set<SetAsideState>& examined);

}  // namespace quorate
