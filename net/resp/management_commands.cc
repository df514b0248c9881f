// The CLUSTER.* commands whose arguments the admin API does not share. net/api/text_commands.h has the others, and NS.*.
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/text_commands.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

// nullopt: it has replied with an error.
std::optional<NodeId> FindMember(Session& call, std::string_view word) {
  for (const auto& [member, address] : call.node().members) {
    if (std::to_string(member.value()) == word) return member;
  }
  call.Error(absl::StrCat("ERR node '", std::string(word.substr(0, 64)),
                          "' is not a member; CLUSTER.MEMBERS lists the members"));
  return std::nullopt;
}

void RemoveMember(Session& call, text::MemberArguments arguments, Words options) {
  arguments.lost = options.size() == 1 && Is(options[0], "LOST");
  if (!options.empty() && !arguments.lost) return call.Error("ERR syntax error");
  text::ChangeMembership(call, arguments);
}

}  // namespace

void RunClusterAdd(Session& call, Words words) {
  text::ChangeMembership(call, {.add = words[1], .address = words[2]});
}

void RunClusterRemove(Session& call, Words words) {
  RemoveMember(call, {.remove = words[1]}, words.subspan(2));
}

void RunClusterReplace(Session& call, Words words) {
  RemoveMember(call, {.remove = words[1], .add = words[2], .address = words[3]}, words.subspan(4));
}

void RunClusterResetClock(Session& call, Words words) {
  const bool is_forced = words.size() == 2 && Is(words[1], "FORCE");
  if (words.size() > 1 && !is_forced)
    return call.Error("ERR syntax error: CLUSTER.RESETCLOCK [FORCE]");
  const auto kind =
      is_forced ? api::ClockResetKind::kPassTimestamps : api::ClockResetKind::kKeepTtls;
  const auto reset = text::ValueOrFail(call, api::PlanClockReset(call.node(), kind));
  if (!reset) return;
  api::Operation<GroupId> change = api::ChangeCatalogue(reset->calendar);
  change.action = api::AuditedAction{
      .operation = "clock.reset",
      .detail = absl::StrCat("correction_ms=", reset->correction_ms, is_forced ? ", forced" : "")};
  text::Run(call, std::move(change),
            [ms = reset->correction_ms](GroupId, ValueWriter& out) { out.Integer(ms); });
}

void RunClusterCut(Session& call, Words words) {
  if (!call.node().settings.allow_faults)
    return call.Error(
        "ERR CLUSTER.CUT is disabled; start this node with allow_faults to enable it");
  std::vector<NodeId> members;
  for (const std::string_view word : words.subspan(1)) {
    const std::optional<NodeId> member = FindMember(call, word);
    if (!member) return;
    members.push_back(*member);
  }
  NodeSet cut;
  for (const NodeId member : members) Insert(cut, member);
  api::AuditDone(call, {.operation = "partition",
                        .detail = cut.empty() ? "ended" : "from " + NodeIdsText(cut)});
  call.node().partition = std::move(members);
  call.Ok();
}

void RunClusterTransfer(Session& call, Words words) {
  if (words.size() > 3) return call.Error("ERR syntax error: CLUSTER.TRANSFER namespace [node]");
  const std::optional<GroupId> group = text::FindNamespace(call, words[1]);
  if (!group) return;
  const std::optional<NodeId> target = words.size() == 3 ? FindMember(call, words[2]) : NodeId();
  if (!target) return;
  api::AuditEntry audit(call.node(), call.caller(),
                        api::TransferAction(NameOfSpace(call.node(), *group), *target));
  if (const auto error = api::TransferLeader(call.node(), *group, *target)) {
    audit.Fail(*error);
    return call.Fail(*error);
  }
  audit.Succeed();
  call.Ok();
}

void RunClusterLosses(Session& call, Words words) {
  if (const std::optional<NodeId> member = FindMember(call, words[1]))
    text::WriteLosses(api::LossesOfLostMember(call.node(), *member), call.reply());
}

}  // namespace quorate
