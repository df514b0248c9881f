// The core that is healed, and where everybody else stays.
#include <algorithm>
#include <limits>
#include <utility>

#include "sim/phases/phases.h"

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

bool Phases::IsRecovering(NodeId node) const {
  return shared_.budget.Is(shared_.EndpointOf(node), Hurt::kRecovering);
}

bool Phases::HoldQuorums(const std::vector<NodeId>& nodes) const {
  const auto is_there = [&](NodeId node) { return std::ranges::count(nodes, node) > 0; };
  const auto counts = [&](NodeId node) { return is_there(node) && !IsRecovering(node); };
  return std::ranges::all_of(shared_.members.groups(), [&](GroupId group) {
    return std::ranges::all_of(shared_.members.VoterSets(group), [&](const NodeSet& voters) {
      return HasMajority(voters, counts) || std::ranges::all_of(voters, is_there);
    });
  });
}

void Phases::ChooseCore() {
  core_.clear();
  std::vector<NodeId> able;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    const bool is_damaged =
        machine->damaged() || shared_.budget.Is(shared_.EndpointOf(machine->id()), Hurt::kDamaged);
    if (!is_damaged) able.push_back(machine->id());
  }
  // A repair may need any node's copy, and a program's check must see the eventual writes of every node.
  if (shared_.has_repairable_damage || shared_.has_restored_origins ||
      shared_.invariants.has_any_diverged() || !HoldQuorums(able) ||
      shared_.config.has_programs()) {
    core_ = std::move(able);
    return;
  }
  if (shared_.config.script) {
    core_ = ScriptedCore(able);
    return;
  }
  for (std::size_t i = able.size(); i > 1; --i) {
    std::swap(able[i - 1], able[static_cast<std::size_t>(core_choice_.Below(i))]);
  }
  // In an aimed run, the others have to finish without the nodes that are down.
  std::vector<NodeId> running = able;
  std::erase_if(running, [this](NodeId node) { return !At(node).running(); });
  if (shared_.config.aim.is_on() && running != able && HoldQuorums(running)) {
    able = std::move(running);
  } else if (core_choice_.Below(2) == 0) {
    // As few as it takes.
    std::vector<NodeId> few;
    for (const NodeId node : able) {
      few.push_back(node);
      if (HoldQuorums(few)) break;
    }
    able = std::move(few);
  }
  std::sort(able.begin(), able.end());
  core_ = std::move(able);
  if (shared_.recording != nullptr) shared_.recording->cores.push_back(core_);
}

// The next one that is written, if all of it can be healed; else everybody who can.
std::vector<NodeId> Phases::ScriptedCore(const std::vector<NodeId>& able) {
  const std::vector<std::vector<NodeId>>& cores = shared_.config.script->cores;
  if (cores_tried_ == cores.size()) return able;
  const std::vector<NodeId>& core = cores[cores_tried_++];
  const bool can = std::all_of(core.begin(), core.end(), [&](NodeId node) {
    return std::find(able.begin(), able.end(), node) != able.end();
  });
  return can && HoldQuorums(core) ? core : able;
}

// Its disk was damaged, and is not any more: a process that may have read, or may still hold, what was spoiled makes
// room for one that finds its stores whole. Power is not cut: nothing of what was written goes.
void Phases::StartAnew(Machine& machine) {
  machine.CallOffCrash();
  machine.disk().Heal(bounds_.disk_ns);
  if (machine.running()) {
    constexpr std::uint64_t kAll = std::numeric_limits<std::uint64_t>::max();
    machine.KeepInCrash({kAll, kAll});
    machine.Crash(std::nullopt);
  }
  machine.Boot();
}

void Phases::HealNode(Machine& machine) {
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

void Phases::HealLinks() {
  SimNet& net = wire_.net();
  for (Endpoint a = 0; a < net.endpoints(); ++a) {
    for (Endpoint b = 0; b < net.endpoints(); ++b) {
      if (a == b) continue;
      net.BoundLatency(a, b, bounds_.latency_ns);
      const bool a_in = a >= shared_.nodes || InCore(NodeId(a + 1u));
      const bool b_in = b >= shared_.nodes || InCore(NodeId(b + 1u));
      if (a_in && b_in) net.Heal(a, b);
    }
  }
}

// Whoever is left out stays cut off from the core for ever, in one of six ways.
ScriptedOutsider Phases::ChoosePlace(const Machine& machine) {
  ScriptedOutsider place;
  place.node = machine.id();
  if (shared_.config.script) {
    for (const ScriptedOutsider& written : shared_.config.script->outside) {
      if (written.node == place.node) return written;
    }
    place.dead = true;
    return place;
  }
  enum Fate : std::uint64_t { kDead, kCut, kDeaf, kMute, kLossy, kPartial, kFates };
  const auto fate = static_cast<Fate>(core_choice_.Below(kFates));
  static constexpr const char* kNames[] = {"dead", "cut off", "deaf", "mute", "lossy", "partial"};
  shared_.injected.Add(std::string("outside.") + kNames[fate]);
  if (shared_.trace.textual())
    shared_.trace.Say(NodeName(machine.id()) + " stays outside: " + kNames[fate]);
  place.dead = fate == kDead;
  const Endpoint outside = shared_.EndpointOf(machine.id());
  // Of a partial partition: too few for a quorum hear it and are heard by it.
  std::vector<NodeId> sees;
  for (const NodeId node : core_) {
    const Endpoint inside = shared_.EndpointOf(node);
    bool hears = fate != kCut && fate != kDeaf;
    bool is_heard = fate != kCut && fate != kMute;
    if (fate == kPartial) {
      hears = core_choice_.Below(2) == 0;
      is_heard = core_choice_.Below(2) == 0;
      if (hears && is_heard) sees.push_back(node);
      if (hears && is_heard && CouldLead(machine.id(), sees)) {
        sees.pop_back();
        (core_choice_.Below(2) == 0 ? hears : is_heard) = false;
      }
    }
    if (!hears) place.cut.push_back(wire_.NameOfLink(inside, outside));
    if (!is_heard) place.cut.push_back(wire_.NameOfLink(outside, inside));
  }
  for (const std::unique_ptr<Machine>& other : machines_) {
    if (fate != kPartial || other->id() == machine.id() || InCore(other->id())) continue;
    const Endpoint there = shared_.EndpointOf(other->id());
    place.cut.push_back(wire_.NameOfLink(there, outside));
    place.cut.push_back(wire_.NameOfLink(outside, there));
  }
  if (shared_.recording != nullptr) shared_.recording->outside.push_back(place);
  return place;
}

void Phases::Place(Machine& machine, const ScriptedOutsider& place) {
  machine.CallOffCrash();
  machine.disk().Heal(bounds_.disk_ns);
  machine.EmptyDisk(kAllFaults);
  if (shared_.trace.textual()) TraceOutsider(shared_, place);
  if (place.dead) {
    machine.Crash(std::nullopt);
    return;
  }
  const Endpoint outside = shared_.EndpointOf(machine.id());
  for (const NodeId node : core_) {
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
    if (other->id() == machine.id() || InCore(other->id())) continue;
    const Endpoint there = shared_.EndpointOf(other->id());
    for (const auto& [from, to] : {DirectedLink{there, outside}, DirectedLink{outside, there}}) {
      if (NamesLink(place.cut, wire_.NameOfLink(from, to))) wire_.net().Cut({{from, to}});
    }
  }
}

}  // namespace quorate::sim
