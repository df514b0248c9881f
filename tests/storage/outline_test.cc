// A log store opens with unreadable entries, and knows exactly which they are.
#include <gtest/gtest.h>

#include "storage/keys.h"
#include "storage/mem_kv.h"
#include "storage/recovery/recovery.h"
#include "tests/storage/log_model.h"

namespace quorate::outline_test {
namespace {

constexpr GroupId kG{0};
constexpr Generation kFirst{1};
constexpr std::size_t kAnySize = 1 << 20;

Entry Command(std::uint64_t term, std::string bytes) {
  return {Term(term), EntryKind::kCommand, Payload(std::move(bytes))};
}

class Outline : public testing::Test {
 protected:
  Outline() {
    EXPECT_TRUE(Bootstrap(kv_, TestIdentity(), TestMembers()).ok());
    Write({SetHardState{kG, {Term(3), NodeId(1)}}, SetHardState{kSystemGroup, {Term(1), NodeId(1)}},
           AppendEntries{kSystemGroup, Index(1), {Command(1, "s")}},
           AppendEntries{kG, Index(1), {Command(1, "a"), Command(2, "b"), Command(2, "c")}}});
  }

  LogStore Open() { return LogStore::Open(kv_, TestIdentity()).value(); }
  void Write(const std::vector<LogRecord>& records) {
    EXPECT_TRUE(Open().Append(PersistSeq(1), records).ok());
  }
  static std::string Key(std::uint64_t index) { return EntryKey(kG, kFirst, Index(index)); }
  void Erase(std::string key) { EXPECT_TRUE(kv_.Write({KvDelete{std::move(key)}}).ok()); }
  // How many entries a read from `first` on returns.
  std::size_t Readable(std::uint64_t first) {
    const LogStore store = Open();
    const auto entries = store.ReadEntries(kG, Index(first), *store.LastIndex(kG), kAnySize);
    return entries.ok() ? entries->size() : 0;
  }

  MemKv kv_;
};

TEST_F(Outline, EveryRandomWriteRecoversAsWithoutOutlines) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    MemKv kv;
    ASSERT_TRUE(Bootstrap(kv, TestIdentity(), TestMembers()).ok());
    LogStore store = LogStore::Open(kv, TestIdentity()).value();
    LogModel model(store.recovered().groups.back().start.catalogue);
    for (std::uint64_t k = 1; k <= 100; ++k) {
      std::vector<LogRecord> records = model.Step(seed, k);
      if (k == 1 + seed) records.emplace_back(MarkRemoved{});
      ASSERT_TRUE(store.Append(PersistSeq(k), records).ok());
      Recovered expected = model.AsRecovered();
      expected.is_removed = k > seed;
      ASSERT_EQ(LogStore::Open(kv, TestIdentity())->recovered(), expected) << seed << " " << k;
    }
  }
}

TEST_F(Outline, AMissingOrCorruptEntryChangesNothingElse) {
  Recovered expected = Open().recovered();
  expected.has_unreadable_entries = true;
  Erase(Key(2));
  kv_.CorruptRow(Key(3), 7);
  EXPECT_EQ(Open().recovered(), expected);
  EXPECT_NE(Open().damage().message().find("entry 2"), std::string::npos) << Open().damage();
  EXPECT_EQ(Readable(1), 1u);
  EXPECT_EQ(Readable(2), 0u);
  Write({RepairEntries{kG, Index(2), {Command(2, "b"), Command(2, "c")}}});
  EXPECT_TRUE(Open().damage().ok());
  EXPECT_EQ(Readable(1), 3u);
}

TEST_F(Outline, AnEntryThatWasOverwrittenDoesNotComeBack) {
  const KvImage before = kv_.rows();
  Write({TruncateSuffix{kG, Index(2)}, AppendEntries{kG, Index(2), {Command(3, "new")}}});
  ASSERT_TRUE(kv_.Write({KvPut{Key(2), before.at(Key(2))}, KvPut{Key(3), before.at(Key(3))}}).ok());
  EXPECT_EQ(Open().LastIndex(kG), Index(2));
  EXPECT_FALSE(Open().damage().ok());
  EXPECT_EQ(Readable(2), 0u);
  Write({BootRecord{BootNumber(1)}});
  EXPECT_FALSE(kv_.rows().contains(Key(3)));
}

TEST_F(Outline, ASnapshotKeepsTheEntriesAfterAHole) {
  Erase(Key(2));
  LogStart start = Open().recovered().groups.front().start;
  start.generation = Generation(2);
  start.entry = {Index(1), Term(1)};
  Write({DropPrefix{kG, start}});
  EXPECT_EQ(Readable(2), 0u);
  EXPECT_EQ(Readable(3), 1u);
}

TEST_F(Outline, TheCatalogueAndTheOutlinesMustBeWhole) {
  const KvImage whole = kv_.rows();
  for (const std::string& key :
       {EntryKey(kSystemGroup, kFirst, Index(1)), GroupKey(LogTag::kOutline, kG),
        GroupKey(LogTag::kOutline, kSystemGroup)}) {
    kv_.Replace(whole);
    Erase(key);
    EXPECT_EQ(LogStore::Open(kv_, TestIdentity()).status().code(), absl::StatusCode::kDataLoss);
  }
}

TEST_F(Outline, OnlyANodeWithPeersStartsWithUnreadableEntries) {
  Erase(Key(2));
  MemKv rows;
  MapStore map = MapStore::Open(rows, TestIdentity()).value();
  EXPECT_TRUE(ReadNode(Open(), map, {}, LostState::kRebuildFromPeers).ok());
  EXPECT_EQ(ReadNode(Open(), map, {}, LostState::kRefuse).status().code(),
            absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::outline_test
