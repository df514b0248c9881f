#include "engine/eventual/divergence.h"

#include <cstddef>
#include <optional>
#include <vector>

namespace quorate {
namespace {

struct ReplicaRows {
  NodeId node;
  NodeId rows_of;
  Digest digest;
};

// Whether more than half of the members are witnesses of this digest.
bool HasMajorityOfWitnesses(const std::vector<ReplicaRows>& replicas, Digest digest,
                            std::size_t members) {
  NodeSet witnesses;
  for (const ReplicaRows& one : replicas) {
    if (one.digest == digest) Insert(witnesses, one.rows_of == NodeId() ? one.node : one.rows_of);
  }
  return 2 * witnesses.size() > members;
}

// Requires: the replicas hold the same entries, and this node is the first.
NodeSet OutvotedReplicas(const std::vector<ReplicaRows>& replicas, std::size_t members) {
  Digest right = replicas.front().digest;
  for (const ReplicaRows& one : replicas) {
    if (HasMajorityOfWitnesses(replicas, one.digest, members)) right = one.digest;
  }
  NodeSet outvoted;
  for (const ReplicaRows& one : replicas) {
    if (one.digest != right) Insert(outvoted, one.node);
  }
  return outvoted;
}

// This node, and the peers whose last digest was of the same entries. Empty while this node is merging.
std::vector<ReplicaRows> ComparableReplicas(const EraCore& core, NodeId rows_of) {
  const std::optional<Digest>& rows = core.state.rows();
  if (!IsSettled(core)) return {};
  std::vector<ReplicaRows> replicas{{core.self, rows_of, *rows}};
  for (const PeerReport& peer : core.reports.peers()) {
    const EraHave& report = peer.last_settled;
    if (report.still && report.have == core.logs.have() && report.applied == core.state.applied())
      replicas.push_back({peer.node, report.rows_of, report.rows});
  }
  return replicas;
}

}  // namespace

RowsVerdict JudgeOwnRows(const EraContext& context, const EraCore& core, const EraHave& report) {
  const std::optional<Digest>& rows = core.state.rows();
  if (!rows || core.state.has_diverged()) return RowsVerdict::kUndecided;
  if (report.rows != *rows) {
    // Snapshots come from a leader, so the only voter could never replace a discarded state.
    const bool is_only_voter = context.voters.size() == 1 && Contains(context.voters, core.self);
    if (!is_only_voter && Contains(DivergedMembers(core, context.rows_of), core.self))
      return RowsVerdict::kOutvoted;
    return RowsVerdict::kUndecided;
  }
  if (context.rows_of == NodeId()) return RowsVerdict::kUndecided;  // only a copy needs confirming
  std::vector<ReplicaRows> same = ComparableReplicas(core, context.rows_of);
  std::erase_if(same, [&](const ReplicaRows& one) { return one.digest != *rows; });
  // If all members agree, none can know better, however few witnesses they are.
  const std::size_t members = core.reports.peers().size() + 1;
  if (!HasMajorityOfWitnesses(same, *rows, members) && same.size() < members)
    return RowsVerdict::kUndecided;
  SOMETIMES(true, "era.rows_confirmed");
  return RowsVerdict::kConfirmed;
}

void AssertVerdict(const EraCore& core, RowsVerdict verdict) {
  if (verdict == RowsVerdict::kUndecided) return;
  const bool is_confirmed = verdict == RowsVerdict::kConfirmed;
  std::size_t supporters = is_confirmed ? 1 : 0;
  for (const PeerReport& peer : core.reports.peers()) {
    const EraHave& report = peer.last_settled;
    if (report.still && (report.rows == core.state.rows()) == is_confirmed) ++supporters;
  }
  INVARIANT(2 * supporters > core.reports.peers().size() + 1);
}

NodeSet DivergedMembers(const EraCore& core, NodeId rows_of) {
  NodeSet diverged;
  const std::vector<ReplicaRows> replicas = ComparableReplicas(core, rows_of);
  if (!replicas.empty()) diverged = OutvotedReplicas(replicas, core.reports.peers().size() + 1);
  if (core.state.has_diverged()) Insert(diverged, core.self);
  for (const PeerReport& peer : core.reports.peers()) {
    if (peer.last.spoiled) Insert(diverged, peer.node);
  }
  return diverged;
}

NodeSet DivergedAtCut(const EraCore& core, NodeId rows_of) {
  const std::optional<Digest>& rows = core.state.rows();
  REQUIRE(rows.has_value());
  std::vector<ReplicaRows> replicas{{core.self, rows_of, *rows}};
  for (const PeerReport& peer : core.reports.peers()) {
    if (Contains(core.fence.absent(), peer.node)) continue;
    replicas.push_back({peer.node, peer.drained_rows_of, peer.drained_rows});
  }
  return OutvotedReplicas(replicas, replicas.size());
}

}  // namespace quorate
