#include "sim/phases/hung_leaders.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void HungLeaderMonitor::OnLook(const Soundness& sound) {
  for (const auto& machine : machines_) {
    Syncs& syncs = syncs_[machine->id()];
    const std::int64_t before =
        std::exchange(syncs.pending_since, machine->syncing_since().value_or(-1));
    if (before < 0) continue;
    if (before != syncs.pending_since) {
      syncs.longest_ns = std::max(syncs.longest_ns, shared_.now() - before);
    } else if (machine->serving() && !machine->paused()) {
      for (const auto& [group, raft] : machine->replica()->groups()) {
        if (raft.leads() && !shared_.catalogue.IsGone(group)) LookAtLeader(*machine, raft, sound);
      }
    }
  }
}

void HungLeaderMonitor::LookAtLeader(const Machine& leader, const Raft& raft,
                                     const Soundness& sound) {
  const Syncs& syncs = syncs_.at(leader.id());
  const Hang fresh{{raft.term(), syncs.pending_since}, shared_.now(), sound};
  Hang& hang = hangs_.try_emplace({leader.id(), raft.group()}, fresh).first->second;
  hang.sound.Extend(sound);
  // No probe is sent during a transfer, and an operator can order one after the other.
  if (hang.term_and_sync != fresh.term_and_sync || leader.resumed_ns() >= hang.since ||
      shared_.membership.last_transfer_order_ns() > hang.since ||
      !CanOthersElect(raft, hang.sound)) {
    hang = fresh;
    return;
  }
  // The leader notices the stall, ends a transfer, and waits for the followers' reports. Its clock may be slow.
  const std::int64_t election_ns = options_.election_timeout_max.ns;
  const std::int64_t bound_ns = std::max(election_ns, 2 * syncs.longest_ns) + 2 * election_ns +
                                options_.election_timeout_min.ns + 3 * options_.heartbeat.ns;
  const std::int64_t lasts_ns = shared_.now() - hang.since;
  shared_.verdicts.Expect(Check::kHungLeaderYields, lasts_ns <= bound_ns + bound_ns / 8, [&] {
    return absl::StrCat(NodeName(leader.id()), " leads group ", raft.group().value(), " for ",
                        lasts_ns,
                        " ns with a hung log, although the other voters could elect a successor");
  });
}

bool HungLeaderMonitor::CanOthersElect(const Raft& leader, const Soundness& sound) const {
  const Replica& replica = *machines_[shared_.EndpointOf(leader.self())]->replica();
  const auto is_healthy = [&](NodeId voter) {
    const Endpoint at = shared_.EndpointOf(voter);
    if (voter == leader.self() || !sound.nodes[at] ||
        !sound.IsLinked(at, shared_.EndpointOf(leader.self())) || !replica.IsLinkedWith(voter))
      return false;
    const Raft* const raft = machines_[at]->replica()->group(leader.group());
    return raft != nullptr && !raft->needs_state();
  };
  return std::ranges::all_of(
      shared_.members.LoggedVoterSets(leader.group()),
      [&](const NodeSet& voters) { return HasMajority(voters, is_healthy); });
}

}  // namespace quorate::sim
