// FLUSHDB and FLUSHALL. A small strong namespace is emptied by one transaction. Any other is emptied page by page, with
// reads and unconditional deletes that both modes take, so that no step holds up the node.
#include <memory>
#include <utility>

#include "net/api/data.h"
#include "net/api/errors.h"
#include "net/resp/data_commands.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

// Tombstones that are left from an eventual era count as rows.
constexpr Size kMaxAtomicFlush{10'000, std::uint64_t{32} << 20};

bool HasFlushSyntax(Words words) {
  return words.size() == 1 ||
         (words.size() == 2 && (Is(words[1], "SYNC") || Is(words[1], "ASYNC")));
}

// Each step replies, or submits the next one with a copy of itself.
class NamespaceFlush {
 public:
  NamespaceFlush(Session& call, std::vector<GroupId> groups)
      : call_(&call), groups_(std::move(groups)) {}

  void Begin() {
    audit_ = std::make_shared<api::AuditEntry>(
        call_->node(), call_->caller(),
        api::FlushAction(NameOfSpace(call_->node(), groups_.back())));
    const std::optional<StateSummary> state = call_->node().view.StateOf(groups_.back());
    const bool is_atomic = state && state->standing.mode == Mode::kStrong &&
                           state->stored_rows <= kMaxAtomicFlush.rows &&
                           state->size.bytes <= kMaxAtomicFlush.bytes;
    if (!is_atomic) return BeginPages();
    Submit({DeleteRangeOp{}},
           [](NamespaceFlush& flush, const service::Result& result, ValueWriter& out) {
             const auto* const done = std::get_if<TxnResult>(&result.body);
             const bool needs_pages = result.outcome.refusal == Refusal::kWrongMode ||
                                      (done != nullptr && done->status == ReplyStatus::kTooBig);
             if (needs_pages) return flush.BeginPages();
             if (!flush.ReportsFailure(result, out)) flush.EndNamespace(out);
           });
  }

 private:
  template <class Next>
  void Submit(OwnedTxn txn, const Next& next) const {
    const service::Scope& own = call_->connection().scope();
    // Stale reads would miss keys.
    const service::Scope scope{groups_.back(),
                               groups_.back() == own.group ? own.required_mode : std::nullopt};
    call_->SubmitStep(
        service::Execute{.txn = std::move(txn), .scope = scope},
        [flush = *this, next](const service::Result& result, ValueWriter& out) mutable {
          next(flush, result, out);
        });
  }

  // The pages cannot delete the keys that only late writes have.
  void BeginPages() const {
    const std::optional<StateSummary> state = call_->node().view.StateOf(groups_.back());
    if (!state || !state->awaits_late_writes) return ReadPage("");
    Submit({kRaiseFloorOp}, [](NamespaceFlush& flush, const service::Result& result,
                               ValueWriter& out) {
      if (result.outcome.refusal == Refusal::kWrongMode || !flush.ReportsFailure(result, out))
        flush.ReadPage("");
    });
  }

  void ReadPage(std::string_view from) const {
    Submit({RangeOfKeys(call_->node().view, {from, ""})},
           [](NamespaceFlush& flush, const service::Result& result, ValueWriter& out) {
             if (!flush.ReportsFailure(result, out)) flush.DeletePage(api::OnlyResult(result));
           });
  }

  void DeletePage(const OpResult& page) const {
    OwnedTxn txn;
    for (const ReplyRow& row : page.rows) txn.Add(DeleteOp{row.key});
    Submit(std::move(txn),
           [next = page.value, deletes = !page.rows.empty()](
               NamespaceFlush& flush, const service::Result& result, ValueWriter& out) {
             if (flush.ReportsFailure(result, out)) return;
             flush.has_deleted_ |= deletes;
             if (next) return flush.ReadPage(*next);
             flush.EndNamespace(out);
           });
  }

  void EndNamespace(ValueWriter& out) {
    audit_->Succeed();
    has_deleted_ = true;
    groups_.pop_back();
    if (groups_.empty()) return out.Simple("OK");
    Begin();
  }

  bool ReportsFailure(const service::Result& result, ValueWriter& out) const {
    const std::optional<Error> error = ResultError(call_->node(), result);
    if (!error) return false;
    audit_->Fail(has_deleted_ ? ErrorOutcome::kUnknown : error->outcome, error->message());
    out.Error(
        has_deleted_
            ? "INDOUBT some keys may have been deleted; repeat the command. It was stopped by: " +
                  error->message()
            : error->message());
    return true;
  }

  Session* call_;
  std::vector<GroupId> groups_;             // the last one is being emptied
  std::shared_ptr<api::AuditEntry> audit_;  // of that one
  bool has_deleted_ = false;
};

}  // namespace

void RunFlushDb(Session& call, Words words) {
  if (!HasFlushSyntax(words)) return call.Error(kBadSyntax);
  NamespaceFlush(call, {call.connection().scope().group}).Begin();
}

void RunFlushAll(Session& call, Words words) {
  if (call.port().is_of_namespace() || call.state().login_namespace) return RunFlushDb(call, words);
  if (!HasFlushSyntax(words)) return call.Error(kBadSyntax);
  const NodeContext& node = call.node();
  if (const auto loading = CatalogueLoadingError(node)) return call.Fail(*loading);
  std::vector<GroupId> groups;
  for (const auto& [group, name] : node.view.Namespaces()) {
    if (const auto why = WhyForbidden(node, call.state().user.get(), Access::kWrite, name))
      return call.Fail(*why);
    groups.push_back(group);
  }
  NamespaceFlush(call, std::move(groups)).Begin();
}

OpsFormatter TranslateFlushDb(Words words, TxnDraft& draft) {
  if (!HasFlushSyntax(words)) return Failing(kBadSyntax);
  draft.Add(DeleteRangeOp{});
  return [](OpResults, const service::Result&, ValueWriter& out) { out.Simple("OK"); };
}

}  // namespace quorate
