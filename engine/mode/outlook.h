// engine/mode/outlook.h — how a switch of a namespace's mode stands, or would if somebody asked for it now.
//
// Model: for operators. Whoever leads the namespace's log makes the next step of a switch once nobody keeps it from that:
//   the same `SwitchBlocker`s decide here and there. In a steady namespace they are those of a switch to the other mode,
//   which nobody has asked for: a dry run.
// Units: entries; round trips between the members, each with a sync or two. Errors: none.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "engine/base/time.h"
#include "engine/mode/switch.h"

namespace quorate {

struct SwitchBlocker {
  GivenUp why = GivenUp::kNot;  // what the switch would be given up for
  NodeId member;                // 0 = nobody's fault
  friend bool operator==(const SwitchBlocker&, const SwitchBlocker&) = default;
};

struct SwitchOutlook {
  ModeState now;
  std::vector<SwitchBlocker> blockers = {};  // at most one a member
  // Until a switch that is under way is given up, if they are still there then. nullopt: there is none.
  std::optional<Duration> gives_up_in = {};
  // How long nobody can write, once nothing is in the way: so many round trips, and what it takes one member to fetch so
  // many entries.
  unsigned round_trips = 0;
  std::uint64_t to_fetch = 0;
  // A leader of release 0.6.0 may leave the rest empty, until its catalogue has caught up.
  NodeSet voters = {};
  NodeSet learners = {};
  NodeSet away = {};     // unreachable; a switch back to strong would have to leave them out
  NodeSet debtors = {};  // may still hold late writes
  SwitchGuards guards = {};
  friend bool operator==(const SwitchOutlook&, const SwitchOutlook&) = default;
};

}  // namespace quorate
