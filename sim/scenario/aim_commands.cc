#include "sim/scenario/aim_commands.h"

#include <algorithm>

namespace quorate::sim {
namespace {

OperationAction CommandTo(const CommandTarget& target, ScheduledOp op) {
  OperationAction request;
  request.op = op;
  request.node = target.asked;
  const bool is_of_cluster =
      request.changes_members() || op == ScheduledOp::kHandOver || op == ScheduledOp::kResetClock;
  if (!is_of_cluster) request.name_space = target.name_space;
  return request;
}

template <ScheduledOp kOp>
Action PlainCommand(const CommandTarget& target, AimDice& /*dice*/) {
  return CommandTo(target, kOp);
}

// To the member itself.
template <ScheduledOp kOp>
Action MemberCommand(const CommandTarget& target, AimDice& /*dice*/) {
  OperationAction request = CommandTo(target, kOp);
  request.node = target.member;
  return request;
}

Action SwitchCommand(const CommandTarget& target, Mode to, ScriptedSwitch options = {}) {
  OperationAction request = CommandTo(target, ScheduledOp::kSwitchMode);
  request.mode = to;
  request.switching = std::move(options);
  return request;
}

Action MembersCommand(const CommandTarget& target, ChangeMembers change) {
  ScheduledOp op = ScheduledOp::kReplaceMember;
  if (change.add == NodeId()) op = ScheduledOp::kRemoveMember;
  if (change.remove == NodeId()) op = ScheduledOp::kAddMember;
  OperationAction request = CommandTo(target, op);
  request.members = std::move(change);
  return request;
}

Action AllowFallbackCommand(const CommandTarget& target, AimDice& dice) {
  OperationAction request = CommandTo(target, ScheduledOp::kAllowFallback);
  if (!dice.OneIn(4)) request.after_ns = Milliseconds(dice.LogBetween(1, 300)).ns;
  return request;
}

Action QuotaCommand(const CommandTarget& target, AimDice& dice) {
  OperationAction request = CommandTo(target, ScheduledOp::kSetQuota);
  if (dice.OneIn(2)) {
    request.quota.rows = static_cast<std::uint64_t>(dice.LogBetween(1, 60));
  } else {
    request.quota.bytes = static_cast<std::uint64_t>(dice.LogBetween(50, 3'000));
  }
  return request;
}

template <ScheduledOp kOp>
Action HistoryCommand(const CommandTarget& target, AimDice& dice) {
  OperationAction request = CommandTo(target, kOp);
  if (!dice.OneIn(3)) request.revisions = dice.LogBetween(1, 40);
  return request;
}

Action ConflictsCommand(const CommandTarget& target, AimDice& dice) {
  OperationAction request = CommandTo(target, ScheduledOp::kListConflicts);
  request.is_latest = dice.OneIn(3);
  request.is_late_only = dice.OneIn(3);
  return request;
}

}  // namespace

const std::vector<OperatorCommand>& OperatorCommands() {
  using enum CommandTopic;
  using enum CommandNeeds;
  using Op = ScheduledOp;
  using To = const CommandTarget&;
  // clang-format off
  static const auto* const commands = new std::vector<OperatorCommand>{
      // It also aborts a switch to strong.
      {"switch_to_eventual", kMode, 4, "switch_to_strong",
       [](To it, AimDice&) { return SwitchCommand(it, Mode::kEventual); }},
      {"force_to_eventual", kMode, 3, "switch_without_member",
       [](To it, AimDice&) { return SwitchCommand(it, Mode::kEventual, {.force = true}); }},
      {"switch_to_strong", kMode, 4, "switch_to_eventual",
       [](To it, AimDice&) { return SwitchCommand(it, Mode::kStrong); }},
      {"switch_without_member", kMode, 5, "force_to_eventual",
       [](To it, AimDice&) { return SwitchCommand(it, Mode::kStrong, {{it.member}}); }},

      {"allow_fallback", kFallback, 3, "deny_fallback", AllowFallbackCommand},
      {"deny_fallback", kFallback, 3, "allow_fallback", PlainCommand<Op::kDenyFallback>},
      {"start_fallback", kFallback, 2, "deny_fallback", MemberCommand<Op::kStartFallback>},
      {"clear_late_writes", kFallback, 1, "", PlainCommand<Op::kClearLateWrites>},
      {"list_conflicts", kFallback, 2, "", ConflictsCommand},

      {"transfer", kLeader, 2, "hand_over",
       [](To it, AimDice&) { return Action(TransferAction{it.name_space, it.member}); }},
      {"hand_over", kLeader, 1, "transfer", MemberCommand<Op::kHandOver>},

      {"add_member", kMembers, 4, "cancel_addition",
       [](To it, AimDice&) { return MembersCommand(it, {it.spare, "", {}}); }, kSpare},
      {"cancel_addition", kMembers, 2, "add_member", [](To it, AimDice& dice) {
         return MembersCommand(it, {{}, "", it.spare, dice.OneIn(2)}); }, kSpare},
      {"remove_member", kMembers, 2, "cancel_removal",
       [](To it, AimDice&) { return MembersCommand(it, {{}, "", it.member}); }},
      {"remove_lost_member", kMembers, 1, "cancel_removal",
       [](To it, AimDice&) { return MembersCommand(it, {{}, "", it.member, true}); }},
      {"cancel_removal", kMembers, 1, "remove_member",
       [](To it, AimDice&) { return MembersCommand(it, {it.member, "", {}}); }},
      {"replace_member", kMembers, 5, "cancel_removal",
       [](To it, AimDice&) { return MembersCommand(it, {it.spare, "", it.member}); }, kSpare},
      {"replace_lost_member", kMembers, 2, "cancel_addition", [](To it, AimDice&) {
         return MembersCommand(it, {it.spare, "", it.member, true}); }, kSpare},

      {"create_namespace", kNamespace, 1, "drop_namespace", PlainCommand<Op::kCreateNamespace>,
       kOtherNamespace},
      {"drop_namespace", kNamespace, 5, "create_namespace", PlainCommand<Op::kDropNamespace>,
       kOtherNamespace},
      {"flush_namespace", kNamespace, 1, "", PlainCommand<Op::kFlushNamespace>},
      {"inspect_namespace", kNamespace, 1, "", PlainCommand<Op::kInspectNamespace>},
      {"set_quota", kNamespace, 1, "remove_quota", QuotaCommand},
      {"remove_quota", kNamespace, 1, "set_quota", PlainCommand<Op::kSetQuota>},
      {"set_history", kNamespace, 1, "", HistoryCommand<Op::kSetHistory>},
      {"compact_history", kNamespace, 1, "", HistoryCommand<Op::kCompactHistory>},

      {"reset_clock", kClock, 1, "", PlainCommand<Op::kResetClock>},
  };
  // clang-format on
  return *commands;
}

const OperatorCommand& FindOperatorCommand(std::string_view name) {
  const auto command = std::ranges::find(OperatorCommands(), name, &OperatorCommand::name);
  REQUIRE(command != OperatorCommands().end());
  return *command;
}

CommandTopic TopicOfProtocol(std::string_view protocol) {
  if (protocol == "fallback") return CommandTopic::kFallback;
  if (protocol == "member_change" || protocol == "old_disk") return CommandTopic::kMembers;
  if (protocol == "election" || protocol == "transfer" || protocol == "handover")
    return CommandTopic::kLeader;
  if (protocol == "lease" || protocol == "expiry") return CommandTopic::kNamespace;
  return CommandTopic::kMode;
}

}  // namespace quorate::sim
