#include "sim/check/procedures.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

// What the documentation promises: a script up to this long is quick, and others in its round delay it by no more than that.
constexpr Duration kQuickProcedure = Milliseconds(10);
constexpr Duration kMaxDelayInRound = Milliseconds(25);

}  // namespace

std::uint64_t ProcedureCheck::OnSubmitted(const SubmittedRequest& submitted) {
  if (submitted.request.is_procedure())
    longest_ = std::max(longest_, Duration{submitted.request.span_ns});
  NoteWrite(submitted.group, ShapeOf(DecodedTxn(submitted.request.txn)));
  return last_number_;
}

void ProcedureCheck::NoteWrite(GroupId group, const TxnShape& shape) {
  if (!shape.writes) return;
  Written& written = written_[group];
  written.any_key = ++last_number_;
  if (shape.has_unnamed_keys || shape.is_history) written.all_keys = last_number_;
  for (const std::string& key : shape.keys) written.by_key[key] = last_number_;
}

bool ProcedureCheck::IsContended(const SubmittedRequest& submitted, const TxnShape& shape) {
  Written& written = written_[submitted.group];
  return (shape.has_unnamed_keys ? written.any_key : written.all_keys) > submitted.number ||
         std::ranges::any_of(shape.keys, [&](const std::string& key) {
           return written.by_key[key] > submitted.number;
         });
}

void ProcedureCheck::CheckNotStarved(const SubmittedRequest& submitted,
                                     const service::Result& result, MonoTime now) {
  const ConnectionRequest& request = submitted.request;
  // It may wait twice for a claim, and for some slow procedures.
  if (!request.is_procedure() || Duration{request.span_ns} > kQuickProcedure ||
      timeout_ < election_timeout_ * 6 || longest_ > timeout_ / 4 || !submitted.is_clock_verified)
    return;
  const auto was_served = [&](bool writes) {
    const auto served = served_.find({submitted.node, submitted.group, writes});
    return served != served_.end() && served->second.since <= submitted.timeout_at - timeout_ &&
           now - served->second.until <= MaxGap();
  };
  const TxnShape shape = ShapeOf(DecodedTxn(request.txn));
  if (!was_served(false) || !was_served(true) || (shape.writes && IsContended(submitted, shape)))
    return;
  const bool has_timed_out = result.outcome.kind == OutcomeKind::kNotApplied &&
                             result.outcome.refusal == Refusal::kTimeout;
  verdicts_.Expect(Check::kProcedureServed, !has_timed_out, [&] {
    return absl::StrCat(Render(submitted), " -> ", Render(result),
                        ", while its node completed other reads and writes all the time");
  });
}

void ProcedureCheck::OnResult(const SubmittedRequest& submitted, const service::Result& result,
                              MonoTime now) {
  const TxnShape shape = ShapeOf(DecodedTxn(submitted.request.txn));
  NoteWrite(submitted.group, shape);
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  if (!result.is_done() || txn == nullptr || txn->status != ReplyStatus::kOk) return;
  if (submitted.request.is_procedure()) return CheckTime(submitted, result);
  // A read in a sequence goes through the log, and says nothing about this node's replica.
  const bool is_evidence = result.outcome.token.empty() && result.outcome.serial != Index() &&
                           (shape.writes || (!submitted.may_be_stale() && result.started_ms == 0));
  if (!is_evidence || now - (submitted.timeout_at - timeout_) > MaxGap()) return;
  Served& served =
      served_.try_emplace({submitted.node, submitted.group, shape.writes}, Served{now, now})
          .first->second;
  if (now < served.until || now - served.until > MaxGap()) served.since = now;
  served.until = now;
}

void ProcedureCheck::CheckTime(const SubmittedRequest& submitted, const service::Result& result) {
  const auto [run, place] = submitted.last_run();
  const auto expect = [&](bool holds, const char* what) {
    verdicts_.Expect(Check::kProcedureTime, holds, [&] {
      return absl::StrCat(Render(submitted), " -> ", Render(result), ": ", what);
    });
  };
  const std::uint64_t now_ms = run->clock.now_ms;
  expect(submitted.earliest_ms <= now_ms && now_ms <= submitted.latest_ms,
         "its time is outside the request");
  expect(now_ms == run->started_ms, "its time is not that at which it began to run");
  expect(run->took <= Duration{submitted.request.span_ns} + kMaxDelayInRound,
         "its round took much longer than it did itself");
  if (!result.outcome.token.empty()) return;
  for (const RoundRun::Step& step : run->members[place].steps) {
    for (const ReplyRow& row : RowsSeenBy(DecodedTxn(step.txn), step.result)) {
      expect(row.version.era != run->era || row.version.ord <= run->committed.value(),
             "it has read a row that was written after its time");
    }
  }
}

}  // namespace quorate::sim
