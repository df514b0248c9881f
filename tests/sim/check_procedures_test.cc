// The checks of procedures accept a fair and punctual service, and report starvation and a wrong clock.
#include <gtest/gtest.h>

#include "sim/check/procedures.h"
#include "sim/check/rounds.h"

namespace quorate::sim::check_procedures_test {
namespace {

using Kind = ConnectionRequest::Kind;
using service::Result;

constexpr Duration kTimeout = Milliseconds(800);
constexpr std::uint64_t kNowMs = 1'000;

Result Done() {
  Result result{.outcome = {}, .body = TxnResult{}};
  result.outcome.kind = OutcomeKind::kDone;
  result.outcome.serial = Index(1);
  return result;
}

class ProcedureChecks : public ::testing::Test {
 protected:
  SubmittedRequest Submit(Kind kind, const TxnOps& ops) {
    SubmittedRequest submitted{.request = {.kind = kind, .txn = EncodedTxn(ops)},
                               .node = NodeId(1),
                               .group = kDefaultNamespace,
                               .timeout_at = now_ + kTimeout,
                               .earliest_ms = kNowMs,
                               .latest_ms = kNowMs + 50,
                               .last_run = [this] { return std::pair(&run_, std::size_t{0}); },
                               .is_clock_verified = true};
    submitted.number = check_.OnSubmitted(submitted);
    return submitted;
  }
  // Completes a read and a write of `key` every 50 ms.
  void Serve(const char* key, Duration span) {
    for (const MonoTime end = now_ + span; now_ < end; now_ = now_ + Milliseconds(50)) {
      check_.OnResult(Submit(Kind::kExecute, {GetOp{key}}), Done(), now_);
      check_.OnResult(Submit(Kind::kExecute, {PutOp{key, "v"}}), Done(), now_);
    }
  }
  void TimeOut(const SubmittedRequest& submitted) {
    now_ = submitted.timeout_at;
    Result result{.outcome = {}};
    result.outcome.kind = OutcomeKind::kNotApplied;
    result.outcome.refusal = Refusal::kTimeout;
    check_.CheckNotStarved(submitted, result, now_);
  }
  void Complete() { check_.OnResult(Submit(Kind::kProcedure, {GetOp{"k"}}), Done(), now_); }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  MonoTime now_{1'000'000'000};
  RoundRun run_{.clock = {kNowMs + 10, 0},
                .limits = {},
                .members = {RoundRun::Member{}},
                .started_ms = kNowMs + 10};
  Verdicts verdicts_;
  ProcedureCheck check_{verdicts_, kTimeout, Milliseconds(100)};
};

TEST_F(ProcedureChecks, AProcedureMustNotTimeOutWhileOtherKeysAreServed) {
  const SubmittedRequest procedure = Submit(Kind::kProcedure, {PutOp{"k", "a"}});
  Serve("other", kTimeout);
  TimeOut(procedure);
  EXPECT_EQ(found(), "CONN-12");
}

TEST_F(ProcedureChecks, AProcedureMayTimeOutWhenItsNodeStopsServing) {
  const SubmittedRequest procedure = Submit(Kind::kProcedure, {PutOp{"k", "a"}});
  Serve("other", kTimeout / 2);
  TimeOut(procedure);
  EXPECT_EQ(found(), "");
}

TEST_F(ProcedureChecks, ContentionExcusesAWriterButNotAReader) {
  const SubmittedRequest writer = Submit(Kind::kProcedure, {PutOp{"k", "a"}});
  const SubmittedRequest reader = Submit(Kind::kProcedure, {GetOp{"k"}});
  Serve("k", kTimeout);
  TimeOut(writer);
  EXPECT_EQ(found(), "");
  TimeOut(reader);
  EXPECT_EQ(found(), "CONN-12");
}

TEST_F(ProcedureChecks, TheTimeOfAProcedureIsThatOfItsRun) {
  Complete();
  EXPECT_EQ(found(), "");
  run_.started_ms = kNowMs + 40;
  Complete();
  EXPECT_EQ(found(), "CONN-13");
}

TEST_F(ProcedureChecks, TheTimeOfAProcedureLiesWithinItsCall) {
  run_.clock.now_ms = run_.started_ms = kNowMs - 1;
  Complete();
  EXPECT_EQ(found(), "CONN-13");
}

TEST_F(ProcedureChecks, AQuickProcedureIsNotHeldBackByItsRound) {
  run_.took = Milliseconds(26);
  Complete();
  EXPECT_EQ(found(), "CONN-13");
}

}  // namespace
}  // namespace quorate::sim::check_procedures_test
