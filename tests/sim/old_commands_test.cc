// The commands of release 0.1.0, as entries of stored logs. Sessions keep their replies, and replicas compare them in digests.
#include <gtest/gtest.h>

#include <tuple>

#include "absl/strings/escaping.h"
#include "engine/full_disk.h"
#include "engine/kv/expire.h"
#include "engine/kv/v1/command.h"
#include "engine/late/entry.h"
#include "engine/rows/quota.h"
#include "tests/engine/kv_testing.h"
#include "tests/sim/commands.h"

namespace quorate::old_commands_test {
namespace {

using S = ReplyStatus;
using sim::Batch, sim::CasValue, sim::CasVersion, sim::Command, sim::Delete, sim::Increment,
    sim::KeyWrite, sim::Put, sim::PutIfAbsent, sim::SetExpiry;

// A row of a reply. At index 0 the key is absent.
ReplyRow RowOf(std::string key, std::uint64_t index = 0, std::optional<std::string> value = {},
               std::uint64_t expiry_ms = 0) {
  return {std::move(key), At(index), std::move(value), expiry_ms};
}

KvReply Replied(S status, std::uint64_t revision, std::vector<ReplyRow> rows = {}) {
  return {status, Revision(revision), std::move(rows), std::nullopt};
}

struct OldLog : Bed {
  using Bed::Bed;
  KvReply Log(const Command& command, std::uint64_t session = 0, std::uint64_t seq = 0) {
    const ApplyResult result = ApplyOne(CommandEntry(EncodeCommand(command), session, seq));
    ExpectDigestFromScratch();
    return DecodeReply(result.reply.bytes()).value();
  }
  void Log(EntryKind kind, std::string payload) {
    ApplyAll({{Term(1), kind, Payload(std::move(payload))}});
  }
};

TEST(OldCommands, KeepTheirBytesAndThoseOfTheirReplies) {
  const Batch batch{{{"a", std::monostate()}, {"k", At(1)}, {"k", std::string("1")}},
                    {{"a", "v", 9}, {"k", std::nullopt}}};
  const std::string written = "010201016b0002000000";
  const std::string found = "030101016b0001000301310700";
  const std::vector<std::tuple<Command, std::string, std::string>> cases = {
      {Put{"k", "v", 300}, "01016b0176ac02", written},
      {PutIfAbsent{"k", "v", 9}, "02016b017609", found},
      {Delete{"k"}, "03016b", "010201016b0000000000"},
      {CasValue{"k", std::nullopt, "v", 9}, "04016b00017609", found},
      {CasValue{"k", "1", "v", 9}, "04016b010131017609", written},
      {CasVersion{"k", {1, 2, 3}, "v", 9}, "05016b010203017609", found},
      {Increment{"k", -2}, "06016bfeffffffffffffff", "010201016b00020003022d310700"},
      {batch, "0703016100016b01000100016b02013102016101017609016b00",
       "01020101610002000001016b0000000000"},
      {SetExpiry{"k", 9}, "08016b09", written}};
  for (const auto& [command, hex, reply] : cases) {
    SCOPED_TRACE(hex);
    const std::string bytes = absl::HexStringToBytes(hex);
    EXPECT_EQ(absl::BytesToHexString(EncodeCommand(command)), hex);
    Bed bed;
    bed.Do(PutTxn("k", "1", 7));
    const std::string replied(bed.ApplyOne(CommandEntry(bytes)).reply.bytes());
    EXPECT_EQ(absl::BytesToHexString(replied), reply);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_EQ(Bed().Do(bytes.substr(0, size)), ReplyOf(S::kMalformed, 0));
    EXPECT_EQ(Bed().Do(bytes + '\0'), ReplyOf(S::kMalformed, 0));
  }
  const std::string huge_count = absl::HexStringToBytes("07ffffffffffffffffff01");
  EXPECT_EQ(Bed().Do(huge_count), ReplyOf(S::kMalformed, 0));
}

TEST(OldCommands, PutAndDelete) {
  OldLog log;
  EXPECT_EQ(log.Log(Put{"a", "1"}), Replied(S::kOk, 1, {RowOf("a", 1)}));
  EXPECT_EQ(log.Log(Put{"a", "1"}), Replied(S::kOk, 2, {RowOf("a", 2)}));
  EXPECT_EQ(log.Read("a"), Found(2, "1"));
  EXPECT_EQ(log.Log(Delete{"a"}), Replied(S::kOk, 3, {RowOf("a")}));
  EXPECT_EQ(log.Log(Delete{"a"}), Replied(S::kNotFound, 3, {RowOf("a")}));
  EXPECT_EQ(log.machine.digest(), Digest{});
}

TEST(OldCommands, AFailedConditionReturnsTheRow) {
  OldLog log;
  EXPECT_EQ(log.Log(CasValue{"a", "", "1"}), Replied(S::kConditionFailed, 0, {RowOf("a")}));
  EXPECT_EQ(log.Log(CasVersion{"a", At(1), "1"}), Replied(S::kConditionFailed, 0, {RowOf("a")}));
  EXPECT_EQ(log.Log(PutIfAbsent{"a", ""}), Replied(S::kOk, 1, {RowOf("a", 3)}));
  for (const Command& command : std::vector<Command>{
           PutIfAbsent{"a", "1"}, CasValue{"a", std::nullopt, "1"}, CasValue{"a", "0", "1"},
           CasVersion{"a", {}, "1"}, CasVersion{"a", At(1), "1"}})
    EXPECT_EQ(log.Log(command), Replied(S::kConditionFailed, 1, {RowOf("a", 3, "")}));
  EXPECT_EQ(log.Log(CasValue{"a", "", "1"}), Replied(S::kOk, 2, {RowOf("a", 9)}));
  EXPECT_EQ(log.Log(CasVersion{"a", At(9), "2"}), Replied(S::kOk, 3, {RowOf("a", 10)}));
  EXPECT_EQ(log.Read("a"), Found(10, "2"));
}

TEST(OldCommands, IncrementCountsFromZeroAndRefusesOtherValuesAndOverflow) {
  OldLog log;
  EXPECT_EQ(log.Log(Increment{"n", 5}), Replied(S::kOk, 1, {RowOf("n", 1, "5")}));
  EXPECT_EQ(log.Log(Increment{"n", -7}), Replied(S::kOk, 2, {RowOf("n", 2, "-2")}));
  for (const auto& [value, by] :
       {std::pair("2x", 1), std::pair("", 1), std::pair("9223372036854775807", 1),
        std::pair("-9223372036854775808", -1), std::pair("9223372036854775808", -1)}) {
    OldLog other;
    other.Log(Put{"n", value});
    EXPECT_EQ(other.Log(Increment{"n", by}), Replied(S::kNotANumber, 1, {RowOf("n", 1, value)}));
  }
}

TEST(OldCommands, ABatchChecksTheStateBeforeAndWritesAllInOrderOrNothing) {
  OldLog log(KvLimits{.max_range_bytes = 1});
  log.Log(Batch{{}, {{"a", "1"}, {"b", "2"}}});
  const std::vector<KeyWrite> writes = {{"c", "y"}, {"b", std::nullopt}, {"c", "z"}};
  EXPECT_EQ(
      log.Log(Batch{{{"a", std::string("1")}, {"b", At(2)}, {"a", std::monostate()}}, writes}),
      Replied(S::kConditionFailed, 1, {RowOf("b", 1, "2"), RowOf("a", 1)}));
  EXPECT_EQ(
      log.Log(Batch{{{"a", std::string("1")}, {"b", At(1)}, {"c", std::monostate()}}, writes}),
      Replied(S::kOk, 2, {RowOf("c", 3), RowOf("b"), RowOf("c", 3)}));
  EXPECT_EQ(log.Scan("b").rows, std::vector{RowOf("c", 3, "z")});
  EXPECT_EQ(log.Log(Batch{{}, {{"b", std::nullopt}}}), Replied(S::kOk, 2, {RowOf("b")}));
  EXPECT_EQ(log.Log(Batch{}), Replied(S::kOk, 2));
}

TEST(OldCommands, OverALimitChangeNothing) {
  OldLog log(KvLimits{
      .max_key_bytes = 3, .max_value_bytes = 4, .max_batch_operations = 2, .max_batch_bytes = 8});
  for (const Command& command : std::vector<Command>{
           Put{"abcd", "1"}, Put{"abc", "12345"}, CasValue{"abc", std::nullopt, "12345"},
           Delete{"abcd"}, Increment{"abc", 12345}, Batch{{}, {{"a", "1"}, {"b", "2"}, {"c", "3"}}},
           Batch{{{"a", At(1)}, {"b", At(1)}, {"c", At(1)}}, {}}, Batch{{{"abcd", At(1)}}, {}},
           Batch{{}, {{"a", "12345"}}}, Batch{{}, {{"a", "1234"}, {"b", "123"}}}})
    EXPECT_EQ(log.Log(command), Replied(S::kTooBig, 0));
  EXPECT_EQ(log.Log(Batch{{{"a", Version()}}, {{"a", "1234"}, {"b", "1"}}}).status, S::kOk);
  EXPECT_EQ(log.Log(Put{"abc", "1234"}).status, S::kOk);
}

TEST(OldCommands, AreJudgedByTheSizeThatTheyLeave) {
  OldLog log;
  log.Log(Put{"a", "12345"});
  log.Log(EntryKind::kSetQuota, Encode(SetQuota{{.rows = 1, .bytes = 4}}));
  for (const Command& command : std::vector<Command>{
           Put{"a", "123456"}, PutIfAbsent{"b", ""}, CasValue{"b", std::nullopt, ""},
           CasVersion{"b", {}, ""}, Increment{"b", 1}, Batch{{}, {{"a", "1"}, {"b", "1"}}}})
    EXPECT_EQ(log.Log(command), Replied(S::kOverQuota, 1));
  EXPECT_EQ(log.Log(Batch{{{"a", std::monostate()}}, {{"b", "1"}}}).status, S::kConditionFailed);
  for (const Command& command :
       std::vector<Command>{Put{"a", "54321"}, SetExpiry{"a", 9},
                            Batch{{}, {{"b", "123456"}, {"a", {}}, {"b", "1"}}}})
    EXPECT_EQ(log.Log(command).status, S::kOk);
  EXPECT_EQ(log.machine.size(), (Size{1, 2}));
}

TEST(OldCommands, SetTheExpiryTimeButAnIncrementKeepsIt) {
  for (const std::uint64_t expiry_ms : {0U, 200U}) {
    for (const Command& command :
         std::vector<Command>{Put{"k", "1", expiry_ms}, CasValue{"k", "1", "1", expiry_ms},
                              CasVersion{"k", At(1), "1", expiry_ms},
                              Batch{{}, {{"k", "1", expiry_ms}}}, SetExpiry{"k", expiry_ms}}) {
      OldLog log;
      log.Log(PutIfAbsent{"k", "1", 100});
      EXPECT_EQ(log.machine.next_expiry_ms(), 100U);
      EXPECT_EQ(log.Log(command), Replied(S::kOk, 2, {RowOf("k", 2)}));
      EXPECT_EQ(log.Log(Increment{"k", 1}), Replied(S::kOk, 3, {RowOf("k", 3, "2", expiry_ms)}));
      EXPECT_EQ(log.Read("k"), Found(3, "2", expiry_ms));
      EXPECT_EQ(log.machine.next_expiry_ms(), expiry_ms);
    }
  }
}

TEST(OldCommands, FindAnExpiredRowAbsentBeforeItIsRemoved) {
  for (const auto& [command, status] : std::vector<std::pair<Command, S>>{
           {Delete{"k"}, S::kNotFound},
           {SetExpiry{"k", 0}, S::kNotFound},
           {CasValue{"k", "v", "w"}, S::kConditionFailed},
           {CasValue{"k", std::nullopt, "w"}, S::kOk},
           {CasVersion{"k", {}, "w"}, S::kOk},
           {PutIfAbsent{"k", "w"}, S::kOk},
           {Increment{"k", 1}, S::kOk},
           {Batch{{{"k", std::monostate()}}, {{"k", "w"}}}, S::kOk}}) {
    OldLog log(KvLimits{.max_expired_rows = 1});
    log.Log(Batch{{}, {{"a", "v", 100}, {"k", "v", 100}}});
    log.Log(EntryKind::kExpire, Encode(Expire{100}));
    ASSERT_EQ(log.machine.size().rows, 1U);
    EXPECT_EQ(log.Log(command).status, status);
    EXPECT_EQ(log.Read("k").value.has_value(), status == S::kOk);
  }
}

TEST(OldCommands, ARetryGetsTheFirstReplyOrItsHead) {
  OldLog log(KvLimits{.session_window_bytes = 100});
  const std::uint64_t session = log.OpenSession();
  const KvReply first = log.Log(Increment{"n", 1}, session, 1);
  log.Log(Put{"n", std::string(200, 'v')});
  log.Reopen();
  EXPECT_EQ(log.Log(Increment{"n", 1}, session, 1), first);
  const KvReply large = log.Log(PutIfAbsent{"n", ""}, session, 2);
  log.Log(Delete{"n"});
  EXPECT_EQ(log.Log(PutIfAbsent{"n", ""}, session, 2), large);
  EXPECT_EQ(log.Log(Increment{"n", 1}, session, 1), Replied(S::kOk, 1));
  EXPECT_EQ(log.Read("n"), Absent());
}

TEST(OldCommands, HaveLeftRepliesThatAnswerTheRetryOfTheirTransaction) {
  const PutOp put{"k", "v"};
  const auto put_if = [&](const TxnCompare& compare) {
    return TxnOf({put, VersionOp{}}, {compare}, {GetOp{"k", false}});
  };
  const auto then = [](const std::vector<TxnOp>& ops) { return TxnOf(ops); };
  const std::vector<std::pair<Txn, Command>> cases = {
      {then({put, VersionOp{}}), Batch{{}, {{"k", "v"}}}},
      {put_if(IfAbsent("k")), Batch{{{"k", std::monostate()}}, {{"k", "v"}}}},
      {put_if(IfValue("k", "old")), Batch{{{"k", std::string("old")}}, {{"k", "v"}}}},
      {put_if(IfVersion("k", At(1))), Batch{{{"k", At(1)}}, {{"k", "v"}}}},
      {then({GuardOp{IfAbsent("k")}, put}), PutIfAbsent{"k", "v"}},
      {then({GuardOp{IfValue("k", "old")}, put}), CasValue{"k", "old", "v"}},
      {then({DeleteOp{"k"}}), Delete{"k"}},
      {then({IncrementOp{"k", 2}}), Increment{"k", 2}}};
  for (const auto& [txn, command] : cases) {
    for (const Put& before :
         {Put{"other", "old"}, Put{"k", "old"}, Put{"k", "40"}, Put{"k", "9223372036854775807"}}) {
      SCOPED_TRACE(Render(txn) + " after " + before.key + "=" + before.value);
      OldLog old_log;
      OldLog new_log;
      old_log.Log(before);
      new_log.Log(before);
      EXPECT_EQ(v1::ResultOfStoredReply(txn, EncodeReply(old_log.Log(command))),
                new_log.Do(EncodeTxns({txn})));
    }
  }
  // The head of a reply gives only the results that follow from it.
  const auto of_head = [](const Txn& txn, S status) {
    const auto result = v1::ResultOfStoredReply(txn, EncodeReplyHead({status, Revision(4)}));
    return result ? Render(*result) : "lost";
  };
  EXPECT_EQ(of_head(put_if(IfAbsent("k")), S::kOk), "ok rev=4 (ok) (ok)");
  EXPECT_EQ(of_head(put_if(IfAbsent("k")), S::kConditionFailed),
            "condition_failed rev=4 (skipped)");
  EXPECT_EQ(of_head(then({put}), S::kConditionFailed), "lost");
  EXPECT_EQ(of_head(then({DeleteOp{"k"}}), S::kOk), "lost");
  EXPECT_EQ(of_head(then({DeleteOp{"k"}}), S::kNotFound), "ok rev=4 (not_found)");
  EXPECT_EQ(of_head(then({DeleteOp{"k"}}), S::kOverQuota), "over_quota rev=4");
}

TEST(OldCommands, DeletesPassAFullDiskAndLeaveMarkersForLateWrites) {
  for (const auto& [command, only_deletes] : std::vector<std::pair<Command, bool>>{
           {Delete{"k"}, true}, {Batch{{}, {{"k", {}}}}, true}, {Put{"k", ""}, false}}) {
    EXPECT_EQ(CommandOnlyDeletes(EncodeCommand(command)), only_deletes);
    OldLog log;
    log.Log(EntryKind::kLate, EncodeLateEntry(SetFallback{{true}}));
    log.Log(command);
    EXPECT_EQ(log.map.Raw(kTestSpace, Table::kLate).size(), only_deletes ? 1U : 0U);
  }
  EXPECT_FALSE(CommandOnlyDeletes(sim::EncodeCommand(Batch{{}, {{"a", {}}, {"b", "v"}}})));
}

}  // namespace
}  // namespace quorate::old_commands_test
