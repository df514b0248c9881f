// storage/recovery/recovery.h — what a node is made of again after its process is gone.
//
// Model: the log store says what was promised, the map what of it is applied. A map may be behind the log (it is
//   replayed), never ahead of it. One that is behind the log's start is lost (`IsStateLost`): the node starts
//   only if another voter can send it a snapshot. So is one that is too damaged to open, and the same holds for
//   unreadable log entries. Spaces of other generations are left
//   over from a transfer or a switch: they go.
// Invariants: a pure function of the two images; doing it again, or after a crash in its middle, gives the same result.
// Errors: DataLoss when the images cannot be what this node wrote; FailedPrecondition for somebody else's.
#pragma once
#include "absl/status/statusor.h"
#include "engine/options.h"
#include "storage/log/log_store.h"
#include "storage/state/map_store.h"

namespace quorate {

// A cluster begins: writes identity, system group and namespace 0 to an empty log store, synced. `members` and
// `identity.cluster` must be equal on every node. Refused (FailedPrecondition) on a store that is not empty.
absl::Status Bootstrap(Kv& log, const Identity& identity, const Configuration& members);

// A node that was asked into a cluster that there is (`ChangeMembers`): writes its identity, and is told the rest by the others.
// Its number was never a member's. Refused as above.
absl::Status BootstrapNewcomer(Kv& log, const Identity& identity);

enum class LostState : std::uint8_t { kRefuse, kRebuildFromPeers };
// What both stores hold, if they fit each other. Changes nothing.
absl::StatusOr<Recovered> ReadNode(const LogStore& log, MapStore& map, const KvLimits& limits,
                                   LostState lost = LostState::kRefuse);
// The same for one namespace, but with `kRebuildFromPeers` it needs no other voter. It fills in what `map` holds.
absl::Status ReadGroupState(MapStore& map, RecoveredGroup& group, const KvLimits& limits,
                            LostState lost);

struct RecoveredNode {
  LogStore log;
  Recovered recovered;
};
// `log` and `map` must outlive the result.
absl::StatusOr<RecoveredNode> RecoverNode(Kv& log, MapStore& map, const Identity& expected,
                                          const KvLimits& limits);
// The same of a log that is open.
absl::StatusOr<RecoveredNode> RecoverNode(LogStore store, MapStore& map, const KvLimits& limits);
// For a node whose data directory is a copy, as are those of all other members.
void MarkGroupsRestored(Recovered& recovered, MapStore& map, const KvLimits& limits);

}  // namespace quorate
