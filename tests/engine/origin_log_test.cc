// One origin's log at a replica: what fits, what is known, what has forked.
#include <vector>

#include <gtest/gtest.h>

#include "engine/eventual/forks.h"
#include "engine/eventual/origin_log.h"

namespace quorate::origin_log_test {
namespace {

OriginEntry E(std::uint64_t stamp, const char* payload = "w") {
  return {Stamp(stamp), Payload(payload)};
}
OriginPlace After(const std::vector<OriginEntry>& entries) {
  OriginPlace place;
  for (const OriginEntry& entry : entries) {
    place.seq = Next(place.seq);
    place.stamp = entry.stamp;
    place.chain = ChainOf(place.chain, place.seq, entry);
  }
  return place;
}
using Fit = OriginLog::Fit;

class OriginLogs : public testing::Test {
 protected:
  const std::vector<OriginEntry> three_{E(10), E(20), E(30)};
  OriginLog log_;
  void SetUp() override { log_.Append(three_, PersistSeq(1)); }
};

TEST_F(OriginLogs, WhatFollowsOnIsNext) {
  const std::vector<OriginEntry> more{E(40)};
  EXPECT_EQ(log_.Look(After(three_), more), Fit::kNext);
  // Beginning with what is there already.
  const std::vector<OriginEntry> overlap{E(30), E(40)};
  EXPECT_EQ(log_.Look(After({E(10), E(20)}), overlap), Fit::kNext);
  EXPECT_EQ(OriginLog().Look({}, three_), Fit::kNext);
}

TEST_F(OriginLogs, WhatIsThereIsKnown) {
  EXPECT_EQ(log_.Look({}, three_), Fit::kKnown);
  const std::vector<OriginEntry> middle{E(20)};
  EXPECT_EQ(log_.Look(After({E(10)}), middle), Fit::kKnown);
}

TEST_F(OriginLogs, WhatBeginsBehindTheEndLeavesAGap) {
  const std::vector<OriginEntry> later{E(50)};
  EXPECT_EQ(log_.Look(After({E(10), E(20), E(30), E(40)}), later), Fit::kGap);
}

TEST_F(OriginLogs, AnotherLogOfTheOriginIsAFork) {
  const std::vector<OriginEntry> more{E(40)};
  EXPECT_EQ(log_.Look(After({E(10), E(20), E(31)}), more), Fit::kForked);           // another stamp
  EXPECT_EQ(log_.Look(After({E(10), E(20), E(30, "other")}), more), Fit::kForked);  // other bytes
  const std::vector<OriginEntry> other{E(20, "other"), E(30), E(40)};
  EXPECT_EQ(log_.Look(After({E(10)}), other), Fit::kForked);
}

TEST_F(OriginLogs, StampsThatDoNotAscendAreMalformed) {
  const std::vector<OriginEntry> falling{E(40), E(40)};
  EXPECT_EQ(log_.Look(After(three_), falling), Fit::kMalformed);
  const std::vector<OriginEntry> before_its_place{E(30)};
  EXPECT_EQ(log_.Look(After(three_), before_its_place), Fit::kMalformed);
  EXPECT_EQ(log_.Look(After(three_), {}), Fit::kMalformed);
}

TEST_F(OriginLogs, AnEntryIsDurableWithItsWriteAndNotBefore) {
  const std::vector<OriginEntry> more{E(40)};
  log_.Append(more, PersistSeq(4));
  EXPECT_EQ(log_.WriteOf(OriginSeq(3)), PersistSeq(1));
  EXPECT_EQ(log_.WriteOf(OriginSeq(4)), PersistSeq(4));
  log_.OnPersisted(PersistSeq(3));
  EXPECT_EQ(log_.durable(), OriginSeq(3));
  EXPECT_EQ(log_.WriteOf(OriginSeq(3)), PersistSeq());
  log_.OnPersisted(PersistSeq(4));
  EXPECT_EQ(log_.durable(), OriginSeq(4));
}

TEST_F(OriginLogs, MemoryIsCountedInBytesToo) {
  const std::size_t all = log_.unmerged_bytes();
  EXPECT_GT(all, 0u);
  log_.OnPersisted(PersistSeq(9));
  log_.OnMerged(OriginSeq(2));
  EXPECT_LT(log_.unmerged_bytes(), all);
  log_.OnMerged(OriginSeq(3));
  EXPECT_EQ(log_.unmerged_bytes(), 0u);
  log_.TrimCache(100, all, log_.merged());
  EXPECT_TRUE(log_.IsCached(OriginSeq(1)));
  log_.TrimCache(100, all - 1, log_.merged());
  EXPECT_FALSE(log_.IsCached(OriginSeq(1)));
  EXPECT_TRUE(log_.IsCached(OriginSeq(2)));
}

TEST_F(OriginLogs, OnlyWhatIsMergedLeavesTheMemory) {
  log_.OnPersisted(PersistSeq(1));
  log_.TrimCache(0, 0, log_.merged());
  EXPECT_TRUE(log_.IsCached(OriginSeq(1)));
  log_.OnMerged(OriginSeq(2));
  log_.TrimCache(0, 0, log_.merged());
  EXPECT_FALSE(log_.IsCached(OriginSeq(2)));
  EXPECT_TRUE(log_.IsCached(OriginSeq(3)));
  EXPECT_EQ(log_.PlaceAt(OriginSeq(1)), std::nullopt);
  EXPECT_EQ(log_.PlaceAt(OriginSeq(3)), After(three_));
}

TEST_F(OriginLogs, CheckpointsShowAnOlderBranchThatEndsInTheUncachedPart) {
  constexpr std::uint64_t kWrites = 100;
  std::vector<OriginPlace> own;
  for (std::uint64_t write = 2; write <= kWrites; ++write) {
    log_.Append(std::vector{E(1000 + write)}, PersistSeq(write));
    own.push_back(log_.last());
  }
  log_.OnPersisted(PersistSeq(kWrites));
  log_.TrimCache(0, 0, log_.durable());
  const auto shows_fork = [&](const OriginPlace& tip) {
    const EraOptions options;
    const NodeSet nodes;
    const std::vector<OriginId> writers;
    EraOut out;
    EraContext context{.now = {},
                       .date = {},
                       .verified = true,
                       .options = options,
                       .members = nodes,
                       .voters = nodes,
                       .writers = writers,
                       .members_epoch = 0,
                       .write = {},
                       .has_space = true,
                       .out = out};
    Forks forks;
    forks.Compare(context, NodeId(2), {OriginId(2), tip}, log_);
    return !forks.empty();
  };
  std::vector<OriginEntry> older = three_;
  for (const OriginPlace& place : own) {
    older.push_back(E(30 + older.size()));
    EXPECT_TRUE(shows_fork(After(older))) << older.size();
    EXPECT_FALSE(shows_fork(place)) << older.size();
  }
}

// A report without this place would count as a copy of any branch.
TEST_F(OriginLogs, ThePlaceOfTheLastDurableEntryOutlivesTheCache) {
  constexpr std::uint64_t kWrites = 1000;
  for (std::uint64_t write = 1; write < kWrites; ++write) {
    const OriginPlace tip = log_.last();
    log_.OnPersisted(PersistSeq(write));
    if (write % 2 == 0) log_.TrimCache(0, 0, log_.durable());
    log_.Append(std::vector{E(100 + write)}, PersistSeq(write + 1));
    ASSERT_EQ(log_.KnownPlaceUpTo(log_.durable()), tip) << write;
    log_.TrimCache(0, 0, log_.durable());
    log_.OnPersisted(PersistSeq(write));
    ASSERT_EQ(log_.KnownPlaceUpTo(log_.durable()), tip) << write;
  }
  // The earlier ones do not accumulate, and compaction still finds a place nearby.
  std::uint64_t known = 0;
  for (std::uint64_t seq = 1; seq < kWrites; ++seq) {
    const std::uint64_t nearest = log_.KnownPlaceUpTo(OriginSeq(seq)).seq.value();
    if (nearest == seq) ++known;
    EXPECT_LT(seq - nearest, kWrites / 8);
  }
  EXPECT_LT(known, kWrites / 8);
}

// Nothing behind a gap is merged before a state stands for it: what is on the disk need not wait in memory.
TEST_F(OriginLogs, BehindAGapEntriesLeaveTheMemoryOnceTheyAreDurable) {
  log_.OnPersisted(PersistSeq(1));
  log_.OnMerged(OriginSeq(2));
  const OriginPlace far{OriginSeq(9), Stamp(900), Digest{7}};
  log_.SkipTo(far);
  EXPECT_TRUE(log_.lacks());
  EXPECT_EQ(log_.merged(), OriginSeq(2));
  const std::vector<OriginEntry> behind{E(1000), E(1001)};
  log_.Append(behind, PersistSeq(2));
  log_.TrimCache(0, 0, log_.durable());
  EXPECT_TRUE(log_.IsCached(OriginSeq(10)));
  log_.OnPersisted(PersistSeq(2));
  log_.TrimCache(1, 1000, log_.durable());
  EXPECT_FALSE(log_.IsCached(OriginSeq(10)));
  EXPECT_EQ(log_.unmerged_bytes(), CostOf(behind[1]));
  log_.OnMapReplaced(OriginSeq(10));
  EXPECT_FALSE(log_.lacks());
  EXPECT_EQ(log_.unmerged_bytes(), CostOf(behind[1]));
  log_.OnMerged(OriginSeq(11));
  EXPECT_EQ(log_.unmerged_bytes(), 0u);
}

TEST_F(OriginLogs, AfterEntriesAreDroppedTheLogBeginsBehindThem) {
  log_.OnPersisted(PersistSeq(1));
  log_.OnMerged(OriginSeq(3));
  log_.DropTo(After({E(10), E(20)}));
  EXPECT_EQ(log_.dropped(), After({E(10), E(20)}));
  const std::vector<OriginEntry> more{E(40)};
  EXPECT_EQ(log_.Look(After(three_), more), Fit::kNext);
  const std::vector<OriginEntry> third{E(30)};
  EXPECT_EQ(log_.Look(After({E(10), E(20)}), third), Fit::kKnown);
  log_.DropTo(After(three_));
  EXPECT_EQ(log_.Look(After({E(10), E(20), E(30, "other")}), more), Fit::kForked);
}

TEST_F(OriginLogs, AsFoundAtBootEverythingIsDurable) {
  OriginLog found({}, After(three_), OriginSeq(1));
  EXPECT_EQ(found.durable(), OriginSeq(3));
  EXPECT_EQ(found.merged(), OriginSeq(1));
  EXPECT_FALSE(found.IsCached(OriginSeq(3)));
  const std::vector<OriginEntry> more{E(40)};
  EXPECT_EQ(found.Look(After(three_), more), Fit::kNext);
  EXPECT_EQ(found.Look(After({E(10), E(20), E(31)}), more), Fit::kForked);
}

}  // namespace
}  // namespace quorate::origin_log_test
