// sim/report/facts.h — what a step did, as short statements.
//
// Model: each message, input, state change, effect and note of a step is one fact. Routine facts are the traffic of an
//   idle cluster: heartbeats, timers, clock notices and link handshakes.
// Errors: none.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "sim/report/timeline.h"

namespace quorate::sim {

struct Fact {
  enum class Kind : std::uint8_t { kTrigger, kChange, kEffect, kLoss, kClient, kNote, kMark };
  Kind kind = Kind::kNote;
  std::string group;  // empty: of no single group
  std::string text;
  bool is_routine = false;
};

std::vector<Fact> FactsOf(const TraceStep& step);
// `message` starts with its group.
bool IsRoutineMessage(std::string_view message);
bool AreAllRoutine(const std::vector<Fact>& facts);
// A timer fired, and the node changed and sent nothing.
bool IsIdleTimer(const TraceStep& step);

// One line. Routine facts appear only if nothing else triggered the step, or nothing else happened. If the step concerns
// the group `focus`, other groups are left out; facts of any other group carry its name.
std::string DescribeFacts(const std::vector<Fact>& facts, const GroupNames& names,
                          std::string_view focus);
// ` {entry 7: put "k" "v"; …}`: each entry and batch of the step once, or only those of the group `focus` if it has any.
// Empty if there are none.
std::string DescribeContents(const TraceStep& step, const GroupNames& names,
                             std::string_view focus);

}  // namespace quorate::sim
