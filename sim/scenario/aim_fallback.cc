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
  if (run.dice.OneIn(2))
    run.settings.SetBetween("cluster.options.fallback_log_slack_bytes", "1B", "200B");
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
  run.Command("deny_fallback", run.subject);
  run.now_ns += run.timeout_ns / 3;
  run.Command("force_to_eventual", run.subject);
  run.After(run.Timeouts(1, 3)).Command("switch_without_member", run.subject);
}

}  // namespace

std::int64_t StartFallbackOutage(AimedRunDraft& run) {
  SetFallbackWorkload(run);
  if (run.mode != Mode::kStrong || !run.is_mode_certain) run.Switch(Mode::kStrong);
  run.now_ns += run.timeout_ns;
  const bool restores = run.dice.OneIn(4);
  run.may_have_late_writes = true;
  OperationAction allow = OperatorRequest(run, ScheduledOp::kAllowFallback, run.subject);
  if (restores || !run.dice.OneIn(3)) allow.after_ns = run.dice.LogBetween(1, 300) * 1'000'000;
  run.Do(allow);
  run.now_ns += run.timeout_ns;

  const std::int64_t for_ns = run.Timeouts(4, 6);
  LoseQuorum(run, for_ns);
  for (std::int64_t i = 3; i <= 5 && allow.after_ns == 0; ++i)
    run.After(run.Timeouts(i) / 2)
        .Do(OperatorRequest(run, ScheduledOp::kStartFallback, run.subject));
  if (run.step == "fallback.overlay_rebuilt" || run.dice.OneIn(5))
    run.After(run.Timeouts(3)).Do(CrashAction{run.subject}, run.timeout_ns / 20);
  if (run.dice.OneIn(6)) ChangeDuringOutage(run.After(run.Timeouts(2, 4)));
  if (!restores && !run.dice.OneIn(4)) return for_ns + run.Timeouts(2);

  // The second outage may interrupt the drain. With an old disk, the subject has forgotten some of its writes.
  AimedRunDraft again = run.After(for_ns + run.Timeouts(0, 2));
  LoseQuorum(again, run.Timeouts(4));
  if (restores) {
    run.After(run.Timeouts(1, 4)).Do(ImageAction{run.subject});
    again.Do(CrashAction{.node = run.subject, .lose = Loss::kOrigins}, run.timeout_ns / 50);
  }
  return again.now_ns - run.now_ns + run.Timeouts(6);
}

}  // namespace quorate::sim
