#include "sim/phases/revival.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/machine/divergence.h"

namespace quorate::sim {
namespace {

// Stray rows are left to `FindUnrepaired`: without an independent majority, nobody may remove them.
bool AreEqual(const Machine& first, const Machine& second, GroupId group) {
  const StateMachine& a = *first.host()->machine(group);
  const StateMachine& b = *second.host()->machine(group);
  if (a.mode().mode == Mode::kStrong) {
    return a.digest().value - DigestOfStrayRows(first.disk().map, a.space()) ==
           b.digest().value - DigestOfStrayRows(second.disk().map, b.space());
  }
  return a.merged() == b.merged() && a.row_digest() == b.row_digest();
}

// A later era, or sealed entries, which no log has any more.
bool HasMoreThan(const StateMachine& own, const StateMachine& leaders) {
  if (own.mode().era != leaders.mode().era) return own.mode().era > leaders.mode().era;
  return own.mode().mode == Mode::kEventual && own.merged().sealed() &&
         !leaders.merged().Expanded().Covers(VersionVector(own.merged().sealed()).Expanded());
}

// Whether each voter lacks an entry that another one has merged, and that no log has any more.
bool IsEveryStateIncomplete(const Machines& machines, GroupId group) {
  std::vector<const LogSet*> replicas;
  for (const auto& machine : machines) {
    const Era* const era = machine->serving() ? machine->replica()->era(group) : nullptr;
    const Raft* const raft = machine->serving() ? machine->replica()->group(group) : nullptr;
    if (raft == nullptr || !raft->configuration().IsVoter(machine->id())) continue;
    if (era == nullptr || !raft->needs_state()) return false;
    replicas.push_back(&era->logs());
  }
  VersionVector all;
  for (const LogSet* const logs : replicas) all.Join(logs->merged().Expanded());
  const auto is_in_a_log = [&](WriterId writer, OriginSeq seq) {
    return std::ranges::any_of(replicas, [&](const LogSet* logs) {
      const auto log = logs->all().find(writer);
      return log != logs->all().end() && log->second.dropped().seq < seq &&
             seq <= log->second.last().seq;
    });
  };
  return !replicas.empty() && std::ranges::all_of(replicas, [&](const LogSet* logs) {
    return std::ranges::any_of(all.origins(), [&, merged = logs->merged()](const OriginAt& at) {
      return !merged.Holds(at) && !is_in_a_log(at.origin, Next(merged.Of(at.origin)));
    });
  });
}

// Its disk is from before the other voters left, and no leader has told it, so it waits for nodes that no longer vote.
bool HasRecoveringSoleVoter(const Machines& machines, GroupId group) {
  const auto raft_of = [group](const Machine& machine) {
    return machine.serving() ? machine.replica()->group(group) : nullptr;
  };
  return std::ranges::any_of(machines, [&](const auto& machine) {
    const Raft* const raft = raft_of(*machine);
    if (raft == nullptr || raft->configuration().incoming.size() != 1) return false;
    const Raft* const voter = raft_of(*machines[raft->configuration().incoming[0].value() - 1]);
    return voter != nullptr && voter->is_recovering() &&
           voter->configuration().incoming != raft->configuration().incoming;
  });
}

// A voter with an era or a seal that the leader's log lacks takes no entries, so it is as good as lost.
bool NeedsVoterOnLostBranch(const Machines& machines, const Raft& leader) {
  const StateMachine* const leaders =
      machines[leader.self().value() - 1]->host()->machine(leader.group());
  const auto is_on_lost_branch = [&](NodeId voter) {
    const Machine& machine = *machines[voter.value() - 1];
    const StateMachine* const state =
        machine.serving() ? machine.host()->machine(leader.group()) : nullptr;
    return state != nullptr && leaders != nullptr && HasMoreThan(*state, *leaders) &&
           state->applied().index <= leader.log().last().index &&
           !leader.log().Holds(state->applied());
  };
  return !HasMajority(leader.configuration().incoming,
                      [&](NodeId voter) { return !is_on_lost_branch(voter); });
}

}  // namespace

Revival::Revival(Machines& machines) : machines_(machines) {
  for (const auto& machine : machines) {
    if (!machine->serving()) continue;
    for (const auto& one : machine->replica()->groups()) {
      const StateMachine* const state =
          one.first == kSystemGroup ? nullptr : machine->host()->machine(one.first);
      if (state != nullptr && state->mode().mode == Mode::kEventual && state->merged().sealed())
        sealed_[{machine->id(), one.first, state->mode().era}] =
            VersionVector(state->merged().sealed()).Expanded();
    }
  }
}

const Raft* Revival::LeaderOf(GroupId group) const {
  const Raft* leader = nullptr;
  for (const auto& machine : machines_) {
    if (!machine->Leads(group)) continue;
    const Raft* const raft = machine->replica()->group(group);
    if (leader == nullptr || leader->term() < raft->term()) leader = raft;
  }
  return leader;
}

bool Revival::IsOnLostBranch(NodeId node, const Raft& leader) const {
  const auto state_of = [&](NodeId one) {
    return At(one).serving() ? At(one).host()->machine(leader.group()) : nullptr;
  };
  const StateMachine* const own = state_of(node);
  const StateMachine* const leaders = state_of(leader.self());
  return own != nullptr && leaders != nullptr && leaders->applied() == leader.log().last() &&
         HasMoreThan(*own, *leaders) && !leader.log().Holds(own->applied());
}

std::optional<std::string> Revival::FindLaggingMember(const Raft& leader) const {
  const GroupId group = leader.group();
  const StateMachine* const leaders_state = At(leader.self()).host()->machine(group);
  std::vector<ReplicaOnDisk> replicas;
  for (const NodeId node : leader.configuration().Members()) {
    // A newcomer's claims are not believed. If only it has heard the lost writes, it cannot link.
    if (!leader.configuration().IsVoter(node) && At(node).serving() &&
        At(node).replica()->cluster_id() == ClusterId())
      continue;
    const Raft* const raft = At(node).serving() ? At(node).replica()->group(group) : nullptr;
    const auto describe = [&](const char* what) {
      return absl::StrCat("group ", group.value(), ": ", NodeName(node), what);
    };
    if (raft == nullptr) return describe(" does not run it");
    if (IsOnLostBranch(node, leader)) {
      if (raft->state_fault() == StateFault::kDiverged) continue;
      return describe(" serves a state that its leader's log lacks");
    }
    if (raft->is_recovering()) return describe(" is still recovering");
    if (raft->applied_entry() != leader.log().last()) return describe(" lags behind its leader");
    if (group == kSystemGroup) continue;
    const StateMachine* const state = At(node).host()->machine(group);
    if (state == nullptr || leaders_state == nullptr ||
        !AreEqual(At(node), At(leader.self()), group))
      return describe(" has another state than its leader");
    const auto sealed = sealed_.find({node, group, state->mode().era});
    if (sealed != sealed_.end() && !state->merged().Expanded().Covers(sealed->second))
      return describe(" has lost entries that it had sealed");
    if (state->mode().mode == Mode::kStrong) replicas.push_back({raft, &At(node).disk().map});
  }
  if (const std::optional<NodeId> diverged = FindUnrepaired(replicas, leader.configuration()))
    return absl::StrCat("group ", group.value(), ": ", NodeName(*diverged), " stays diverged");
  return std::nullopt;
}

std::optional<std::string> Revival::Poll() {
  if (has_converged_) {
    std::optional<std::string> missing;
    const Raft* const system = LeaderOf(kSystemGroup);
    for (Probe& probe : probes_) {
      // A drop or a change of members may still have been running when the probes began.
      if (system != nullptr && At(system->self()).replica()->group(probe.group()) == nullptr)
        continue;
      const Raft* const leader = LeaderOf(probe.group());
      if (leader != nullptr && !leader->configuration().IsVoter(probe.node())) continue;
      std::optional<std::string> awaited = probe.Poll();
      if (!missing) missing = std::move(awaited);
    }
    for (Probe& probe : refused_probes_) {
      const Raft* const leader = LeaderOf(probe.group());
      if (!probe.Poll() && leader != nullptr && IsOnLostBranch(probe.node(), *leader))
        return absl::StrCat(NodeName(probe.node()),
                            " has served a state that its leader's log lacks");
    }
    return missing;
  }
  const Raft* const system = LeaderOf(kSystemGroup);
  if (system == nullptr) return "the system group has no leader";
  std::vector<const Raft*> leaders;
  for (const auto& one : At(system->self()).replica()->groups()) {
    const Raft* const leader = LeaderOf(one.first);
    if (leader == nullptr && HasRecoveringSoleVoter(machines_, one.first)) continue;
    if (IsEveryStateIncomplete(machines_, one.first)) continue;
    if (leader != nullptr && NeedsVoterOnLostBranch(machines_, *leader)) continue;
    leaders.push_back(leader);
    if (leader == nullptr) return absl::StrCat("group ", one.first.value(), " has no leader");
    if (std::optional<std::string> missing = FindLaggingMember(*leader)) return missing;
  }
  has_converged_ = true;
  for (const Raft* const leader : leaders) {
    if (leader->group() == kSystemGroup) continue;
    for (const NodeId voter : leader->configuration().incoming) {
      const auto add = [&](std::list<Probe>& probes, std::deque<Probe::Kind> kinds) {
        probes.emplace_back(At(voter), leader->group(), std::move(kinds),
                            static_cast<std::uint32_t>(probes_.size() + refused_probes_.size()));
      };
      if (IsOnLostBranch(voter, *leader)) {
        add(refused_probes_, {Probe::Kind::kWrite});
        add(refused_probes_, {Probe::Kind::kStaleRead});
      } else {
        add(probes_, {Probe::Kind::kWrite, Probe::Kind::kRead});
      }
    }
  }
  return "no request has been served";
}

}  // namespace quorate::sim
