#include "engine/service/sequences.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "engine/request/read_batches.h"
#include "engine/service/write_budget.h"

namespace quorate::service {
namespace {

// A linearizable read returns no key that had expired by then.
std::uint64_t OverdueBy(std::uint64_t now_ms) {
  const auto grace_ms = static_cast<std::uint64_t>(kExpiryGrace.ns / Milliseconds(1).ns);
  return now_ms - std::min(now_ms, grace_ms);
}

// A read by itself waits for an overdue expiry, and a stale one needs no leader. In the log it could do neither.
bool MayReadInLog(const Context& context, const Scope& scope) {
  const StateMachine* const machine = context.host.machine(scope.group);
  if (machine == nullptr || scope.reads_stale) return false;
  const std::uint64_t next_ms = machine->next_expiry_ms();
  return next_ms == 0 || (context.replica().clock().verified() &&
                          !IsOver(next_ms, OverdueBy(context.clock.now_ms)));
}

bool ShowsOverdueKey(const TxnResult& result, std::uint64_t started_ms) {
  return std::ranges::any_of(result.results, [started_ms](const OpResult& op) {
    return IsOver(op.expiry_ms, OverdueBy(started_ms));
  });
}

// The result of a transaction whose sequence has none for it.
Result WithoutResult(Result result, bool writes) {
  if (result.is_done()) {
    result.outcome.kind = OutcomeKind::kUnknown;
    result.failure = Failure::kResultLost;
  }
  const bool is_unknown = result.outcome.kind == OutcomeKind::kUnknown;
  return is_unknown && !writes ? NotApplied(Refusal::kTimeout) : result;
}

}  // namespace

// The session keeps a reply of this size for a retry.
Sequence::Sequence(const Context& context, const Scope& scope, std::size_t reply_space,
                   std::size_t value_bytes)
    : scope_(scope),
      path_(PathOf(context, {scope})),
      may_read_(path_ == WritePath::kEventual || MayReadInLog(context, scope)),
      max_reply_bytes_(
          std::max<std::size_t>(std::min(reply_space, context.options.kv.max_range_bytes / 4), 1)),
      value_bytes_(value_bytes),
      started_ms_(context.clock.now_ms),
      batch_(context.clock) {
  batch_.Add(BatchOp{.max_reply_bytes = max_reply_bytes_});
}

bool Sequence::MayContain(const Execute& execute, const TxnSummary& summary) {
  return summary.operations > 0 && !summary.has_range && !summary.is_history &&
         execute.consistency == Consistency::kDefault && execute.max_lag == Duration() &&
         !execute.at_least && execute.copies == kOneCopy && !execute.request_id &&
         !execute.uses_watches;
}

bool Sequence::Suits(const Context& context, const Execute& execute, const TxnSummary& summary,
                     std::size_t txns) const {
  const KvLimits& kv = context.options.kv;
  const std::size_t max_values = kv.max_txn_bytes / kv.max_value_bytes;
  // The values that earlier transactions return must not make this one too big.
  if (!may_read_ || summary.Exceeds(kv.txn_sizes()) ||
      summary.values_returned > max_values * txns || max_reply_bytes_ > kv.max_txn_bytes)
    return false;
  if (path_ == WritePath::kLog) return MayLog(context, summary);
  // The entry of an eventual era repeats each value that it refreshes. A row that it writes has no version yet.
  return summary.writes ? summary.is_mergeable && refreshes_ + summary.refreshes <= max_values
                        : summary.only_gets && !execute.shows_versions;
}

bool Sequence::TryAdd(const Context& context, const Execute& execute, const TxnSummary& summary,
                      const Footprint& footprint, std::size_t txns) {
  const Limits& limits = context.limits;
  const std::size_t max_bytes = std::min(limits.max_batch_bytes, context.options.kv.max_txn_bytes);
  const bool starts_version = shown_.NeedsNewVersion(footprint);
  const std::size_t bytes = EncodedSize(*execute.txn);
  if (txns_ + txns > limits.max_batch_txns || values_ * value_bytes_ >= 2 * max_reply_bytes_ ||
      batch_.size() + bytes + TxnBatchWriter::kMaxLengthBytes * (txns - 1) > max_bytes ||
      !Suits(context, execute, summary, txns) || (starts_version && path_ != WritePath::kLog))
    return false;
  if (starts_version) {
    batch_.Add(BatchOp{.starts_version = true});
    shown_ = {};
  }
  batch_.Add(*execute.txn, bytes, txns);
  members_.push_back({summary.writes, starts_version, txns});
  txns_ += txns;
  values_ += summary.values_returned;
  refreshes_ += summary.refreshes;
  if (execute.shows_versions) shown_.Add(footprint);
  if (summary.writes) written_.Join(footprint);
  if (has_dependency_) return true;
  has_dependency_ = !(summary.writes ? reads_ : writes_).Allows(footprint);
  (summary.writes ? writes_ : reads_).Add(footprint);
  return true;
}

void Sequences::Start(const Context& context, Ticket first, Sequence sequence) {
  const WriteBudget::Claim claim{Part::kSequences, first, sequence.batch_.size(),
                                 sequence.values_ * sequence.value_bytes_, context.now.mono};
  started_.emplace(first, std::make_unique<Sequence>(std::move(sequence)));
  const WriteBudget::Verdict verdict = context.budget.Request(context, claim);
  if (verdict != WriteBudget::Verdict::kQueued)
    OnBudget(context, first, verdict == WriteBudget::Verdict::kGranted);
}

void Sequences::OnBudget(const Context& context, Ticket first, bool is_granted) {
  if (!is_granted) return OnOutcome(context, first, NotApplied(Refusal::kBusy).outcome);
  Sequence& sequence = *started_.at(first);
  const Mode mode = sequence.path_ == WritePath::kLog ? Mode::kStrong : Mode::kEventual;
  context.engine.Send(Part::kSequences, first,
                      RequestIn({sequence.scope_.group, mode}, RequestKind::kWrite,
                                std::move(sequence.batch_).Finish()),
                      context.now.mono);
}

void Sequences::OnOutcome(const Context& context, Ticket first, const Outcome& outcome) {
  const std::unique_ptr<Sequence> sequence = std::move(started_.extract(first).mapped());
  context.budget.Release(context, first);
  // Without a leader, each transaction would wait as long again for the same answer.
  if (outcome.kind == OutcomeKind::kNotApplied && outcome.refusal != Refusal::kNoLeader &&
      outcome.refusal != Refusal::kTimeout) {
    SOMETIMES(true, "service.sequence_refused");
    return context.sink.Rewind(first, ResultSink::Restart::kSeparately);
  }
  std::vector<TxnResult> results;
  const bool are_results = DecodeTxnResults(ResultsOf(outcome.result.bytes()), results);
  REQUIRE(are_results);
  SOMETIMES(!results.empty() && sequence->path_ == WritePath::kLog, "service.strong_sequence");
  SOMETIMES(sequence->path_ == WritePath::kEventual && !results.empty(),
            "service.eventual_sequence");
  Ticket ticket = first;
  std::size_t next = 1;  // after the result of the leading BatchOp
  for (const Sequence::Member& member : sequence->members_) {
    next += member.starts_version ? 1 : 0;
    for (std::size_t i = 0; i < member.txns; ++i, ++next) {
      Result result = ResultOf(sequence->scope_, outcome);
      result.started_ms = sequence->started_ms_;
      if (results.empty()) {
        result = WithoutResult(std::move(result), member.writes);
      } else if (next >= results.size()) {
        return context.sink.Rewind(ticket, ResultSink::Restart::kAsBefore);
      } else if (!member.writes && ShowsOverdueKey(results[next], result.started_ms)) {
        result = NotApplied(Refusal::kTimeout);
      } else {
        result.body.emplace<TxnResult>(std::move(results[next]));
      }
      context.Finish(ticket, std::move(result));
    }
    ++ticket.number;
  }
}

}  // namespace quorate::service
