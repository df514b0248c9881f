#include "sim/phases/silent_divergence.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

constexpr auto kAlarmsAboutData = std::to_array<std::string_view>(
    {"contradicted", "old_disk", "origin_forked", "replica_diverged", "replica_stalled",
     "writes_may_be_missing"});

bool DoubtsItsData(const Machine& machine) {
  return std::ranges::any_of(
      machine.host()->health().Alarms(*machine.replica(), machine.now()), [](const Alarm& alarm) {
        return alarm.is_active && std::ranges::contains(kAlarmsAboutData, alarm.name);
      });
}

// nullptr: the node answers no request from a state of that namespace.
const StateMachine* ServedState(const Machine& machine, GroupId group) {
  const Raft* const raft = machine.serving() ? machine.replica()->group(group) : nullptr;
  if (raft == nullptr || raft->refuses_clients() || raft->replays() ||
      !raft->configuration().IsMember(machine.id()))
    return nullptr;
  const StateMachine* const state = machine.host()->machine(group);
  return state != nullptr && state->meta().coverage.redo.empty() ? state : nullptr;
}

bool DifferAtOnePosition(const StateMachine& a, const StateMachine& b) {
  if (a.applied() != b.applied() || a.merged() != b.merged()) return false;
  return a.mode().mode == Mode::kStrong ? a.digest() != b.digest()
                                        : a.row_digest() != b.row_digest();
}

}  // namespace

std::optional<std::string> FindSilentDivergence(const Machines& machines) {
  for (const auto& first : machines) {
    if (!first->serving()) continue;
    for (const auto& [group, raft] : first->replica()->groups()) {
      const StateMachine* const own = group == kSystemGroup ? nullptr : ServedState(*first, group);
      for (const auto& second : machines) {
        const StateMachine* const other = own == nullptr ? nullptr : ServedState(*second, group);
        if (other == nullptr || !DifferAtOnePosition(*own, *other) || DoubtsItsData(*first) ||
            DoubtsItsData(*second))
          continue;
        return absl::StrCat("group ", group.value(), ": ", NodeName(first->id()), " and ",
                            NodeName(second->id()), " serve different rows after entry ",
                            own->applied().index.value());
      }
    }
  }
  return std::nullopt;
}

}  // namespace quorate::sim
