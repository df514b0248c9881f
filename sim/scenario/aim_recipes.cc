#include "sim/scenario/aim_recipes.h"

#include <algorithm>
#include <utility>

namespace quorate::sim {
namespace {

bool IsFirstProtocol(const AimedRunDraft& run) { return run.scenario.aim.plan.empty(); }

// Lets clients write in that mode for a while.
void RunInMode(AimedRunDraft& run, Mode mode) {
  if (run.mode == mode && !IsFirstProtocol(run)) return;
  if (run.mode != mode) run.Switch(mode);
  run.now_ns += run.Timeouts(1, 2);
}

void RunInEitherMode(AimedRunDraft& run) {
  if (IsFirstProtocol(run)) RunInMode(run, run.dice.OneIn(2) ? Mode::kEventual : run.mode);
}

void TakeNodeAway(AimedRunDraft& run, const NodeRef& node, std::int64_t for_ns) {
  run.Do(run.dice.Pick<Action>({IsolateAction{node}, IsolateAction{node}, CrashAction{node}}),
         for_ns);
}

// In some runs, the replicas differ when the protocol starts.
void MaybeMakeLag(AimedRunDraft& run) {
  if (!run.dice.OneIn(3)) return;
  const std::int64_t for_ns = run.Timeouts(1, 2);
  run.Do(IsolateAction{run.subject, static_cast<Direction>(run.dice.Below(3))}, for_ns);
  run.now_ns += run.dice.Between(for_ns / 2, for_ns);
}

void CompactOften(AimedRunDraft& run) {
  run.settings.SetBetween("cluster.options.snapshot_every", "2", "8");
  run.settings.SetBetween("cluster.options.log_keep", "1", "3", "0.5");
}

void DamageStore(AimedRunDraft& run, NodeId node, StorePart store) {
  const std::int64_t salt = run.dice.Between(0, 999'999);
  std::vector<PlannedDamage>& all = run.scenario.aim.damage;
  all.push_back({run.now_ns + 500 + 1'000 * std::ssize(all), node, store, salt,
                 run.timeout_ns / run.dice.LogBetween(4, 60)});
}

std::int64_t StartElection(AimedRunDraft& run) {
  const LeaderOf leader{run.name()};
  if (run.step == "election.suffix_overwritten") {
    RunInMode(run, Mode::kStrong);
    run.settings.Set("workload.burst.on.isolated_leader", "1");
    run.settings.Set("cluster.options.log_keep", 100);
    run.Do(IsolateAction{leader}, run.Timeouts(1, 2));
    return run.Timeouts(3);
  }
  RunInEitherMode(run);
  MaybeMakeLag(run);
  if (run.dice.OneIn(4)) {
    const std::vector<Action> hangs = {PauseAction{leader}, DiskStallAction{leader}};
    const std::int64_t for_ns = run.Timeouts(3, 8);
    run.Do(run.dice.Pick(hangs), for_ns);
    return run.Timeouts(4);
  }
  TakeNodeAway(run, leader, run.Timeouts(1, 3));
  return run.Timeouts(2);
}

std::int64_t StartTransfer(AimedRunDraft& run) {
  RunInEitherMode(run);
  MaybeMakeLag(run);
  run.Do(TransferAction{run.name(), run.subject});
  // The subject may be the leader already.
  AimedRunDraft later = run;
  later.now_ns += run.timeout_ns;
  later.Do(TransferAction{run.name(), {}});
  return run.Timeouts(1);
}

std::int64_t StartSnapshot(AimedRunDraft& run) {
  RunInEitherMode(run);
  CompactOften(run);
  if (run.dice.OneIn(4)) {
    run.is_in_any_group = true;
    DamageStore(run, run.subject, StorePart::kMap);
    return run.Timeouts(2);
  }
  const std::int64_t for_ns = run.Timeouts(3, 5);
  TakeNodeAway(run, run.subject, for_ns);
  run.now_ns += for_ns;
  return run.Timeouts(2);
}

std::int64_t StartMemberChange(AimedRunDraft& run) {
  run.step == "member_change.joint" ? RunInMode(run, Mode::kStrong) : RunInEitherMode(run);
  MaybeMakeLag(run);
  if (run.nodes == run.voters || (run.mode == Mode::kStrong && run.dice.OneIn(4))) {
    run.settings.SetBetween("workload.change_members", "3/s", "10/s");
    return run.Timeouts(4);
  }
  OperationAction replace;
  replace.op = ScheduledOp::kReplaceMember;
  replace.node = run.VoterAfter(run.subject);
  replace.members.remove = run.subject;
  replace.members.add = NodeId(run.voters + 1);
  run.Do(replace);
  run.is_in_any_group = run.dice.OneIn(4);
  return run.Timeouts(5);
}

std::int64_t StartSwitchToEventual(AimedRunDraft& run) {
  RunInMode(run, Mode::kStrong);
  MaybeMakeLag(run);
  run.Switch(Mode::kEventual);
  return run.Timeouts(1);
}

std::int64_t StartSwitchToStrong(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  if (run.step == "to_strong.draining") {
    // Only replicas that differ at the fence drain.
    run.settings.Set("workload.burst.on.switching", "1");
    const LinkName link{{false, run.subject.value()}, {false, run.subject.value() % run.nodes + 1}};
    run.Do(ClogAction{{link}}, run.Timeouts(1, 2));
  } else {
    MaybeMakeLag(run);
  }
  run.Switch(Mode::kStrong);
  // The faults may abort the first attempt.
  AimedRunDraft later = run;
  later.now_ns += run.Timeouts(2, 5);
  later.Switch(run.dice.OneIn(3) ? Mode::kEventual : Mode::kStrong);
  return run.Timeouts(2);
}

std::int64_t StartCollection(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  MaybeMakeLag(run);
  if (run.step == "collection.log_compacted") CompactOften(run);
  run.settings.SetBetween("workload.ops.delete", "20", "60");
  run.settings.SetBetween("workload.ops.expiring_put", "20", "60");
  run.settings.SetBetween("workload.keys", "8", "40");
  run.settings.Set("workload.ttl", R"({"dist":"log","min":"20ms","max":"600ms"})");
  return run.Timeouts(5);
}

// The subject loses writes that a peer has, and writes others under the same numbers before they meet again.
std::int64_t StartForkRepair(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  run.settings.SetBetween("cluster.options.snapshot_every", "15", "300");
  run.settings.Set("workload.burst.on.restarted", "1");
  run.settings.SetBetween("workload.rate", "40/s", "80/s");
  run.Do(ImageAction{run.subject});
  const std::int64_t lost_ns = run.Timeouts(1, 3);
  std::vector<NodeId> side = {run.subject};
  if (run.voters > 2 && run.dice.OneIn(3)) {
    // This peer gets only the new branch.
    side.push_back(run.VoterAfter(run.subject));
    run.Do(IsolateAction{side.back()}, lost_ns + run.timeout_ns / 100);
  }
  run.now_ns += lost_ns;
  const std::int64_t apart_ns = run.Timeouts(3, 4);
  run.Do(PartitionAction{{side}}, apart_ns);
  run.Do(CrashAction{.node = run.subject, .lose = Loss::kOrigins}, run.timeout_ns / 50);
  if (run.dice.OneIn(4)) {
    AimedRunDraft later = run;
    later.now_ns += apart_ns - run.timeout_ns / 4;
    run.dice.OneIn(2) ? DamageStore(later, run.subject, StorePart::kMap)
                      : DamageStore(later, run.AnyVoter(), StorePart::kLog);
  }
  run.is_in_any_group = true;
  return apart_ns + run.Timeouts(5);
}

// Isolated nodes overwrite rows and compact their logs, so no state can be replayed to another's position.
void MakeStatesDiffer(AimedRunDraft& run) {
  run.settings.SetBetween("cluster.options.snapshot_every", "6", "14");
  run.settings.Set("cluster.options.log_keep", "0");
  run.settings.SetBetween("workload.keys", "20", "40");
  run.settings.SetBetween("workload.rate", "100/s", "150/s");
  run.settings.Set("workload.skew", "0");
  run.settings.Set("workload.ops.put", 300);
  run.settings.Set("workload.timeout", run.timeout_ns / 5);
  const std::int64_t for_ns = run.Timeouts(1, 2);
  for (std::uint32_t node = 2; node <= run.voters; ++node)
    run.Do(IsolateAction{NodeId(node)}, for_ns);
  run.now_ns += for_ns - run.timeout_ns / 4;
  // One state whose lost rows are all unchanged would be enough for a plain rebuild.
  for (std::uint32_t i = 0; i < 2 * run.voters; ++i)
    DamageStore(run, NodeId(1 + i % run.voters), StorePart::kMap);
}

// With a bad block in every state no snapshot can come, and with compacted logs the rows must be fetched.
std::int64_t StartRebuild(AimedRunDraft& run) {
  const bool must_merge = run.step == "rebuild.states_merged";
  must_merge ? RunInMode(run, Mode::kEventual) : RunInEitherMode(run);
  if (!run.dice.OneIn(5)) run.settings.SetBetween("cluster.options.snapshot_every", "3", "12");
  run.settings.SetBetween("cluster.options.log_keep", "1", "10", "0.3");
  run.settings.SetBetween("workload.keys", "30", "200");
  run.settings.Set("workload.skew", R"({"one_of":[0,0,0.9]})");
  run.settings.SetBetween("workload.rate", "50/s", "90/s");
  if (IsFirstProtocol(run)) run.now_ns += run.Timeouts(1, 2);
  must_merge || (run.mode == Mode::kEventual && run.dice.OneIn(3)) ? MakeStatesDiffer(run)
                                                                   : MaybeMakeLag(run);
  for (std::uint32_t node = 1; node <= run.voters; ++node) {
    for (std::size_t i = 1; i < 2 * run.scenario.namespaces.size(); ++i)
      DamageStore(run, NodeId(node), StorePart::kMap);
  }
  run.is_in_any_group = true;
  return run.Timeouts(5);
}

std::int64_t StartLogRepair(AimedRunDraft& run) {
  RunInEitherMode(run);
  run.settings.Set("cluster.options.log_cache_entries", "0");
  run.settings.SetBetween("cluster.options.log_keep", "5", "100");
  MaybeMakeLag(run);
  for (std::int64_t i = run.dice.Between(2, 4); i > 0; --i)
    DamageStore(run, run.dice.OneIn(4) ? run.AnyVoter() : run.subject, StorePart::kLog);
  run.is_in_any_group = true;
  return run.Timeouts(2);
}

// A rolling restart.
std::int64_t StartUpgrade(AimedRunDraft& run) {
  RunInEitherMode(run);
  run.settings.Set("cluster.old_release_until", run.now_ns);
  run.settings.Set("cluster.old_version", R"({"one_of":[1,3,4,5,5,5]})");
  AimedRunDraft later = run;
  for (std::uint32_t node = 1; node <= run.nodes; ++node) {
    later.Do(CrashAction{NodeId(node)}, run.timeout_ns / 20);
    later.now_ns += run.Timeouts(0, 1);
  }
  run.is_in_any_group = true;
  return later.now_ns - run.now_ns + run.Timeouts(2);
}

std::int64_t StartStrongRequests(AimedRunDraft& run) {
  RunInMode(run, Mode::kStrong);
  MaybeMakeLag(run);
  return run.Timeouts(2);
}

std::int64_t StartEventualRequests(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  if (run.voters > 2 && (run.step == "eventual_request.entries_pulled" || run.dice.OneIn(3)))
    run.Do(DisconnectAction{run.subject, run.VoterAfter(run.subject)}, run.Timeouts(2, 5));
  return run.Timeouts(2);
}

}  // namespace

// Entries are a microsecond apart, which keeps their order.
void AimedRunDraft::Do(Action action, std::int64_t for_ns) {
  const std::int64_t at_ns = now_ns + 1'000 * (1 + std::ssize(scenario.schedule));
  scenario.schedule.push_back({AtTime{at_ns}, std::move(action), for_ns});
}

void AimedRunDraft::Switch(Mode to) {
  OperationAction request;
  request.op = ScheduledOp::kSwitchMode;
  request.node = VoterAfter(subject);
  request.name_space = name();
  request.mode = mode = to;
  Do(request);
}

const std::vector<AimRecipe>& AimRecipes() {
  using enum AimRecipe::Position;
  static const auto* const recipes = new std::vector<AimRecipe>{
      {"election", 3, kAny, StartElection},
      {"transfer", 2, kAny, StartTransfer},
      {"snapshot", 4, kAny, StartSnapshot},
      {"member_change", 5, kOnce, StartMemberChange},
      {"to_eventual", 2, kAny, StartSwitchToEventual},
      {"to_strong", 4, kAny, StartSwitchToStrong},
      {"collection", 2, kAny, StartCollection},
      {"fork_repair", 5, kFirst, StartForkRepair},
      {"rebuild", 4, kOnce, StartRebuild},
      {"log_repair", 2, kAny, StartLogRepair},
      {"upgrade", 2, kFirst, StartUpgrade},
      {"strong_request", 2, kAny, StartStrongRequests},
      {"eventual_request", 2, kAny, StartEventualRequests},
  };
  return *recipes;
}

}  // namespace quorate::sim
