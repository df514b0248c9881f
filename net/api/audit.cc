#include "net/api/audit.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/kv/txn.h"
#include "net/api/errors.h"
#include "net/api/outages.h"

namespace quorate::api {
namespace {

using MaybeAction = std::optional<AuditedAction>;

AuditedAction MemberAction(const NodeContext& node, const ChangeMembers& change) {
  const std::string added = absl::StrCat("node ", change.add.value(), " at ", change.place);
  if (change.remove == NodeId()) return {.operation = "members.add", .detail = added};
  const bool replaces = change.add != NodeId();
  return {
      .operation = replaces ? "members.replace" : "members.remove",
      .detail = absl::StrCat("node ", change.remove.value(), change.lost ? " (lost)" : "",
                             replaces ? " with " + added : ""),
      .losses = change.lost ? LossesOfLostMember(node, change.remove) : std::vector<LateLoss>()};
}

MaybeAction CatalogueAction(const NodeContext& node, const CatalogueCommand& command) {
  return std::visit(
      Match{[](const CreateNamespace& create) -> MaybeAction {
              // It always exists. `quorate backup` sends this to wait for the catalogue.
              if (create.name == "default") return std::nullopt;
              return AuditedAction{"ns.create", ShownText(create.name), NameOf(create.mode)};
            },
            [&node](const DropNamespace& drop) -> MaybeAction {
              const std::optional<StateSummary> state = node.view.StateOf(drop.number);
              return AuditedAction{"ns.drop", node.view.NameOf(drop.number),
                                   state ? absl::StrCat("keys=", state->size.rows) : "",
                                   LossesOfDrop(node, drop.number)};
            },
            [&node](const ChangeMembers& change) -> MaybeAction {
              return MemberAction(node, change);
            },
            [&node](const SetLwwHashes& set) -> MaybeAction {
              return AuditedAction{"ns.hashes", node.view.NameOf(set.number),
                                   set.is_on ? "lww" : "strong"};
            },
            [](const SetCalendar&) -> MaybeAction { return AuditedAction{"clock.reset"}; },
            [](const BeginRestore& begin) -> MaybeAction {
              return AuditedAction{"restore.begin", ShownText(begin.name),
                                   absl::StrCat("id=", begin.restore.value())};
            },
            [](const EndRestore& end) -> MaybeAction {
              return AuditedAction{.operation = "restore.end",
                                   .detail = absl::StrCat("id=", end.restore.value())};
            }},
      command);
}

// nullptr: the result does not say that.
const char* WhyUnchanged(const service::Result& result) {
  const auto* const quota = std::get_if<QuotaReply>(&result.body);
  if (quota != nullptr && !quota->set) return "the quota was changed concurrently";
  const auto* const mode = std::get_if<SwitchReply>(&result.body);
  if (mode != nullptr && mode->status == SwitchStatus::kOtherEpoch)
    return "the namespace is in another epoch";
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (txn != nullptr && txn->status == ReplyStatus::kConditionFailed)
    return "a watched key has changed";
  return nullptr;
}

}  // namespace

MaybeAction ActionOf(const NodeContext& node, const service::Request& request) {
  const auto action = [&node](const char* operation, GroupId group, std::string detail) {
    return AuditedAction{operation, node.view.NameOf(group), std::move(detail)};
  };
  if (const auto* const change = std::get_if<service::ChangeCatalogue>(&request))
    return CatalogueAction(node, change->command);
  if (const auto* const mode = std::get_if<service::SwitchNamespace>(&request)) {
    const std::string warning = SwitchWarning(node, mode->group, mode->mode);
    return action("ns.mode", mode->group,
                  absl::StrCat(NameOf(mode->mode), mode->force ? ", forced" : "",
                               mode->absent.empty() ? "" : " without ", NodeIdsText(mode->absent),
                               warning.empty() ? "" : "; ", warning));
  }
  if (const auto* const limit = std::get_if<service::LimitNamespace>(&request))
    return action("ns.quota", limit->group,
                  absl::StrCat("keys=", limit->quota.rows, " bytes=", limit->quota.bytes));
  if (const auto* const policy = std::get_if<service::ChangeFallback>(&request)) {
    const std::int64_t after_ms = policy->after.ns / 1'000'000;
    return action("ns.fallback", policy->group,
                  policy->is_allowed ? absl::StrCat("allow after_ms=", after_ms) : "deny");
  }
  if (const auto* const start = std::get_if<service::StartFallback>(&request))
    return start->only_checks ? MaybeAction() : action("ns.fallback", start->group, "start");
  if (const auto* const clear = std::get_if<service::ClearLateWrites>(&request))
    return action("ns.late.clear", clear->group,
                  absl::StrCat("records=", node.view.LateOf(clear->group).list_records));
  return std::nullopt;
}

AuditedAction FlushAction(std::string name_space) { return {"flush", std::move(name_space)}; }

AuditedAction RangeDeleteAction(std::string name_space, std::string_view start,
                                std::string_view end) {
  return {"delete_range", std::move(name_space),
          absl::StrCat("from '", ShownText(start), "' to '", ShownText(end), "'")};
}

AuditedAction CompactAction(std::string name_space, std::int64_t revision) {
  return {"compact", std::move(name_space), absl::StrCat("revision=", revision)};
}

AuditedAction HistoryAction(std::string name_space, std::int64_t max_revisions,
                            std::int64_t max_bytes) {
  return {"ns.history", std::move(name_space),
          absl::StrCat("on", max_revisions < 0 ? "" : absl::StrCat(" revisions=", max_revisions),
                       max_bytes < 0 ? "" : absl::StrCat(" bytes=", max_bytes))};
}

AuditedAction TransferAction(std::string name_space, NodeId target) {
  return {"ns.transfer", std::move(name_space),
          target == NodeId() ? "" : absl::StrCat("to node ", target.value())};
}

const DeleteRangeOp* FindRangeDelete(const Txn& txn) {
  for (const TxnOp& op : txn.then) {
    if (const auto* const range = std::get_if<DeleteRangeOp>(&op)) return range;
  }
  return nullptr;
}

AuditEntry::AuditEntry(const NodeContext& node, Caller caller, AuditedAction action) : node_(node) {
  if (node.on_audit) record_ = AuditRecord{std::move(caller), std::move(action)};
}

AuditEntry::~AuditEntry() {
  Fail(ErrorOutcome::kUnknown, "the connection ended before the result was known");
}

void AuditEntry::Succeed() {
  if (record_) node_.on_audit(*record_);
  record_.reset();
}

void AuditEntry::Fail(ErrorOutcome outcome, std::string why) {
  if (!record_) return;
  record_->may_be_applied = outcome == ErrorOutcome::kUnknown;
  record_->outcome = record_->may_be_applied ? "unknown" : "refused";
  record_->why = std::move(why);
  node_.on_audit(*record_);
  record_.reset();
}

void AuditEntry::Finish(const service::Result& result) {
  if (const std::optional<Error> error = ResultError(node_, result)) return Fail(*error);
  if (const char* const why = WhyUnchanged(result)) return Fail(ErrorOutcome::kNotApplied, why);
  Succeed();
}

void AuditDone(const Call& call, AuditedAction action) {
  AuditEntry(call.node(), call.caller(), std::move(action)).Succeed();
}

}  // namespace quorate::api
