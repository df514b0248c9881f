// The checkers of connections accept what a correct service does, and report each broken promise under its own ID.
#include <gtest/gtest.h>

#include "sim/check/connections.h"
#include "sim/check/eras/checkers.h"
#include "tests/sim/history_testing.h"

namespace quorate::sim::check_connections_test {
namespace {

using Kind = ConnectionRequest::Kind;
using service::Result;

constexpr NodeId kNode{1};
constexpr GroupId kCarts{4};
constexpr OriginId kOrigin{1};
constexpr std::uint64_t kNowMs = 1'000;
constexpr MonoTime kTimeout{5'000'000'000};

Result DoneAt(std::uint64_t index, std::uint64_t revision, const OpResult& op = {}) {
  Result result{.outcome = {}, .body = TxnResult{.revision = Revision(revision), .results = {op}}};
  result.outcome.kind = OutcomeKind::kDone;
  result.outcome.serial = Index(index);
  result.started_ms = kNowMs;
  return result;
}

// A read that was in no log entry has no start time.
Result ReadAt(std::uint64_t index, std::uint64_t revision, const OpResult& op) {
  Result result = DoneAt(index, revision, op);
  result.started_ms = 0;
  return result;
}

Result Refused(Refusal refusal, service::Failure failure = service::Failure::kNone) {
  Result result{.outcome = {}, .failure = failure};
  result.outcome.kind = OutcomeKind::kNotApplied;
  result.outcome.refusal = refusal;
  return result;
}

OpResult RowOf(const std::string& value, Version version) {
  return {.number = std::ssize(value), .version = version, .value = value};
}

class ConnectionChecks : public ::testing::Test {
 protected:
  ConnectionChecks() { serial_.OnGroupBorn(kDefaultNamespace, Index()); }

  void Submit(std::string txn, Kind kind = Kind::kExecute) {
    check_.OnSubmitted(
        connection_, {.request = {.kind = kind, .txn = std::move(txn), .reads_stale = reads_stale_},
                      .node = kNode,
                      .group = group_,
                      .timeout_at = kTimeout,
                      .earliest_ms = kNowMs,
                      .latest_ms = kNowMs + 5});
  }
  void Commit(const Command& command) {
    index_ = Next(index_);
    const Entry entry = CommandEntry(0, 0, command);
    serial_.OnCommitted(kDefaultNamespace, index_, entry);
    check_.OnCommitted(kDefaultNamespace, index_, entry);
  }
  void CommitTxns(std::initializer_list<std::string> txns, std::uint64_t now_ms = kNowMs) {
    TxnBatchWriter batch({now_ms, 0});
    for (const std::string& txn : txns) batch.Add(DecodedTxn(txn));
    Commit(Transactions{std::move(batch).Finish().substr(1)});
  }
  void Take(const std::vector<Result>& results, MonoTime now = {}) {
    check_.OnResults(0, results, now);
  }
  void PutA() {
    Submit(put_a_);
    CommitTxns({put_a_});
    Take({DoneAt(1, 1)});
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  const std::string put_a_ = EncodedTxn({PutOp{"k", "a"}});
  const std::string put_b_ = EncodedTxn({PutOp{"k", "b"}});
  const std::string get_ = EncodedTxn({GetOp{"k"}});
  std::uint32_t connection_ = 0;
  GroupId group_ = kDefaultNamespace;
  bool reads_stale_ = false;
  std::set<NodeId> holders_;
  Index index_;
  Verdicts verdicts_;
  SerialChecker serial_{KvLimits{}, verdicts_};
  EraCheckers eras_{verdicts_};
  ConnectionCheck check_{
      verdicts_,
      serial_,
      eras_.record,
      {.nodes = 3,
       .kv = {.max_range_bytes = 1},
       .limits = {.max_pipeline = 12, .max_buffered_bytes = 2},
       .holds = [this](NodeId node, GroupId, Index) { return holders_.contains(node); }}};
};

TEST_F(ConnectionChecks, APipelineInOneEntryPasses) {
  for (const std::string& txn : {put_a_, put_b_, get_}) Submit(txn);
  CommitTxns({put_a_, put_b_});
  Take({DoneAt(1, 1), DoneAt(1, 2), ReadAt(1, 2, RowOf("b", V(1)))});
  check_.OnStalled(0);
  check_.OnEnd();
  EXPECT_EQ(found(), "");
}

TEST_F(ConnectionChecks, AReadMustEqualTheStateAtItsIndex) {
  PutA();
  Submit(get_);
  Take({ReadAt(1, 1, RowOf("b", V(1)))});
  EXPECT_EQ(found(), "CONN-1");
}

TEST_F(ConnectionChecks, AReadInASequenceMustHaveItsResultInTheEntry) {
  for (const std::string& txn : {put_a_, get_, put_b_, get_}) Submit(txn);
  CommitTxns({put_a_, get_, put_b_, get_});
  Take({DoneAt(1, 1), DoneAt(1, 1, RowOf("a", V(1))), DoneAt(1, 2)});
  EXPECT_EQ(found(), "");
  Take({DoneAt(1, 2, RowOf("a", V(1)))});
  EXPECT_EQ(found(), "CONN-1");
}

TEST_F(ConnectionChecks, AWriteMustHaveTheResultOfItsOwnTransaction) {
  Submit(put_a_);
  Submit(put_b_);
  CommitTxns({put_a_, put_b_});
  Take({DoneAt(1, 2)});
  EXPECT_EQ(found(), "CONN-1");
}

TEST_F(ConnectionChecks, AReadMustSeeWhatWasCommittedBeforeIt) {
  CommitTxns({put_a_});
  Submit(get_);
  Take({ReadAt(0, 0, {.status = OpStatus::kNotFound})});
  EXPECT_EQ(found(), "CONN-2");
}

TEST_F(ConnectionChecks, AWriteTakesEffectOnce) {
  Submit(put_a_);
  check_.OnClosed(0);
  CommitTxns({put_a_});
  EXPECT_EQ(found(), "");
  CommitTxns({put_a_});
  EXPECT_EQ(found(), "CONN-3");
}

TEST_F(ConnectionChecks, ARefusedWriteTakesNoEffect) {
  Submit(put_a_);
  Take({Refused(Refusal::kNoLeader)});
  EXPECT_EQ(found(), "");
  CommitTxns({put_a_});
  EXPECT_EQ(found(), "CONN-3");
}

TEST_F(ConnectionChecks, WritesOfOneKeyKeepTheirOrderWithinAnEntry) {
  Submit(put_a_);
  Submit(put_b_);
  CommitTxns({put_b_, put_a_});
  Take({DoneAt(1, 2), DoneAt(1, 1)});
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(ConnectionChecks, ADeleteOfAPresentKeyMustNotPrecedeAnEarlierRead) {
  const std::string erase = EncodedTxn({DeleteOp{"k"}});
  PutA();
  Submit(get_);
  Submit(erase);
  CommitTxns({erase});
  Take({ReadAt(2, 2, {.status = OpStatus::kNotFound}), DoneAt(2, 2)});
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(ConnectionChecks, AReadDoesNotSeeALaterWrite) {
  Submit(get_);
  Submit(put_a_);
  CommitTxns({put_a_});
  Take({ReadAt(1, 1, RowOf("a", V(1))), DoneAt(1, 1)});
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(ConnectionChecks, AStaleReadMayMissAWriteButNeverGoesBack) {
  reads_stale_ = true;
  PutA();
  const Result absent = ReadAt(0, 0, {.status = OpStatus::kNotFound});
  for (int i = 0; i < 3; ++i) Submit(get_);
  Take({absent, ReadAt(1, 1, RowOf("a", V(1)))});
  EXPECT_EQ(found(), "");
  Take({absent});
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(ConnectionChecks, ATransactionMustCompareItsWatchedKeys) {
  PutA();
  Submit(get_, Kind::kWatch);
  Take({ReadAt(1, 1, {.number = 1, .version = V(1)})});
  Submit(put_b_, Kind::kExecuteWatched);
  EXPECT_EQ(found(), "");
  CommitTxns({put_b_});
  Take({DoneAt(2, 2)});
  EXPECT_EQ(found(), "CONN-5");
}

TEST_F(ConnectionChecks, AFailedWatchRefusesTheNextTransactionOnly) {
  Submit(get_, Kind::kWatch);
  Submit(put_a_, Kind::kExecuteWatched);
  Submit(put_b_, Kind::kExecuteWatched);
  const Result refused = Refused(Refusal::kNone, service::Failure::kWatchFailed);
  Take({Refused(Refusal::kTimeout), refused});
  EXPECT_EQ(found(), "");
  Take({refused});
  EXPECT_EQ(found(), "CONN-5");
}

TEST_F(ConnectionChecks, ARelativeTtlCountsFromATimeWithinTheRequest) {
  const std::string put = EncodedTxn({PutOp{"k", "a", {Ttl::Kind::kRelative, 50}}});
  Submit(put);
  CommitTxns({put});
  Take({DoneAt(1, 1)});
  EXPECT_EQ(found(), "");
  Submit(put);
  CommitTxns({put}, kNowMs - 1);
  Result early = DoneAt(2, 2);
  early.started_ms = kNowMs - 1;
  Take({early});
  EXPECT_EQ(found(), "CONN-7");
}

TEST_F(ConnectionChecks, AWaitCountsOnlyOtherDisksThatHoldTheWrites) {
  PutA();
  holders_ = {kNode, NodeId(2)};
  Result waited = DoneAt(0, 0);
  for (const std::size_t count : {1u, 2u}) {
    EXPECT_EQ(found(), "");
    Submit("", Kind::kWait);
    waited.body = service::Replicas{.count = count};
    Take({waited});
  }
  EXPECT_EQ(found(), "CONN-8");
}

TEST_F(ConnectionChecks, ASwitchFailsARequestOnlyAtItsTimeout) {
  Submit(put_a_);
  Take({Refused(Refusal::kSwitching)}, kTimeout);
  EXPECT_EQ(found(), "");
  Submit(put_b_);
  Take({Refused(Refusal::kSwitching)}, kTimeout - Milliseconds(1));
  EXPECT_EQ(found(), "CONN-9");
}

TEST_F(ConnectionChecks, OnlyAConditionalWriteIsRefusedForTheMode) {
  Submit(EncodedTxn({IncrementOp{"k", 1}}));
  Submit(put_a_);
  Take({Refused(Refusal::kWrongMode)});
  EXPECT_EQ(found(), "");
  Take({Refused(Refusal::kWrongMode)});
  EXPECT_EQ(found(), "CONN-9");
}

TEST_F(ConnectionChecks, BufferedResultsExceedTheLimitByAQueryAndTwoReadsAtMost) {
  PutA();
  for (const std::size_t reads : {8u, 9u}) {
    EXPECT_EQ(found(), "");
    for (std::size_t i = 0; i < reads; ++i) Submit(get_);
    Take(std::vector(reads, ReadAt(1, 1, RowOf("a", V(1)))));
  }
  EXPECT_EQ(found(), "CONN-10");
}

TEST_F(ConnectionChecks, AnIdleServiceHasAnsweredEverything) {
  Submit(get_);
  check_.OnStalled(0);
  EXPECT_EQ(found(), "CONN-11");
}

// An eventual era in which the node has created entry 1, k = a, for the connection.
class EventualConnectionChecks : public ConnectionChecks {
 protected:
  static constexpr Version kFirst{0, 70, 1};

  EventualConnectionChecks() {
    group_ = kCarts;
    LogStart start;
    start.configuration = ConfigurationOf({kNode});
    start.mode.mode = Mode::kEventual;
    eras_.OnBoot(kNode, {});
    eras_.OnWrite(kNode, PersistSeq(1), ResetLog{kCarts, start});
    Submit(put_a_);
    Append(1, {.key = "k", .value = "a", .expiry_ms = 0, .replaced = {}});
    Take({Seeing(1)});
  }

  void Append(std::uint64_t seq, const EventualWrite& write) {
    const OriginEntry entry{Stamp(69 + seq), Payload(EncodeWrites(std::span(&write, 1)))};
    eras_.OnWrite(kNode, PersistSeq(1 + seq),
                  AppendOrigin{kCarts, 0, kOrigin, OriginSeq(seq), {entry}});
    eras_.record.OnDurable(kNode, PersistSeq(1 + seq));
  }
  static Result Seeing(std::uint64_t entries, const OpResult& op = {}) {
    Result result = DoneAt(0, 0, op);
    Token token;
    token.seen.Raise(kOrigin, OriginSeq(entries));
    result.outcome.token = Payload(Encode(token));
    return result;
  }
  static Result ReadSeeing(std::uint64_t entries, const OpResult& op) {
    Result result = Seeing(entries, op);
    result.started_ms = 0;
    return result;
  }
  // The engine deletes k as entry `seq`, which replaces that version, and replies so.
  void DeleteInEngine(std::uint64_t seq, Version replaced, OpStatus status) {
    ClientRequest request;
    request.id = RequestId(seq);
    request.group = kCarts;
    request.payload = Payload(EncodeCommand(Transactions{BatchOfOne(EncodedTxn({DeleteOp{"k"}}))}));
    eras_.clients.OnRequest(kNode, request);
    Append(seq, {.key = "k", .value = std::nullopt, .expiry_ms = 0, .replaced = replaced});
    Result result = Seeing(seq, {.status = status});
    result.outcome.result = Payload(EncodeReply(ReplyToBatch({std::get<TxnResult>(result.body)})));
    eras_.clients.OnReply(kNode, request.id, result.outcome);
  }
};

TEST_F(EventualConnectionChecks, AConnectionReadsItsOwnWrites) {
  Submit(get_);
  Take({ReadSeeing(0, {.status = OpStatus::kNotFound})});
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(EventualConnectionChecks, AReadShowsTheEntriesThatItsTokenNames) {
  Submit(get_);
  Submit(get_);
  Take({ReadSeeing(1, RowOf("a", kFirst))});
  EXPECT_EQ(found(), "");
  Take({ReadSeeing(1, {.status = OpStatus::kNotFound})});
  EXPECT_EQ(found(), "CONN-6");
}

TEST_F(EventualConnectionChecks, OnlyOneOfTwoDeletesFindsTheKey) {
  DeleteInEngine(2, kFirst, OpStatus::kOk);
  EXPECT_EQ(found(), "");
  DeleteInEngine(3, {0, 71, 1}, OpStatus::kOk);
  EXPECT_EQ(found(), "CONN-6");
}

TEST_F(EventualConnectionChecks, AValueIsInOneEntryOnly) {
  Append(2, {.key = "k", .value = "a", .expiry_ms = 0, .replaced = kFirst});
  EXPECT_EQ(found(), "");
  check_.OnEnd();
  EXPECT_EQ(found(), "CONN-3");
}

}  // namespace
}  // namespace quorate::sim::check_connections_test
