#include "sim/phases/healer.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

namespace quorate::sim {
namespace {

bool NamesLink(const std::vector<LinkName>& links, const LinkName& link) {
  return std::find(links.begin(), links.end(), link) != links.end();
}

// A run without a script has already traced the node, with the name of its random choice.
void TraceOutsider(Shared& shared, const ScriptedOutsider& place) {
  const char* const how = place.dead ? "dead" : place.cut.empty() ? "lossy" : "partitioned";
  if (shared.config.script) shared.trace.Say(NodeName(place.node) + " stays outside: " + how);
  if (place.dead || place.cut.empty()) return;
  std::string line = "cut";
  for (const LinkName& link : place.cut) line += " " + NameOf(link);
  shared.trace.Say(line);
}

}  // namespace

Healer::Healer(Shared& shared, Wire& wire, Machines& machines, Core& core,
               const LivenessBounds& bounds)
    : shared_(shared),
      wire_(wire),
      machines_(machines),
      core_(core),
      bounds_(bounds),
      core_choice_(shared.seed, "run.core", kWholeRun) {}

void Healer::FreeSpace() {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->space() != Space::kEnough || machine->headroom_bytes())
      machine->SetSpace(Space::kEnough);
  }
}

bool Healer::HealCore() {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (shared_.budget.Is(shared_.EndpointOf(machine->id()), Hurt::kDamaged) &&
        machine->disk_faults().ReadsIntact())
      Restart(*machine);
  }
  const auto is_damaged = [this](NodeId node) { return core_.At(node).damaged(); };
  do {
    core_.Set(ChooseCore());
    if (core_.nodes().empty()) return false;
    // A node that lost its state store counts towards no quorum, but the core has to repair it.
    std::vector<NodeId> nodes = core_.nodes();
    for (const std::unique_ptr<Machine>& machine : machines_) {
      // If its log is damaged too, it can still hold the entries that the others need.
      const bool is_copy =
          shared_.has_repairable_damage && machine->disk_faults().has_lost_states();
      if (is_copy || machine->disk_faults().CanRebuild()) nodes.push_back(machine->id());
    }
    std::sort(nodes.begin(), nodes.end());
    core_.Set(std::move(nodes));
    for (const NodeId node : core_.nodes()) HealNode(core_.At(node));
    // A boot may reveal that a store is damaged. Then choose again, without that node.
  } while (std::ranges::any_of(core_.nodes(), is_damaged));
  HealLinks();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (core_.Has(machine->id())) continue;
    Place(*machine, shared_.config.script ? ScriptedPlace(machine->id()) : ChoosePlace(*machine));
  }
  return true;
}

std::int64_t Healer::HealAll() {
  std::int64_t busy_until = shared_.now();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    core_.Add(machine->id());
    HealNode(*machine);
    busy_until = std::max(busy_until, machine->disk().busy_until());
  }
  HealLinks();
  return busy_until;
}

std::vector<NodeId> Healer::ChooseCore() {
  std::vector<NodeId> able;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    const bool is_damaged =
        machine->damaged() || shared_.budget.Is(shared_.EndpointOf(machine->id()), Hurt::kDamaged);
    if (!is_damaged) able.push_back(machine->id());
  }
  // A repair may need any node's copy, and a program's check must see the eventual writes of every node.
  if (shared_.has_repairable_damage || shared_.has_restored_origins ||
      !shared_.invariants.diverged().empty() || !HoldQuorums(able) || shared_.config.has_programs())
    return able;
  if (shared_.config.script) return ScriptedCore(able);
  for (std::size_t i = able.size(); i > 1; --i) {
    std::swap(able[i - 1], able[static_cast<std::size_t>(core_choice_.Below(i))]);
  }
  // In an aimed run, the others have to finish without the nodes that are down.
  std::vector<NodeId> running = able;
  std::erase_if(running, [this](NodeId node) { return !core_.At(node).running(); });
  if (shared_.config.aim.is_on() && running != able && HoldQuorums(running)) {
    able = std::move(running);
  } else if (core_choice_.Below(2) == 0) {
    // Stop at the first nodes that are a quorum.
    std::vector<NodeId> few;
    for (const NodeId node : able) {
      few.push_back(node);
      if (HoldQuorums(few)) break;
    }
    able = std::move(few);
  }
  std::sort(able.begin(), able.end());
  if (shared_.recording != nullptr) shared_.recording->cores.push_back(able);
  return able;
}

// The script's next core, if all of its nodes can be healed and are a quorum. Otherwise, every node that can be healed.
std::vector<NodeId> Healer::ScriptedCore(const std::vector<NodeId>& able) {
  const std::vector<std::vector<NodeId>>& cores = shared_.config.script->cores;
  if (cores_tried_ == cores.size()) return able;
  const std::vector<NodeId>& core = cores[cores_tried_++];
  const bool can = std::all_of(core.begin(), core.end(), [&](NodeId node) {
    return std::find(able.begin(), able.end(), node) != able.end();
  });
  return can && HoldQuorums(core) ? core : able;
}

// Whether the nodes are a quorum of every set of voters, in every group: a majority without the recovering nodes, or all voters.
bool Healer::HoldQuorums(const std::vector<NodeId>& nodes) const {
  const auto is_there = [&](NodeId node) { return std::ranges::count(nodes, node) > 0; };
  const auto counts = [&](NodeId node) { return is_there(node) && !IsRecovering(shared_, node); };
  return std::ranges::all_of(shared_.members.groups(), [&](GroupId group) {
    return std::ranges::all_of(shared_.members.VoterSets(group), [&](const NodeSet& voters) {
      return HasMajority(voters, counts) || std::ranges::all_of(voters, is_there);
    });
  });
}

// For a disk whose damage is gone. The process may have read corrupt data, and may still hold it, so a new process replaces it.
// The machine keeps its power, so no write is lost.
void Healer::Restart(Machine& machine) {
  machine.CallOffCrash();
  machine.disk().Heal(bounds_.disk_ns);
  if (machine.running()) {
    constexpr std::uint64_t kAll = std::numeric_limits<std::uint64_t>::max();
    machine.KeepInCrash({kAll, kAll});
    machine.Crash(std::nullopt);
  }
  machine.Boot();
}

void Healer::HealNode(Machine& machine) {
  machine.CallOffCrash();
  machine.Resume(kAllFaults);
  machine.disk().Heal(bounds_.disk_ns);
  machine.ThawClock(kAllFaults);
  if (machine.running() && !machine.serving()) machine.Crash(std::nullopt);
  if (!machine.running()) {
    machine.Boot();
  } else {
    machine.EmptyDisk(kAllFaults);
  }
}

void Healer::HealLinks() {
  SimNet& net = wire_.net();
  for (Endpoint a = 0; a < net.endpoints(); ++a) {
    for (Endpoint b = 0; b < net.endpoints(); ++b) {
      if (a == b) continue;
      net.BoundLatency(a, b, bounds_.latency_ns);
      const bool a_in = a >= shared_.nodes || core_.Has(NodeId(a + 1u));
      const bool b_in = b >= shared_.nodes || core_.Has(NodeId(b + 1u));
      if (a_in && b_in) net.Heal(a, b);
    }
  }
}

// An outsider that the script does not name is dead.
ScriptedOutsider Healer::ScriptedPlace(NodeId node) const {
  for (const ScriptedOutsider& written : shared_.config.script->outside) {
    if (written.node == node) return written;
  }
  ScriptedOutsider place;
  place.node = node;
  place.dead = true;
  return place;
}

ScriptedOutsider Healer::ChoosePlace(const Machine& machine) {
  ScriptedOutsider place;
  place.node = machine.id();
  enum Fate : std::uint8_t { kDead, kCut, kDeaf, kMute, kLossy, kPartial, kFates };
  const auto fate = static_cast<Fate>(core_choice_.Below(kFates));
  static constexpr const char* kNames[] = {"dead", "cut off", "deaf", "mute", "lossy", "partial"};
  shared_.injected.Add(std::string("outside.") + kNames[fate]);
  if (shared_.trace.textual())
    shared_.trace.Say(NodeName(machine.id()) + " stays outside: " + kNames[fate]);
  place.dead = fate == kDead;
  const Endpoint outside = shared_.EndpointOf(machine.id());
  // In a partial partition, the nodes with a two-way link to it. They must stay too few for a quorum.
  std::vector<NodeId> linked;
  for (const NodeId node : core_.nodes()) {
    const Endpoint inside = shared_.EndpointOf(node);
    bool hears = fate != kCut && fate != kDeaf;
    bool is_heard = fate != kCut && fate != kMute;
    if (fate == kPartial) {
      hears = core_choice_.Below(2) == 0;
      is_heard = core_choice_.Below(2) == 0;
      if (hears && is_heard) linked.push_back(node);
      if (hears && is_heard && CouldLead(machine.id(), linked)) {
        linked.pop_back();
        (core_choice_.Below(2) == 0 ? hears : is_heard) = false;
      }
    }
    if (!hears) place.cut.push_back(wire_.NameOfLink(inside, outside));
    if (!is_heard) place.cut.push_back(wire_.NameOfLink(outside, inside));
  }
  for (const std::unique_ptr<Machine>& other : machines_) {
    if (fate != kPartial || other->id() == machine.id() || core_.Has(other->id())) continue;
    const Endpoint there = shared_.EndpointOf(other->id());
    place.cut.push_back(wire_.NameOfLink(there, outside));
    place.cut.push_back(wire_.NameOfLink(outside, there));
  }
  if (shared_.recording != nullptr) shared_.recording->outside.push_back(place);
  return place;
}

// Whether `node` and the nodes that are linked to it are a majority of any set of voters that includes it.
bool Healer::CouldLead(NodeId node, const std::vector<NodeId>& linked) const {
  const auto in = [&](NodeId voter) {
    return voter == node || std::find(linked.begin(), linked.end(), voter) != linked.end();
  };
  for (const GroupId group : shared_.members.groups()) {
    for (const NodeSet& voters : shared_.members.VoterSets(group)) {
      if (Contains(voters, node) && HasMajority(voters, in)) return true;
    }
  }
  return false;
}

void Healer::Place(Machine& machine, const ScriptedOutsider& place) {
  machine.CallOffCrash();
  machine.disk().Heal(bounds_.disk_ns);
  machine.EmptyDisk(kAllFaults);
  if (shared_.trace.textual()) TraceOutsider(shared_, place);
  if (place.dead) {
    machine.Crash(std::nullopt);
    return;
  }
  const Endpoint outside = shared_.EndpointOf(machine.id());
  for (const NodeId node : core_.nodes()) {
    const Endpoint inside = shared_.EndpointOf(node);
    for (const auto& [from, to] : {DirectedLink{inside, outside}, DirectedLink{outside, inside}}) {
      if (NamesLink(place.cut, wire_.NameOfLink(from, to))) {
        wire_.net().Cut({{from, to}});
      } else {
        wire_.net().Mend(from, to);
      }
    }
  }
  for (const std::unique_ptr<Machine>& other : machines_) {
    if (other->id() == machine.id() || core_.Has(other->id())) continue;
    const Endpoint there = shared_.EndpointOf(other->id());
    for (const auto& [from, to] : {DirectedLink{there, outside}, DirectedLink{outside, there}}) {
      if (NamesLink(place.cut, wire_.NameOfLink(from, to))) wire_.net().Cut({{from, to}});
    }
  }
}

}  // namespace quorate::sim
