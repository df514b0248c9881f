#include "sim/scenario/aim_handicaps.h"

#include <algorithm>

namespace quorate::sim {
namespace {

void KeepFault(AimedRunDraft& run, const Action& action) {
  if (!run.Allows({NameOf(action)})) return;
  run.Do(action, run.timeout_ns + run.dice.Between(run.max_duration_ns / 2, run.max_duration_ns));
  run.now_ns += run.Timeouts(0, 1);
}

void MakeSubjectLag(AimedRunDraft& run) {
  const std::int64_t for_ns = run.Timeouts(1, 2);
  run.Do(IsolateAction{run.subject, static_cast<Direction>(run.dice.Below(3))}, for_ns);
  run.now_ns += run.dice.Between(for_ns / 2, for_ns);
}

// The node stays in contact, and falls behind in one respect.
Action DrawPartialFailure(AimedRunDraft& run, const NodeRef& node) {
  using enum MessageType;
  const bool is_eventual = run.mode == Mode::kEventual;
  return run.dice.Pick<Action>({
      DropMessagesAction{node, kSystem, Direction::kInto},
      DropMessagesAction{node, kAppendRequest, Direction::kInto},
      DropMessagesAction{node, is_eventual ? kEraEntries : kAppendReply, Direction::kInto},
      DropMessagesAction{node, is_eventual ? kEraHave : kAppendReply, Direction::kOutOf,
                         run.Timeouts(0, 2) + 1},
      DiskStallAction{node, StorePart::kMap},
      DiskStallAction{node, StorePart::kLog},
      DiskSlowAction{node, run.dice.LogBetween(10, 100)},
      DiskFullAction{node},
  });
}

void AddHandicap(AimedRunDraft& run) {
  const auto node = run.dice.Pick<NodeRef>({run.subject, LeaderOf{run.name()}, run.AnyVoter()});
  const NodeId other = run.VoterAfter(run.VoterAfter(run.subject));
  const std::uint64_t kind = run.dice.Below(run.mode == Mode::kEventual ? 16 : 13);
  if (kind < 3) return MakeSubjectLag(run);
  if (kind < 8) return KeepFault(run, DrawPartialFailure(run, node));
  if (kind < 10)
    return KeepFault(run, run.dice.Pick<Action>({IsolateAction{other}, CrashAction{other}}));
  if (kind < 11 && other != run.subject)
    return KeepFault(run, DisconnectAction{run.subject, other});
  if (kind < 13) return LeaveOneCopy(run, run.dice.OneIn(2) ? run.subject : run.AnyVoter());
  if (kind < 15) return WithholdWrites(run, node);
  WriteAheadOfTime(run, run.AnyVoter());
}

}  // namespace

void AddHandicaps(AimedRunDraft& run) {
  for (int count = run.dice.Pick<int>({0, 0, 0, 1, 1, 1, 2}); count > 0; --count) AddHandicap(run);
}

void LeaveOneCopy(AimedRunDraft& run, NodeId holder) {
  if (run.voters < 3 || !run.Allows({"isolate"})) return;
  const NodeId lagging = run.VoterAfter(holder);
  const std::int64_t for_ns = run.Timeouts(1, 2);
  run.Do(IsolateAction{lagging}, for_ns + run.timeout_ns / 4);
  run.now_ns += for_ns;
  run.Do(IsolateAction{run.VoterAfter(lagging)}, run.max_duration_ns);
}

void WithholdWrites(AimedRunDraft& run, const NodeRef& node) {
  KeepFault(run, DropMessagesAction{node, MessageType::kEraEntries, Direction::kOutOf});
}

void WriteAheadOfTime(AimedRunDraft& run, NodeId node) {
  if (!run.Allows({"clock_step", "isolate", "crash"})) return;
  const std::int64_t by_ns = std::min(run.Timeouts(2, 24), kDayNs);
  const std::int64_t for_ns = run.Timeouts(3, 4);
  run.Do(ClockStepAction{node, by_ns});
  run.Do(IsolateAction{node}, for_ns);
  run.Do(CrashAction{node}, run.timeout_ns / 20);
  run.now_ns += for_ns;
  run.Do(ClockStepAction{node, -by_ns});
  run.now_ns += run.timeout_ns;
}

}  // namespace quorate::sim
