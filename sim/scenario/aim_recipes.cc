#include "sim/scenario/aim_recipes.h"

#include <algorithm>
#include <utility>

#include "sim/scenario/aim_absence.h"
#include "sim/scenario/aim_commands.h"
#include "sim/scenario/aim_fallback.h"
#include "sim/scenario/aim_handicaps.h"
#include "sim/scenario/aim_old_disk.h"

namespace quorate::sim {
namespace {

bool IsFirstProtocol(const AimedRunDraft& run) { return run.scenario.aim.plan.empty(); }

bool SchedulesLoss(const AimedRunDraft& run, Loss loss) {
  return std::ranges::any_of(run.scenario.schedule, [&](const ScheduleEntry& entry) {
    const auto* const crash = std::get_if<CrashAction>(&entry.action);
    return crash != nullptr && crash->lose == loss;
  });
}

// Lets clients write in that mode for a while.
void RunInMode(AimedRunDraft& run, Mode mode) {
  const bool must_wait = run.mode != mode || IsFirstProtocol(run);
  if (run.mode != mode || !run.is_mode_certain) run.Switch(mode);
  if (must_wait) run.now_ns += run.Timeouts(1, 2);
}

void RunInEitherMode(AimedRunDraft& run) {
  if (IsFirstProtocol(run)) RunInMode(run, run.dice.OneIn(2) ? Mode::kEventual : run.mode);
}

void TakeNodeAway(AimedRunDraft& run, const NodeRef& node, std::int64_t for_ns) {
  run.Do(run.dice.Pick<Action>({IsolateAction{node}, IsolateAction{node}, CrashAction{node}}),
         for_ns);
}

void CompactOften(AimedRunDraft& run) {
  run.settings.SetBetween("cluster.options.snapshot_every", "2", "8");
  run.settings.SetBetween("cluster.options.log_keep", "1", "3", "0.5");
}

void KeepWholeLogs(AimedRunDraft& run) {
  run.settings.Set("cluster.options.snapshot_every", 1'000);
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
  AddHandicaps(run);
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
  AddHandicaps(run);
  run.Do(TransferAction{run.name(), run.subject});
  // The subject may be the leader already.
  run.After(run.timeout_ns).Do(TransferAction{run.name(), {}});
  return run.Timeouts(1);
}

std::int64_t StartSnapshot(AimedRunDraft& run) {
  const bool must_wait = run.step == "snapshot.waiting";
  must_wait ? RunInMode(run, Mode::kEventual) : RunInEitherMode(run);
  if (run.dice.OneIn(2)) {
    run.settings.SetBetween("cluster.options.snapshot_chunk_bytes", "60B", "300B");
    run.settings.SetBetween("cluster.options.max_inflight_messages", "1", "8");
  }
  if (!must_wait && run.dice.OneIn(2)) {
    if (IsFirstProtocol(run)) {
      KeepWholeLogs(run);
      RemoveNoKeys(run.settings);
    }
    AddHandicaps(run);
    run.is_in_any_group = true;
    run.Damage(run.subject, StorePart::kMap);
    return run.Timeouts(2);
  }
  CompactOften(run);
  const std::int64_t for_ns = run.Timeouts(3, 4);
  TakeNodeAway(run, run.subject, for_ns);
  AimedRunDraft meanwhile = run.After(for_ns - run.timeout_ns);
  must_wait ? WithholdWrites(meanwhile, LeaderOf{run.name()}) : AddHandicaps(meanwhile);
  run.now_ns += for_ns;
  return run.Timeouts(2);
}

std::int64_t StartMemberChange(AimedRunDraft& run) {
  run.step == "member_change.joint" ? RunInMode(run, Mode::kStrong) : RunInEitherMode(run);
  AddHandicaps(run);
  if (run.nodes == run.voters || (run.mode == Mode::kStrong && run.dice.OneIn(4))) {
    run.settings.SetBetween("workload.change_members", "3/s", "10/s");
    return run.Timeouts(4);
  }
  // The recovery from an old disk needs a majority of the other voters.
  const bool is_lost = run.voters > 2 && run.dice.OneIn(5) && !SchedulesLoss(run, Loss::kImage) &&
                       !SchedulesLoss(run, Loss::kMemory) && !SchedulesLoss(run, Loss::kFiles);
  if (is_lost) {
    run.Do(CrashAction{run.subject});
    run.now_ns += run.Timeouts(0, 2);
  }
  run.Command(is_lost ? "replace_lost_member" : "replace_member", run.subject);
  run.is_in_any_group = run.dice.OneIn(4);
  return run.Timeouts(5);
}

std::int64_t StartSwitchToEventual(AimedRunDraft& run) {
  RunInMode(run, Mode::kStrong);
  AddHandicaps(run);
  run.Switch(Mode::kEventual);
  return run.Timeouts(1);
}

std::int64_t StartSwitchToStrong(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  if (run.step == "to_strong.draining") {
    // Only replicas that differ at the fence drain.
    run.settings.Set("workload.burst.on.switching", "1");
    if (run.dice.OneIn(2)) {
      WriteAheadOfTime(run, run.subject);
      run.settings.SetBetween("workload.keys", "2", "10");
    } else {
      run.Do(DropMessagesAction{run.subject, MessageType::kEraEntries, Direction::kOutOf},
             run.Timeouts(1, 5));
    }
  } else {
    AddHandicaps(run);
  }
  run.Switch(Mode::kStrong);
  // The faults may abort the first attempt.
  run.After(run.Timeouts(2, 5)).Switch(Mode::kStrong);
  return run.Timeouts(2);
}

std::int64_t StartCollection(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  AddHandicaps(run);
  if (run.step == "collection.log_compacted") CompactOften(run);
  run.settings.SetBetween("workload.ops.delete", "20", "60");
  run.settings.SetBetween("workload.ops.expiring_put", "20", "60");
  run.settings.SetBetween("workload.keys", "8", "40");
  run.settings.Set("workload.ttl", R"({"dist":"log","min":"1ms","max":"600ms"})");
  run.settings.SetBetween("workload.ops.set_expiry", "10", "60", "0.3");
  return run.Timeouts(5);
}

// The subject restarts again and again, and writes each time. A peer may miss all of that.
std::int64_t StartSeal(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  run.settings.Set("workload.burst.on.restarted", "1");
  run.settings.SetBetween("workload.ops.delete", "20", "60");
  run.settings.SetBetween("workload.rate", "40/s", "80/s");
  run.settings.Set("cluster.options.max_closed_logs", R"({"one_of":[1,2,32]})");
  const std::int64_t restarts = run.dice.Between(2, 5);
  const std::int64_t every_ns = run.timeout_ns / run.dice.LogBetween(1, 4);
  if (run.step == "seal.by_majority" || run.dice.OneIn(2))
    run.Do(IsolateAction{run.dice.OneIn(4) ? run.subject : run.VoterAfter(run.subject)},
           restarts * every_ns + run.Timeouts(1, 3));
  for (std::int64_t i = 0; i < restarts; ++i)
    run.After(i * every_ns).Do(CrashAction{run.subject}, run.timeout_ns / 50);
  return restarts * every_ns + run.Timeouts(5);
}

// The subject loses writes that a peer has, and writes others before they meet again.
std::int64_t StartOldOrigins(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  run.settings.SetBetween("cluster.options.snapshot_every", "10", "100");
  run.settings.Set("workload.burst.on.restarted", R"({"one_of":[0,1]})");
  run.settings.SetBetween("workload.ops.delete", "20", "100");
  run.settings.SetBetween("workload.ops.set_expiry", "10", "100", "0.3");
  run.settings.SetBetween("workload.rate", "40/s", "80/s");
  run.Do(ImageAction{run.subject});
  const std::int64_t lost_ns = run.Timeouts(1, 4);
  std::vector<NodeId> side = {run.subject};
  if (run.voters > 2 && run.dice.OneIn(3)) {
    // This peer gets only the new log.
    side.push_back(run.VoterAfter(run.subject));
    run.Do(IsolateAction{side.back()}, lost_ns + run.timeout_ns / 100);
  }
  run.now_ns += lost_ns;
  if (run.dice.OneIn(4)) {  // the era ends just before or after the restore
    run.Switch(Mode::kStrong);
    run.is_mode_certain = false;
    run.now_ns += run.timeout_ns / run.dice.LogBetween(1, 100);
  }
  const std::int64_t apart_ns = run.Timeouts(2, 4);
  run.Do(PartitionAction{{side}}, apart_ns);
  run.Do(CrashAction{.node = run.subject, .lose = Loss::kOrigins}, run.timeout_ns / 50);
  AimedRunDraft later = run.After(apart_ns - run.timeout_ns / 4);
  if (!run.dice.OneIn(3)) {
    AddHandicaps(later);
  } else {
    run.dice.OneIn(2) ? later.Damage(run.subject, StorePart::kMap)
                      : later.Damage(run.AnyVoter(), StorePart::kLog);
  }
  run.is_in_any_group = true;
  if (run.step == "fork_repair.restored") return apart_ns + run.Timeouts(4);
  run.now_ns += apart_ns;
  return run.Timeouts(4);
}

// Isolated nodes each overwrite about half of the rows. A lost row that only the others have overwritten is then in no
// state and in no log.
void MakeStatesDiffer(AimedRunDraft& run) {
  run.settings.SetBetween("cluster.options.snapshot_every", "6", "14");
  run.settings.Set("cluster.options.log_keep", "0");
  run.settings.SetBetween("workload.keys", "40", "60");
  run.settings.SetBetween("workload.rate", "200/s", "300/s");
  run.settings.Set("workload.clients", 2 * run.voters);
  run.settings.Set("workload.stay", "1");
  run.settings.Set("workload.skew", "0");
  run.settings.Set("workload.ops.put", 300);
  run.settings.Set("workload.timeout", run.timeout_ns / 5);
  const std::int64_t for_ns = run.Timeouts(1, 2);
  for (std::uint32_t node = 2; node <= run.voters; ++node)
    run.Do(IsolateAction{NodeId(node)}, for_ns);
  run.now_ns += for_ns - run.timeout_ns / 4;
  // One state whose lost rows are all unchanged would be enough for a plain rebuild.
  for (std::uint32_t i = 0; i < 4 * run.voters; ++i)
    run.Damage(NodeId(1 + i % run.voters), StorePart::kMap);
}

// An isolated node gets no snapshot, so it replays all that the run has done so far.
std::int64_t StartReplay(AimedRunDraft& run) {
  RunInEitherMode(run);
  KeepWholeLogs(run);
  if (run.dice.OneIn(3)) run.Switch(run.mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong);
  run.now_ns += run.Timeouts(0, 2);
  run.Do(IsolateAction{run.subject}, run.Timeouts(4, 6));
  for (int i = 0; i < 2; ++i) run.Damage(run.subject, StorePart::kMap);
  run.is_in_any_group = true;
  return run.Timeouts(5);
}

// With a bad block in every state no snapshot can come, and with compacted logs the rows must be fetched.
std::int64_t StartRebuild(AimedRunDraft& run) {
  if (run.step == "rebuild.replayed") return StartReplay(run);
  const bool must_merge = run.step == "rebuild.states_merged";
  must_merge ? RunInMode(run, Mode::kEventual) : RunInEitherMode(run);
  if (!run.dice.OneIn(5)) run.settings.SetBetween("cluster.options.snapshot_every", "3", "12");
  run.settings.SetBetween("cluster.options.log_keep", "1", "10", "0.3");
  run.settings.SetBetween("workload.keys", "30", "200");
  run.settings.Set("workload.skew", R"({"one_of":[0,0,0.9]})");
  run.settings.SetBetween("workload.rate", "50/s", "90/s");
  if (IsFirstProtocol(run)) run.now_ns += run.Timeouts(1, 2);
  must_merge || (run.mode == Mode::kEventual && run.dice.OneIn(3)) ? MakeStatesDiffer(run)
                                                                   : AddHandicaps(run);
  for (std::uint32_t node = 1; node <= run.voters; ++node) {
    for (std::size_t i = 1; i < 2 * run.scenario.namespaces.size(); ++i)
      run.Damage(NodeId(node), StorePart::kMap);
  }
  run.is_in_any_group = true;
  return run.Timeouts(5);
}

// The subject leads, and its newest entries reach no follower.
void AppendAlone(AimedRunDraft& run) {
  run.Do(TransferAction{run.name(), run.subject});
  run.now_ns += run.timeout_ns / 2;
  run.Do(DropMessagesAction{run.subject, MessageType::kAppendRequest, Direction::kOutOf},
         run.Timeouts(1, 3));
  run.now_ns += run.timeout_ns;
}

std::int64_t StartLogRepair(AimedRunDraft& run) {
  RunInEitherMode(run);
  run.settings.Set("cluster.options.log_cache_entries", "0");
  run.settings.SetBetween("cluster.options.log_keep", "5", "100");
  const bool is_last_copy = run.dice.OneIn(3);
  if (is_last_copy) {
    // The rows do not say in which order an entry had its writes.
    run.settings.SetBetween("workload.ops.batch", "30", "200", "0.5");
    LeaveOneCopy(run, run.subject);
  } else if (run.mode == Mode::kStrong && run.dice.OneIn(3)) {
    AppendAlone(run);
  } else {
    AddHandicaps(run);
  }
  const bool hits_several = run.dice.OneIn(3);
  for (std::int64_t i = run.dice.Between(2, 5); i > 0; --i)
    run.Damage(hits_several ? run.AnyVoter() : run.subject, StorePart::kLog);
  if (is_last_copy || run.dice.OneIn(3)) {
    // After a restart, neither the memory nor the state has the entries.
    if (IsFirstProtocol(run)) KeepWholeLogs(run);
    run.settings.Set("disk.self_flush", "0");
    run.Do(CrashAction{run.subject}, run.timeout_ns / 20);
  }
  run.is_in_any_group = true;
  return is_last_copy ? run.max_duration_ns : run.Timeouts(2);
}

// A rolling restart.
std::int64_t StartUpgrade(AimedRunDraft& run) {
  RunInEitherMode(run);
  // Until then, a restart may also roll a node back.
  const std::int64_t undecided_ns = run.dice.OneIn(2) ? run.Timeouts(2, 4) : 0;
  run.settings.Set("cluster.old_release_until", run.now_ns + undecided_ns);
  AimedRunDraft later = run;
  for (; later.now_ns < run.now_ns + undecided_ns; later.now_ns += run.timeout_ns / 2) {
    const NodeId node = run.AnyVoter();
    later.Do(CrashAction{node}, run.timeout_ns / run.dice.LogBetween(1, 20));
  }
  for (std::uint32_t node = 1; node <= run.nodes; ++node) {
    later.Do(CrashAction{NodeId(node)}, run.timeout_ns / 20);
    later.now_ns += run.Timeouts(0, 1);
  }
  run.is_in_any_group = true;
  return later.now_ns - run.now_ns + run.Timeouts(2);
}

std::int64_t StartStrongRequests(AimedRunDraft& run) {
  RunInMode(run, Mode::kStrong);
  AddHandicaps(run);
  return run.Timeouts(2);
}

std::int64_t StartEventualRequests(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  if (run.voters > 2 && (run.step == "eventual_request.entries_pulled" || run.dice.OneIn(3)))
    run.Do(DisconnectAction{run.subject, run.VoterAfter(run.subject)}, run.Timeouts(2, 5));
  AddHandicaps(run);
  return run.Timeouts(2);
}

// The others compact entries that the subject lacks.
std::int64_t StartRelease(AimedRunDraft& run) {
  RunInMode(run, Mode::kEventual);
  CompactOften(run);
  run.settings.SetBetween("workload.rate", "50/s", "90/s");
  const std::int64_t for_ns = run.Timeouts(3, 5);
  run.dice.OneIn(2)
      ? TakeNodeAway(run, run.subject, for_ns)
      : run.Do(DropMessagesAction{run.subject, MessageType::kEraEntries, Direction::kInto}, for_ns);
  return for_ns + run.Timeouts(2);
}

std::int64_t StartExpiry(AimedRunDraft& run) {
  RunInMode(run, run.step == "expiry.strip_proposed" ? Mode::kEventual : Mode::kStrong);
  run.settings.SetBetween("workload.ops.expiring_put", "30", "90");
  run.settings.SetBetween("workload.ops.set_expiry", "5", "40");
  run.settings.Set("workload.ttl", R"({"dist":"log","min":"20ms","max":"1s"})");
  AddHandicaps(run);
  return run.Timeouts(3);
}

std::int64_t StartLeases(AimedRunDraft& run) {
  RunInMode(run, Mode::kStrong);
  UseLeases(run.settings, run.dice);
  AddHandicaps(run);
  return run.Timeouts(5);
}

// The leader has to find a successor, for as long as its disk stays bad.
std::int64_t StartHandover(AimedRunDraft& run) {
  RunInEitherMode(run);
  if (run.dice.OneIn(2)) run.max_duration_ns = run.Timeouts(16);
  run.voters > 2 && run.dice.OneIn(2)
      ? TakeNodeAway(run, run.subject, run.max_duration_ns + run.Timeouts(2))
      : AddHandicaps(run);
  run.now_ns += run.Timeouts(1, 2);
  const LeaderOf leader{run.name()};
  run.Do(run.dice.Pick<Action>({DiskFullAction{leader}, DiskFullAction{leader},
                                DiskFullAction{leader}, DiskSlowAction{leader, 100},
                                DiskStallAction{leader, StorePart::kMap}}),
         run.max_duration_ns);
  // Short faults leave time for the next attempt.
  return std::exchange(run.max_duration_ns, run.Timeouts(2));
}

// Some errors last until the node gives its state up.
std::int64_t StartReadErrors(AimedRunDraft& run) {
  RunInEitherMode(run);
  AddHandicaps(run);
  const std::int64_t for_ns =
      run.step == "read_errors.state_given_up" ? run.Timeouts(9, 12) : run.Timeouts(1, 2);
  run.Do(ReadErrorsAction{run.subject, StorePart::kMap}, for_ns);
  return for_ns + run.timeout_ns;
}

std::int64_t StartDivergence(AimedRunDraft& run) {
  const bool is_strong = run.step == "divergence.found_in_strong";
  RunInMode(run, is_strong ? Mode::kStrong : Mode::kEventual);
  run.settings.Set("disk.self_flush", "0.3");
  run.settings.SetBetween("workload.keys", "20", "60");
  run.Do(CrashAction{.node = run.subject, .lose = is_strong ? Loss::kStrongRow : Loss::kRow},
         run.timeout_ns / 20);
  if (run.dice.OneIn(3)) run.After(run.timeout_ns / 2).Do(TransferAction{run.name(), run.subject});
  // Digests are compared where the replicas are at the same position.
  run.settings.SetBetween("workload.rate", "5/s", "20/s");
  return run.Timeouts(6);
}

std::int64_t StartQuiescence(AimedRunDraft& run) {
  RunInEitherMode(run);
  run.settings.SetBetween("workload.rate", "1/s", "6/s");
  AddHandicaps(run);
  return run.Timeouts(4);
}

}  // namespace

AimedRunDraft AimedRunDraft::After(std::int64_t delay_ns) const {
  AimedRunDraft later = *this;
  later.now_ns += delay_ns;
  return later;
}

bool AimedRunDraft::Allows(std::initializer_list<std::string_view> names) const {
  const Aim& aim = scenario.aim;
  return std::ranges::all_of(names, [&](std::string_view one) {
    return std::ranges::count(aim.faults, one) + std::ranges::count(aim.commands, one) > 0;
  });
}

// Entries are a microsecond apart, which keeps their order.
void AimedRunDraft::Do(Action action, std::int64_t for_ns) {
  const std::int64_t at_ns = now_ns + 1'000 * (1 + std::ssize(scenario.schedule));
  scenario.schedule.push_back({AtTime{at_ns}, std::move(action), for_ns});
}

void AimedRunDraft::Command(std::string_view command, NodeId member) {
  const CommandTarget target{name(), VoterAfter(member), member, NodeId(voters + 1)};
  Do(FindOperatorCommand(command).draw(target, dice));
}

void AimedRunDraft::Switch(Mode to, std::vector<NodeId> without) {
  OperationAction request;
  request.op = ScheduledOp::kSwitchMode;
  request.node = VoterAfter(without.empty() ? subject : without.back());
  request.name_space = name();
  request.mode = mode = to;
  request.switching.force = to == Mode::kEventual && may_have_late_writes;
  if (request.switching.force) {
    Command("deny_fallback", subject);
    now_ns += timeout_ns / 4;
  }
  may_have_late_writes |= !without.empty();
  std::ranges::sort(without);
  request.switching.without = std::move(without);
  Do(request);
}

void AimedRunDraft::Damage(NodeId node, StorePart store) {
  const std::int64_t salt = dice.Between(0, 999'999);
  std::vector<PlannedDamage>& all = scenario.aim.damage;
  all.push_back({now_ns + 500 + 1'000 * std::ssize(all), node, store, salt,
                 timeout_ns / dice.LogBetween(4, 60)});
}

const std::vector<AimRecipe>& AimRecipes() {
  using enum AimRecipe::Position;
  static const auto* const recipes = new std::vector<AimRecipe>{
      {"election", 3, kAny, StartElection},
      {"transfer", 2, kAny, StartTransfer},
      {"snapshot", 6, kAny, StartSnapshot},
      {"member_change", 5, kOnce, StartMemberChange},
      {"to_eventual", 2, kAny, StartSwitchToEventual},
      {"to_strong", 5, kAny, StartSwitchToStrong},
      {"absence", 4, kAny, StartAbsence},
      {"collection", 2, kAny, StartCollection},
      {"fork_repair", 9, kAny, StartOldOrigins},
      {"seal", 4, kAny, StartSeal},
      {"old_disk", 10, kOnce, StartOldDisk},
      {"fallback", 4, kOnce, StartFallbackOutage},
      {"rebuild", 4, kOnce, StartRebuild},
      {"log_repair", 3, kAny, StartLogRepair},
      {"upgrade", 3, kOnce, StartUpgrade},
      {"strong_request", 2, kAny, StartStrongRequests},
      {"eventual_request", 2, kAny, StartEventualRequests},
      {"release", 2, kAny, StartRelease},
      {"expiry", 1, kAny, StartExpiry},
      {"lease", 1, kOnce, StartLeases},
      {"handover", 2, kOnce, StartHandover},
      {"read_errors", 1, kOnce, StartReadErrors},
      {"divergence", 2, kOnce, StartDivergence},
      {"quiescence", 2, kOnce, StartQuiescence},
  };
  return *recipes;
}

}  // namespace quorate::sim
