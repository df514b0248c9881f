#include "sim/scenario/aim_features.h"

namespace quorate::sim {
namespace {

// Only clients that stay on an isolated node write there.
void KeepClientsOnTheirNodes(AimedRunDraft& run) {
  run.settings.SetBetween("workload.stay", "0.3", "0.8");
}

void EnterMode(AimedRunDraft& run, Mode mode) {
  if (run.mode == mode && run.is_mode_certain) return;
  run.Switch(mode);
  run.now_ns += run.timeout_ns / 2;
}

void TurnFallbackOn(AimedRunDraft& run) {
  KeepClientsOnTheirNodes(run);
  // A history rules fallback out.
  run.settings.Set("workload.connections.ops.configure_history", "0");
  EnterMode(run, Mode::kStrong);
  run.Command("allow_fallback", run.subject);
  run.may_have_late_writes = true;
  run.now_ns += run.timeout_ns / 4;
}

// The node writes in isolation. Afterwards it stays away, or returns and cannot hand its writes to the leader.
void WriteInIsolation(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  KeepClientsOnTheirNodes(run);
  const std::int64_t alone_ns = run.Timeouts(3, 4) / 2;
  const bool returns = run.dice.OneIn(2);
  run.Do(IsolateAction{node}, alone_ns + (returns ? run.timeout_ns / 2 : for_ns));
  if (returns)
    run.Do(DropMessagesAction{node, MessageType::kForward, Direction::kOutOf}, alone_ns + for_ns);
  run.now_ns += alone_ns;
}

void OweLateWrites(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  if (run.voters < 3 || !run.Allows({"switch_without_member"})) return;
  EnterMode(run, Mode::kEventual);
  WriteInIsolation(run, node, for_ns);
  run.Switch(Mode::kStrong, {node});
  run.now_ns += run.timeout_ns / 2;
}

void OpenFallback(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  if (!run.Allows({"allow_fallback", "start_fallback"})) return;
  TurnFallbackOn(run);
  WriteInIsolation(run, node, for_ns);
  run.After(-run.timeout_ns / 4).Command("start_fallback", node);
  run.now_ns += run.timeout_ns / 2;
}

void BlockSwitch(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  if (!run.Allows({"switch_to_strong"})) return;
  EnterMode(run, Mode::kEventual);
  const MessageType type = run.dice.OneIn(2) ? MessageType::kEraEntries : MessageType::kEraHave;
  run.Do(DropMessagesAction{node, type, Direction::kOutOf}, for_ns);
  run.now_ns += run.timeout_ns / 4;
  run.After(0).Switch(Mode::kStrong);
  run.is_mode_certain = false;
}

void BlockMemberChange(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  if (run.nodes == run.voters || !run.Allows({"add_member", "replace_member"})) return;
  const auto type = run.dice.Pick<MessageType>(
      {MessageType::kAppendReply, MessageType::kSnapshotReply, MessageType::kEraHave});
  run.Do(DropMessagesAction{NodeId(run.voters + 1), type, Direction::kOutOf}, for_ns);
  run.Command(run.dice.OneIn(3) ? "add_member" : "replace_member", node);
  run.now_ns += run.timeout_ns / 2;
}

void BlockRepair(AimedRunDraft& run, NodeId node, std::int64_t for_ns) {
  if (!run.Allows({"damage"})) return;
  const bool is_log = run.dice.OneIn(2);
  if (is_log) run.settings.Set("cluster.options.log_cache_entries", "0");
  const MessageType type = is_log ? MessageType::kRepairReply : MessageType::kSnapshotChunk;
  run.Do(DropMessagesAction{node, type, Direction::kInto}, for_ns);
  for (int i = 0; i < 2; ++i) run.Damage(node, is_log ? StorePart::kLog : StorePart::kMap);
  run.now_ns += run.timeout_ns / 4;
}

void BlockHandover(AimedRunDraft& run, NodeId /*node*/, std::int64_t for_ns) {
  if (!run.Allows({"disk_full"})) return;
  run.Do(DropMessagesAction{LeaderOf{run.name()}, MessageType::kTimeoutNow}, for_ns);
  run.Do(DiskFullAction{LeaderOf{run.name()}}, for_ns);
}

}  // namespace

void TurnFeaturesOn(AimedRunDraft& run) {
  if (run.dice.OneIn(6) && run.Allows({"allow_fallback"})) {
    TurnFallbackOn(run);
  } else if (run.dice.OneIn(10) && run.Allows({"set_history"})) {
    run.Command("set_history", run.subject);
  } else if (run.dice.OneIn(10) && !run.settings.IsGiven("workload.connections.clients")) {
    run.settings.Set("workload.lock_clients", 3);
  }
  if (run.dice.OneIn(12) && run.Allows({"set_quota"})) run.Command("set_quota", run.subject);
  if (run.dice.OneIn(20)) {
    // About half of the nodes begin with the old release, until they restart.
    run.settings.Set("cluster.old_release_until", run.timeout_ns);
  }
}

void LeaveWorkUnfinished(AimedRunDraft& run) {
  if (!run.Allows({"isolate", "drop_messages"})) return;
  const NodeId node = run.dice.OneIn(2) ? run.subject : run.AnyVoter();
  const std::int64_t for_ns = run.Timeouts(3, 7);
  run.dice.Pick<void (*)(AimedRunDraft&, NodeId, std::int64_t)>(
      {OweLateWrites, OweLateWrites, OweLateWrites, OpenFallback, OpenFallback, BlockSwitch,
       BlockMemberChange, BlockMemberChange, BlockRepair, BlockRepair, BlockHandover})(run, node,
                                                                                       for_ns);
}

}  // namespace quorate::sim
