// Values that are lost in conflicts are kept for a while where a node is told to.
#include <gtest/gtest.h>

#include "tests/engine/kv_testing.h"

namespace quorate::kv_lost_test {
namespace {

constexpr OriginId kA{1};
constexpr OriginId kB{2};

Stamp StampAt(std::uint64_t ms) { return Stamp(ms << kCounterBits); }
Version VersionAt(OriginId origin, std::uint64_t ms) { return VersionOf(0, origin, StampAt(ms)); }

struct LostBed {
  explicit LostBed(std::uint64_t kept_ms) {
    KvLimits limits;
    limits.lost_kept_ms = kept_ms;
    machine = *StateMachine::Open(map, kTestSpace, limits, {.mode = Mode::kEventual});
  }
  void Merge(OriginId origin, std::uint64_t ms, std::optional<std::string_view> value,
             const Version& replaced = {}, std::string_view key = "k") {
    const EventualWrite write{.key = key, .value = value, .expiry_ms = 0, .replaced = replaced};
    const OriginEntry entry{StampAt(ms), Payload(EncodeWrites(std::span(&write, 1)))};
    const OriginSeq next = Next(machine.merged().Of(origin));
    ASSERT_TRUE(machine.Merge(0, origin, next, std::span(&entry, 1)).ok());
  }
  std::vector<std::string> Values() const {
    std::vector<std::string> values;
    const auto page = machine.Conflicts({});
    for (const Conflict& row : page->records) values.push_back(*row.value);
    return values;
  }

  FakeMap map;
  StateMachine machine;
};

TEST(Lost, WhicheverComesFirstTheLoserIsKept) {
  LostBed bed(1000);
  bed.Merge(kA, 10, "a");
  bed.Merge(kB, 20, "b");
  EXPECT_EQ(bed.Values(), std::vector<std::string>{"a"});
  const Conflict row = bed.machine.Conflicts({})->records.at(0);
  EXPECT_EQ(row.key, "k");
  EXPECT_EQ(row.loser.version, VersionAt(kA, 10));
  LostBed other(1000);
  other.Merge(kB, 20, "b");
  other.Merge(kA, 10, "a");
  EXPECT_EQ(other.Values(), bed.Values());
  EXPECT_EQ(other.machine.row_digest(), bed.machine.row_digest());
  EXPECT_EQ(other.machine.merge_counts().conflicts, 1u);
}

TEST(Lost, WhoKnewWhatHeReplacedLosesNothing) {
  LostBed bed(1000);
  bed.Merge(kA, 10, "a");
  bed.Merge(kB, 20, "b", VersionAt(kA, 10));
  bed.Merge(kB, 30, std::nullopt, VersionAt(kB, 20));
  EXPECT_TRUE(bed.Values().empty());
}

// The state can gain the first entries of a batch after the batch was handed out.
TEST(Lost, ABatchThatIsPartlyMergedAddsOnlyItsRest) {
  LostBed whole(1000);
  LostBed bed(1000);
  std::vector<OriginEntry> entries;
  for (const std::string_view key : {"a", "b", "c"}) {
    const std::uint64_t ms = 10 + entries.size();
    const EventualWrite write{.key = key, .value = "v", .expiry_ms = 0, .replaced = {}};
    entries.push_back({StampAt(ms), Payload(EncodeWrites(std::span(&write, 1)))});
    whole.Merge(kA, ms, "v", {}, key);
  }
  bed.Merge(kA, 10, "v", {}, "a");
  ASSERT_TRUE(bed.machine.Merge(0, kA, OriginSeq(1), entries).ok());
  EXPECT_EQ(bed.machine.merged(), whole.machine.merged());
  EXPECT_EQ(bed.machine.row_digest(), whole.machine.row_digest());
  EXPECT_EQ(bed.machine.merge_counts().repeated, 0U);
}

TEST(Lost, NothingIsKeptUnlessItIsAskedFor) {
  LostBed bed(0);
  bed.Merge(kA, 10, "a");
  bed.Merge(kB, 20, "b");
  EXPECT_TRUE(bed.Values().empty());
  EXPECT_EQ(bed.machine.merge_counts().conflicts, 1u);
}

TEST(Lost, OldOnesGoWhenOthersCome) {
  LostBed bed(1000);
  bed.Merge(kA, 10, "a");
  bed.Merge(kB, 20, "b");
  bed.Merge(kA, 900, "c", {}, "other");
  bed.Merge(kB, 1000, "d", {}, "other");
  EXPECT_EQ(bed.Values(), (std::vector<std::string>{"a", "c"}));
  bed.Merge(kA, 1100, "e", {}, "third");
  bed.Merge(kB, 1200, "f", {}, "third");
  EXPECT_EQ(bed.Values(), (std::vector<std::string>{"c", "e"}));
}

TEST(Lost, APageNamesWhereTheNextOneBegins) {
  LostBed bed(1'000'000);
  std::vector<std::string> due;
  for (std::uint64_t i = 1; i <= 250; ++i) {
    const std::string key = "k" + std::to_string(i);
    bed.Merge(kA, 10 * i, "a" + std::to_string(i), {}, key);
    bed.Merge(kB, 10 * i + 1, "b", {}, key);
    due.push_back("a" + std::to_string(i));
  }
  std::vector<std::string> found;
  std::optional<std::string> from = "";
  while (from) {
    const auto page = bed.machine.Conflicts({*from});
    ASSERT_TRUE(page.ok());
    for (const Conflict& row : page->records) found.push_back(*row.value);
    from = page->next;
  }
  EXPECT_EQ(found, due);
}

}  // namespace
}  // namespace quorate::kv_lost_test
