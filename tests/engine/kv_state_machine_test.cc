#include "engine/kv/state_machine.h"

#include <gtest/gtest.h>

#include "tests/engine/kv_testing.h"

namespace quorate::kv_state_machine_test {
namespace {

using S = ReplyStatus;

TEST(KvMachine, PutWritesTheVersionOfItsIndexAndRaisesTheRevision) {
  Bed bed;
  EXPECT_EQ(bed.Do(PutTxn("a", "1")), Written(1, 1));
  EXPECT_EQ(bed.Do(PutTxn("a", "1")), Written(2, 2));
  EXPECT_EQ(bed.Ask(GetTxn("a")), ReplyOf(S::kOk, 2, Found(2, "1")));
  EXPECT_EQ(bed.Ask(GetTxn("b")), ReplyOf(S::kOk, 2, Absent()));
}

TEST(KvMachine, DeleteOfAnAbsentKeyChangesNothing) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  EXPECT_EQ(bed.Do(DeleteTxn("b")), ReplyOf(S::kOk, 1, Absent()));
  EXPECT_EQ(bed.Do(DeleteTxn("a")), ReplyOf(S::kOk, 2, OpResult()));
  EXPECT_EQ(bed.Do(DeleteTxn("a")), ReplyOf(S::kOk, 2, Absent()));
  EXPECT_EQ(bed.machine.digest(), Digest{});
}

TEST(KvMachine, CommandsSeeWhatEarlierOnesOfTheSameApplyWrote) {
  Bed bed;
  const std::vector<ApplyResult> results =
      bed.ApplyAll({CommandEntry(PutTxn("a", "1")), CommandEntry(IncrementTxn("a", 1)),
                    CommandEntry(DeleteTxn("a")), CommandEntry(PutIfTxn(IfAbsent("a"), "7")),
                    CommandEntry(PutIfTxn(IfVersion("a", At(4)), "8"))});
  ASSERT_EQ(results.size(), 5u);
  EXPECT_EQ(TxnResultOf(results[1].reply), Written(2, 2, 2));
  EXPECT_EQ(TxnResultOf(results[4].reply), Written(5, 5));
  EXPECT_EQ(bed.map.batches, 1u);
  // One read of the row and one of the meta row at opening.
  EXPECT_EQ(bed.map.gets, 2u);
  bed.ExpectDigestFromScratch();
}

TEST(KvMachine, ACommandOverALimitChangesNothing) {
  KvLimits limits;
  limits.max_key_bytes = 3;
  limits.max_value_bytes = 4;
  limits.max_batch_operations = 2;
  limits.max_batch_bytes = 8;
  Bed bed(limits);
  for (const std::string& command :
       {PutTxn("abcd", "1"), PutTxn("abc", "12345"), DeleteTxn("abcd"), IncrementTxn("abc", 12345),
        OpsTxn({PutOp{"a", "1"}, PutOp{"b", "2"}, PutOp{"c", "3"}}),
        OpsTxn({}, {IfAbsent("a"), IfAbsent("b"), IfAbsent("c")}), OpsTxn({}, {IfAbsent("abcd")}),
        OpsTxn({PutOp{"a", "1234"}, PutOp{"b", "123"}})})
    EXPECT_EQ(bed.Do(command), ReplyOf(S::kTooBig, 0)) << testing::PrintToString(command);
  EXPECT_EQ(bed.Do(OpsTxn({PutOp{"a", "1234"}, PutOp{"b", "12"}})).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("abc", "1234")).status, S::kOk);
  EXPECT_EQ(bed.Ask(GetTxn("abcd")).status, S::kTooBig);
}

TEST(KvMachine, WhatIsNoCommandIsAnsweredSoAndChangesNothing) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  const Digest before = bed.machine.digest();
  for (const std::string& bytes :
       {std::string(), std::string("short"), EncodeEnvelope(SessionId(0), SessionSeq(0), "junk"),
        EncodeEnvelope(SessionId(0), SessionSeq(0), "")}) {
    const ApplyResult result = bed.ApplyOne({Term(1), EntryKind::kCommand, Payload(bytes)});
    EXPECT_EQ(TxnResultOf(result.reply), ReplyOf(S::kMalformed, 1));
    EXPECT_EQ(result.took_effect, result.index);
  }
  EXPECT_EQ(bed.machine.digest(), before);
  EXPECT_EQ(bed.machine.applied().index, Index(5));
  const absl::StatusOr<Payload> answer = bed.machine.Answer("junk");
  ASSERT_TRUE(answer.ok());
  EXPECT_EQ(TxnResultOf(*answer), ReplyOf(S::kMalformed, 1));
}

TEST(KvMachine, BarriersAndConfigurationsOnlyMoveApplied) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  const Digest before = bed.machine.digest();
  EXPECT_TRUE(bed.ApplyAll({{Term(2), EntryKind::kBarrier, {}},
                            {Term(3), EntryKind::kConfiguration, Payload("whatever")}})
                  .empty());
  EXPECT_EQ(bed.machine.applied(), (EntryId{Index(3), Term(3)}));
  EXPECT_EQ(bed.machine.revision(), Revision(1));
  EXPECT_EQ(bed.machine.digest(), before);
  bed.Reopen();
  EXPECT_EQ(bed.machine.applied(), (EntryId{Index(3), Term(3)}));
}

TEST(KvMachine, NoEntriesWriteNothing) {
  Bed bed;
  EXPECT_TRUE(bed.ApplyAll({}).empty());
  EXPECT_EQ(bed.machine.applied(), EntryId{});
  EXPECT_EQ(bed.map.batches, 0u);
}

// ---- ranges -----------------------------------------------------------------------------------------------

std::vector<std::string> KeysOf(const OpResult& reply) {
  std::vector<std::string> keys;
  for (const ReplyRow& row : reply.rows) keys.push_back(row.key);
  return keys;
}

TEST(KvRange, EndsAtItsBoundsAndLimitAndSaysWhereToGoOn) {
  using Keys = std::vector<std::string>;
  Bed bed;
  for (const char* key : {"a", "b", "c", "d", "e"}) bed.Do(PutTxn(key, "v"));
  const OpResult two = bed.Scan("b", "e", 2);
  EXPECT_EQ(KeysOf(two), (Keys{"b", "c"}));
  EXPECT_EQ(two.value, "d");
  EXPECT_EQ(two.rows[1], (ReplyRow{"c", At(3), "v"}));
  // Exactly as many as there are: there is nothing to go on to.
  const OpResult three = bed.Scan("b", "e", 3);
  EXPECT_EQ(KeysOf(three), (Keys{"b", "c", "d"}));
  EXPECT_EQ(three.value, std::nullopt);
  EXPECT_EQ(KeysOf(bed.Scan("d", "", 0)), (Keys{"d", "e"}));
  EXPECT_TRUE(bed.Scan("d", "d", 0).rows.empty());
  EXPECT_TRUE(bed.Scan("d", "a", 0).rows.empty());
  EXPECT_TRUE(bed.Scan("f", "", 0).rows.empty());
}

TEST(KvRange, GoesOnOverAllRowsWhateverTheLimitsAndThePagesOfTheMap) {
  KvLimits limits;
  limits.max_range_rows = 4;
  limits.max_range_bytes = 10;
  Bed bed(limits);
  std::vector<std::string> expected;
  for (int i = 10; i < 40; ++i) {
    expected.push_back(std::to_string(i));
    bed.Do(PutTxn(expected.back(), std::string(static_cast<std::size_t>(i % 7), 'v')));
  }
  bed.Do(PutTxn("20", std::string(100, 'v')));  // larger than a whole reply: goes alone
  std::vector<std::string> first_bytes;
  for (const std::size_t page_rows : {1u, 2u, 3u, 1000u}) {
    bed.map.page_rows = page_rows;
    std::vector<std::string> keys;
    std::vector<std::string> bytes;
    std::optional<std::string> from = "";
    while (from.has_value()) {
      const OpResult reply = bed.Scan(*from, "", 0);
      ASSERT_FALSE(reply.rows.empty());
      ASSERT_LE(reply.rows.size(), 4u);
      for (const std::string& key : KeysOf(reply)) keys.push_back(key);
      bytes.emplace_back(bed.machine.Answer(RangeTxn(*from, "", 0))->bytes());
      from = reply.value;
    }
    EXPECT_EQ(keys, expected);
    // The same bytes on every node, whatever pages its map gives.
    if (first_bytes.empty()) first_bytes = bytes;
    EXPECT_EQ(bytes, first_bytes);
  }
}

// ---- the map ------------------------------------------------------------------------------------------------

TEST(KvMachine, EveryApplyIsOneBatchWithEverythingInIt) {
  Bed bed;
  bed.ApplyAll(
      {OpenEntry(), CommandEntry(PutTxn("a", "1"), 1, 1), CommandEntry(PutTxn("b", "2"), 1, 2)});
  EXPECT_EQ(bed.map.batches, 1u);
  for (const Table table : {Table::kMeta, Table::kRow, Table::kSession, Table::kSessionReply}) {
    EXPECT_FALSE(bed.map.Raw(kTestSpace, table).empty());
  }
}

TEST(KvMachine, AFailingMapIsReportedAndNothingCounts) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  bed.map.fail_writes = true;
  std::vector<ApplyResult> results;
  const std::vector<Entry> entries = {CommandEntry(PutTxn("a", "2"))};
  EXPECT_EQ(bed.machine.Apply(Index(2), entries, results).code(), absl::StatusCode::kUnavailable);
  EXPECT_EQ(bed.machine.applied().index, Index(1));
  bed.map.fail_reads = true;
  EXPECT_FALSE(bed.machine.Answer(GetTxn("a")).ok());
  EXPECT_FALSE(bed.machine.RecomputeDigest().ok());
  EXPECT_FALSE(StateMachine::Open(bed.map, kTestSpace, {}).ok());
}

TEST(KvMachine, DamagedRowsAreDataLossNotACrash) {
  Bed bed;
  bed.ApplyAll({OpenEntry(), CommandEntry(PutTxn("a", "1"), 1, 1)});
  const FakeMap::Tables whole = bed.map.AllOf(kTestSpace);
  for (const auto& [table, rows] : whole) {
    for (const auto& [key, value] : rows) {
      bed.map.Raw(kTestSpace, table)[key] = "\xff";
      const absl::StatusOr<StateMachine> opened = StateMachine::Open(bed.map, kTestSpace, {});
      if (table == Table::kRow) {
        EXPECT_EQ(bed.machine.Answer(GetTxn("a")).status().code(), absl::StatusCode::kDataLoss);
      } else {
        EXPECT_EQ(opened.status().code(), absl::StatusCode::kDataLoss);
      }
      bed.map.Raw(kTestSpace, table) = rows;
    }
  }
  bed.map.Raw(kTestSpace, Table::kMeta).clear();
  EXPECT_EQ(StateMachine::Open(bed.map, kTestSpace, {}).status().code(),
            absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::kv_state_machine_test
