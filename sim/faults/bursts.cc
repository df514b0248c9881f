#include "sim/faults/bursts.h"

#include <optional>

#include "sim/shared/members.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kSampleEveryNs = 2'000'000;
constexpr std::int64_t kJustRestartedNs = 100'000'000;
constexpr std::size_t kPendingForMark = 4;

void MarkBurst(Shared& shared, BurstTarget target) {
  switch (target) {
    case BurstTarget::kLeader:
      return Mark(shared, "burst.leader");
    case BurstTarget::kIsolatedLeader:
      return Mark(shared, "burst.isolated_leader");
    case BurstTarget::kIsolatedFollower:
      return Mark(shared, "burst.isolated_follower");
    case BurstTarget::kLeavingMember:
      return Mark(shared, "burst.leaving_member");
    case BurstTarget::kJoiningMember:
      return Mark(shared, "burst.joining_member");
    case BurstTarget::kRestarted:
      return Mark(shared, "burst.restarted");
    case BurstTarget::kSwitching:
      return Mark(shared, "burst.switching");
    case BurstTarget::kSnapshot:
      return Mark(shared, "burst.snapshot");
    case BurstTarget::kBadDisk:
      return Mark(shared, "burst.bad_disk");
    case BurstTarget::kPaused:
      return Mark(shared, "burst.paused");
  }
}

}  // namespace

Bursts::Bursts(Shared& shared, const SimNet& net, const Machines& machines, Clients& clients)
    : shared_(shared),
      net_(net),
      machines_(machines),
      clients_(clients),
      enabled_(HasBursts(shared.config)),
      next_sample_(shared.config.time.warm_up_ns),
      nodes_(shared.nodes) {
  for (Watched& node : nodes_) node.targets.resize(shared.config.namespaces.size());
  for (std::size_t target = 0; target < kBurstTargets; ++target)
    start_[target] = Choice(shared.seed, "burst.start", target);
}

void Bursts::OnEvent(const Event& event) {
  NoteRestarts();
  if (event.kind == EventKind::kClientTurn)
    MarkLoad(shared_.EndpointOf(clients_.NodeOf(event.node)));
  const std::int64_t now = shared_.now();
  if (!enabled_ || now < next_sample_ || now >= shared_.config.time.horizon_ns) return;
  next_sample_ = now + kSampleEveryNs;
  StartBursts();
}

void Bursts::NoteRestarts() {
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    const std::uint64_t boots = machines_[node]->boots();
    if (boots <= nodes_[node].boots) continue;
    nodes_[node].boots = boots;
    nodes_[node].restarted_until = shared_.now() + kJustRestartedNs;
  }
}

void Bursts::StartBursts() {
  const BurstConfig& config = shared_.config.workload.burst;
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    std::vector<Targets>& before = nodes_[node].targets;
    for (std::size_t name_space = 0; name_space < before.size(); ++name_space) {
      const Targets now = TargetsOf(node, name_space);
      const Targets entered = now & ~before[name_space];
      before[name_space] = now;
      for (std::size_t target = 0; target < kBurstTargets; ++target) {
        if (entered[target] && start_[target].Chance(config.on_parts[target]))
          clients_.Burst(machines_[node]->id(), name_space);
      }
    }
  }
}

void Bursts::MarkLoad(std::size_t node) {
  const std::vector<std::size_t> pending = clients_.PendingAt(machines_[node]->id());
  for (std::size_t name_space = 0; name_space < pending.size(); ++name_space) {
    if (pending[name_space] < kPendingForMark) continue;
    const Targets targets = TargetsOf(node, name_space);
    for (std::size_t target = 0; target < kBurstTargets; ++target) {
      if (targets[target]) MarkBurst(shared_, static_cast<BurstTarget>(target));
    }
  }
}

Bursts::Targets Bursts::TargetsOf(std::size_t node, std::size_t name_space) const {
  Targets targets;
  const auto set = [&targets](BurstTarget target, bool holds) {
    targets[static_cast<std::size_t>(target)] = holds;
  };
  const Machine& machine = *machines_[node];
  const std::optional<GroupId> group = clients_.GroupOf(name_space);
  if (!group || !machine.serving()) return targets;
  const SimDisk& disk = machine.disk();
  set(BurstTarget::kRestarted, shared_.now() < nodes_[node].restarted_until);
  set(BurstTarget::kPaused, machine.paused());
  set(BurstTarget::kBadDisk,
      disk.full || disk.stalled_until > shared_.now() || disk.SlowFactor() > 1);
  const Raft* raft = machine.replica()->group(*group);
  if (raft == nullptr) return targets;
  const NodeId id = machine.id();
  const Configuration& members = raft->configuration();
  const bool leads = raft->role() == Role::kLeader;
  const bool isolated = !ReachesQuorum(id, members);
  const bool stays_voter = Contains(members.incoming, id);
  const CatalogueModel& cluster = shared_.catalogue.model();
  const bool removed = cluster.WasWanted(id) && !cluster.IsWanted(id);
  const StateMachine* state = machine.host()->machine(*group);
  set(BurstTarget::kLeader, leads);
  set(BurstTarget::kIsolatedLeader, leads && isolated);
  set(BurstTarget::kIsolatedFollower, !leads && isolated);
  set(BurstTarget::kLeavingMember,
      (removed && members.IsMember(id)) || (Contains(members.outgoing, id) && !stays_voter));
  set(BurstTarget::kJoiningMember,
      Contains(members.learners, id) ||
          (members.joint() && stays_voter && !Contains(members.outgoing, id)));
  set(BurstTarget::kSwitching, state != nullptr && state->mode().phase != Phase::kSteady);
  set(BurstTarget::kSnapshot, raft->incoming().has_value());
  return targets;
}

bool Bursts::ReachesQuorum(NodeId node, const Configuration& configuration) const {
  const Endpoint here = shared_.EndpointOf(node);
  const auto connected = [&](NodeId peer) {
    const Endpoint there = shared_.EndpointOf(peer);
    return peer == node || (!net_.IsCut(here, there) && !net_.IsCut(there, here));
  };
  return HasMajority(configuration.incoming, connected) &&
         HasMajority(configuration.outgoing, connected);
}

}  // namespace quorate::sim
