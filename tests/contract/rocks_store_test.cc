// The state store on real RocksDB files that are damaged: rebuilds, lost ranges, the scrub and the directories.
#include "storage/state/rocks_store.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "storage/keys.h"
#include "storage/state/buffered_kv.h"
#include "storage/state/gap_cache.h"
#include "storage/state/map_store.h"
#include "tests/contract/stores.h"

namespace quorate::rocks_store_test {
namespace {

namespace fs = std::filesystem;

constexpr int kRows = 200;
constexpr KvLimit kAll{.rows = 100'000, .bytes = std::size_t{1} << 30};
constexpr std::size_t kStepBytes = std::size_t{64} << 10;

std::string KeyOf(int row) { return "key" + std::to_string(1000 + row); }
std::string ValueOf(const std::string& version, int row) {
  return version + KeyOf(row) + std::string(1000, '.');
}

std::string ContentOf(const fs::path& file) {
  std::string bytes(fs::file_size(file), '\0');
  std::ifstream(file, std::ios::binary).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

void FlipBit(const fs::path& file, std::size_t offset) {
  const char flipped = static_cast<char>(ContentOf(file).at(offset) ^ 4);
  std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
  bytes.seekp(static_cast<std::streamoff>(offset));
  ASSERT_TRUE(bytes.put(flipped).flush());
}

class RocksStoreTest : public testing::Test {
 protected:
  void SetUp() override { Reopen(); }

  void Close() { store_.reset(); }
  void Reopen(std::uint64_t spare_bytes = 0) {
    Close();
    store_ = RocksStore::Open(path(), {.max_open_files = 1}, spare_bytes).value();
  }

  void WriteRows(const std::string& version, int from = 0, int to = kRows) {
    KvBatch batch;
    for (int row = from; row < to; ++row)
      batch.emplace_back(KvPut{KeyOf(row), ValueOf(version, row)});
    ASSERT_EQ(store().Write(batch), absl::OkStatus());
    ASSERT_EQ(store().Sync(), absl::OkStatus());
  }

  fs::path FileNamed(const std::string& prefix) const {
    for (const auto& file : fs::directory_iterator(path())) {
      if (file.path().filename().string().starts_with(prefix)) return file.path();
    }
    return {};
  }
  fs::path FileWith(const std::string& text) const {
    for (const auto& file : fs::directory_iterator(path())) {
      if (file.path().extension() == ".sst" && ContentOf(file).find(text) != std::string::npos)
        return file.path();
    }
    return {};
  }
  // Damages the block that holds `text`, and returns the name of its file.
  std::string Damage(const std::string& text) const {
    const fs::path file = FileWith(text);
    FlipBit(file, ContentOf(file).find(text));
    return file.filename();
  }

  // The errors of one pass.
  std::string ScrubPass() {
    std::string found;
    for (ScrubStep step; !step.ends_pass;) {
      step = store().Scrub(kStepBytes);
      EXPECT_TRUE(step.damage.ok() || absl::IsDataLoss(step.damage)) << step.damage;
      found += std::string(step.damage.message());
    }
    return found;
  }
  void ScrubAndRebuild() {
    ASSERT_NE(ScrubPass(), "");
    ASSERT_EQ(store().Sync(), absl::OkStatus());
    ASSERT_EQ(store().TakeEvents().back().kind, StoreEvent::Kind::kRebuilt);
    ASSERT_EQ(ScrubPass(), "");
  }

  // Expects every other row to have this version.
  std::vector<int> LostRows(const std::string& version, int from = 0, int to = kRows) {
    std::vector<int> lost;
    for (int row = from; row < to; ++row) {
      const absl::StatusOr<std::optional<std::string>> value = store().Get(KeyOf(row));
      if (absl::IsDataLoss(value.status())) {
        lost.push_back(row);
      } else {
        EXPECT_TRUE(value.value() == ValueOf(version, row)) << row;
      }
    }
    return lost;
  }

  std::vector<std::string> Directories() const {
    std::vector<std::string> names;
    for (const auto& entry : fs::directory_iterator(folder_ / ""))
      names.push_back(entry.path().filename());
    std::ranges::sort(names);
    return names;
  }
  std::string path() const { return folder_ / "map"; }
  RocksStore& store() { return *store_; }

 private:
  TemporaryFolder folder_;
  std::unique_ptr<RocksStore> store_;
};

using Names = std::vector<std::string>;

TEST_F(RocksStoreTest, RowViewsAreWrittenAfterTheirRangesAndWithTheirSuffixes) {
  for (const std::string suffix : {"", "suffix"}) {
    ASSERT_TRUE(store().Write({KvPut{"a", "old"}, KvPut{"b", "old"}, KvPut{"c", "old"}}).ok());
    const std::vector<KvDeleteRange> ranges = {{"a", "c"}};
    const std::vector<KvRowView> rows = {{"b", "new", suffix}, {"c", std::nullopt}, {"d", ""}};
    ASSERT_EQ(store().WriteRows(ranges, rows), absl::OkStatus());
    EXPECT_EQ(store().Scan("", std::nullopt, kAll).value().rows,
              (std::vector<KvRow>{{"b", "new" + suffix}, {"d", ""}}));
  }
}

TEST_F(RocksStoreTest, ARebuildLosesOnlyTheBadBlocksAndShowsNoOlderVersion) {
  WriteRows("old");
  WriteRows("new");
  const std::string file = Damage("new" + KeyOf(50));
  Damage("new" + KeyOf(150));
  ASSERT_TRUE(absl::IsDataLoss(store().Get(KeyOf(50)).status()));
  ASSERT_EQ(store().Sync(), absl::OkStatus());
  const std::vector<StoreEvent> events = store().TakeEvents();
  EXPECT_NE(events.front().why.find(file + " offset"), std::string::npos) << events.front().why;
  EXPECT_EQ(events.back().kind, StoreEvent::Kind::kRebuilt);
  EXPECT_EQ(Directories(), (Names{"map", "map.damaged"}));
  for (int boot = 0; boot < 2; ++boot, Reopen()) {
    const std::vector<int> lost = LostRows("new");
    EXPECT_EQ(std::ranges::count(lost, 50) + std::ranges::count(lost, 150), 2);
    EXPECT_LE(lost.size(), 12U);
    EXPECT_EQ(store().lost_ranges()->ranges().size(), 2U);
    EXPECT_EQ(ScrubPass(), "");
  }
}

TEST_F(RocksStoreTest, EveryKindOfReadFailsInALostRangeUntilItIsDeleted) {
  WriteRows("v");
  const std::string file = Damage("v" + KeyOf(100));
  ScrubAndRebuild();
  const std::string key = KeyOf(100);
  ASSERT_TRUE(store().Write({KvPut{key, "a put does not help"}}).ok());
  std::unique_ptr<KvReader> view = store().Pin("", std::nullopt).value();
  EXPECT_NE(store().Get(key).status().message().find(file), absl::string_view::npos);
  EXPECT_TRUE(absl::IsDataLoss(store().Scan("", std::nullopt, kAll).status()));
  EXPECT_TRUE(absl::IsDataLoss(store().Scan(key, key + "x", kAll).status()));
  EXPECT_EQ(store().Scan("", KeyOf(90), kAll).value().rows.size(), 90U);
  EXPECT_EQ(store().Scan("", std::nullopt, {10, 1 << 20}).value().rows.size(), 10U);
  const std::vector<std::string_view> keys = {key};
  store().GetMany(keys, kStepBytes, [](auto, auto) { ADD_FAILURE(); });

  ASSERT_TRUE(store().Write({KvDeleteRange{KeyOf(90), key}}).ok());
  EXPECT_TRUE(absl::IsDataLoss(store().Get(key).status()));
  ASSERT_TRUE(store().Write({KvDeleteRange{key, KeyOf(110)}}).ok());
  EXPECT_TRUE(absl::IsDataLoss(view->Get(key).status()));
  EXPECT_TRUE(absl::IsDataLoss(view->Scan("", std::nullopt, kAll).status()));
  view.reset();
  ASSERT_TRUE(store().Sync().ok());
  Reopen();
  EXPECT_TRUE(store().lost_ranges()->empty());
  EXPECT_EQ(store().Scan("", std::nullopt, kAll).value().rows.size(), kRows - 20U);
}

// Releases 0.1.0 and 0.2.0 refuse a store whose first row is not the identity.
TEST_F(RocksStoreTest, TheFirstRowIsNotTheIdentityExactlyWhileARangeIsLost) {
  const auto first_key = [this] {
    Close();
    return OpenRocksKv(path()).value()->Scan("", std::nullopt, {1, 1}).value().rows.at(0).key;
  };
  ASSERT_TRUE(store().Write({KvPut{MapIdentityKey(), "identity"}}).ok());
  WriteRows("v");
  Damage("v" + KeyOf(100));
  ScrubAndRebuild();
  EXPECT_LT(first_key(), MapIdentityKey());
  Reopen();
  ASSERT_TRUE(store().Write({KvDeleteRange{"k", "l"}}).ok());
  ASSERT_TRUE(store().Sync().ok());
  EXPECT_EQ(first_key(), MapIdentityKey());
}

TEST_F(RocksStoreTest, WritesSurviveACompactionThatMeetsABadBlock) {
  KvBatch unsorted;  // goes to level 0
  for (int row = kRows; row-- > 0;) unsorted.emplace_back(KvPut{KeyOf(row), ValueOf("v", row)});
  ASSERT_TRUE(store().Write(unsorted).ok());
  ASSERT_TRUE(store().Sync().ok());
  Damage("v" + KeyOf(100));
  for (int i = 0; i < 3000 && store().lost_ranges()->empty(); ++i) {
    ASSERT_EQ(store().Write({KvPut{"a", std::to_string(i)}, KvPut{"z", ""}}), absl::OkStatus());
    ASSERT_EQ(store().Sync(), absl::OkStatus());
    ASSERT_EQ(store().Get("a").value(), std::to_string(i));
  }
  EXPECT_FALSE(store().lost_ranges()->empty());
  EXPECT_LE(LostRows("v").size(), 6U);
}

TEST_F(RocksStoreTest, WritesSurviveACompactionThatMeetsATruncatedFile) {
  KvBatch unsorted;  // goes to level 0
  for (int row = kRows; row-- > 0;) unsorted.emplace_back(KvPut{KeyOf(row), ValueOf("v", row)});
  ASSERT_TRUE(store().Write(unsorted).ok());
  ASSERT_TRUE(store().Sync().ok());
  fs::resize_file(FileWith(ValueOf("v", 0)), 180'001);
  for (int i = 0; i < 3000 && store().lost_ranges()->empty(); ++i) {
    ASSERT_EQ(store().Write({KvPut{"a", ""}, KvPut{"z", ""}}), absl::OkStatus());
    ASSERT_EQ(store().Sync(), absl::OkStatus());
  }
  EXPECT_FALSE(store().lost_ranges()->empty());
  EXPECT_TRUE(LostRows("v", 0, 160).empty());
}

TEST_F(RocksStoreTest, AWriteThatMeetsABadBlockIsRetried) {
  WriteRows("v");
  Damage("v" + KeyOf(100));
  WriteRows("w", 100, 150);  // its file is checked for an overlap with the bad block
  EXPECT_FALSE(store().lost_ranges()->empty());
  EXPECT_TRUE(LostRows("w", 110, 150).empty());
}

TEST_F(RocksStoreTest, ReadsContinueDuringARebuildAndOlderViewsAreAborted) {
  WriteRows("v");
  Damage("v" + KeyOf(100));
  const std::unique_ptr<KvReader> view = store().Pin("", std::nullopt).value();
  std::atomic<bool> is_done = false;
  std::thread reader([&] {
    while (!is_done) {
      EXPECT_TRUE(LostRows("v", 0, 20).empty());
      EXPECT_TRUE(store().Pin("", std::nullopt).ok());
      std::this_thread::yield();
    }
  });
  ScrubAndRebuild();
  is_done = true;
  reader.join();
  EXPECT_TRUE(absl::IsAborted(view->Get(KeyOf(0)).status()));
}

TEST_F(RocksStoreTest, AMissingOrTruncatedFileLosesOnlyItsOwnKeys) {
  WriteRows("v");
  WriteRows("missing", 50, 70);
  WriteRows("truncated", 100, 120);
  Reopen();
  ASSERT_TRUE(store().Get(KeyOf(0)).ok());  // takes the only descriptor
  fs::remove(FileWith("missing"));
  fs::resize_file(FileWith("truncated"), 10);
  EXPECT_EQ(store().Scan("", KeyOf(50), kAll).value().rows.size(), 50U);
  EXPECT_EQ(LostRows("v").size(), 40U);
  ScrubAndRebuild();
  EXPECT_EQ(LostRows("v").size(), 40U);
}

TEST_F(RocksStoreTest, OldFilesStayWhileARangeIsLostOrAnotherRebuildWasNotSeen) {
  WriteRows("v");
  for (const int row : {50, 150}) {
    Damage("v" + KeyOf(row));
    ScrubAndRebuild();
  }
  ASSERT_EQ(store().RemoveSetAside(2), absl::OkStatus());
  ASSERT_TRUE(store().Write({KvDeleteRange{"k", "l"}}).ok());
  ASSERT_EQ(store().RemoveSetAside(1), absl::OkStatus());
  EXPECT_EQ(Directories(), (Names{"map", "map.damaged", "map.damaged.2"}));
  ASSERT_EQ(store().RemoveSetAside(2), absl::OkStatus());
  EXPECT_EQ(Directories(), Names{"map"});
}

TEST_F(RocksStoreTest, ARebuildWaitsForDiskSpace) {
  WriteRows("v");
  Reopen(std::uint64_t{1} << 60);
  Damage("v" + KeyOf(100));
  ASSERT_NE(ScrubPass(), "");
  EXPECT_TRUE(store().Write({KvPut{"a", ""}}).ok());
  EXPECT_TRUE(store().Sync().ok());
  EXPECT_EQ(store().TakeEvents().back().kind, StoreEvent::Kind::kRebuildDeferred);
  EXPECT_TRUE(absl::IsDataLoss(store().Get(KeyOf(100)).status()));
}

TEST_F(RocksStoreTest, RandomDamageNeverChangesARow) {
  std::mt19937 random(1);
  const auto below = [&random](std::size_t end) { return static_cast<int>(random() % end); };
  for (int round = 0; round < 4; ++round) {
    ASSERT_TRUE(store().Write({KvDeleteRange{"k", "l"}}).ok());
    std::map<int, std::string> versions;
    for (int file = 0; file < 2; ++file) {
      const int from = below(kRows);
      const int to = from + 8 + below(kRows);
      const std::string version = std::to_string(round * 10 + file);
      WriteRows(version, from, to);
      for (int row = from; row < to; ++row) versions[row] = version;
    }
    const auto victim = std::next(versions.begin(), below(versions.size()));
    const std::string text = victim->second + KeyOf(victim->first);
    const int from = below(kRows);
    ASSERT_TRUE(store().Write({KvDeleteRange{KeyOf(from), KeyOf(from + 20)}}).ok());
    versions.erase(versions.lower_bound(from), versions.lower_bound(from + 20));
    Damage(text);
    ScrubPass();
    ASSERT_EQ(store().Sync(), absl::OkStatus());
    for (int row = 0; row < 2 * kRows + 8; ++row) {
      const absl::StatusOr<std::optional<std::string>> value = store().Get(KeyOf(row));
      if (absl::IsDataLoss(value.status())) continue;
      EXPECT_TRUE(value.value().value_or("") ==
                  (versions.contains(row) ? ValueOf(versions[row], row) : ""));
    }
  }
}

// ---- the scrub ------------------------------------------------------------------------------------------

TEST_F(RocksStoreTest, AScrubReadsEveryFileInBoundedSteps) {
  WriteRows("v", 0, 4000);
  std::size_t bytes = 0;
  for (ScrubStep step; !step.ends_pass; bytes += step.bytes) {
    step = store().Scrub(kStepBytes);
    EXPECT_EQ(step.damage, absl::OkStatus());
    EXPECT_LE(step.bytes, std::size_t{640} << 10);
  }
  EXPECT_GE(bytes, fs::file_size(FileWith(KeyOf(0))));
  EXPECT_FALSE(store().Scrub(1).ends_pass);  // closing ends the suspended pass
}

TEST_F(RocksStoreTest, AScrubReportsAFileThatIsTruncatedWhileItIsRead) {
  WriteRows("v", 0, 4000);
  const fs::path file = FileWith(ValueOf("v", 0));
  for (std::size_t bytes = 0; bytes < (1U << 20);) bytes += store().Scrub(kStepBytes).bytes;
  fs::resize_file(file, 3'000'001);
  EXPECT_NE(ScrubPass().find(file.filename()), std::string::npos);
}

TEST_F(RocksStoreTest, DamageThatMemoryStillCoversLosesNothing) {
  WriteRows("v");
  const auto expect_repair = [this](const fs::path& file) {
    EXPECT_NE(ScrubPass().find(file.filename()), std::string::npos) << file;
    ScrubAndRebuild();
    Reopen();
    EXPECT_TRUE(LostRows("v").empty()) << file;
  };
  ASSERT_TRUE(LostRows("v").empty());  // fills the block cache
  expect_repair(Damage("v" + KeyOf(100)));
  for (const std::size_t from_end : {1U, 60U, 1100U}) {  // footer, metaindex, index
    const fs::path file = FileWith(KeyOf(0));
    FlipBit(file, fs::file_size(file) - from_end);
    expect_repair(file);
  }
  for (const char* const name : {"MANIFEST-", "CURRENT"}) {
    fs::path file = FileNamed(name);
    FlipBit(file, fs::file_size(file) - 3);
    expect_repair(file);
    file = FileNamed(name);
    fs::remove(file);
    expect_repair(file);
  }
}

// ---- the directories ------------------------------------------------------------------------------------

TEST_F(RocksStoreTest, EachCrashDuringARebuildLeavesOneDatabase) {
  WriteRows("v");
  for (const Names& present : {Names{"", ".new"}, Names{"", ".new", ".tmp"},
                               Names{".old", ".new", ".tmp"}, Names{"", ".old", ".tmp"}}) {
    Close();
    const std::string good = present[0].empty() ? "" : ".new";
    fs::rename(path(), path() + good);
    for (const std::string& suffix : present) fs::create_directory(path() + suffix);
    EXPECT_TRUE(RocksStore::Open(path(), {.read_only = true}).value()->Get(KeyOf(0)).value());
    EXPECT_EQ(Directories().size(), present.size());
    Reopen();
    EXPECT_EQ(Directories(), Names{"map"});
    EXPECT_TRUE(LostRows("v").empty());
  }
}

TEST_F(RocksStoreTest, ADatabaseThatCannotBeOpenedIsSetAside) {
  const RocksDirectory directory(path());
  for (const char* const name : {"MANIFEST-", "CURRENT", "footer", "missing"}) {
    WriteRows("other", kRows, kRows + 1);
    WriteRows(name);
    Close();
    const fs::path table = FileWith(name);
    if (name == std::string("missing")) {
      fs::remove(table);
    } else if (name == std::string("footer")) {
      FlipBit(table, fs::file_size(table) - 1);
    } else {
      FlipBit(FileNamed(name), 10);
    }
    const absl::Status opened = RocksStore::Open(path(), {.read_only = true}).status();
    EXPECT_TRUE(absl::IsDataLoss(opened)) << opened;
    ASSERT_EQ(directory.SetAside(), absl::OkStatus());
    Reopen();
    EXPECT_TRUE(store().Scan("", std::nullopt, kAll).value().rows.empty());
    EXPECT_EQ(Directories(), (Names{"map", "map.damaged"}));
    ASSERT_TRUE(directory.RemoveDamaged().ok());
  }
  Close();
  ASSERT_EQ(directory.SetAside(), absl::OkStatus());
  EXPECT_FALSE(directory.HasDamaged());  // it had no rows
  for (std::size_t kept = 0; kept <= 8; ++kept) {
    Reopen();
    WriteRows("v", 0, 1);
    Close();
    EXPECT_EQ(directory.SetAsideStores().size(), kept);
    EXPECT_EQ(directory.SetAside().ok(), kept < 8);
  }
  EXPECT_EQ(Directories().back(), "map.damaged.8");
  ASSERT_TRUE(directory.RemoveDamaged().ok());
  EXPECT_EQ(Directories(), Names{"map"});
}

TEST_F(RocksStoreTest, StartsThatKeepFailingSetTheSameFilesAsideOnce) {
  Close();
  for (int start = 0; start < 10; ++start)
    ASSERT_EQ(RocksDirectory(path()).SetLinksAside(), absl::OkStatus());
  EXPECT_EQ(Directories(), (Names{"map", "map.damaged"}));
}

// ---- the layers above -----------------------------------------------------------------------------------

MapSpace SpaceOf(std::uint32_t group, std::uint64_t generation = 1) {
  return {GroupId(group), Generation(generation)};
}
using Spaces = std::vector<MapSpace>;

struct Stack {
  explicit Stack(RocksStore& disk)
      : buffered(disk, 0),
        gaps(
            buffered, [] { return MonoTime(); }, Duration()),
        map(MapStore::Open(gaps, {7, NodeId(1), Incarnation(1)}).value()) {}

  void Fill(const MapSpace& space, int rows) {
    std::vector<MapChange> changes;
    changes.reserve(static_cast<std::size_t>(rows));
    const std::string version = "group" + std::to_string(space.group.value());
    for (int row = 0; row < rows; ++row)
      changes.push_back({Table::kRow, KeyOf(row), ValueOf(version, row)});
    ASSERT_TRUE(map.Write(space, changes).ok());
  }
  absl::Status Read(const MapSpace& space) const {
    return map.Scan(space, Table::kRow, "", std::nullopt, {kAll.rows, kAll.bytes}).status();
  }
  Spaces Confine(const RocksStore& disk) {
    for (;;) {
      const MapStore::Loss loss = map.ConfineLoss(*disk.lost_ranges()).value();
      if (!loss.has_cleared) return loss.damaged;
    }
  }

  BufferedKv buffered;
  GapCache gaps;
  MapStore map;
};

TEST_F(RocksStoreTest, LossIsConfinedToTheSpacesInUse) {
  const Spaces live = {SpaceOf(1), SpaceOf(3), SpaceOf(5), SpaceOf(7)};
  {
    Stack stack(store());
    for (const MapSpace& space : live) stack.Fill(space, space.group < GroupId(5) ? 1 : 30);
  }
  FlipBit(FileWith("group1"), 0);  // the identity
  for (const char* const first_row : {"group1", "group3", "group5"}) Damage(first_row);
  Reopen();
  EXPECT_EQ(Stack(store()).map.Spaces().value(), (Spaces{SpaceOf(5), SpaceOf(7)}));
  Reopen();
  ASSERT_FALSE(store().lost_ranges()->empty());
  {
    Stack stack(store());
    EXPECT_EQ(stack.map.Spaces().value(), (Spaces{SpaceOf(5), SpaceOf(7)}));
    stack.map.TrackUsedSpaces(live);
    EXPECT_EQ(stack.Confine(store()), (Spaces{SpaceOf(1), SpaceOf(3), SpaceOf(5)}));
    EXPECT_TRUE(absl::IsDataLoss(stack.Read(SpaceOf(3))));
    EXPECT_TRUE(stack.Read(SpaceOf(2)).ok());
    EXPECT_TRUE(stack.Read(SpaceOf(7)).ok());
    for (const std::uint32_t group : {1U, 3U, 5U}) {
      stack.Fill(SpaceOf(group, 2), 3);
      EXPECT_TRUE(stack.Read(SpaceOf(group, 2)).ok());
      ASSERT_TRUE(stack.map.Drop(SpaceOf(group)).ok());
    }
    EXPECT_EQ(stack.Confine(store()), Spaces());
  }
  EXPECT_TRUE(store().lost_ranges()->empty());
  EXPECT_EQ(store().Scan("", std::nullopt, kAll).value().rows.at(0).key, MapIdentityKey());
}

TEST_F(RocksStoreTest, ADroppedSpaceIsReadableBeforeTheDropIsFlushed) {
  Stack(store()).Fill(SpaceOf(1), 30);
  Damage("group1" + KeyOf(15));
  Stack stack(store());
  EXPECT_TRUE(absl::IsDataLoss(stack.Read(SpaceOf(1))));
  ASSERT_TRUE(stack.map.Drop(SpaceOf(1)).ok());
  stack.Fill(SpaceOf(1), 20);
  stack.Fill(SpaceOf(2), 1);
  EXPECT_EQ(stack.gaps.Scan("", std::nullopt, kAll).value().rows.size(), 22U);
  EXPECT_TRUE(stack.map.Flush().ok());
  EXPECT_TRUE(store().lost_ranges()->empty());
}

}  // namespace
}  // namespace quorate::rocks_store_test
