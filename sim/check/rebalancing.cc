#include "sim/check/rebalancing.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/replica.h"

namespace quorate::sim {

void RebalancingCheck::OnStep(const Replica& replica, const Input& input, MonoTime now) {
  if (replica.options().rebalance_every == Duration()) return;
  Process& process = processes_[replica.self()];
  if (process.boot != replica.boot()) process = {replica.boot()};
  for (const GroupId id : replica.touched()) {
    const Raft* const raft = replica.group(id);
    if (raft == nullptr) continue;
    Group& group = process.groups[id];
    const auto* const candidacy = std::get_if<Candidacy>(&raft->role_state());
    const bool campaigns = candidacy != nullptr && candidacy->kind == VoteKind::kVote;
    if (campaigns && !group.campaigns_unordered && group.leader != NodeId())
      process.failures[group.leader] = {replica.peers().BootOf(group.leader), now};
    group.campaigns_unordered = campaigns;
    if (raft->leader() != NodeId() || raft->term() != group.term) group.leader = raft->leader();
    group.term = raft->term();
    const bool transfers = raft->leads() && raft->leadership()->transfer;
    if (!std::exchange(group.transfers, transfers) && transfers &&
        std::holds_alternative<Wakeup>(input))
      CheckTransfer(replica, *raft, now);
  }
}

void RebalancingCheck::CheckTransfer(const Replica& replica, const Raft& raft, MonoTime now) {
  constexpr std::int64_t kRounds = 20;
  const NodeId target = raft.leadership()->transfer->target;
  const std::map<NodeId, Failure>& failures = processes_[replica.self()].failures;
  const auto failure = failures.find(target);
  const bool has_own_reason = raft.needs_state() || replica.space() != Space::kEnough ||
                              replica.disk().notice().condition != DiskCondition::kHealthy ||
                              !replica.HasWantedMembers(raft) ||
                              Contains(raft.mode().absent, replica.self());
  if (has_own_reason || failure == failures.end() ||
      failure->second.boot != replica.peers().BootOf(target))
    return;
  const Duration age = now - failure->second.at;
  verdicts_.Expect(Check::kFailedLeaderIsRemembered,
                   age > replica.options().rebalance_every * kRounds, [&] {
                     return absl::StrCat("n", replica.self().value(), " gives group ",
                                         raft.group().value(), " to n", target.value(),
                                         ", whose leadership failed ", age.ns, " ns ago");
                   });
}

}  // namespace quorate::sim
