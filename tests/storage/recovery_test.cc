// storage/recovery/recovery.h: log and map together.
#include "storage/recovery/recovery.h"

#include <gtest/gtest.h>

#include "engine/catalogue.h"
#include "engine/kv/envelope.h"
#include "engine/kv/state_machine.h"
#include "storage/keys.h"
#include "storage/mem_kv.h"
#include "storage/recovery/take_back.h"
#include "tests/engine/txn_testing.h"
#include "tests/storage/log_model.h"

namespace quorate::recovery_test {
namespace {

constexpr GroupId kG{0};

Entry PutEntry(std::uint64_t term, std::string_view key, std::string_view value) {
  return Entry{Term(term), EntryKind::kCommand,
               Payload(EncodeEnvelope(SessionId{}, SessionSeq{}, PutTxn(key, value)))};
}

// A node's two disks, with three entries in the log of namespace 0.
class Recovery : public testing::Test {
 protected:
  Recovery() {
    EXPECT_TRUE(Bootstrap(log_, TestIdentity(), TestMembers()).ok());
    entries_ = {Entry{Term{1}, EntryKind::kBarrier, {}}, PutEntry(1, "a", "1"),
                PutEntry(2, "b", "2")};
    Write({SetHardState{kG, HardState{Term{2}, NodeId{1}}},
           AppendEntries{kG, Index{1}, {entries_.begin(), entries_.end()}}});
  }
  void Write(std::vector<LogRecord> records) {
    LogStore store = LogStore::Open(log_, TestIdentity()).value();
    ASSERT_TRUE(store.Append(PersistSeq{1}, records).ok());
    ASSERT_TRUE(store.Sync().ok());
  }
  MapStore Map() { return MapStore::Open(map_, TestIdentity()).value(); }
  // Applies the first `count` entries.
  void Apply(std::size_t count, Generation generation = Generation{1}) {
    MapStore map = Map();
    StateMachine machine = StateMachine::Open(map, MapSpace{kG, generation}, KvLimits{}).value();
    std::vector<ApplyResult> results;
    ASSERT_TRUE(
        machine.Apply(Index{1}, std::span<const Entry>(entries_).first(count), results).ok());
  }
  absl::StatusOr<Recovered> Recover() {
    MapStore map = Map();
    absl::StatusOr<RecoveredNode> node = RecoverNode(log_, map, TestIdentity(), KvLimits{});
    if (!node.ok()) return node.status();
    return node->recovered;
  }
  EntryId AppliedOf(const absl::StatusOr<Recovered>& recovered) {
    EXPECT_TRUE(recovered.ok()) << recovered.status();
    return recovered.ok() ? recovered->groups.front().applied : EntryId{};
  }
  // Offline tools refuse it; a node starts, and knows that it needs a snapshot.
  void ExpectLostState() {
    MapStore map = Map();
    EXPECT_EQ(
        ReadNode(LogStore::Open(log_, TestIdentity()).value(), map, KvLimits{}).status().code(),
        absl::StatusCode::kDataLoss);
    const absl::StatusOr<Recovered> recovered = Recover();
    ASSERT_TRUE(recovered.ok()) << recovered.status();
    EXPECT_TRUE(IsStateLost(recovered->groups.front()));
  }
  LogStart StartAt(std::uint64_t generation, std::uint64_t index, std::uint64_t term) const {
    return LogStart{Generation(generation), {Index(index), Term(term)}, {}, TestMembers(), {}};
  }

  MemKv log_;
  MemKv map_;
  std::vector<Entry> entries_;
};

TEST_F(Recovery, AnEmptyMapIsReplayedFromTheBeginning) {
  EXPECT_EQ(AppliedOf(Recover()), EntryId{});
}

TEST_F(Recovery, TheMapSaysWhatIsApplied) {
  Apply(2);
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{2}, Term{1}}));
}

TEST_F(Recovery, AMapThatFellBackIsReplayed) {
  Apply(1);
  ASSERT_TRUE(Map().Flush().ok());
  MapStore map = Map();
  StateMachine machine = StateMachine::Open(map, MapSpace{kG, Generation{1}}, KvLimits{}).value();
  std::vector<ApplyResult> results;
  ASSERT_TRUE(machine.Apply(Index{2}, std::span<const Entry>(entries_).subspan(1), results).ok());
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{3}, Term{2}}));
  map_.Crash(0);
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{1}, Term{1}}));
}

TEST_F(Recovery, AMapBehindTheLogsStartIsLoss) {
  Apply(1);
  Write({DropPrefix{kG, StartAt(1, 2, 1)}});
  ExpectLostState();
}

TEST_F(Recovery, ALostStateIsTakenBackFromTheStoreThatWasSetAsideIfItFitsTheLog) {
  const auto take_back = [this](MemKv& files) {
    MapStore set_aside = MapStore::Open(files, TestIdentity()).value();
    MapStore map = Map();
    return TakeBackStates(LogStore::Open(log_, TestIdentity()).value(), {set_aside, files},
                          {map, LostRanges()}, {})
        .value()
        .groups;
  };
  Apply(1);
  MemKv too_old(map_.rows());
  map_.Replace({});
  Apply(3);
  MemKv fitting(map_.rows());
  map_.Replace({});
  Write({DropPrefix{kG, StartAt(1, 2, 1)}});
  EXPECT_TRUE(take_back(too_old).empty());
  ExpectLostState();
  EXPECT_EQ(take_back(fitting), std::vector{kG});
  map_.Crash(0);
  EXPECT_EQ(map_.rows(), fitting.rows());
  EXPECT_TRUE(take_back(fitting).empty());
}

TEST_F(Recovery, AStateIsTakenBackOnlyIfItIsWholeAndFitsOnTheDisk) {
  const MapSpace space{kG, Generation{1}};
  Apply(3);
  const auto whole = map_.rows();
  map_.Replace({});
  Write({DropPrefix{kG, StartAt(1, 2, 1)}});
  const auto take_back = [&](const MapChange& change, std::uint64_t free_bytes) {
    MemKv files(whole);
    MapStore source = MapStore::Open(files, TestIdentity()).value();
    EXPECT_TRUE(source.Write(space, {&change, 1}).ok());
    MapStore map = Map();
    return TakeBackStates(LogStore::Open(log_, TestIdentity()).value(), {source, files},
                          {map, LostRanges(), free_bytes}, {})
        .value();
  };
  const std::vector<MapChange> defects = {{Table::kRow, "a", std::nullopt},
                                          {Table::kMeta, std::string(kMetaKey), std::nullopt},
                                          {Table::kSession, "deleted", "v"},
                                          {Table::kChanges, "deleted", "v"}};
  for (const MapChange& defect : defects) {
    EXPECT_EQ(take_back(defect, UINT64_MAX).awaited, std::vector{space}) << defect.key;
    ExpectLostState();
  }
  const MapChange stale_index{Table::kExpiry, ExpiryKey(5, "a"), ""};
  EXPECT_EQ(take_back(stale_index, 10).awaited, std::vector{space});
  EXPECT_EQ(take_back(stale_index, UINT64_MAX).groups, std::vector{kG});
  EXPECT_EQ(map_.rows(), whole);
}

TEST_F(Recovery, ALostMapIsRefusedWithoutAnotherVoter) {
  LogStart start = StartAt(1, 2, 1);
  start.configuration = ConfigurationOf({TestIdentity().node});
  Write({DropPrefix{kG, start}});
  EXPECT_EQ(Recover().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(Recovery, ALostMapUnderACompactedLogIsLoss) {
  Apply(3);
  Write({DropPrefix{kG, StartAt(1, 2, 1)}});
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{3}, Term{2}}));
  map_.Replace({});
  ExpectLostState();
}

TEST_F(Recovery, AMapAheadOfTheLogIsLoss) {
  Apply(3);
  Write({TruncateSuffix{kG, Index{3}}});
  EXPECT_EQ(Recover().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(Recovery, AMapAheadOfTheLogIsLossInTheSameTermToo) {
  Apply(2);
  Write({TruncateSuffix{kG, Index{2}}});
  EXPECT_EQ(Recover().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(Recovery, AMapOfAnotherHistoryIsLoss) {
  Apply(3);
  Write({SetHardState{kG, HardState{Term{3}, NodeId{}}}, TruncateSuffix{kG, Index{3}},
         AppendEntries{kG, Index{3}, {Entry{Term{3}, EntryKind::kBarrier, {}}}}});
  EXPECT_EQ(Recover().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(Recovery, RowsWithoutAnAppliedEntryAreLoss) {
  Apply(2);
  MapStore map = Map();
  const MapSpace space{kG, Generation{1}};
  const MapPage meta =
      map.Scan(space, Table::kMeta, "", std::nullopt, MapLimit{100, 10'000}).value();
  ASSERT_FALSE(meta.rows.empty());
  std::vector<MapChange> changes;
  for (const MapRow& row : meta.rows)
    changes.push_back(MapChange{Table::kMeta, row.key, std::nullopt});
  ASSERT_TRUE(map.Write(space, changes).ok());
  EXPECT_EQ(ReadNode(LogStore::Open(log_, TestIdentity()).value(), map, KvLimits{}).status().code(),
            absl::StatusCode::kDataLoss);
  // A node starts, and keeps the rows until it has another state.
  EXPECT_EQ(AppliedOf(Recover()), EntryId{});
  EXPECT_EQ(map.Spaces().value(), std::vector{space});
}

TEST_F(Recovery, SpacesOfOtherGenerationsAndGroupsGo) {
  Apply(2);
  Apply(3, Generation{2});  // an install that was not finished
  MapStore map = Map();
  const std::vector<MapChange> changes = {{Table::kRow, "k", "v"}};
  ASSERT_TRUE(map.Write(MapSpace{GroupId{40}, Generation{1}}, changes).ok());
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{2}, Term{1}}));
  EXPECT_EQ(Map().Spaces().value(), (std::vector<MapSpace>{{kG, Generation{1}}}));
}

TEST_F(Recovery, AfterASwitchOfGenerationTheNewOneCounts) {
  Apply(1);
  Apply(3, Generation{2});
  Write({ResetLog{kG, StartAt(2, 3, 2)}});
  EXPECT_EQ(AppliedOf(Recover()), (EntryId{Index{3}, Term{2}}));
  EXPECT_EQ(Map().Spaces().value(), (std::vector<MapSpace>{{kG, Generation{2}}}));
}

TEST_F(Recovery, ASwitchThatIsDurableBeforeItsRowsIsLoss) {
  Apply(3);
  Write({ResetLog{kG, StartAt(2, 3, 2)}});
  ExpectLostState();
}

TEST_F(Recovery, DoneTwiceItGivesTheSame) {
  Apply(2);
  Apply(3, Generation{2});
  const KvImage log_before = log_.rows();
  const absl::StatusOr<Recovered> first = Recover();
  const KvImage map_between = map_.rows();
  const absl::StatusOr<Recovered> second = Recover();
  ASSERT_TRUE(first.ok() && second.ok());
  EXPECT_EQ(*first, *second);
  EXPECT_EQ(map_.rows(), map_between);
  EXPECT_EQ(log_.rows(), log_before);
  map_.Crash(0);  // the first one never happened
  EXPECT_TRUE(Recover().ok());
}

TEST_F(Recovery, ARefusedRecoveryChangesNothing) {
  Apply(3);
  Apply(1, Generation{2});
  Write({TruncateSuffix{kG, Index{3}}});
  const KvImage before = map_.rows();
  EXPECT_FALSE(Recover().ok());
  EXPECT_EQ(map_.rows(), before);
}

TEST_F(Recovery, TheSystemGroupIsAsOfItsStart) {
  const absl::StatusOr<Recovered> recovered = Recover();
  ASSERT_TRUE(recovered.ok());
  ASSERT_EQ(recovered->groups.size(), 2u);
  EXPECT_EQ(recovered->groups.back().group, kSystemGroup);
  EXPECT_EQ(recovered->groups.back().applied, recovered->groups.back().start.entry);
  EXPECT_FALSE(recovered->groups.back().start.catalogue.empty());
}

TEST(BootstrapOf, ANodeThatIsNoMemberIsRefused) {
  MemKv kv;
  EXPECT_EQ(Bootstrap(kv, Identity{1, NodeId{9}, Incarnation{1}}, TestMembers()).code(),
            absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(kv.rows().empty());
}

TEST(BootstrapOf, AStoreIsOneSyncedBatch) {
  MemKv kv;
  ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
  EXPECT_EQ(kv.written(), 1u);
  EXPECT_EQ(kv.unsynced(), 0u);
}

// Release 0.6.0 opens format 7, but not 8.
TEST_F(Recovery, TheLogTakesTheFormatOfTheClusterVersionThatItRecordsAndKeepsIt) {
  const auto format_of = [](const Kv& kv) {
    return kv.Get(StoreKey(LogTag::kIdentity)).value()->front();
  };
  for (const auto& [version, format] :
       {std::pair(kClusterVersion2, 7), std::pair(kBaseClusterVersion, 7),
        std::pair(kClusterVersion8, 8)}) {
    Catalogue raised = Catalogue::Bootstrap(TestMembers());
    raised.RaiseVersion(EncodeClusterVersion(version));
    LogStart snapshot = StartAt(2, 5, 0);
    snapshot.catalogue = Payload(raised.Encode());
    const Entry raise{Term(0), EntryKind::kClusterVersion, Payload(EncodeClusterVersion(version))};
    for (const LogRecord& record : {LogRecord(ResetLog{kSystemGroup, snapshot}),
                                    LogRecord(AppendEntries{kSystemGroup, Index(1), {raise}})}) {
      MemKv kv;
      ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
      for (const LogRecord& next : {record, LogRecord(SetTimeFloor{77})}) {
        LogStore store = LogStore::Open(kv, TestIdentity()).value();
        ASSERT_TRUE(store.Append(PersistSeq{1}, {&next, 1}).ok());
        EXPECT_EQ(format_of(kv), format);
      }
      MemKv copy;
      ASSERT_TRUE(LogStore::Open(kv, TestIdentity()).value().CopyTo(copy, TestIdentity(), {}).ok());
      EXPECT_EQ(format_of(copy), format);
      EXPECT_EQ(LogStore::Open(copy, TestIdentity()).value().recovered().time_floor_ms, 77U);
    }
  }
}

TEST_F(Recovery, TheLogCountsTheWritesOfABootOnceItHasThePastBoots) {
  MemKv kv;
  ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
  const auto recovered = [&] { return LogStore::Open(kv, TestIdentity()).value().recovered(); };
  const auto write = [](LogStore& store, std::vector<LogRecord> records) {
    EXPECT_TRUE(store.Append(Next(store.last_staged()), records).ok());
  };
  const auto at = [](std::uint64_t boot, std::uint64_t writes) {
    return Watermark{BootNumber(boot), PersistSeq(writes)};
  };
  const HardState recovering{Term(2), NodeId(0xffffffff), true};

  LogStore first = LogStore::Open(kv, TestIdentity()).value();
  write(first, {BootRecord{BootNumber(5)}});
  EXPECT_TRUE(recovered().past_boots.empty());
  write(first, {SetPastBoots{}});
  write(first, {SetHardState{kSystemGroup, recovering}});
  EXPECT_EQ(recovered().past_boots, std::vector{at(5, 3)});
  EXPECT_EQ(recovered().groups.back().hard, recovering);
  EXPECT_EQ(kv.Get(StoreKey(LogTag::kIdentity)).value()->front(), 7);

  LogStore second = LogStore::Open(kv, TestIdentity()).value();
  ASSERT_TRUE(second.Commit().ok());  // as a read does
  EXPECT_EQ(recovered().past_boots, std::vector{at(5, 3)});
  write(second, {BootRecord{BootNumber(9)}, SetPastBoots{{at(5, 3)}}});
  write(second, {SetTimeFloor{77}});
  EXPECT_EQ(recovered().past_boots, (std::vector{at(5, 3), at(9, 2)}));

  MemKv copy;  // for a forced cluster, which no peer has heard
  ASSERT_TRUE(LogStore::Open(kv, TestIdentity()).value().CopyTo(copy, TestIdentity(), {}).ok());
  EXPECT_TRUE(LogStore::Open(copy, TestIdentity()).value().recovered().past_boots.empty());
  ASSERT_TRUE(kv.Write({KvDelete{StoreKey(LogTag::kPastBoots)}}).ok());
  EXPECT_TRUE(absl::IsDataLoss(LogStore::Open(kv, TestIdentity()).status()));
}

}  // namespace
}  // namespace quorate::recovery_test
