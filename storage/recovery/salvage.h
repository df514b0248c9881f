// storage/recovery/salvage.h — makes a one-member cluster of all that the stores of several stopped nodes still hold.
//
// Model: for the catalogue and each namespace, the survivors' logs are read as one (salvage_log.h), and replayed on the latest
//   intact state (salvage_replay.h). Where the logs have a gap, a later damaged state is repaired and takes over
//   (salvage_state.h). The new node gets the resulting states, and empty logs in which it is the only voter.
// Invariants: the survivors' stores are never written. Their order does not matter. The new log is written last, so an
//   unfinished result is refused by the node.
// Memory: for one namespace at a time, the rows that its replay and repair change.
// Errors: InvalidArgument for survivors that do not belong together, or a wrong new identity; DataLoss if the metadata or the
//   catalogue of a log is unreadable; FailedPrecondition for a target that is not empty; the stores'.
#pragma once
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "engine/options.h"
#include "storage/recovery/alone.h"

namespace quorate {

// Two ways to read one state store. Either is nullptr if the store does not open in that way.
struct SurvivingStore {
  const Kv* strict = nullptr;   // a read fails if a bad block may hold a newer row
  const Kv* lenient = nullptr;  // reads skip bad blocks, so rows may be stale or missing
  bool is_set_aside = false;
};

struct Survivor {
  std::string name;  // unique; for messages
  const Kv* log = nullptr;
  Recovered node;  // as `ReadLogImage` finds it in `log`
  std::vector<SurvivingStore> stores;
};

struct SalvageReport {
  std::vector<std::string> losses;  // each begins with its namespace, or the catalogue
  NodeSet
      absent;  // members that are no survivors, if they can have acknowledged writes without those
  friend bool operator==(const SalvageReport&, const SalvageReport&) = default;
};

// OK if all are of one cluster, and `identity` is that of one of them in another cluster.
absl::Status CheckSurvivors(const std::vector<Survivor>& survivors, const Identity& identity);

absl::StatusOr<SalvageReport> SalvageCluster(std::vector<Survivor> survivors,
                                             const KvLimits& limits, NodeStores to,
                                             const Identity& identity);

}  // namespace quorate
