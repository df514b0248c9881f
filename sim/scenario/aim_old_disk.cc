#include "sim/scenario/aim_old_disk.h"

#include <vector>

#include "sim/scenario/aim_handicaps.h"

namespace quorate::sim {
namespace {

// The subject and the voters after it.
std::vector<NodeId> VotersFromSubject(const AimedRunDraft& run, std::uint32_t count) {
  std::vector<NodeId> nodes = {run.subject};
  while (nodes.size() < count) nodes.push_back(run.VoterAfter(nodes.back()));
  return nodes;
}

void RestartBriefly(AimedRunDraft& run, NodeId node, Loss loss = Loss::kNothing) {
  const std::int64_t down_ns = run.timeout_ns / run.dice.LogBetween(8, 100);
  run.Do(CrashAction{.node = node, .lose = loss}, down_ns);
  run.now_ns += down_ns;
}

Loss AnyRestore(AimedRunDraft& run) { return run.dice.OneIn(3) ? Loss::kFiles : Loss::kImage; }

void ChangeCatalogue(AimedRunDraft& run) {
  if (run.nodes > run.voters) return run.Command("replace_member", run.AnyVoter());
  if (run.scenario.namespaces.size() == 1) return;
  AimedRunDraft other = run;
  other.name_space = 1;
  other.Command("drop_namespace", run.subject);
}

// Something that the subject will forget, besides the clients' writes.
void ChangeSinceCopy(AimedRunDraft& run) {
  switch (run.dice.Below(6)) {
    case 0:
    case 1:
      RestartBriefly(run, run.subject);
      break;
    case 2:
      run.Do(TransferAction{run.name(), run.AnyVoter()});
      break;
    case 3:
      run.settings.SetBetween("cluster.options.snapshot_every", "2", "8");
      run.settings.SetBetween("cluster.options.log_keep", "1", "3", "0.5");
      break;
    case 4:
      if (run.mode == Mode::kStrong && run.dice.OneIn(2)) run.Switch(Mode::kEventual);
      break;
    default:
      ChangeCatalogue(run);
  }
  run.now_ns += run.Timeouts(1, 2);
}

// The newest writes are only on a bare majority. The subject forgets them, and the others of that majority die.
void RestoreBesideLaggingPeers(AimedRunDraft& run) {
  const std::vector<NodeId> voters = VotersFromSubject(run, run.voters);
  const std::size_t majority = run.voters / 2 + 1;
  const std::int64_t lag_ns = run.timeout_ns / run.dice.LogBetween(1, 6);
  for (std::size_t i = majority; i < voters.size(); ++i)
    run.Do(DropMessagesAction{voters[i], MessageType::kAppendRequest, Direction::kInto}, lag_ns);
  run.now_ns += lag_ns;
  for (std::size_t i = 1; i < majority; ++i) run.Do(CrashAction{voters[i]}, run.Timeouts(2, 5));
  RestartBriefly(run, run.subject, AnyRestore(run));
}

// The same, but the lagging voters have not heard the subject since the copy, so none of them can reveal it.
void RestoreBesideAbsentPeers(AimedRunDraft& run) {
  const std::vector<NodeId> voters = VotersFromSubject(run, run.voters);
  const std::size_t majority = run.voters / 2 + 1;
  const std::int64_t absence_ns = run.Timeouts(2, 4);
  const bool do_they_run = run.dice.OneIn(2);
  for (std::size_t i = majority; i < voters.size(); ++i) {
    if (do_they_run) run.Do(IsolateAction{voters[i]}, absence_ns);
    if (!do_they_run) run.Do(CrashAction{voters[i]}, absence_ns);
  }
  run.now_ns += run.timeout_ns / run.dice.LogBetween(2, 20);
  run.Do(ImageAction{run.subject});
  run.now_ns += absence_ns - run.timeout_ns / 2;
  for (std::size_t i = 1; i < majority; ++i) run.Do(CrashAction{voters[i]}, run.Timeouts(3, 6));
  RestartBriefly(run, run.subject, AnyRestore(run));
}

// Each boot adds writes, and so do the clients of eventual namespaces. The voter after the subject is the first to hear it again.
void RestoreInIsolation(AimedRunDraft& run) {
  const AimedRunDraft at_restore = run;
  RestartBriefly(run, run.subject, AnyRestore(run));
  for (std::int64_t boots = run.dice.LogBetween(1, 8); boots > 0; --boots) {
    run.now_ns += run.timeout_ns / run.dice.LogBetween(3, 20);
    RestartBriefly(run, run.subject);
  }
  AimedRunDraft alone = at_restore;
  alone.Do(IsolateAction{run.subject}, run.now_ns - alone.now_ns);
  if (run.voters > 2)
    alone.Do(PartitionAction{{VotersFromSubject(run, 2)}},
             run.now_ns - alone.now_ns + run.timeout_ns / run.dice.LogBetween(1, 4));
}

// Two clones of one disk run in turn, and each reaches only one peer. Neither knows what the other has written.
void RunTwoClones(AimedRunDraft& run) {
  NodeId peer = run.subject;
  for (int clone = 0; clone < 2; ++clone) {
    peer = run.VoterAfter(peer);
    const std::int64_t span_ns = run.Timeouts(1, 3);
    if (peer != run.subject) run.Do(PartitionAction{{std::vector{run.subject, peer}}}, span_ns);
    RestartBriefly(run, run.subject, AnyRestore(run));
    if (clone == 0) run.now_ns += span_ns + run.Timeouts(0, 2);
  }
}

// Until it is rebooted, the subject has the memory of the image too.
void ResumeFromMemory(AimedRunDraft& run) {
  const std::int64_t span_ns = run.timeout_ns / run.dice.LogBetween(1, 8);
  run.Do(CrashAction{.node = run.subject, .lose = Loss::kMemory}, span_ns);
  run.now_ns += span_ns;
}

// The subject votes, and forgets that while the election may still be open.
void RestoreAfterVote(AimedRunDraft& run) {
  const NodeId candidate = run.VoterAfter(run.VoterAfter(run.subject));
  run.Do(TransferAction{run.name(), candidate});
  if (run.dice.OneIn(2))
    run.Do(DropMessagesAction{candidate, MessageType::kVoteReply, Direction::kInto},
           run.Timeouts(1, 2));
  run.now_ns += run.timeout_ns / run.dice.LogBetween(2, 30);
  RestartBriefly(run, run.subject, AnyRestore(run));
}

// The subject has to take part in an election while it recovers.
void RestoreWithoutLeader(AimedRunDraft& run) {
  run.Do(CrashAction{LeaderOf{run.name()}}, run.Timeouts(0, 4) + 1);
  RestartBriefly(run, run.subject, AnyRestore(run));
}

// Copies of slightly different moments, which are put back together.
void RestoreSeveral(AimedRunDraft& run, std::uint32_t count) {
  const std::vector<NodeId> nodes = VotersFromSubject(run, count);
  for (const NodeId node : nodes) {
    run.Do(ImageAction{node});
    run.now_ns += run.timeout_ns / run.dice.LogBetween(1, 100);
  }
  run.now_ns += run.Timeouts(2, 4);
  for (const NodeId node : nodes) {
    const std::int64_t down_ns = run.timeout_ns / run.dice.LogBetween(1, 20);
    run.Do(CrashAction{.node = node, .lose = Loss::kImage}, down_ns);
    if (!run.scenario.aim.is_over_budget && run.dice.OneIn(2))
      run.now_ns += down_ns + run.timeout_ns / run.dice.LogBetween(2, 20);
  }
}

}  // namespace

std::int64_t StartOldDisk(AimedRunDraft& run) {
  if (run.scenario.aim.plan.empty()) run.now_ns += run.Timeouts(1, 2);
  // With a small limit, no rollback is inside the fault model. The default would be made small.
  for (const char* limit : {"max_past_boots", "max_sealed_ends", "max_fallback_cursors"}) {
    if (!run.scenario.aim.is_over_budget) run.settings.Set(Cat("cluster.options.", limit), 63);
  }
  const bool is_majority = run.scenario.aim.is_over_budget && run.dice.OneIn(3);
  if (!is_majority && run.mode == Mode::kStrong && run.dice.OneIn(6)) run.Switch(Mode::kEventual);
  run.Do(TransferAction{run.name(), run.dice.OneIn(4) ? run.subject : run.VoterAfter(run.subject)});
  run.now_ns += run.timeout_ns / 2;
  run.is_in_any_group = run.step == "old_disk.end_ordered" || run.dice.OneIn(2);
  if (is_majority || (run.voters >= 5 && run.dice.OneIn(6))) {
    const std::uint32_t most = run.dice.OneIn(2) ? run.voters : run.voters / 2 + 1;
    RestoreSeveral(run, is_majority ? most : 2);
    return run.Timeouts(4);
  }
  if (run.dice.OneIn(5)) {
    RestoreBesideAbsentPeers(run);
    return run.Timeouts(5);
  }
  run.Do(ImageAction{run.subject});
  const std::uint64_t pattern = run.dice.Below(7);
  if (pattern == 0) {
    // So few writes are forgotten that the next boots make more.
    run.now_ns += run.timeout_ns / run.dice.LogBetween(1, 6);
  } else {
    for (std::int64_t changes = run.dice.Between(1, 3); changes > 0; --changes)
      ChangeSinceCopy(run);
  }
  if (pattern <= 1) RestoreInIsolation(run);
  if (pattern == 2) RestoreBesideLaggingPeers(run);
  if (pattern == 3) RestoreAfterVote(run);
  if (pattern == 4) RestoreWithoutLeader(run);
  if (pattern == 5) {
    AddHandicaps(run);
    run.dice.OneIn(2) ? ResumeFromMemory(run) : RestartBriefly(run, run.subject, AnyRestore(run));
  }
  if (pattern == 6) RunTwoClones(run);
  // The steps begin with the restore.
  run.now_ns -= run.timeout_ns / 8;
  return run.Timeouts(5);
}

}  // namespace quorate::sim
