#include "sim/scenario/aim_absence.h"

#include <algorithm>
#include <vector>

#include "sim/scenario/aim_handicaps.h"

namespace quorate::sim {
namespace {

// The subject and those after it: a minority, if the cluster has one.
std::vector<NodeId> DrawAbsentees(AimedRunDraft& run) {
  std::vector<NodeId> absent = {run.subject};
  if (run.voters >= 5 && !run.dice.OneIn(3)) absent.push_back(run.VoterAfter(run.subject));
  return absent;
}

// Schedules what follows the first request, and returns when the last switch begins.
std::int64_t RepeatSwitches(AimedRunDraft run, std::vector<NodeId> absent) {
  run.now_ns += run.Timeouts(1, 2);
  run.Switch(Mode::kStrong, absent);  // faults may have aborted the first attempt
  if (!run.dice.OneIn(3)) return run.now_ns;
  run.now_ns += run.Timeouts(0, 1);
  run.Command("force_to_eventual", absent.back());
  run.now_ns += run.Timeouts(1, 2);
  if (run.dice.OneIn(3)) absent = {run.AnyVoter()};
  run.Switch(Mode::kStrong, absent);
  return run.now_ns;
}

// The node loses entries that its peers have, and writes others during the outage.
void RestoreBeforeOutage(AimedRunDraft& run, NodeId node) {
  run.settings.SetBetween("cluster.options.snapshot_every", "15", "300");
  run.settings.Set("workload.burst.on.restarted", "1");
  run.Do(ImageAction{node});
  run.now_ns += run.Timeouts(1, 2);
  run.Do(IsolateAction{node}, run.Timeouts(1, 2));
  run.Do(CrashAction{.node = node, .lose = Loss::kOrigins}, run.timeout_ns / 50);
}

}  // namespace

std::int64_t StartAbsence(AimedRunDraft& run) {
  run.settings.SetBetween("workload.stay", "0.3", "0.8");
  run.settings.SetBetween("workload.ops.delete", "10", "50");
  run.settings.SetBetween("workload.ops.clear_late_writes", "1", "2", "0.8");
  // A history refuses the switch, but an earlier protocol may need one.
  if (run.scenario.aim.plan.empty())
    run.settings.Set("workload.connections.ops.configure_history", "0");
  const bool must_stop = run.step == "absence.stopped";
  if (must_stop || run.dice.OneIn(2)) {
    // The absentees can then follow the Raft log, which may release entries that they lack.
    run.settings.SetBetween("cluster.options.log_keep", "8", "60");
    run.settings.SetBetween("cluster.options.snapshot_every", "3", "20");
  }
  const std::vector<NodeId> absent = DrawAbsentees(run);
  // Sometimes the absentees never see the eventual era.
  const std::int64_t start_ns = run.now_ns;
  const bool leaves_early = run.dice.OneIn(6);
  if (leaves_early) run.now_ns += run.Timeouts(2);
  if (run.mode != Mode::kEventual || !run.is_mode_certain) run.Switch(Mode::kEventual);
  run.now_ns += run.Timeouts(1, 2) / 2;
  if (!leaves_early && run.dice.OneIn(5))
    RestoreBeforeOutage(run, run.dice.OneIn(2) ? run.subject : run.AnyVoter());
  AimedRunDraft outage = run;
  if (leaves_early) outage.now_ns = start_ns;
  run.now_ns += run.Timeouts(2, 3);
  if (run.dice.OneIn(3)) AddHandicaps(run);
  if (run.dice.OneIn(4)) {
    run.Switch(Mode::kStrong);  // the absentees block this one
    run.now_ns += run.Timeouts(0, 1);
  }
  run.Switch(Mode::kStrong, absent);
  const std::int64_t last_ns = RepeatSwitches(run, absent);
  // They return during the first switch or later, or they never leave.
  const std::int64_t back_ns =
      !must_stop && run.dice.OneIn(3)
          ? run.now_ns + run.timeout_ns / run.dice.LogBetween(2, 200)
          : run.dice.Between(run.now_ns + run.timeout_ns, last_ns + run.Timeouts(2));
  if (must_stop || !run.dice.OneIn(8))
    outage.Do(PartitionAction{{absent}}, back_ns - outage.now_ns);
  if (run.dice.OneIn(5)) run.Do(CrashAction{run.subject}, back_ns - run.now_ns);
  return std::max(back_ns, last_ns) - run.now_ns + run.Timeouts(2);
}

}  // namespace quorate::sim
