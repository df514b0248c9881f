#include "sim/check/write_ledger.h"

#include "absl/strings/str_cat.h"
#include "sim/check/fallback_check.h"
#include "sim/history/connection_request.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

// The service puts the compares of watched keys in front.
std::string WithoutCompares(Txn txn) {
  txn.compares.clear();
  return EncodeTxn(txn);
}

// The leader sends it, and no client.
bool IsLeaseExpiry(const Txn& txn) {
  const std::optional<history::Steps> steps = HistoryStepsOf(txn);
  return steps && std::holds_alternative<history::Age>(steps->front());
}

}  // namespace

std::vector<WriteLedger::Content> WriteLedger::ContentsOf(GroupId group, const Txn& txn) {
  const std::string operations = WithoutCompares(txn);
  const TxnShape shape = ShapeOf(DecodedTxn(operations));
  std::vector<Content> contents{{group, Form::kTransaction, operations, ""}};
  for (const auto& [key, value] : shape.puts)
    contents.emplace_back(group, Form::kValue, key, value);
  return contents;
}

void WriteLedger::OnSubmitted(GroupId group, const Txn& txn) {
  for (const Content& content : ContentsOf(group, txn)) ++accounts_[content].permits;
}

void WriteLedger::OnCommitted(GroupId group, Index index, const Entry& entry) {
  const ReferenceModel* const model = accounts_.empty() ? nullptr : serial_.model(group);
  const EntryEffect* const effect = model == nullptr ? nullptr : model->EffectAt(index);
  if (effect == nullptr) return;
  if (LoggedCommand* const first = Find(group, effect->took_effect))
    first->results_were_evicted |= effect->without_rows;
  Envelope envelope;
  if (effect->kind != EntryEffect::Kind::kApplied || !DecodeEnvelope(entry, envelope)) return;
  const LoggedCommand& logged =
      logged_[{group, index}] = {std::string(TxnBatchOf(envelope.command).value_or("")),
                                 effect->reply, model->RevisionAt(Index(index.value() - 1))};
  TxnBatch batch;
  std::vector<TxnResult> results;
  if (!DecodeTxnBatch(logged.batch, batch) || !DecodeTxnResults(logged.reply.results, results))
    return;
  Revision revision = logged.revision_before;
  for (std::size_t i = 0; i < results.size(); ++i) {
    if (ClaimOfCommit(batch.txns[i]) != nullptr) {
      revision = results[i].revision;
      if (results[i].status == ReplyStatus::kOk) OnRoundCommitted(group, index, batch.txns[i]);
    } else if (std::exchange(revision, results[i].revision) != results[i].revision &&
               !IsLeaseExpiry(batch.txns[i]))
      AddEffect({group, Form::kTransaction, WithoutCompares(batch.txns[i]), ""});
  }
}

void WriteLedger::OnRoundCommitted(GroupId group, Index index, const Txn& commit) {
  const ClaimOp& claim = *ClaimOfCommit(commit);
  const auto found = rounds_.find({claim.node, claim.round});
  if (found == rounds_.end()) return;  // a scripted client has sent it
  const RoundRun& run = *(Find(group, index)->round = found->second);
  const ReferenceModel& model = *serial_.model(group);
  const Index before(index.value() - 1);
  const RoundEffect effect = ReplayRound(run, model, before);
  verdicts_.Expect(Check::kResultOfModel,
                   effect.is_right && CommitYields(commit, model, before, effect.rows), [&] {
                     return absl::StrCat(
                         "g", group.value(), ": entry ", index.value(), " commits ", Render(commit),
                         ", which is not what its procedures do on the state before it");
                   });
  for (std::size_t i = 0; i < run.members.size(); ++i) {
    if (effect.has_changed[i])
      AddEffect({group, Form::kTransaction, WithoutCompares(DecodedTxn(run.members[i].txn)), ""});
  }
}

void WriteLedger::OnSettled(GroupId group, const Txn& txn, WriteFate fate) {
  for (const Content& content : ContentsOf(group, txn)) {
    const bool is_value = std::get<Form>(content) == Form::kValue;
    const bool is_used = fate == (is_value ? WriteFate::kEventual : WriteFate::kTransaction);
    Account& account = accounts_[content];
    if (!is_used) --account.permits;
    CheckAccount(content, account);
  }
}

void WriteLedger::OnEnd() {
  for (const auto& [content, account] : accounts_) CheckAccount(content, account);
}

LoggedCommand* WriteLedger::Find(GroupId group, Index index) {
  const auto found = logged_.find({group, index});
  return found == logged_.end() ? nullptr : &found->second;
}

void WriteLedger::AddEffect(const Content& content) {
  Account& account = accounts_[content];
  ++account.effects;
  CheckAccount(content, account);
}

void WriteLedger::CheckAccount(const Content& content, const Account& account) {
  const GroupId group = std::get<GroupId>(content);
  const Form form = std::get<Form>(content);
  const std::string& name = std::get<2>(content);
  const std::string& value = std::get<3>(content);
  std::size_t effects =
      form == Form::kValue ? eras_.history.CountPuts(group, name, value) : account.effects;
  if (form == Form::kValue && fallback_ != nullptr)
    effects += fallback_->EntriesThatPut(group, name, value);
  verdicts_.Expect(Check::kAppliedAtMostOnce, effects <= account.permits, [&] {
    const std::string what = form == Form::kValue ? absl::StrCat("a write of ", RenderBytes(name),
                                                                 " to ", RenderBytes(value))
                                                  : Render(DecodedTxn(name));
    return absl::StrCat("g", group.value(), ": ", what, " took effect ", effects,
                        " times, but only ", account.permits, " requests can account for it");
  });
}

}  // namespace quorate::sim
