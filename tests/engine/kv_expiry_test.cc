// Rows that are over one day: in a strong era once its log says that it is so late, in an eventual one by the date of who
// reads, until nothing can bring them back.
#include <gtest/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/kv/expire.h"
#include "engine/mode/switch.h"
#include "engine/rows/overlay.h"
#include "tests/engine/install_whole.h"
#include "tests/engine/kv_testing.h"

namespace quorate::kv_expiry_test {
namespace {

using S = ReplyStatus;

Entry ExpireEntry(std::uint64_t upto_ms) {
  return {Term(1), EntryKind::kExpire, Payload(Encode(Expire{upto_ms}))};
}

struct ExpiryBed : Bed {
  using Bed::Bed;
  void Expire(std::uint64_t upto_ms) { ApplyAll({ExpireEntry(upto_ms)}); }
  std::size_t Stored(Table table) { return map.Raw(kTestSpace, table).size(); }
};

TEST(KvExpiry, ARowIsThereUntilTheLogSaysThatItsTimeHasCome) {
  ExpiryBed bed;
  EXPECT_EQ(bed.Do(PutTxn("k", "v", 100)), Written(1, 1));
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 1, Found(1, "v", 100)));
  bed.Expire(99);
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 1, Found(1, "v", 100)));
  bed.Expire(100);
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 2, Absent()));
  EXPECT_EQ(bed.Scan(), OpResult());
  EXPECT_EQ(bed.Stored(Table::kRow) + bed.Stored(Table::kExpiry), 0u);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 0u);
}

TEST(KvExpiry, EveryWriteSaysAnewHowLongItsRowStays) {
  ExpiryBed bed;
  bed.Do(PutTxn("k", "1", 100));
  bed.Do(PutTxn("k", "2"));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 0u);
  bed.Do(PutIfTxn(IfValue("k", "2"), "3", 300));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 300u);
  bed.Do(PutIfTxn(IfVersion("k", At(3)), "4", 200));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 200u);
  bed.Do(PutIfTxn(IfAbsent("other"), "5", 150));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 150u);
  bed.Do(OpsTxn({PutOp{"k", "6", TtlUntil(400)}, DeleteOp{"other"}}));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 400u);
  EXPECT_EQ(bed.Stored(Table::kExpiry), 1u);
  bed.Do(DeleteTxn("k"));
  EXPECT_EQ(bed.Stored(Table::kExpiry), 0u);
}

TEST(KvExpiry, AnIncrementKeepsTheExpiry) {
  ExpiryBed bed;
  bed.Do(PutTxn("n", "1", 100));
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1)), Written(2, 2, 2));
  EXPECT_EQ(bed.Read("n"), Found(2, "2", 100));
  bed.Expire(100);
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1)), Written(4, 4, 1));
  EXPECT_EQ(bed.Read("n"), Found(4, "1"));
}

TEST(KvExpiry, SetExpiryKeepsTheValueAndMakesANewVersion) {
  ExpiryBed bed;
  EXPECT_EQ(bed.Do(OpsTxn({ExpireOp{"k", TtlUntil(100)}})), ReplyOf(S::kOk, 0, Absent()));
  bed.Do(PutTxn("k", "v"));
  EXPECT_EQ(bed.Do(ExpireTxn("k", 100)), Written(2, 3));
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 2, Found(3, "v", 100)));
  EXPECT_EQ(bed.Do(ExpireTxn("k", 0)), Written(3, 4));
  bed.Expire(1000);
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 3, Found(4, "v")));
}

TEST(KvExpiry, WhatIsOverIsAbsentToEveryCommand) {
  KvLimits limits;
  limits.max_expired_rows = 1;  // so that most of them stand there still
  ExpiryBed bed(limits);
  for (const char* key : {"a", "b", "c", "d", "e", "f", "g"}) bed.Do(PutTxn(key, "v", 100));
  bed.Expire(100);
  EXPECT_EQ(bed.Stored(Table::kRow), 6u);
  EXPECT_EQ(bed.Do(DeleteTxn("b")), ReplyOf(S::kOk, 8, Absent()));
  EXPECT_EQ(bed.Do(OpsTxn({ExpireOp{"b"}})), ReplyOf(S::kOk, 8, Absent()));
  EXPECT_EQ(bed.Do(PutIfTxn(IfValue("b", "v"), "w")), ReplyOf(S::kConditionFailed, 8, Absent()));
  EXPECT_EQ(bed.Do(PutIfTxn(IfAbsent("b"), "w")).status, S::kOk);
  EXPECT_EQ(bed.Do(PutIfTxn(IfVersion("c", Version{}), "w")).status, S::kOk);
  EXPECT_EQ(bed.Do(PutIfTxn(IfAbsent("d"), "w")).status, S::kOk);
  EXPECT_EQ(bed.Do(OpsTxn({GuardOp{IfAbsent("e")}, PutOp{"e", "w"}})).status, S::kOk);
  const TxnResult refused = bed.Do(PutIfTxn({"f", TxnCompare::Test::kPresent}, "w"));
  EXPECT_EQ(refused, ReplyOf(S::kConditionFailed, 12, Absent()));
  EXPECT_EQ(bed.Scan().rows.size(), 4u);
  bed.ExpectDigestFromScratch();
}

TEST(KvExpiry, AnEntryRemovesSoManyRowsInOrderOfTheirEnd) {
  KvLimits limits;
  limits.max_expired_rows = 2;
  ExpiryBed bed(limits);
  bed.Do(PutTxn("a", "v", 30));
  bed.Do(PutTxn("b", "v", 10));
  bed.Do(PutTxn("c", "v", 20));
  bed.Do(PutTxn("d", "v", 99));
  bed.Expire(50);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 30u);
  EXPECT_EQ(bed.machine.revision(), Revision(5));
  bed.Expire(50);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 99u);
  EXPECT_EQ(bed.machine.revision(), Revision(5));  // nothing became absent by it
  EXPECT_EQ(bed.Stored(Table::kRow), 1u);
}

TEST(KvExpiry, TheDateNeverGoesBackAndWhatIsWrittenTooLateIsThereForNobody) {
  ExpiryBed bed;
  bed.Expire(100);
  bed.Expire(50);
  EXPECT_EQ(bed.machine.expired_before(), 100u);
  EXPECT_EQ(bed.Do(PutTxn("k", "v", 70)), Written(1, 3));
  EXPECT_EQ(bed.Ask(GetTxn("k")), ReplyOf(S::kOk, 1, Absent()));
  EXPECT_EQ(bed.machine.next_expiry_ms(), 70u);  // so that somebody removes it
}

TEST(KvExpiry, OneBatchIsWhatSingleEntriesAre) {
  KvLimits limits;
  limits.max_expired_rows = 2;
  ExpiryBed single(limits);
  ExpiryBed whole(limits);
  std::vector<Entry> entries;
  for (std::uint64_t i = 0; i < 6; ++i)
    entries.push_back(
        CommandEntry(PutTxn(std::string(1, static_cast<char>('a' + i)), "v", 60 - i)));
  entries.push_back(ExpireEntry(57));
  entries.push_back(CommandEntry(PutTxn("f", "again", 56)));
  entries.push_back(CommandEntry(PutTxn("a", "stays")));
  entries.push_back(ExpireEntry(60));
  for (const Entry& entry : entries) single.ApplyAll({entry});
  whole.ApplyAll(entries);
  EXPECT_EQ(single.machine.digest(), whole.machine.digest());
  EXPECT_EQ(single.machine.revision(), whole.machine.revision());
  EXPECT_EQ(single.machine.next_expiry_ms(), whole.machine.next_expiry_ms());
  EXPECT_EQ(single.map.Raw(kTestSpace, Table::kExpiry), whole.map.Raw(kTestSpace, Table::kExpiry));
}

TEST(KvExpiry, ARetryIsAnsweredAsBeforeThoughTheRowIsOver) {
  ExpiryBed bed;
  const std::uint64_t session = bed.OpenSession();
  const ApplyResult first = bed.ApplyOne(CommandEntry(PutTxn("k", "v", 10), session, 1));
  bed.Expire(10);
  const ApplyResult again = bed.ApplyOne(CommandEntry(PutTxn("k", "v", 10), session, 1));
  EXPECT_EQ(again.reply, first.reply);
  EXPECT_EQ(again.took_effect, first.index);
  EXPECT_EQ(bed.Read("k"), Absent());
}

TEST(KvExpiry, AReopenedMachineKnowsTheDateAndWhatComesNext) {
  KvLimits limits;
  limits.max_expired_rows = 1;
  ExpiryBed bed(limits);
  bed.Do(PutTxn("a", "v", 10));
  bed.Do(PutTxn("b", "v", 20));
  bed.Do(PutTxn("c", "v", 90));
  bed.Expire(50);
  bed.Reopen();
  EXPECT_EQ(bed.machine.expired_before(), 50u);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 20u);
  EXPECT_EQ(bed.Scan().rows, (std::vector<ReplyRow>{{"c", At(3), "v", 90}}));
}

TEST(KvExpiry, AStateThatIsSentBringsItAllAlong) {
  KvLimits limits;
  limits.max_expired_rows = 1;
  ExpiryBed bed(limits);
  bed.Do(PutTxn("a", "v", 10));
  bed.Do(PutTxn("b", "v", 20));
  bed.Do(PutTxn("c", "v", 90));
  bed.Expire(50);
  constexpr MapSpace kTarget{GroupId(3), Generation(2)};
  FakeMap map;
  const std::unique_ptr<MapReader> pinned = *bed.map.Pin(kTestSpace);
  for (std::string from;;) {
    const absl::StatusOr<StateMachine::Chunk> chunk = StateMachine::ReadChunk(*pinned, from, 1);
    ASSERT_TRUE(chunk.ok());
    ASSERT_TRUE(
        InstallWhole(map, kTarget, bed.machine.applied(), chunk->rows.bytes(), chunk->last, limits)
            .ok());
    if (chunk->last) break;
    from = chunk->next;
  }
  const absl::StatusOr<StateMachine> machine = StateMachine::Open(map, kTarget, limits);
  ASSERT_TRUE(machine.ok());
  EXPECT_EQ(machine->next_expiry_ms(), 20u);
  EXPECT_EQ(machine->expired_before(), 50u);
  EXPECT_EQ(map.Raw(kTarget, Table::kExpiry), bed.map.Raw(kTestSpace, Table::kExpiry));
}

// ---- eventual eras -----------------------------------------------------------------------------------------

constexpr OriginId kA{1};
constexpr OriginId kB{2};

Stamp StampAt(std::uint64_t ms) { return Stamp(ms << kCounterBits); }

struct EraBed {
  explicit EraBed(const KvLimits& limits = {}) {
    machine = *StateMachine::Open(map, kTestSpace, limits, {.mode = Mode::kEventual});
  }
  void Merge(OriginId origin, std::uint64_t ms, std::vector<EventualWrite> writes) {
    const OriginEntry entry{StampAt(ms), Payload(EncodeWrites(writes))};
    const OriginSeq next = Next(machine.merged().Of(origin));
    ASSERT_TRUE(machine.Merge(0, origin, next, std::span(&entry, 1)).ok());
  }
  void Apply(EntryKind kind, std::string payload) {
    const std::vector<Entry> entries{{Term(1), kind, Payload(std::move(payload))}};
    std::vector<ApplyResult> results;
    ASSERT_TRUE(machine.Apply(Next(machine.applied().index), entries, results).ok());
  }
  void CollectUpTo(std::uint64_t ms) {
    Apply(EntryKind::kCollect, Encode(Collect{0, StampAt(ms), machine.merged()}));
  }
  void BecomeStrong(std::uint64_t date_ms) {
    Apply(EntryKind::kSwitchMode, Encode(SwitchMode{Mode::kStrong, 0}));
    const Index asked = machine.mode().change;
    Apply(EntryKind::kSwitchStep, Encode(SwitchStep{StepKind::kFence, asked, {}}));
    SwitchStep complete{StepKind::kComplete, asked, machine.merged()};
    complete.date_ms = date_ms;
    Apply(EntryKind::kSwitchStep, Encode(complete));
    ASSERT_EQ(machine.mode().mode, Mode::kStrong);
  }
  std::optional<std::string> ValueAt(std::uint64_t date_ms) const {
    return ValueIn(*machine.Answer(GetTxn("k"), date_ms));
  }
  std::size_t Stored() { return map.Raw(kTestSpace, Table::kRow).size(); }

  FakeMap map;
  StateMachine machine;
};

EventualWrite PutUntil(std::string_view value, std::uint64_t expiry_ms) {
  return {.key = "k", .value = value, .expiry_ms = expiry_ms, .replaced = {}};
}

TEST(EraRange, APageEndsAfterAsManyAbsentRowsAsItMayReturn) {
  KvLimits limits;
  limits.max_range_rows = 2;
  EraBed bed(limits);
  std::vector<EventualWrite> writes;
  for (const char* const key : {"a", "b", "c", "d", "e"})
    writes.push_back({.key = key, .value = std::nullopt, .expiry_ms = 0, .replaced = {}});
  writes[2].value = "expired";
  writes[2].expiry_ms = 50;
  writes.push_back(PutUntil("v", 0));
  bed.Merge(kA, 10, writes);
  const auto page_from = [&bed](std::string_view from) {
    const Txn txn{.compares = {}, .then = {RangeOp{from, "", 1}}, .otherwise = {}};
    return bed.machine.Answer(txn, 60).value().results.at(0);
  };
  EXPECT_EQ(page_from(""), OpResult{.value = "c"});
  EXPECT_EQ(page_from("c"), OpResult{.value = "e"});
  const OpResult last = page_from("e");
  ASSERT_EQ(last.rows.size(), 1U);
  EXPECT_EQ(last.rows[0].key, "k");
  EXPECT_EQ(last.value, std::nullopt);
}

TEST(EraExpiry, AReadLeavesOutWhatIsOverByItsDateAndTheRowStays) {
  EraBed bed;
  bed.Merge(kA, 10, {PutUntil("v", 100)});
  EXPECT_EQ(bed.ValueAt(99), "v");
  EXPECT_EQ(bed.ValueAt(100), std::nullopt);
  EXPECT_EQ(bed.Stored(), 1u);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 100u);
  bed.Merge(kB, 9, {PutUntil("older, and for ever", 0)});
  EXPECT_EQ(bed.ValueAt(100), std::nullopt);
}

TEST(EraExpiry, ItGoesOnceItsEndIsStable) {
  EraBed bed;
  bed.Merge(kA, 10, {PutUntil("v", 100)});
  bed.CollectUpTo(99);
  EXPECT_EQ(bed.Stored(), 1u);
  bed.CollectUpTo(100);
  EXPECT_EQ(bed.Stored(), 0u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kExpiry).size(), 0u);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 0u);
}

// Rows with one and the same end, and deletes: each entry takes some, and says how far it goes. What a replica has merged
// beyond that makes no difference.
TEST(EraExpiry, MuchGoesInPartsThatAreTheSameAtEveryReplica) {
  EraBed first;
  EraBed second;
  const auto both = [&](const auto& act) {
    act(first);
    act(second);
  };
  const auto key = [](int i) { return std::string(1, static_cast<char>('a' + i)); };
  for (int i = 0; i < 10; ++i) {
    const std::string name = key(i);
    EventualWrite write = PutUntil("v", 100);
    if (i % 2 == 0) write = {.key = {}, .value = std::nullopt, .expiry_ms = 0, .replaced = {}};
    write.key = name;
    both([&](EraBed& bed) { bed.Merge(kA, 10 + static_cast<std::uint64_t>(i), {write}); });
  }
  const std::string early = key(4);  // deleted, and the other one is over
  const std::string late = key(7);
  const auto write_again = [&](EraBed& bed) {
    for (const std::string& name : {early, late}) {
      EventualWrite again = PutUntil("again", 0);
      again.key = name;
      bed.Merge(kB, name == early ? 200 : 201, {again});
    }
  };
  write_again(first);
  std::size_t entries = 0;
  for (bool goes_on = true; goes_on; ++entries) {
    const absl::StatusOr<WasteEnd> waste = second.machine.FindWaste(StampAt(150), 2);
    ASSERT_TRUE(waste.ok());
    goes_on = !waste->is_all();
    const std::size_t before = second.Stored();
    VersionVector needs;
    needs.Raise(kA, OriginSeq(10));
    const std::string collect = Encode(Collect{0, StampAt(150), needs, *waste});
    both([&](EraBed& bed) { bed.Apply(EntryKind::kCollect, collect); });
    EXPECT_LE(before - second.Stored(), 4u);
    EXPECT_EQ(goes_on, second.Stored() > 0);
    ASSERT_LT(entries, 10u);
  }
  EXPECT_EQ(entries, 3u);
  write_again(second);
  EXPECT_EQ(first.Stored(), 2u);
  EXPECT_EQ(first.map.Raw(kTestSpace, Table::kTombstone).size(), 0u);
  for (const Table table : {Table::kRow, Table::kTombstone, Table::kExpiry})
    EXPECT_EQ(first.map.Raw(kTestSpace, table), second.map.Raw(kTestSpace, table));
  EXPECT_EQ(first.machine.row_digest(), second.machine.row_digest());
}

TEST(EraExpiry, ALaterRowStaysThoughItWasOverAsItWasWritten) {
  EraBed bed;
  bed.Merge(kA, 200, {PutUntil("v", 50)});
  bed.CollectUpTo(100);
  EXPECT_EQ(bed.Stored(), 1u);
  EXPECT_EQ(bed.ValueAt(0), std::nullopt);  // it is 100 by what the log says
  bed.CollectUpTo(200);
  EXPECT_EQ(bed.Stored(), 0u);
}

TEST(EraExpiry, ADeleteFindsNothingWhereTheRowWasOver) {
  EraBed bed;
  bed.Merge(kA, 10, {PutUntil("v", 100)});
  const auto status_of_delete_at = [&](std::uint64_t ms) {
    const Version version = VersionOf(0, kB, StampAt(ms));
    return TxnResultOf(bed.machine.Prepare(version, DeleteTxn("k"))->reply).results.at(0).status;
  };
  EXPECT_EQ(status_of_delete_at(99), OpStatus::kOk);
  EraBed later;
  later.Merge(kA, 10, {PutUntil("v", 100)});
  const auto prepared = later.machine.Prepare(VersionOf(0, kB, StampAt(100)), DeleteTxn("k"));
  EXPECT_EQ(TxnResultOf(prepared->reply).results.at(0), Absent());
  EventualWrites writes;
  ASSERT_TRUE(DecodeWrites(prepared->writes.bytes(), writes));
  EXPECT_EQ(writes[0].replaced, VersionOf(0, kA, StampAt(10)));  // it stands there all the same
}

TEST(EraExpiry, WhatWasOverStaysSoInTheStrongEraThatFollows) {
  EraBed bed;
  bed.Merge(kA, 10, {PutUntil("v", 100)});
  EXPECT_EQ(bed.ValueAt(150), std::nullopt);
  bed.BecomeStrong(160);
  EXPECT_EQ(bed.ValueAt(0), std::nullopt);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 100u);  // whoever leads sees to it that it goes
  bed.Apply(EntryKind::kExpire, Encode(Expire{160}));
  EXPECT_EQ(bed.Stored(), 0u);
}

// Nothing can bring back what a former era has deleted: reads should not have to pass over it for ever.
TEST(EraExpiry, AStrongEraLetsGoOfWhatAFormerOneHasDeleted) {
  KvLimits limits;
  limits.max_expired_rows = 2;
  EraBed bed(limits);
  for (int i = 0; i < 5; ++i) {
    const std::string key(1, static_cast<char>('a' + i));
    const EventualWrite gone{.key = key, .value = std::nullopt, .expiry_ms = 0, .replaced = {}};
    bed.Merge(kA, 10 + static_cast<std::uint64_t>(i), {gone});
  }
  EXPECT_EQ(bed.machine.next_expiry_ms(), 0u);
  bed.BecomeStrong(100);
  EXPECT_EQ(bed.machine.next_expiry_ms(), 1u);  // whoever leads sees to it
  const Revision revision = bed.machine.revision();
  for (const std::size_t left : {3u, 1u, 0u}) {
    bed.Apply(EntryKind::kExpire, Encode(Expire{100}));
    EXPECT_EQ(bed.Stored(), left);
    EXPECT_EQ(bed.machine.next_expiry_ms(), left > 0 ? 1u : 0u);
  }
  EXPECT_EQ(bed.machine.revision(), revision);
  EXPECT_EQ(*bed.machine.RecomputeDigest(), bed.machine.digest());
}

}  // namespace
}  // namespace quorate::kv_expiry_test
