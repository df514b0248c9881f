// The general transaction, applied by a state machine.
#include <gtest/gtest.h>

#include <memory>
#include <tuple>

#include "absl/strings/escaping.h"
#include "engine/kv/expire.h"
#include "engine/kv/owned_txn.h"
#include "engine/kv/txn.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_txn_test {
namespace {

using S = ReplyStatus;
using Condition = TxnCompare::Test;
using Relation = TxnCompare::Relation;

constexpr TxnClock kClock{.now_ms = 1000, .offset_ms = 7};

std::string BatchOf(const std::vector<Txn>& txns) { return EncodeTxns(txns, kClock); }

Payload Apply(Bed& bed, const std::vector<Txn>& txns) {
  return bed.ApplyOne(CommandEntry(BatchOf(txns))).reply;
}

std::vector<TxnResult> ResultsIn(const Payload& reply) {
  std::vector<TxnResult> results;
  EXPECT_TRUE(DecodeTxnResults(ResultsOf(reply.bytes()), results));
  return results;
}

TxnResult RunOne(Bed& bed, const Txn& txn) { return bed.Do(BatchOf({txn})); }

std::string KeysIn(const OpResult& range) {
  std::string keys;
  for (const ReplyRow& row : range.rows) keys += row.key;
  return keys;
}

TEST(KvTxn, ComparesChooseTheBranch) {
  Bed bed;
  bed.Do(PutTxn("a", "m"));
  const auto holds = [&bed](const TxnCompare& compare) {
    const TxnResult result = RunOne(bed, TxnOf({GetOp{"a"}}, {compare}, {GetOp{"b"}}));
    EXPECT_EQ(result.results.at(0).status == OpStatus::kOk, result.status == S::kOk);
    return result.status == S::kOk;
  };
  EXPECT_TRUE(holds({"a", Condition::kPresent}));
  EXPECT_FALSE(holds({"a", Condition::kAbsent}));
  EXPECT_TRUE(holds({"a", Condition::kVersion, Relation::kEqual, At(1)}));
  EXPECT_TRUE(holds({"a", Condition::kVersion, Relation::kLess, At(2)}));
  EXPECT_FALSE(holds({"a", Condition::kVersion, Relation::kGreater, At(1)}));
  EXPECT_TRUE(holds({"b", Condition::kVersion, Relation::kEqual, {}}));
  EXPECT_TRUE(holds({"a", Condition::kValue, Relation::kGreater, {}, "l"}));
  EXPECT_FALSE(holds({"b", Condition::kValue, Relation::kNotEqual, {}, "m"}));
  EXPECT_EQ(bed.machine.revision(), Revision(1));
}

TEST(KvTxn, AnEmptyValueIsPresentAndAKeyThatCameBackHasAnotherVersion) {
  Bed bed;
  EXPECT_EQ(bed.Do(PutIfTxn(IfValue("a", ""), "1")), ReplyOf(S::kConditionFailed, 0, Absent()));
  EXPECT_EQ(bed.Do(PutIfTxn(IfAbsent("a"), "")), Written(1, 2));
  EXPECT_EQ(bed.Do(PutIfTxn(IfAbsent("a"), "1")), ReplyOf(S::kConditionFailed, 1, Found(2, "")));
  bed.Do(DeleteTxn("a"));
  bed.Do(PutTxn("a", ""));
  EXPECT_EQ(bed.Do(PutIfTxn(IfVersion("a", At(2)), "1")),
            ReplyOf(S::kConditionFailed, 3, Found(5, "")));
  EXPECT_EQ(bed.Do(PutIfTxn(IfValue("a", ""), "1")), Written(4, 7));
}

TEST(KvTxn, ARefusedIncrementWritesNothing) {
  for (const auto& [value, by, status] :
       {std::tuple("2x", 1, OpStatus::kNotANumber), std::tuple("", 1, OpStatus::kNotANumber),
        std::tuple("9223372036854775808", -1, OpStatus::kNotANumber),
        std::tuple("9223372036854775807", 1, OpStatus::kOverflow),
        std::tuple("-9223372036854775808", -1, OpStatus::kOverflow)}) {
    Bed bed;
    bed.Do(PutTxn("n", value));
    EXPECT_EQ(bed.Do(OpsTxn({IncrementOp{"n", by}})), ReplyOf(S::kOk, 1, OpResult{status}));
    EXPECT_EQ(bed.Read("n"), Found(1, value));
  }
}

TEST(KvTxn, OperationsSeeEarlierOnesAndRaiseTheRevisionOnce) {
  Bed bed;
  EXPECT_EQ(Render(RunOne(bed, TxnOf({IncrementOp{"n", 4}, AppendOp{"n", "2"}, IncrementOp{"n", 1},
                                      ExpireOp{"n", {Ttl::Kind::kRelative, 50}}, GetOp{"n"},
                                      GuardOp{{"n", Condition::kAbsent}}, DeleteOp{"n"},
                                      PutOp{"x", "v", {Ttl::Kind::kUnixTime, 993}}, GetOp{"x"}}))),
            "ok rev=1 (ok number=4) (ok number=2) (ok number=43) (ok) (ok number=2 expiry=1050 "
            "value=\"43\")"
            " (condition_failed) (skipped) (ok) (not_found)");
  EXPECT_EQ(bed.Read("n"), Found(1, "43", 1050));
  bed.ExpectDigestFromScratch();
}

TEST(KvTxn, RangesMergeStoredRowsWithEarlierWritesOfTheBatchAndTheTransaction) {
  Bed bed;
  for (const char* const key : {"a", "c", "e", "g"}) bed.Do(PutTxn(key, "v"));
  const std::vector<TxnResult> results = ResultsIn(
      Apply(bed, {TxnOf({PutOp{"b", "v"}, DeleteOp{"c"}}),
                  TxnOf({PutOp{"d", "v"}, DeleteOp{"e"}, RangeOp{"", ""}, RangeOp{"b", "", 1},
                         DeleteRangeOp{"b", "g"}, RangeOp{"", ""}})}));
  const auto& ops = results.at(1).results;
  EXPECT_EQ(KeysIn(ops.at(2)), "abdg");
  EXPECT_EQ(KeysIn(ops.at(3)), "b");
  EXPECT_EQ(ops.at(3).value, "d");
  EXPECT_EQ(ops.at(4).number, 2);
  EXPECT_EQ(KeysIn(ops.at(5)), "ag");
  EXPECT_EQ(bed.machine.size().rows, 2U);
  bed.ExpectDigestFromScratch();
}

TEST(KvTxn, OneThatExceedsALimitChangesNothingAndSparesItsBatch) {
  KvLimits limits;
  limits.max_value_bytes = 10;
  limits.max_batch_operations = 20;
  limits.max_batch_bytes = 22;
  const PutOp marker{"m", "1"};
  const auto after_marker = [&marker](std::size_t count, const TxnOp& op) {
    std::vector<TxnOp> ops(count + 1, op);
    ops[0] = marker;
    return TxnOf(ops);
  };
  for (const Txn& too_big : {after_marker(1, AppendOp{"k", "x"}), after_marker(20, CountOp{}),
                             after_marker(5, GetOp{"k"}), after_marker(18, GetOp{"k", false}),
                             after_marker(3, PutOp{"k", "0123456789"})}) {
    Bed bed(limits);
    bed.Do(PutTxn("k", "0123456789"));
    const Payload reply = Apply(bed, {too_big, TxnOf({PutOp{"other", "1"}})});
    EXPECT_EQ(DecodeReply(reply.bytes())->status, S::kConditionFailed);
    EXPECT_EQ(DecodeReply(reply.bytes())->revision, Revision(2));
    EXPECT_EQ(ResultsIn(reply),
              (std::vector{ReplyOf(S::kTooBig, 1), ReplyOf(S::kOk, 2, OpResult())}));
    EXPECT_EQ(bed.Read("m"), Absent());
  }
}

TEST(KvTxn, ARetryGetsTheFirstResultsUnlessTheyWereTooLargeToRecord) {
  KvLimits limits;
  limits.max_range_bytes = limits.session_window_bytes = 100;
  Bed bed(limits);
  const std::uint64_t session = bed.OpenSession();
  const std::string small = BatchOf({TxnOf({IncrementOp{"n", 1}})});
  const TxnResult first = bed.Do(small, session, 1);
  EXPECT_EQ(bed.Do(small, session, 1), first);
  bed.Do(PutTxn("k", std::string(300, 'v')));
  const std::string large = BatchOf({TxnOf({GetOp{"k"}, IncrementOp{"n", 1}})});
  EXPECT_EQ(bed.Do(large, session, 2).results.at(1).number, 2);
  bed.Reopen();
  EXPECT_EQ(Render(bed.Do(large, session, 2)), "ok rev=3");
  EXPECT_EQ(bed.Read("n").value, "2");
}

TEST(KvTxn, AQueryMustNotWrite) {
  const Bed bed;
  EXPECT_EQ(bed.Ask(BatchOf({TxnOf({PutOp{"k", "v"}})})).status, S::kMalformed);
  EXPECT_EQ(Render(bed.Ask(BatchOf({TxnOf({GetOp{"k"}, CountOp{}})}))),
            "ok rev=0 (not_found) (ok)");
}

TEST(KvTxn, AStoredValueCanBeReadWhateverTheLimitsOfTransactions) {
  KvLimits limits;
  limits.max_txn_bytes = 10;
  Bed bed(limits);
  const std::string value(100, 'v');
  bed.Do(PutTxn("k", value));
  const std::vector<TxnResult> results = ResultsIn(
      *bed.machine.Answer(BatchOf({TxnOf({GetOp{"k"}}), TxnOf({GetOp{"k"}, GetOp{"k"}})})));
  EXPECT_EQ(results.at(0).results.at(0).value, value);
  EXPECT_EQ(results.at(1).status, S::kTooBig);
}

TEST(KvTxn, ATypedQueryGetsTheResultOfTheEncodedOne) {
  Bed bed;
  bed.Do(PutTxn("k", "v"));
  const Txn txn = TxnOf({GetOp{"k"}, RangeOp{"", ""}, CountOp{}});
  EXPECT_EQ(bed.machine.Answer(txn).value(), bed.Ask(BatchOf({txn})));
}

TEST(KvTxn, ARangeOfKeysHasNoValuesAndLongerPages) {
  Bed bed;
  const std::string value(KvLimits().max_range_bytes / 2, 'v');
  for (char key = 'a'; key <= 't'; ++key) bed.Do(PutTxn(std::string(1, key), value));
  EXPECT_EQ(KeysIn(bed.Ask(BatchOf({TxnOf({RangeOp{}})})).results.at(0)), "ab");
  const std::string batch = BatchOf({TxnOf({RangeOp{.from = "", .to = "", .keys_only = true}})});
  const OpResult page = bed.Ask(batch).results.at(0);
  EXPECT_EQ(KeysIn(page), "abcdefghijklmnop");
  EXPECT_EQ(page.value, "q");
  EXPECT_EQ(page.rows.at(1).version, At(2));
  for (const ReplyRow& row : page.rows) EXPECT_EQ(row.value, "");
  EXPECT_EQ(bed.Do(batch).results.at(0), page) << "in the log";
  const RangeOp filtered{.from = "", .to = "", .keys_only = true, .pattern = "b*"};
  EXPECT_EQ(bed.Do(BatchOf({TxnOf({filtered})})).results.at(0), page);
}

TEST(KvTxn, AVersionOpTellsTheVersionOfTheWrittenRows) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  EXPECT_EQ(RunOne(bed, TxnOf({PutOp{"b", "2"}, VersionOp{}})).results.at(1),
            OpResult{.version = At(2)});
  EXPECT_EQ(bed.Read("b"), Found(2, "2"));
}

TEST(KvTxn, ABatchOpStartsTheNextVersionForTheLaterTransactionsOfItsEntry) {
  Bed bed;
  const BatchOp next{.starts_version = true};
  const std::vector<TxnResult> results =
      ResultsIn(Apply(bed, {TxnOf({next, VersionOp{}, PutOp{"a", "1"}}),
                            TxnOf({BatchOp{}, VersionOp{}, PutOp{"b", "1"}}),
                            TxnOf({next, VersionOp{}}), TxnOf({PutOp{"c", "1"}, VersionOp{}})}));
  std::vector<Version> told;
  told.reserve(results.size());
  for (const TxnResult& result : results) told.push_back(result.results.at(1).version);
  EXPECT_EQ(told, (std::vector<Version>{{0, 1, 0}, {0, 1, 1}, {0, 1, 1}, {0, 1, 2}}));
  bed.Do(BatchOf({TxnOf({PutOp{"d", "1"}})}));
  bed.Reopen();
  std::vector<Version> stored;
  for (const ReplyRow& row : bed.Scan().rows) stored.push_back(row.version);
  EXPECT_EQ(stored, (std::vector<Version>{{0, 1, 0}, {0, 1, 1}, {0, 1, 2}, {0, 2, 0}}));
  bed.ExpectDigestFromScratch();
}

TEST(KvTxn, ABatchStopsOnceItHasReturnedTheBytesOfItsBatchOp) {
  for (const auto& [max_bytes, runs] :
       {std::pair(5U, 1U), std::pair(6U, 2U), std::pair(10U, 2U), std::pair(0U, 3U)}) {
    Bed bed;
    bed.Do(PutTxn("k", "12345"));
    const Txn txn = TxnOf({GetOp{"k"}, IncrementOp{"n", 1}});
    const Payload reply =
        Apply(bed, {TxnOf({BatchOp{.max_reply_bytes = max_bytes}}), txn, txn, txn});
    EXPECT_EQ(DecodeReply(reply.bytes())->status, S::kOk);
    EXPECT_EQ(ResultsIn(reply).size(), 1 + runs) << max_bytes;
    EXPECT_EQ(bed.Read("n").value, std::to_string(runs)) << max_bytes;
  }
}

history::StepResult RunStep(Bed& bed, const history::Step& step) {
  history::Result result;
  EXPECT_TRUE(Decode(RunOne(bed, TxnOf({HistoryOpOf(step)})).results.at(0).value.value(), result));
  return result.steps.at(0);
}

TEST(KvTxn, ALeasedPutAttachesItsKeyUntilTheNextWrite) {
  Bed bed;
  RunStep(bed, history::Configure{});
  RunStep(bed, history::Grant{7, 1'000});
  const Txn txn = TxnOf({LeasedPutOp{"a", "1", 7}, LeasedPutOp{"b", "2", 7},
                         LeasedPutOp{"c", "3", 7}, PutOp{"c", "4"}});
  EXPECT_EQ(RunOne(bed, txn).status, S::kOk);
  bed.Do(PutTxn("b", "5"));
  bed.Reopen();
  std::vector<std::int64_t> leases;
  for (const history::KeyValue& row : RunStep(bed, history::Read{{"a", "z"}}).rows)
    leases.push_back(row.lease);
  EXPECT_EQ(leases, (std::vector<std::int64_t>{7, 0, 0}));
  EXPECT_EQ(RunStep(bed, history::Revoke{7}).number, 1);
  EXPECT_EQ(KeysIn(RunOne(bed, TxnOf({RangeOp{"", ""}})).results.at(0)), "bc");
  bed.ExpectDigestFromScratch();
}

TEST(KvTxn, ARefusedLeasedPutChangesNothing) {
  KvLimits limits;
  limits.max_batch_operations = 3;
  Bed bed(limits);
  const auto expect_refusal = [&bed](S status) {
    const Revision revision = bed.machine.revision();
    const Digest digest = bed.machine.compared_digest();
    EXPECT_EQ(RunOne(bed, TxnOf({PutOp{"other", "1"}, LeasedPutOp{"k", "v", 7}})),
              (TxnResult{status, revision}));
    EXPECT_EQ(bed.machine.compared_digest(), digest);
  };
  expect_refusal(S::kNoHistory);
  RunStep(bed, history::Configure{});
  expect_refusal(S::kLeaseNotFound);
  RunStep(bed, history::Grant{7, 1'000});
  for (const char* const key : {"a", "b", "c"})
    EXPECT_EQ(RunOne(bed, TxnOf({LeasedPutOp{key, "v", 7}})).status, S::kOk);
  expect_refusal(S::kLeaseFull);
  EXPECT_EQ(RunOne(bed, TxnOf({LeasedPutOp{"a", "again", 7}})).status, S::kOk);
}

// Otherwise replicas would differ, because one with a watch stores each value whole.
TEST(KvTxn, AChangedValueThatIsStoredAsExpiredIsWhole) {
  const auto digest_after = [](const TxnOp& write) {
    Bed bed;
    bed.ApplyAll({{Term(1), EntryKind::kExpire, Payload(Encode(Expire{kClock.now_ms + 100}))}});
    Apply(bed, {TxnOf({write}), TxnOf({ExpireOp{"a", {Ttl::Kind::kRelative, 50}}}),
                TxnOf({DeleteOp{"a"}})});
    return bed.machine.compared_digest();
  };
  EXPECT_EQ(digest_after(AppendOp{"a", "value"}), digest_after(PutOp{"a", "value"}));
}

TEST(OwnedTxn, KeepsItsStringsAcrossMovesAndCopies) {
  std::string key = "k";
  std::string value(300, 'v');
  const Txn given = TxnOf({PutOp{key, "1"}, LeasedPutOp{key, value, 7},
                           HistoryOpOf(history::Write{key, value}), PutOp{"", ""}},
                          {{key, Condition::kValue, Relation::kEqual, {}, value}}, {GetOp{key}});
  const std::string expected = EncodeTxn(given);
  auto built = std::make_unique<OwnedTxn>();
  built->AddCompare(given.compares.front());
  for (const TxnOp& op : given.then) built->Add(op);
  built->AddOtherwise(given.otherwise.front());
  key[0] = value[0] = '?';

  const char* const address = (*built)->compares.front().key.data();
  const OwnedTxn copied(*built);
  OwnedTxn assigned{GetOp{"other"}};
  assigned = *built;
  const OwnedTxn moved(std::move(*built));
  built.reset();
  EXPECT_EQ(EncodeTxn(*moved), expected);
  EXPECT_EQ(EncodeTxn(*copied), expected);
  EXPECT_EQ(EncodeTxn(*assigned), expected);
  const auto is_in_place = [address](const OwnedTxn& txn) {
    return txn->compares.front().key.data() == address;
  };
  EXPECT_TRUE(is_in_place(moved));
  EXPECT_FALSE(is_in_place(copied));
  EXPECT_FALSE(is_in_place(assigned));
}

// Logs and session windows hold these bytes.
TEST(KvTxn, KeepsItsStoredLayout) {
  const std::string batch = BatchOf(
      {TxnOf({GetOp{"a"}, RangeOp{"a", "b", 3}, CountOp{}, GuardOp{{"a", Condition::kPresent}, 0},
              PutOp{"a", "1", {Ttl::Kind::kRelative, 2}}, GetOp{"a"}, IncrementOp{"a", -2},
              AppendOp{"a", "0"}, ExpireOp{.key = "a", .if_later = true}, DeleteRangeOp{"b", "c"}},
             {{"a", Condition::kVersion, Relation::kLess, At(5)}}, {DeleteOp{"a"}})});
  EXPECT_EQ(absl::BytesToHexString(batch),
            "09e8070e43"
            "000161020200050000"
            "02016101"
            "030161016203"
            "04"
            "05016101000000000000"
            "06016101310204"
            "02016101"
            "09016103"
            "0a01610130"
            "0b01610000000100"
            "0801620163"
            "01070161");
  Bed bed;
  EXPECT_EQ(absl::BytesToHexString(std::string(bed.ApplyOne(CommandEntry(batch)).reply.bytes())),
            "01010301010a01000000000002000000000d02ea07013100010100010600000000");
}

TEST(KvTxn, KeepsTheStoredLayoutOfClusterVersion4) {
  const std::string batch =
      BatchOf({TxnOf({BatchOp{.starts_version = true, .max_reply_bytes = 300}}),
               TxnOf({VersionOp{}}), TxnOf({LeasedPutOp{"a", "1", -2}})});
  EXPECT_EQ(absl::BytesToHexString(batch),
            "09e8070e"
            "041001ac02"
            "010f"
            "06110161013103");
  Bed bed;
  EXPECT_EQ(absl::BytesToHexString(std::string(bed.ApplyOne(CommandEntry(batch)).reply.bytes())),
            "030003"
            "0100010000"
            "0100010002000101"
            "0a0000");
  std::string refusals;
  for (const S status : {S::kLeaseNotFound, S::kLeaseFull})
    AppendResult({status, Revision(2)}, refusals);
  EXPECT_EQ(absl::BytesToHexString(refusals), "0b02000c0200");
}

TEST(KvTxn, KeepsTheStoredLayoutOfClusterVersion8) {
  const Txn txn =
      TxnOf({ChangeFieldsOp{"a", false, false, "\1f\1v"}, GetFieldsOp{"a", false, "\1f"},
             RenameOp{"a", "b"}, AppendOp{"b", "0", true}});
  EXPECT_EQ(absl::BytesToHexString(BatchOf({txn})),
            "09e8070e1b"
            "13016100000401660176"
            "12016100020166"
            "1401610162"
            "8a01620130");
  Bed bed;
  const TxnResult result = RunOne(bed, txn);
  EXPECT_EQ(result.results.at(1).value, "\1\1v");
  std::string wrong_type;
  AppendResult({.results = {{result.results.at(3).status}}}, wrong_type);
  EXPECT_EQ(absl::BytesToHexString(wrong_type), "0100010600");
}

}  // namespace
}  // namespace quorate::kv_txn_test
