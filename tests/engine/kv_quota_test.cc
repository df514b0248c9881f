// What a namespace may hold: writes beyond it are refused in both modes, whatever makes room goes on, and the size that is
// kept up with each write is that of the rows.
#include <gtest/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/rows/quota.h"
#include "engine/rows/row.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_quota_test {
namespace {

using S = ReplyStatus;

Entry QuotaEntry(const Quota& quota, std::uint32_t follows) {
  return {Term(1), EntryKind::kSetQuota, Payload(Encode(SetQuota{quota, follows}))};
}

struct QuotaBed : Bed {
  using Bed::Bed;
  QuotaReply Set(const Quota& quota, std::uint32_t follows) {
    const std::optional<QuotaReply> reply =
        DecodeQuotaReply(ApplyOne(QuotaEntry(quota, follows)).reply.bytes());
    EXPECT_TRUE(reply.has_value());
    return reply.value_or(QuotaReply{});
  }
  void Limit(const Quota& quota) { EXPECT_TRUE(Set(quota, machine.quota().change).set); }
  S StatusOf(const std::string& command) { return Do(command).status; }
  Size Counted() {
    Size size;
    for (const auto& [key, stored] : map.Raw(kTestSpace, Table::kRow)) {
      RowView row;
      EXPECT_TRUE(DecodeRow(stored, row));
      if (!row.tombstone()) size += SizeOfRow(key, row.value);
    }
    return size;
  }
};

TEST(KvQuota, AWriteThatWouldTakeTheNamespaceBeyondItIsRefusedAndChangesNothing) {
  QuotaBed bed;
  bed.Limit({.rows = 2});
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "1")), S::kOk);
  EXPECT_EQ(bed.StatusOf(PutIfTxn(IfAbsent("b"), "1")), S::kOk);
  const Digest before = bed.machine.digest();
  EXPECT_EQ(bed.Do(PutTxn("c", "1")), ReplyOf(S::kOverQuota, 2));
  EXPECT_EQ(bed.StatusOf(PutIfTxn(IfAbsent("c"), "1")), S::kOverQuota);
  EXPECT_EQ(bed.StatusOf(PutIfTxn(IfVersion("c", {}), "1")), S::kOverQuota);
  EXPECT_EQ(bed.StatusOf(IncrementTxn("c", 1)), S::kOverQuota);
  EXPECT_EQ(bed.StatusOf(OpsTxn({PutOp{"a", "2"}, PutOp{"c", "1"}})), S::kOverQuota);
  EXPECT_EQ(bed.machine.digest(), before);
  EXPECT_EQ(bed.Ask(GetTxn("a")), ReplyOf(S::kOk, 2, Found(2, "1")));
  EXPECT_EQ(bed.machine.size(), (Size{2, 4}));
}

TEST(KvQuota, WhatNeedsNoMoreRoomGoesOn) {
  QuotaBed bed;
  bed.Do(PutTxn("a", "12345"));
  bed.Do(PutTxn("b", "12345"));
  bed.Limit({.rows = 1, .bytes = 8});  // less than there is
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "54321")), S::kOk);
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "543210")), S::kOverQuota);
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "5")), S::kOk);
  EXPECT_EQ(bed.StatusOf(ExpireTxn("a", 1000)), S::kOk);
  EXPECT_EQ(bed.StatusOf(OpsTxn({DeleteOp{"b"}, PutOp{"c", "1"}})), S::kOk);
  EXPECT_EQ(bed.StatusOf(DeleteTxn("c")), S::kOk);
  EXPECT_EQ(bed.machine.size(), (Size{1, 2}));
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "1234567")), S::kOk);
  EXPECT_EQ(bed.StatusOf(PutTxn("a", "12345678")), S::kOverQuota);
}

TEST(KvQuota, ATransactionIsJudgedByWhatItLeavesBehind) {
  QuotaBed bed;
  bed.Limit({.rows = 1, .bytes = 4});
  EXPECT_EQ(bed.StatusOf(OpsTxn({PutOp{"a", "1234"}, DeleteOp{"a"}, PutOp{"a", "123"}})), S::kOk);
  EXPECT_EQ(bed.StatusOf(OpsTxn({PutOp{"b", "1"}, DeleteOp{"a"}})), S::kOk);
  EXPECT_EQ(bed.StatusOf(OpsTxn({PutOp{"b", "1"}, PutOp{"b", "1234"}})), S::kOverQuota);
  // Conditions come first.
  EXPECT_EQ(bed.StatusOf(PutIfTxn(IfAbsent("b"), "1234")), S::kConditionFailed);
  EXPECT_EQ(bed.machine.size(), (Size{1, 2}));
}

TEST(KvQuota, ARetryIsToldWhatTheFirstOneWas) {
  QuotaBed bed;
  bed.Limit({.rows = 1});
  const std::uint64_t session = bed.OpenSession();
  bed.Do(PutTxn("a", "1"));
  EXPECT_EQ(bed.Do(PutTxn("b", "1"), session, 1).status, S::kOverQuota);
  bed.Limit({});
  EXPECT_EQ(bed.Do(PutTxn("b", "1"), session, 1).status, S::kOverQuota);
  EXPECT_EQ(bed.Do(PutTxn("b", "1"), session, 2).status, S::kOk);
}

TEST(KvQuota, ItIsSetAfterTheChangeThatItNamesAndNoOther) {
  QuotaBed bed;
  const Quota small{.rows = 1};
  const Quota large{.rows = 9, .bytes = 90};
  EXPECT_EQ(bed.Set(small, 1), (QuotaReply{false, {}}));
  EXPECT_EQ(bed.Set(small, 0), (QuotaReply{true, {small, 1}}));
  EXPECT_EQ(bed.Set(small, 0), (QuotaReply{true, {small, 1}}));   // a second copy
  EXPECT_EQ(bed.Set(large, 0), (QuotaReply{false, {small, 1}}));  // another's request
  EXPECT_EQ(bed.Set(large, 1), (QuotaReply{true, {large, 2}}));
  EXPECT_EQ(bed.Set(small, 0), (QuotaReply{false, {large, 2}}));  // and a copy that comes late
  bed.Reopen();
  EXPECT_EQ(bed.machine.quota(), (QuotaState{large, 2}));
  EXPECT_EQ(TxnResultOf(bed.ApplyOne({Term(1), EntryKind::kSetQuota, Payload("?")}).reply).status,
            S::kMalformed);
}

TEST(KvQuota, WhatIsOverCountsUntilItIsRemoved) {
  KvLimits limits;
  limits.max_expired_rows = 1;
  QuotaBed bed(limits);
  bed.Limit({.rows = 2});
  bed.Do(PutTxn("a", "1", 100));
  bed.Do(PutTxn("b", "1", 100));
  bed.ApplyAll({{Term(1), EntryKind::kExpire, Payload(Encode(Expire{100}))}});  // takes one
  EXPECT_EQ(bed.machine.size().rows, 1u);
  EXPECT_EQ(bed.StatusOf(PutTxn("c", "1")), S::kOk);
  EXPECT_EQ(bed.StatusOf(PutTxn("d", "1")), S::kOverQuota);
  EXPECT_EQ(bed.StatusOf(PutTxn("b", "1")), S::kOk);  // in the place of the row that is over
}

// ---- eventual eras -----------------------------------------------------------------------------------------------

constexpr OriginId kA{1};
constexpr OriginId kB{2};

Stamp StampAt(std::uint64_t ms) { return Stamp(ms << kCounterBits); }

struct EraQuotaBed : QuotaBed {
  EraQuotaBed() {
    ApplyAll({{Term(1), EntryKind::kSwitchMode, Payload(Encode(SwitchMode{Mode::kEventual, 0}))}});
    era = machine.mode().era;
  }
  StateMachine::PreparedWrites Prepare(std::uint64_t ms, const std::string& command) {
    auto prepared = machine.Prepare(VersionOf(era, kA, StampAt(ms)), command);
    EXPECT_TRUE(prepared.ok()) << prepared.status();
    return *std::move(prepared);
  }
  bool Takes(std::uint64_t ms, const std::string& command) {
    StateMachine::PreparedWrites prepared = Prepare(ms, command);
    if (!prepared.over_quota) made.push_back({StampAt(ms), std::move(prepared.writes)});
    return !prepared.over_quota;
  }
  void MergeOwn() {
    for (const OriginEntry& entry : made) Merge(kA, entry);
    made.clear();
  }
  void Merge(OriginId origin, const OriginEntry& entry) {
    const absl::Status merged =
        machine.Merge(era, origin, Next(machine.merged().Of(origin)), std::span(&entry, 1));
    ASSERT_TRUE(merged.ok()) << merged;
    ASSERT_EQ(machine.size(), Counted());
  }
  void MergeOther(std::uint64_t ms, std::string key, std::string value) {
    const EventualWrite write{.key = key, .value = value, .expiry_ms = 0, .replaced = {}};
    Merge(kB, {StampAt(ms), Payload(EncodeWrites(EventualWrites{write}))});
  }
  std::uint32_t era = 0;
  std::vector<OriginEntry> made;  // and not merged
};

TEST(EraQuota, CountsWhatIsBeingWritten) {
  EraQuotaBed bed;
  bed.Limit({.rows = 2, .bytes = 10});
  EXPECT_TRUE(bed.Takes(1, PutTxn("a", "1")));
  EXPECT_TRUE(bed.Takes(2, PutTxn("a", "123")));  // in the place of the first
  EXPECT_TRUE(bed.Takes(3, PutTxn("b", "12345")));
  EXPECT_FALSE(bed.Takes(4, PutTxn("b", "123456")));
  EXPECT_FALSE(bed.Takes(5, PutTxn("c", "")));
  EXPECT_TRUE(bed.Takes(6, DeleteTxn("a")));
  EXPECT_TRUE(bed.Takes(7, PutTxn("c", "123")));
  bed.MergeOwn();
  EXPECT_EQ(bed.machine.size(), (Size{2, 10}));
  EXPECT_FALSE(bed.Takes(8, PutTxn("d", "")));
}

TEST(EraQuota, WhatWasRefusedIsFoundByNobody) {
  EraQuotaBed bed;
  bed.Limit({.rows = 1});
  EXPECT_TRUE(bed.Takes(1, PutTxn("a", "1")));
  EXPECT_FALSE(bed.Takes(2, OpsTxn({PutOp{"a", "2"}, PutOp{"b", "2"}})));
  const StateMachine::PreparedWrites next = bed.Prepare(3, PutTxn("a", "3"));
  EventualWrites writes;
  ASSERT_TRUE(DecodeWrites(next.writes.bytes(), writes));
  EXPECT_EQ(writes[0].replaced, VersionOf(bed.era, kA, StampAt(1)));
}

TEST(EraQuota, WritesThatDoNotKnowOfEachOtherMayExceedItTogether) {
  EraQuotaBed bed;
  bed.Limit({.rows = 1});
  EXPECT_TRUE(bed.Takes(10, PutTxn("a", "1")));
  bed.MergeOther(5, "b", "1");
  bed.MergeOwn();
  EXPECT_EQ(bed.machine.size().rows, 2u);
  EXPECT_TRUE(bed.Takes(11, PutTxn("a", "2")));
  EXPECT_FALSE(bed.Takes(12, PutTxn("c", "1")));
  EXPECT_TRUE(bed.Takes(13, DeleteTxn("a")));
  EXPECT_FALSE(bed.Takes(14, PutTxn("c", "1")));
  EXPECT_TRUE(bed.Takes(15, DeleteTxn("b")));
  EXPECT_TRUE(bed.Takes(16, PutTxn("c", "1")));
}

void PlaySomething(std::uint64_t seed, EraQuotaBed& bed) {
  Dice dice(seed);
  for (std::uint64_t ms = 1; ms < 60; ++ms) {
    const std::string key(1, static_cast<char>('a' + dice.Roll(4)));
    const std::string value(dice.Roll(5), 'v');
    switch (dice.Roll(4)) {
      case 0:
        bed.MergeOther(2 * ms - dice.Roll(2), key, value);
        break;
      case 1:
        bed.Takes(2 * ms, DeleteTxn(key));
        break;
      case 2:
        if (dice.OneIn(3)) bed.MergeOwn();
        break;
      default:
        bed.Takes(2 * ms, PutTxn(key, value));
        break;
    }
  }
}

TEST(EraQuota, WhatIsBeingWrittenCountsExactlyAsOnceItIsMergedWhoeverElseWrites) {
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    EraQuotaBed merged;
    PlaySomething(seed, merged);
    merged.MergeOwn();
    const std::uint64_t bytes = merged.machine.size().bytes;
    EraQuotaBed bed;
    PlaySomething(seed, bed);
    bed.Limit({.bytes = bytes + 1});
    ASSERT_FALSE(bed.Takes(200, PutTxn("zz", ""))) << seed;
    bed.Limit({.bytes = bytes + 2});
    ASSERT_TRUE(bed.Takes(201, PutTxn("zz", ""))) << seed;
  }
}

}  // namespace
}  // namespace quorate::kv_quota_test
