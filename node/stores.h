// node/stores.h — the data folder of a node.
//
// Model: DATA/log is the truth, DATA/map what follows from it. `InitStores` begins a cluster: each of its members does it
//   once, with equal members; `InitNewcomer` begins one that is to come to a cluster that is there. An empty folder is never begun otherwise: it could be the wiped disk of a node that has voted.
// Errors: FailedPrecondition for a folder that is empty, or has data where none may be; DataLoss for damage; all name the path.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "node/damage_proof.h"
#include "node/restored_mark.h"
#include "node/set_aside.h"
#include "node/settings.h"
#include "storage/recovery/recovery.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/gap_cache.h"
#include "storage/state/rocks_store.h"

namespace quorate {

struct Stores {
  std::shared_ptr<LogReadFaults> log_faults = std::make_shared<LogReadFaults>();
  std::unique_ptr<Kv> log_kv;
  std::unique_ptr<RocksStore> map_disk;
  std::unique_ptr<BufferedKv> map_kv;  // over `map_disk`
  std::unique_ptr<GapCache> map_gaps;  // over `map_kv`
  std::unique_ptr<MapStore> map;
  std::optional<RecoveredNode> node;
  SizeLimits version1_sizes;
  absl::Status log_damage;  // that opening the log has skipped
  absl::Status map_damage;  // for which the state store was set aside
  std::string map_set_aside_as;
  SetAsideReport set_aside;
  RestoredMark restored;
};

absl::Status InitStores(const Settings& settings);
// For a cluster that is there: it begins once a member asks it in.
absl::Status InitNewcomer(const Settings& settings);
// Refuses a directory that is empty, is an old copy, or has files of another node. No wrong read can feign these.
absl::Status CheckDataDirectory(const Settings& settings);
// Damaged files are refused and stay as they are: the log until its damage is proven, the state store until it is likely.
// A state store that cannot be opened, or does not fit the log, is set aside and replaced with an empty one if every
// namespace has another voter, or is whole despite the damage. Otherwise it is refused and stays as it is. After a read error, opening is first repeated for
// 32 election timeouts, or for ever if the store may not be set aside. `wait` is called between the attempts, and returns
// false to end them. Lost states are taken back from a store that was set aside, as far as it can be read.
absl::StatusOr<Stores> OpenStores(const Settings& settings, Damage damage,
                                  const std::function<bool(const absl::Status&)>& wait);
// Gives the row cache what the indexes of the state store leave of `cache_mb`. They change with its files.
void ShareCacheWithIndexes(const Settings& settings, Stores& stores);
// This data has forgotten promises: it is not to be opened again.
void RefuseFromNowOn(const Settings& settings);
absl::Status CheckNotRefused(const std::string& data);

// The map of a data folder, whose files are only read: what is written to it stays in memory.
struct UntouchedMap {
  std::unique_ptr<Kv> files;
  std::unique_ptr<Kv> kv;  // over them
};
absl::StatusOr<UntouchedMap> OpenUntouchedMap(const std::string& data);

}  // namespace quorate
