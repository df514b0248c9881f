#include "sim/scenario/aim_fallback.h"

#include <string>

namespace quorate::sim {
namespace {

OperationAction OperatorRequest(const AimedRunDraft& run, ScheduledOp op, NodeId node) {
  OperationAction request;
  request.op = op;
  request.node = node;
  request.name_space = run.name();
  return request;
}

AimedRunDraft DraftAfter(AimedRunDraft run, std::int64_t delay_ns) {
  run.now_ns += delay_ns;
  return run;
}

void SetFallbackWorkload(AimedRunDraft& run) {
  run.settings.SetBetween("workload.stay", "0.4", "1");
  run.settings.SetBetween("workload.pinned", "0.1", "0.3", "0.5");
  run.settings.SetBetween("workload.rate", "50/s", "90/s");
  run.settings.SetBetween("workload.keys", "3", "20");
  run.settings.SetBetween("workload.ops.put", "40", "100");
  run.settings.SetBetween("workload.ops.clear_late_writes", "1", "2", "0.8");
  // A history rules fallback out.
  for (const char* op : {"configure_history", "history_write", "history_read", "history_if",
                         "history_erase", "compact", "grant_lease", "renew_lease", "revoke_lease"})
    run.settings.Set(std::string("workload.connections.ops.") + op, "0");
  if (run.dice.OneIn(8))
    run.settings.SetBetween("cluster.options.max_fallback_bytes", "600B", "4KiB");
}

// The subject loses its quorum: alone, or because no majority is left.
void LoseQuorum(AimedRunDraft run, std::int64_t for_ns) {
  const std::uint64_t kind = run.dice.Below(4);
  run.Do(IsolateAction{run.subject}, for_ns);
  NodeId other = run.subject;
  for (std::uint32_t i = 0; kind < 2 && i < run.voters / 2; ++i) {
    other = run.VoterAfter(other);
    run.Do(kind == 0 ? Action(IsolateAction{other}) : Action(CrashAction{other}), for_ns);
  }
}

// The others change what the subject relies on, without its knowledge.
void ChangeDuringOutage(AimedRunDraft run) {
  const NodeId peer = run.VoterAfter(run.subject);
  run.Do(OperatorRequest(run, ScheduledOp::kDenyFallback, peer));
  run.now_ns += run.timeout_ns / 3;
  if (run.dice.OneIn(3)) return run.Do(OperatorRequest(run, ScheduledOp::kAllowFallback, peer));
  if (run.dice.OneIn(3)) return;
  OperationAction request = OperatorRequest(run, ScheduledOp::kSwitchMode, peer);
  request.mode = Mode::kEventual;
  request.switching.force = true;
  run.Do(request);
  run.now_ns += run.Timeouts(1, 3);
  request.mode = Mode::kStrong;
  request.switching = {};
  request.switching.without = {run.subject};
  run.Do(request);
}

}  // namespace

std::int64_t StartFallbackOutage(AimedRunDraft& run) {
  SetFallbackWorkload(run);
  if (run.mode != Mode::kStrong) run.Switch(Mode::kStrong);
  run.now_ns += run.timeout_ns;
  const bool forks = run.scenario.aim.plan.empty() && run.dice.OneIn(4);
  OperationAction allow = OperatorRequest(run, ScheduledOp::kAllowFallback, run.subject);
  if (forks || !run.dice.OneIn(3)) allow.after_ns = run.dice.LogBetween(1, 300) * 1'000'000;
  run.Do(allow);
  run.now_ns += run.timeout_ns;

  const std::int64_t for_ns = run.Timeouts(4, 6);
  LoseQuorum(run, for_ns);
  for (std::int64_t i = 3; i <= 5 && allow.after_ns == 0; ++i)
    DraftAfter(run, run.Timeouts(i) / 2)
        .Do(OperatorRequest(run, ScheduledOp::kStartFallback, run.subject));
  if (run.step == "fallback.overlay_rebuilt" || run.dice.OneIn(5))
    DraftAfter(run, run.Timeouts(3)).Do(CrashAction{run.subject}, run.timeout_ns / 20);
  if (run.dice.OneIn(3)) ChangeDuringOutage(DraftAfter(run, run.Timeouts(2, 4)));
  if (!forks && !run.dice.OneIn(4)) return for_ns + run.Timeouts(2);

  // The second outage may interrupt the drain. With an old disk, the subject reuses sequence numbers in it.
  AimedRunDraft again = DraftAfter(run, for_ns + run.Timeouts(0, 2));
  LoseQuorum(again, run.Timeouts(4));
  if (forks) {
    DraftAfter(run, run.Timeouts(1, 4)).Do(ImageAction{run.subject});
    again.Do(CrashAction{.node = run.subject, .lose = Loss::kOrigins}, run.timeout_ns / 50);
  }
  return again.now_ns - run.now_ns + run.Timeouts(6);
}

}  // namespace quorate::sim
