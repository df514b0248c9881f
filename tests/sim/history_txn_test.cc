// Transactions in the reference model, in written histories and scripts, and in the checks of the clients' history.
#include <gtest/gtest.h>

#include "sim/history/connection_request.h"
#include "sim/history/jsonl.h"
#include "sim/history/reference_model.h"
#include "sim/history/version_check.h"
#include "sim/scenario/txn_text.h"
#include "tests/sim/history_testing.h"

namespace quorate::sim::history_txn_test {
namespace {

Txn Then(std::initializer_list<TxnOp> ops) {
  return {.compares = {}, .then = ops, .otherwise = {}};
}

const ModelRows kRows = {{"a", {"1", V(3)}}, {"b", {"text", V(4), 900}}, {"c", {"3", V(5)}}};

std::string ResultOf(const Txn& txn, const TxnRules& rules = {}) {
  return Render(RunReferenceTxn(txn, kRows, rules).result);
}

TEST(ReferenceTxn, OperationsSeeEarlierWrites) {
  EXPECT_EQ(ResultOf(Then({IncrementOp{"a", 4}, AppendOp{"a", "0"}, GetOp{"a"}, IncrementOp{"b", 1},
                           DeleteRangeOp{"b", ""}, RangeOp{"", "", 0}})),
            R"(ok rev=0 (ok number=5) (ok number=2) (ok number=2 value="50") (not_a_number) )"
            R"((ok number=2) (ok "a"="50"))");
}

TEST(ReferenceTxn, AFailedCompareRunsTheElseBranchAndAFailedGuardSkips) {
  const Txn txn{.compares = {{.key = "a"}},
                .then = {DeleteOp{"a"}},
                .otherwise = {GuardOp{{.key = "c"}, 1}, PutOp{"c", "x"}, DeleteOp{"z"}}};
  EXPECT_EQ(ResultOf(txn), "condition_failed rev=0 (condition_failed) (skipped) (not_found)");
}

TEST(ReferenceTxn, ATtlCountsFromTheBatchsTimeAndDeletesIfItIsDue) {
  const ModelTxn done = RunReferenceTxn(
      Then({ExpireOp{"a", {Ttl::Kind::kRelative, 50}}, PutOp{"b", "x", {Ttl::Kind::kKeep}},
            PutOp{"c", "x", {Ttl::Kind::kUnixTime, 90}}}),
      kRows, {.clock = {100, 10}, .version = V(9)});
  EXPECT_EQ(done.writes.at("a"), (ModelRow{"1", V(9), 150}));
  EXPECT_EQ(done.writes.at("b"), (ModelRow{"x", V(9), 900}));
  EXPECT_EQ(done.writes.at("c"), std::nullopt);
}

TEST(ReferenceTxn, ATransactionThatExceedsALimitWritesNothing) {
  const ModelTxn done =
      RunReferenceTxn(Then({PutOp{"a", "x"}, AppendOp{"b", "y"}}), kRows, {.sizes = {8, 4, 8, 64}});
  EXPECT_EQ(done.result, TxnResult{.status = ReplyStatus::kTooBig});
  EXPECT_TRUE(done.writes.empty());
}

TEST(ReferenceTxn, ALongReplyIsRecordedWithoutItsResults) {
  ReferenceModel model({.max_range_bytes = 8, .session_window_bytes = 8}, Index());
  model.Apply(Index(1), EntryOf(EntryKind::kOpenSession));
  const Entry entry = CommandEntry(
      1, 1, Transactions{BatchOfOne(EncodeTxn(Then({PutOp{"k", "a long value"}, GetOp{"k"}})))});
  EXPECT_FALSE(model.Apply(Index(2), entry).reply.results.empty());
  const EntryEffect& retry = model.Apply(Index(3), entry);
  EXPECT_EQ(retry.took_effect, Index(2));
  EXPECT_EQ(retry.reply, Told(ReplyStatus::kOk, 1, {}));
}

TEST(TxnText, EveryFieldSurvivesAScript) {
  const TxnCompare compare{
      "k", TxnCompare::Test::kVersion, TxnCompare::Relation::kLess, {1, 2, 3}, "\"v"};
  const std::string txn =
      EncodeTxn({.compares = {compare},
                 .then = {GetOp{"k", false}, RangeOp{"a", "b", 2}, CountOp{}, GuardOp{compare, 3}},
                 .otherwise = {PutOp{"k", "v", {Ttl::Kind::kRelative, -1}}, IncrementOp{"n", -7},
                               ExpireOp{"k", {Ttl::Kind::kKeep}, true, false, true, false}}});
  EXPECT_EQ(ReadTxn("txn", ParseJson(WriteTxn(txn)).value()).value(), txn);
}

TEST(TxnText, BinaryStringsAndTheOperationsOfClusterVersion4SurviveAScript) {
  const std::string txn =
      EncodedTxn({LeasedPutOp{"\xff", "v", -7}, VersionOp{}, BatchOp{true, 300}});
  EXPECT_EQ(ReadTxn("txn", ParseJson(WriteTxn(txn)).value()).value(), txn);
}

TEST(TxnText, AMistakeIsReportedWithItsPath) {
  for (const auto& [text, path] :
       {std::pair(R"({"then":[{"op":"fetch"}]})", "txn.then[0].op"),
        std::pair(R"({"then":[{"op":"get","kee":"k"}]})", "txn.then[0].kee"),
        std::pair(R"({"if":[{"test":"odd"}]})", "txn.if[0].test"),
        std::pair(R"({"else":[{"op":"range","limit":-1}]})", "txn.else[0].limit")}) {
    const std::string message(ReadTxn("txn", ParseJson(text).value()).status().message());
    EXPECT_TRUE(message.starts_with(path)) << message;
  }
}

// One client sends two transactions of unknown outcome, and another one puts and reads the key `k`.
History WithTransactions(const Txn& txn, const KvReply& read) {
  HandHistory history;
  for (int i = 0; i < 2; ++i)
    history.Info(history.Invoke(1, KeyTxn::Encoded(BatchOfOne(EncodeTxn(txn)))));
  history.Ok(history.Invoke(2, KeyTxnOf(Put{"k", "a"})), Wrote("k", 2, 3), 2);
  history.Ok(history.Invoke(2, ReadOf("k")), read, 2);
  return history.history();
}

TEST(HistoryWithTransactions, TheyMakeRoomForRevisionsAndLeaveOtherKeysChecked) {
  const Txn other_key = Then({PutOp{"s", "x"}});
  EXPECT_EQ(CheckVersions(WithTransactions(other_key, Saw("k", 2, "a", 3)), nullptr), std::nullopt);
  EXPECT_NE(CheckVersions(WithTransactions(other_key, SawNothing("k", 4)), nullptr), std::nullopt);
  EXPECT_EQ(
      CheckVersions(WithTransactions(Then({DeleteRangeOp{"a", "m"}}), SawNothing("k", 4)), nullptr),
      std::nullopt);
}

TEST(HistoryWithTransactions, IsReadAsItWasWritten) {
  HandHistory history;
  const std::string batch = BatchOfOne(EncodeTxn(Then({GetOp{"\xff"}})));
  const KvReply reply = ReplyToBatch({{.results = {{.status = OpStatus::kNotFound}}}});
  history.Ok(history.Invoke(1, KeyTxn::Encoded(batch)), reply, 1);
  history.Ok(history.Invoke(1, Read{.form = Read::Form::kEncoded, .encoded = batch, .stale = true}),
             reply, 1);
  EXPECT_EQ(ReadHistory(WriteHistory(history.history())).value(), history.history());
}

TEST(OldCommands, SurviveConversionAndAHistoryFile) {
  const std::vector<Command> commands = {Put{"k", "v", 5},
                                         PutIfAbsent{"k", "v", 5},
                                         CasValue{"k", "old", "v", 5},
                                         CasValue{"k", std::nullopt, "v"},
                                         CasVersion{"k", V(3), "v", 5},
                                         CasVersion{"k", {}, "v"},
                                         Delete{"k"},
                                         Increment{"k", -2},
                                         SetExpiry{"k", 5},
                                         Batch{{{"a", {}}, {"b", Version{}}, {"c", std::string()}},
                                               {{"a", "v", 5}, {"b", std::nullopt}}},
                                         Transactions{BatchOfOne(EncodedTxn({DeleteOp{"k"}}))}};
  for (const Command& command : commands) {
    HandHistory history;
    history.Invoke(1, DecodeKeyTxn(EncodeCommand(command)).value());
    const History read = ReadHistory(WriteHistory(history.history())).value();
    EXPECT_EQ(read.operations.at(0).call, Call(KeyTxnOf(command)));
  }
}

}  // namespace
}  // namespace quorate::sim::history_txn_test
