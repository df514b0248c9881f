#include "sim/phases/convergence.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/late_writes.h"
#include "sim/machine/divergence.h"

namespace quorate::sim {

std::optional<std::string> Convergence::MissingLeader() const {
  if (std::optional<std::string> stopped = StoppedNode()) return stopped;
  for (const GroupId group : core_.Groups()) {
    // A node that lags learns of a new namespace only while it converges.
    const bool is_known = std::ranges::all_of(core_.nodes(), [&](NodeId node) {
      return core_.At(node).replica()->group(group) != nullptr ||
             !shared_.members.IsSureMember(group, node) || core_.CannotKnow(group, node);
    });
    if (!is_known) continue;
    if (std::optional<std::string> missing = MissingLeaderOf(group)) return missing;
  }
  return std::nullopt;
}

bool Convergence::LeadersCatchUp() const {
  bool catch_up = false;
  for (const GroupId group : core_.Groups()) {
    const Machine* leader = FindLeader(machines_, group);
    if (leader == nullptr) return false;
    const Raft& raft = *leader->replica()->group(group);
    catch_up = catch_up || raft.commit() < raft.leadership()->barrier;
  }
  return catch_up;
}

std::optional<std::string> Convergence::MissingConvergence() const {
  if (std::optional<std::string> stopped = StoppedNode()) return stopped;
  const std::vector<GroupId> groups = core_.Groups();
  for (const GroupId group : groups) {
    if (std::optional<std::string> missing = MissingLeaderOf(group)) return missing;
  }
  for (const GroupId group : groups) {
    if (std::optional<std::string> missing = MissingInLog(group)) return missing;
  }
  for (const GroupId group : groups) {
    const Configuration& members =
        FindLeader(machines_, group)->replica()->group(group)->configuration();
    if (std::optional<std::string> missing = MissingInEra(group, members.Members())) return missing;
    if (std::optional<std::string> odd = DivergedStrongReplica(group, members)) return odd;
  }
  for (const NodeId node : core_.nodes()) {
    if (!IsIdle(core_.At(node))) return NodeName(node) + " has work left";
    const ClusterClock& clock = core_.At(node).replica()->clock();
    if (!clock.verified() && clock.starts_soon()) return NodeName(node) + " waits for cluster time";
  }
  return std::nullopt;
}

// A replica waits for the writes that a connected peer has reported, so the connections to unreachable nodes time out first.
std::optional<std::string> Convergence::MissingReadiness() {
  for (const GroupId group : core_.Groups()) {
    for (const NodeId node : core_.ServingMembers(group)) {
      Machine& machine = *machines_[shared_.EndpointOf(node)];
      const char* const why =
          machine.host()->health().WhyNotReady(*machine.replica(), group, machine.now().mono);
      if (why == nullptr) continue;
      const Endpoint here = shared_.EndpointOf(node);
      for (const auto& other : machines_) {
        const Endpoint there = shared_.EndpointOf(other->id());
        const bool is_reachable = other->serving() && !other->paused() &&
                                  !wire_.net().IsCut(here, there) &&
                                  !wire_.net().IsCut(there, here);
        if (!is_reachable && machine.replica()->IsLinkedWith(other->id()))
          machine.Disconnect(other->id());
      }
      return absl::StrCat("group ", group.value(), ": ", NodeName(node), " is not ready: ", why);
    }
  }
  return std::nullopt;
}

std::optional<std::string> Convergence::StoppedNode() const {
  for (const NodeId node : core_.nodes()) {
    if (!core_.At(node).serving()) return NodeName(node) + " does not serve";
  }
  return std::nullopt;
}

// Requires: every node of the core serves.
std::optional<std::string> Convergence::MissingLeaderOf(GroupId group) const {
  const std::string name = "group " + std::to_string(group.value());
  const Machine* leader = FindLeader(machines_, group);
  if (leader == nullptr) return name + " has no leader";
  const Raft& raft = *leader->replica()->group(group);
  if (raft.commit() < raft.leadership()->barrier) return name + ": the barrier is not committed";
  for (const NodeId node : core_.nodes()) {
    const Raft* other = core_.At(node).replica()->group(group);
    if (!raft.configuration().IsMember(node) || core_.CannotKnow(group, node)) continue;
    if (other == nullptr) return absl::StrCat(name, " is not known at ", NodeName(node));
    if (other->needs_state())
      return absl::StrCat(name, ": ", NodeName(node), " waits for another state");
    if (other->term() != raft.term() || other->leader() != leader->id())
      return absl::StrCat(name, ": ", NodeName(node), " does not follow ", NodeName(leader->id()));
  }
  return DivergedEventualReplica(group, raft.configuration().Members());
}

// No change of mode or members is pending, and every member has applied the leader's whole log. Requires: the group has a leader.
std::optional<std::string> Convergence::MissingInLog(GroupId group) const {
  const std::string name = "group " + std::to_string(group.value());
  const Raft& leader = *FindLeader(machines_, group)->replica()->group(group);
  if (leader.mode().phase != Phase::kSteady)
    return name + " is about to switch its mode: " + NameOf(leader.mode().phase);
  const Configuration& members = leader.configuration();
  if (leader.configuration_index() > leader.commit() || (members.joint() && members.auto_leave))
    return name + " is in the midst of a change of members: " + quorate::Render(members);
  if (IsMemberChangeDue(members))
    return name + " does not come to the members that are wanted: " + quorate::Render(members);
  for (const NodeId node : core_.nodes()) {
    if (!members.IsMember(node)) continue;  // it may have been left behind
    if (core_.CannotKnow(group, node)) continue;
    const Raft& raft = *core_.At(node).replica()->group(group);
    const EntryId last = raft.log().last();
    if (last != leader.log().last() || raft.commit() != last.index ||
        raft.applied() != last.index) {
      const char* const lag = last != leader.log().last()   ? "log"
                              : raft.commit() != last.index ? "commit index"
                                                            : "applied index";
      return absl::StrCat(name, ": the ", lag, " of ", NodeName(node), " lags: it holds ",
                          last.index.value(), ", committed ", raft.commit().value(), ", applied ",
                          raft.applied().value(), ", the leader holds ",
                          leader.log().last().index.value());
    }
    const StateMachine* machine = core_.At(node).host()->machine(group);
    if (machine != nullptr && machine->applied().index != last.index)
      return name + ": work is left";
    if (IsCompactionDue(raft))
      return absl::StrCat(name, ": ", NodeName(node), " keeps its whole log");
    if (auto owed = shared_.invariants.late_writes().Unsettled(node, group)) return owed;
  }
  return std::nullopt;
}

// Every member in the core holds, and has merged, the same entries of an eventual namespace.
std::optional<std::string> Convergence::MissingInEra(GroupId group, const NodeSet& members) const {
  const Era* first = nullptr;
  for (const NodeId node : core_.nodes()) {
    const Era* era = core_.At(node).replica()->era(group);
    if (era == nullptr || !Contains(members, node)) continue;
    const std::string name = "group " + std::to_string(group.value()) + ": " + NodeName(node);
    if (first == nullptr) first = era;
    if (era->logs().merged() != first->logs().have() || era->logs().have() != first->logs().have())
      return absl::StrCat(name, " holds ", Render(era->logs().have()), " and shows ",
                          Render(era->logs().merged()), ", another one holds ",
                          Render(first->logs().have()));
    if (era->pending() > 0) return name + " has requests open";
    // Quorum reads and writes use the links between followers, which may reconnect after the election.
    for (const NodeId peer : core_.nodes()) {
      if (peer != node && Contains(members, peer) && !core_.At(node).replica()->IsLinkedWith(peer))
        return absl::StrCat(name, " is not connected to ", NodeName(peer));
    }
  }
  return std::nullopt;
}

// A replica whose rows differ from those of a majority at the same position has to notice that, and to get a snapshot. A replica
// and its copies count as one witness. Once a corrupt replica has passed its rows on, no node can tell which rows are right.
std::optional<std::string> Convergence::DivergedEventualReplica(GroupId group,
                                                                const NodeSet& members) const {
  if (shared_.invariants.eras().record.planted.HasSpread(group)) return std::nullopt;
  const auto machine_of = [&](NodeId node) { return core_.At(node).host()->machine(group); };
  const auto are_at_same_position = [&](NodeId a, NodeId b) {
    const StateMachine* one = machine_of(a);
    const StateMachine* other = machine_of(b);
    return one != nullptr && other != nullptr && one->merged() == other->merged() &&
           one->applied() == other->applied() && one->mode() == other->mode();
  };
  for (const NodeId candidate : core_.nodes()) {
    if (core_.At(candidate).replica()->era(group) == nullptr || !Contains(members, candidate))
      continue;
    NodeSet witnesses;
    std::optional<NodeId> odd;
    for (const NodeId node : core_.nodes()) {
      if (!Contains(members, node) || !are_at_same_position(node, candidate)) continue;
      const Raft& raft = *core_.At(node).replica()->group(group);
      const NodeId rows_of = raft.rows_of();
      if (machine_of(node)->row_digest() != machine_of(candidate)->row_digest()) {
        // No other node can lead and send the only voter a snapshot.
        if (raft.configuration().incoming != NodeSet{node}) odd = node;
      } else {
        Insert(witnesses, rows_of == NodeId() ? node : rows_of);
      }
    }
    if (odd && 2 * witnesses.size() > members.size())
      return absl::StrCat("group ", group.value(), ": ", NodeName(*odd), " has rows with digest ",
                          machine_of(*odd)->row_digest().value, "; expected ",
                          machine_of(candidate)->row_digest().value, ", as on ",
                          NodeName(candidate), " and most others");
  }
  return std::nullopt;
}

// A strong replica that the core can outvote has to be repaired.
std::optional<std::string> Convergence::DivergedStrongReplica(GroupId group,
                                                              const Configuration& members) const {
  if (!shared_.invariants.diverged().contains(group)) return std::nullopt;
  std::vector<ReplicaOnDisk> replicas;
  for (const NodeId node : core_.nodes()) {
    const Replica& replica = *core_.At(node).replica();
    const Raft* raft = replica.group(group);
    if (raft != nullptr && members.IsMember(node) && raft->mode().mode == Mode::kStrong)
      replicas.push_back({raft, &core_.At(node).disk().map});
  }
  const std::optional<NodeId> diverged = FindUnrepaired(replicas, members);
  if (!diverged) return std::nullopt;
  return "group " + std::to_string(group.value()) + ": " + NodeName(*diverged) +
         " has diverged from the majority and is not repaired";
}

// Whether the members differ from those that the catalogue wants, although the core can make the change. For that, it needs every
// member that joins or leaves, unless that member is lost, and a majority of the voters at every step.
bool Convergence::IsMemberChangeDue(const Configuration& members) const {
  const CatalogueModel& model = shared_.catalogue.model();
  const CatalogueModel::Members& wanted = model.MembersAt(model.applied());
  if (wanted.empty()) return false;
  NodeSet all = members.Members();
  for (const auto& one : wanted) Insert(all, one.first);
  // The system group finishes last, so it waits for a node that is still joining any namespace.
  const auto votes_everywhere = [&](NodeId node) {
    return std::ranges::all_of(shared_.members.groups(), [&](GroupId group) {
      return shared_.catalogue.IsGone(group) ||
             std::ranges::all_of(shared_.members.VoterSets(group),
                                 [&](const NodeSet& voters) { return Contains(voters, node); });
    });
  };
  std::size_t staying_in_core = 0;
  std::size_t staying_outside = 0;
  for (const NodeId node : all) {
    const bool stays = wanted.contains(node) && votes_everywhere(node);
    if (!core_.Has(node) && !stays && (wanted.contains(node) || !model.IsLost(node))) return false;
    if (stays) ++(core_.Has(node) ? staying_in_core : staying_outside);
  }
  const auto outside = static_cast<std::size_t>(
      std::ranges::count_if(all, [this](NodeId node) { return !core_.Has(node); }));
  return (staying_outside == 0 || staying_in_core > outside) &&
         !(members.learners.empty() && members.incoming.size() == wanted.size() &&
           std::all_of(members.incoming.begin(), members.incoming.end(),
                       [&](NodeId node) { return wanted.contains(node); }));
}

// Whether the log is longer than its limit once everything is applied. A leader that sends a snapshot, perhaps to a node outside
// the core, keeps the entries after that snapshot.
bool Convergence::IsCompactionDue(const Raft& raft) const {
  const Options& options = shared_.config.cluster.options;
  std::uint64_t most = options.snapshot_every;
  if (raft.group() != kSystemGroup)
    most += raft.leads() ? options.KeptForLagging() : options.log_keep;
  if (const Leader* leader = raft.leadership()) {
    const auto catches_up = [](const Progress& peer) { return peer.catch_up.has_value(); };
    if (leader->view || std::any_of(leader->peers.begin(), leader->peers.end(), catches_up))
      return false;
  }
  return raft.applied() > raft.log().start().entry.index + Count(most);
}

// Whether no write, apply, snapshot or drop is pending, so that the stores have their final contents.
bool Convergence::IsIdle(const Machine& machine) const {
  const auto& groups = machine.replica()->groups();
  return !machine.host()->HasWork() && machine.host()->held().applies == 0 &&
         std::none_of(groups.begin(), groups.end(), [&](const auto& one) {
           const auto& [group, raft] = one;
           // A leader stops sending a snapshot to a member that was removed.
           const bool is_coming =
               raft.incoming().has_value() && shared_.members.MayBeMember(group, machine.id());
           // A node that was removed from the cluster never learns that a namespace was dropped.
           return shared_.catalogue.IsGone(group)
                      ? shared_.members.IsSureMember(kSystemGroup, machine.id())
                      : is_coming;
         });
}

}  // namespace quorate::sim
