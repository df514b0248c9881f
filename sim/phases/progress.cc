#include "sim/phases/progress.h"

#include <algorithm>
#include <map>
#include <utility>

#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/ghost_cluster.h"
#include "sim/phases/core.h"

namespace quorate::sim {

ProgressMonitor::ProgressMonitor(Shared& shared, Wire& wire, Machines& machines,
                                 const Injector& injector)
    : shared_(shared),
      wire_(wire),
      machines_(machines),
      injector_(injector),
      calm_(shared.verdicts),
      sound_bounds_(SoundBoundsOf(shared.config)),
      standstill_(shared.verdicts, shared.nodes,
                  {.span = sound_bounds_.span_ns, .most_terms = sound_bounds_.most_terms}),
      switches_(shared.verdicts, SwitchLimitsOf(shared.config)),
      boots_(shared.nodes),
      link_faults_(shared.nodes * shared.nodes) {}

void ProgressMonitor::Start() {
  calm_span_ = shared_.config.script ? CalmSpan(*shared_.config.script) : CalmSpan(shared_.config);
  if (shared_.config.network.bandwidth != 0 || shared_.config.disk.capacity_bytes != 0)
    calm_span_.reset();
  wire_.net().SetPatience(sound_bounds_.latency_ns);
  for (const std::unique_ptr<Machine>& machine : machines_) {
    machine->disk().SetPatience(sound_bounds_.disk_ns);
  }
}

void ProgressMonitor::Poll() {
  CheckRequests();
  if (shared_.nodes > StandstillWatch::kMostNodes) return;
  const Soundness sound = SampleHealth();
  CheckQuorums(sound);
  CheckSwitches(sound);
  availability_.OnLook(sound);
  serving_.OnLook(sound);
}

std::int64_t ProgressMonitor::interval_ns() const {
  return std::max<std::int64_t>(sound_bounds_.span_ns / 32, 1'000'000);
}

Soundness ProgressMonitor::SampleHealth() {
  Soundness sound{std::vector<bool>(shared_.nodes), std::vector<std::uint32_t>(shared_.nodes)};
  const auto nodes = static_cast<Endpoint>(shared_.nodes);
  for (Endpoint at = 0; at < nodes; ++at) {
    sound.nodes[at] = SampleNode(*machines_[at]);
    for (auto to = static_cast<Endpoint>(at + 1); to < nodes; ++to) {
      if (!SampleLink(at, to)) continue;
      sound.with[at] |= std::uint32_t{1} << to;
      sound.with[to] |= std::uint32_t{1} << at;
    }
  }
  return sound;
}

bool ProgressMonitor::SampleNode(Machine& machine) {
  const NodeId node = machine.id();
  std::uint64_t& boots = boots_[shared_.EndpointOf(node)];
  const bool same_boot = boots == machine.boots();
  boots = machine.boots();
  return same_boot && machine.serving() && !machine.paused() && !machine.disk().full &&
         machine.space() == Space::kEnough && !machine.NeedsRepair() &&
         !IsRecovering(shared_, node) && !machine.MayWait() &&
         machine.disk().troubled_until() < shared_.now() - interval_ns();
}

bool ProgressMonitor::SampleLink(Endpoint from, Endpoint to) {
  const SimNet& net = wire_.net();
  const std::uint64_t count = net.trouble(from, to).count + net.trouble(to, from).count;
  std::uint64_t& known = link_faults_[from * shared_.nodes + to];
  const bool nothing_new = known == count;
  known = count;
  const std::int64_t until = std::max(net.trouble(from, to).until, net.trouble(to, from).until);
  return nothing_new && !net.IsCut(from, to) && !net.IsCut(to, from) && until < shared_.now();
}

// While the only faults are those of single frames, the nodes have to complete their requests.
void ProgressMonitor::CheckRequests() {
  if (!calm_span_) return;
  CalmWatch::Look look{.now = shared_.now(),
                       .all_serve = true,
                       .work_waits = false,
                       .calm_since = injector_.calm_since(),
                       .span = *calm_span_,
                       .asked = {}};
  struct Sums {
    Demand demand;
    std::uint64_t moved = 0;  // committed and applied, summed over all nodes
    // The receiver of a snapshot waits without a bound, and so do its clients.
    bool sends_snapshot = false;
  };
  std::map<GroupId, Sums> groups;
  const auto older = [](std::optional<std::int64_t>& oldest, std::optional<std::int64_t> since) {
    if (since) oldest = std::min(oldest.value_or(*since), *since);
  };
  for (const std::unique_ptr<Machine>& machine : machines_) {
    look.all_serve =
        look.all_serve && machine->serving() && !machine->paused() && !machine->NeedsRepair();
    if (!machine->serving()) continue;
    look.work_waits = look.work_waits || machine->host()->HasWork();
    for (const auto& [group, raft] : machine->replica()->groups()) {
      Sums& sums = groups[group];
      sums.moved += raft.commit().value() + raft.applied().value();
      if (!raft.leads()) continue;
      for (const Progress& peer : raft.leadership()->peers)
        sums.sends_snapshot = sums.sends_snapshot || peer.state == ProgressState::kSnapshot;
    }
    for (const auto& [group, demand] : machine->demands()) {
      const auto known = groups.find(group);
      if (known == groups.end()) continue;  // the request names a group that does not exist
      if (machine->replica()->era(group) != nullptr) continue;  // waits for replicas, not for a log
      // A removed member may never learn of its removal, or of the leader.
      if (!shared_.members.IsSureMember(group, machine->id())) continue;
      Demand& all = known->second.demand;
      older(all.writes_since, demand.writes_since);
      older(all.reads_since, demand.reads_since);
      all.writes_done += demand.writes_done;
      all.reads_done += demand.reads_done;
    }
  }
  for (auto& [group, sums] : groups) {
    const Demand& demand = sums.demand;
    const std::uint64_t done = sums.moved + demand.writes_done;
    look.asked.push_back({group, CalmWatch::Kind::kWrites, done, demand.writes_since});
    std::optional<std::int64_t> oldest = demand.writes_since;
    older(oldest, demand.reads_since);
    if (sums.sends_snapshot) oldest.reset();
    look.asked.push_back({group, CalmWatch::Kind::kAll, done + demand.reads_done, oldest});
  }
  calm_.OnLook(look);
}

void ProgressMonitor::CheckQuorums(const Soundness& sound) {
  StandstillWatch::Look look;
  look.now = shared_.now();
  look.nodes.resize(shared_.nodes);
  for (const NodeSet& voters : shared_.members.VoterSets(kDefaultNamespace)) {
    std::uint32_t bits = 0;
    for (const NodeId voter : voters) bits |= std::uint32_t{1} << shared_.EndpointOf(voter);
    look.voters.push_back(bits);
  }
  // Writes in an eventual era do not advance the Raft log.
  if (shared_.invariants.eras().record.history.WasEverEventual(kDefaultNamespace)) return;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    const Endpoint at = shared_.EndpointOf(machine->id());
    StandstillWatch::Node& node = look.nodes[at];
    node.sound = sound.nodes[at];
    node.sound_with = sound.with[at];
    const Raft* raft = machine->serving() ? machine->replica()->group(kDefaultNamespace) : nullptr;
    if (raft == nullptr) {
      node.sound = false;
      continue;
    }
    if (!shared_.members.MayBeMember(kDefaultNamespace, machine->id())) continue;
    node.term = shared_.invariants.cluster().WithoutSkips(kDefaultNamespace, raft->term());
    node.last = raft->log().last();
    node.applied = raft->applied();
    node.hung = machine->disk().StalledUntil(StorePart::kLog) > shared_.now();
    const Leader* leader = machine->paused() ? nullptr : raft->leadership();
    node.leads = leader != nullptr;
    if (leader == nullptr) continue;
    node.busy = leader->transfer.has_value();
    for (const Progress& peer : leader->peers) {
      if (peer.state == ProgressState::kSnapshot)
        node.sends_state_to |= std::uint32_t{1} << shared_.EndpointOf(peer.node);
    }
  }
  standstill_.OnLook(look);
}

void ProgressMonitor::CheckSwitches(const Soundness& sound) {
  SwitchWatch::Look look{.now = shared_.now(), .sound = sound.IsWhole(), .places = {}};
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->serving()) continue;
    for (const auto& [group, raft] : machine->replica()->groups()) {
      if (raft.mode().mode != Mode::kEventual || shared_.catalogue.IsGone(group) ||
          !shared_.members.IsSureMember(group, machine->id()))
        continue;
      SwitchWatch::Place place{machine->id(), group, raft.mode()};
      place.waits = raft.incoming().has_value() || raft.needs_state();
      const Machine* leader =
          raft.mode().phase == Phase::kSteady ? nullptr : FindLeader(machines_, group);
      if (leader != nullptr && HasHealthyLeader(sound, group, machine->id(), leader->id()))
        place.led = leader->replica()->group(group)->term();
      look.places.push_back(std::move(place));
    }
  }
  switches_.OnLook(look);
}

// Whether the leader has healthy links to the node and to a quorum, and all of these nodes are healthy.
bool ProgressMonitor::HasHealthyLeader(const Soundness& sound, GroupId group, NodeId node,
                                       NodeId leader) const {
  const Endpoint at = shared_.EndpointOf(leader);
  const auto reaches = [&](NodeId peer) {
    const Endpoint to = shared_.EndpointOf(peer);
    return sound.nodes[at] && sound.nodes[to] && (to == at || (sound.with[at] >> to & 1) != 0);
  };
  const std::vector<NodeSet> sets = shared_.members.VoterSets(group);
  return reaches(node) && std::all_of(sets.begin(), sets.end(), [&](const NodeSet& voters) {
           return HasMajority(voters, reaches);
         });
}

}  // namespace quorate::sim
