// Namespaces: created, dropped, described, limited and switched.
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn_evaluator.h"
#include "node/api/errors.h"
#include "node/api/management.h"

namespace quorate {
namespace {

constexpr const char* kInvalidMode = "ERR invalid mode: expected strong or eventual";

void FormatSpaceId(const service::Result& result, ValueWriter& out) {
  out.Integer(std::get<CatalogueReply>(result.body).number.value());
}

// This node's replica. nullptr: it has replied with an error.
const StateMachine* FindMachine(Call& call, std::string_view name) {
  const std::optional<GroupId> group = FindSpace(call, name);
  if (!group) return nullptr;
  const Raft* const raft = call.node().replica().group(*group);
  if (raft != nullptr && raft->state_fault() != StateFault::kNone) {
    call.Fail(RefusalError(call.node(), *group, Refusal::kLoading));
    return nullptr;
  }
  const StateMachine* const machine = call.node().host.machine(*group);
  if (machine == nullptr)
    call.Error("NOREPLICA this node has no replica of the namespace; try another node");
  return machine;
}

void WriteBlockers(const std::vector<SwitchBlocker>& blockers, ValueWriter& out) {
  out.Array(blockers.size());
  for (const SwitchBlocker& blocker : blockers) {
    out.Map(2);
    out.Bulk("why");
    out.Bulk(NameOf(blocker.why));
    out.Bulk("member");
    out.Integer(blocker.member.value());
  }
}

void WriteFigures(const EraFigures& figures, ValueWriter& out) {
  out.Map(3);
  out.Bulk("convergence_lag_ms");
  out.Integer(figures.convergence_lag.ns / 1'000'000);
  out.Bulk("keeps_waste");
  out.Integer(figures.keeps_waste.value());
  out.Bulk("members");
  out.Array(figures.members.size());
  for (const MemberLag& lag : figures.members) {
    out.Map(4);
    out.Bulk("member");
    out.Integer(lag.member.value());
    out.Bulk("reachable");
    out.Integer(lag.reachable ? 1 : 0);
    out.Bulk("lacks_entries");
    out.Integer(static_cast<std::int64_t>(lag.entries));
    out.Bulk("lag_ms");
    out.Integer(lag.time.ns / 1'000'000);
  }
}

void WriteStanding(const NodeContext& node, GroupId group, const Inspection& seen,
                   ValueWriter& out) {
  const SwitchOutlook& outlook = seen.outlook;
  out.Map(seen.figures ? 12 : 11);
  out.Bulk("name");
  out.Bulk(NameOfSpace(node, group));
  out.Bulk("id");
  out.Integer(group.value());
  out.Bulk("mode");
  out.Bulk(NameOf(outlook.now.mode));
  out.Bulk("epoch");
  out.Integer(outlook.now.epoch);
  out.Bulk("phase");
  out.Bulk(NameOf(outlook.now.phase));
  out.Bulk("leader");
  out.Integer(seen.leader.value());
  out.Bulk("last_given_up");
  out.Bulk(NameOf(outlook.now.given_up));
  out.Bulk("blockers");
  WriteBlockers(outlook.blockers, out);
  out.Bulk("gives_up_in_ms");
  out.Integer(outlook.gives_up_in ? outlook.gives_up_in->ns / 1'000'000 : -1);
  out.Bulk("pause_round_trips");
  out.Integer(outlook.round_trips);
  out.Bulk("pause_entries_to_fetch");
  out.Integer(static_cast<std::int64_t>(outlook.to_fetch));
  if (!seen.figures) return;
  out.Bulk("replicas");
  WriteFigures(*seen.figures, out);
}

}  // namespace

std::optional<Mode> ParseMode(std::string_view word) {
  if (Is(word, "STRONG")) return Mode::kStrong;
  if (Is(word, "EVENTUAL")) return Mode::kEventual;
  return std::nullopt;
}

std::optional<GroupId> FindSpace(Call& call, std::string_view name) {
  GroupId group;
  if (call.node().replica().catalogue().Find(name, &group) != nullptr) return group;
  call.Fail(CatalogueLoadingError(call.node()).value_or(NoNamespaceError()));
  return std::nullopt;
}

void CreateSpace(Call& call, std::string_view name, std::string_view mode) {
  const std::optional<Mode> parsed = ParseMode(mode);
  if (!parsed) return call.Error(kInvalidMode);
  AskCatalogue(call, CreateNamespace{std::string(name), *parsed}, FormatSpaceId);
}

void DropSpace(Call& call, std::string_view name) {
  if (const std::optional<GroupId> group = FindSpace(call, name))
    AskCatalogue(call, DropNamespace{*group}, FormatSpaceId);
}

void ListSpaces(Call& call) {
  const Replica& replica = call.node().replica();
  ValueWriter& out = call.reply();
  const auto& spaces = replica.catalogue().namespaces();
  out.Array(spaces.size());
  for (const auto& [group, info] : spaces) {
    const Raft* const raft = replica.group(group);
    out.Map(3);
    out.Bulk("id");
    out.Integer(group.value());
    out.Bulk("name");
    out.Bulk(info.name);
    out.Bulk("mode");
    out.Bulk(NameOf(raft == nullptr ? info.mode : raft->mode().mode));
  }
}

void DescribeSpace(Call& call, std::string_view name) {
  const std::optional<GroupId> group = FindSpace(call, name);
  if (!group) return;
  call.Ask(service::InspectNamespace{*group},
           [&node = call.node()](const service::Result& result, ValueWriter& out) {
             WriteStanding(node, result.group, std::get<Inspection>(result.body), out);
           });
}

void SwitchSpace(Call& call, std::string_view name, const SwitchArguments& arguments) {
  const std::optional<Mode> mode = ParseMode(arguments.mode);
  if (!mode) return call.Error(kInvalidMode);
  std::optional<std::uint32_t> epoch;
  if (arguments.epoch) {
    const std::optional<std::int64_t> number = ParseInteger(*arguments.epoch);
    if (!number) return call.Error(kSwitchSyntax);
    if (!std::in_range<std::uint32_t>(*number))
      return call.Error("ERR EPOCH is out of range: expected a number from 0 to 4294967295");
    epoch = static_cast<std::uint32_t>(*number);
  }
  if (arguments.only_check) return DescribeSpace(call, name);
  const std::optional<GroupId> group = FindSpace(call, name);
  if (!group) return;
  call.Ask(service::SwitchNamespace{*group, *mode, epoch},
           [&node = call.node()](const service::Result& result, ValueWriter& out) {
             const auto& reply = std::get<SwitchReply>(result.body);
             if (reply.status != SwitchStatus::kOtherEpoch)
               return out.Simple(reply.status == SwitchStatus::kSwitched ? "OK" : "STARTED");
             out.Error(absl::StrCat("WRONGEPOCH ns=", NameOfSpace(node, result.group),
                                    " epoch=", reply.now.epoch, " mode=", NameOf(reply.now.mode)));
           });
}

void DescribeQuota(Call& call, std::string_view name) {
  const StateMachine* const machine = FindMachine(call, name);
  if (machine == nullptr) return;
  ValueWriter& out = call.reply();
  out.Map(4);
  for (const auto& [field, value] :
       {std::pair("rows", machine->size().rows), std::pair("bytes", machine->size().bytes),
        std::pair("most_rows", machine->quota().quota.rows),
        std::pair("most_bytes", machine->quota().quota.bytes)}) {
    out.Bulk(field);
    out.Integer(static_cast<std::int64_t>(value));
  }
}

void ChangeQuota(Call& call, std::string_view name, std::string_view rows, std::string_view bytes) {
  const StateMachine* const machine = FindMachine(call, name);
  if (machine == nullptr) return;
  const std::int64_t max_rows = ParseInteger(rows).value_or(-1);
  const std::int64_t max_bytes = ParseInteger(bytes).value_or(-1);
  if (max_rows < 0 || max_bytes < 0) return call.Error(kQuotaSyntax);
  const Quota quota{static_cast<std::uint64_t>(max_rows), static_cast<std::uint64_t>(max_bytes)};
  call.Ask(service::LimitNamespace{machine->space().group, quota}, [](const service::Result& result,
                                                                      ValueWriter& out) {
    if (std::get<QuotaReply>(result.body).set) return out.Simple("OK");
    out.Error(
        "TRYAGAIN CONTENTION: not applied: the quota was changed concurrently; check it and retry");
  });
}

void ListConflicts(Call& call, std::string_view name, std::string_view from) {
  constexpr std::size_t kRows = 100;
  const StateMachine* const machine = FindMachine(call, name);
  if (machine == nullptr) return;
  const absl::StatusOr<StateMachine::LostPage> page = machine->Lost(from, kRows);
  if (!page.ok())
    return call.Error("ERR cannot read the conflicts from this node's state store; check its disk");
  ValueWriter& out = call.reply();
  out.Map(3);
  out.Bulk("conflicts");
  out.Integer(static_cast<std::int64_t>(machine->merge_counts().conflicts));
  out.Bulk("lost");
  out.Array(page->rows.size());
  for (const ReplyRow& row : page->rows) {
    out.Map(2);
    out.Bulk("key");
    out.Bulk(row.key);
    out.Bulk("value");
    out.Bulk(row.value.value_or(""));
  }
  out.Bulk("next");
  if (page->next) {
    out.Bulk(*page->next);
  } else {
    out.Null();
  }
}

}  // namespace quorate
