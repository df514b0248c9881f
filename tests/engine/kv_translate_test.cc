// Transactions as commands of release 0.1.0, and the replies to those commands as results.
#include <gtest/gtest.h>

#include "engine/kv/v1/translate.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_translate_test {
namespace {

using S = ReplyStatus;
using Check = TxnCompare::Test;

constexpr TxnClock kClock{.now_ms = 1000, .offset_ms = 7};
constexpr PutOp kPut{"k", "v"};
constexpr TxnCompare kAbsent{"k", Check::kAbsent};
constexpr TxnCompare kIsOld{"k", Check::kValue, Relation::kEqual, {}, "old"};
constexpr TxnCompare kIsFirst{"k", Check::kVersion, Relation::kEqual, {0, 1, 0}};

Txn Then(const TxnOps& ops) { return {.compares = {}, .then = ops, .otherwise = {}}; }

// A put that tells the version which it wrote, or else the one that it found.
Txn PutIf(const TxnCompare& compare) {
  return {.compares = {compare}, .then = {kPut, VersionOp{}}, .otherwise = {GetOp{"k", false}}};
}

KvReply ReplyToBatchOf(Bed& bed, const Txn& txn) {
  TxnBatchWriter batch(kClock);
  batch.Add(txn);
  return bed.Do(CommandOf(std::move(batch)));
}

TEST(Translate, SimpleWritesHaveACommand) {
  const std::vector<std::pair<Txn, Command>> cases = {
      {Then({kPut}), Batch{{}, {{"k", "v"}}}},
      {Then({PutOp{"a", "1", {Ttl::Kind::kRelative, 50}},
             PutOp{"b", "2", {Ttl::Kind::kUnixTime, 993}}}),
       Batch{{}, {{"a", "1", 1050}, {"b", std::nullopt}}}},
      {PutIf(kAbsent), Batch{{{"k", std::monostate()}}, {{"k", "v"}}}},
      {PutIf(kIsOld), Batch{{{"k", std::string("old")}}, {{"k", "v"}}}},
      {PutIf(kIsFirst), Batch{{{"k", At(1)}}, {{"k", "v"}}}},
      {Then({GuardOp{kAbsent}, kPut}), PutIfAbsent{"k", "v"}},
      {Then({GuardOp{kIsOld}, kPut}), CasValue{"k", "old", "v"}},
      {Then({DeleteOp{"k"}}), Delete{"k"}},
      {Then({IncrementOp{"k", -2}}), Increment{"k", -2}}};
  for (const auto& [txn, command] : cases)
    EXPECT_EQ(CommandFor(txn, kClock), command) << Render(txn);
}

TEST(Translate, OtherTransactionsHaveNone) {
  for (const Txn& txn :
       {Then({}), Then({GetOp{"k"}}), Then({AppendOp{"k", "v"}}), Then({LeasedPutOp{"k", "v", 7}}),
        Then({PutOp{"k", "v", {Ttl::Kind::kKeep}}}), Then({DeleteOp{"a"}, DeleteOp{"b"}}),
        Then({GuardOp{kAbsent}, PutOp{"other", "v"}}), Then({GuardOp{kAbsent, 0}, kPut}),
        PutIf({"k", Check::kPresent}), PutIf({"k", Check::kValue, Relation::kLess}),
        PutIf({"other", Check::kAbsent})})
    EXPECT_EQ(CommandFor(txn, kClock), std::nullopt) << Render(txn);
}

TEST(Translate, TheCommandHasTheEffectAndTheResultOfItsTransaction) {
  for (const Txn& txn : {Then({kPut, VersionOp{}}), PutIf(kAbsent), PutIf(kIsOld), PutIf(kIsFirst),
                         Then({GuardOp{kAbsent}, kPut}), Then({GuardOp{kIsOld}, kPut}),
                         Then({DeleteOp{"k"}}), Then({IncrementOp{"k", 2}})}) {
    for (const Put& before :
         {Put{"other", "old"}, Put{"k", "old"}, Put{"k", "40"}, Put{"k", "9223372036854775807"}}) {
      SCOPED_TRACE(Render(txn) + " after " + Render(Command(before)));
      Bed old_bed;
      Bed new_bed;
      old_bed.Do(before);
      new_bed.Do(before);
      const KvReply old_reply = old_bed.Do(CommandFor(txn, kClock).value());
      const KvReply new_reply = ReplyToBatchOf(new_bed, txn);
      std::vector<TxnResult> results;
      ASSERT_TRUE(DecodeTxnResults(new_reply.results, results));
      EXPECT_EQ(old_bed.machine.row_digest(), new_bed.machine.row_digest());
      EXPECT_EQ(ResultFromReply(txn, old_reply, ReplySource::kCommand), results.at(0));
      EXPECT_EQ(ResultFromReply(txn, old_reply, ReplySource::kAny), results.at(0));
      EXPECT_EQ(ResultFromReply(txn, new_reply, ReplySource::kAny), results.at(0));
    }
  }
}

TEST(Translate, TheHeadOfAReplyGivesOnlyTheResultsThatFollowFromIt) {
  const auto result_of = [](const Txn& txn, S status, ReplySource source) {
    const std::optional<TxnResult> result = ResultFromReply(txn, ReplyOf(status, 4, {}), source);
    return result ? Render(*result) : "lost";
  };
  const Txn erase = Then({DeleteOp{"k"}});
  EXPECT_EQ(result_of(PutIf(kAbsent), S::kOk, ReplySource::kAny), "ok rev=4 (ok) (ok)");
  EXPECT_EQ(result_of(PutIf(kAbsent), S::kConditionFailed, ReplySource::kAny),
            "condition_failed rev=4 (skipped)");
  EXPECT_EQ(result_of(Then({kPut}), S::kConditionFailed, ReplySource::kAny), "lost");
  EXPECT_EQ(result_of(erase, S::kOk, ReplySource::kCommand), "ok rev=4 (ok)");
  EXPECT_EQ(result_of(erase, S::kOk, ReplySource::kAny), "lost");
  EXPECT_EQ(result_of(erase, S::kNotFound, ReplySource::kAny), "ok rev=4 (not_found)");
  EXPECT_EQ(result_of(Then({IncrementOp{"k", 1}}), S::kOk, ReplySource::kCommand), "lost");
  EXPECT_EQ(result_of(erase, S::kOverQuota, ReplySource::kAny), "over_quota rev=4");
}

}  // namespace
}  // namespace quorate::kv_translate_test
