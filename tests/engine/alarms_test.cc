// The table of alarms, and the judgement of a disk's free bytes and inodes.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/health/free_space.h"
#include "tests/cluster/cluster.h"

namespace quorate::alarms_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr std::int64_t kHour = 3600;
constexpr std::int64_t kDay = 24 * kHour;

class Alarms : public testing::Test {
 protected:
  Alarms() { cluster_.Run(Seconds(3)); }

  std::vector<Alarm> All(NodeId node) {
    const Host& host = *cluster_.host(node);
    return host.health().Alarms(host.replica(), cluster_.NowAt(node), facts_);
  }
  std::vector<AlarmCase> CasesOf(std::string_view name, NodeId node = kA) {
    for (const Alarm& alarm : All(node)) {
      if (alarm.name == name) return alarm.cases;
    }
    ADD_FAILURE() << "no alarm " << name;
    return {};
  }
  void UseCertificate(const std::string& setting, std::int64_t lifetime, std::int64_t left) {
    const std::int64_t end = cluster_.NowAt(kA).wall.ns / Seconds(1).ns + left;
    facts_.certificates = {{setting, setting.starts_with("peer"), {end - lifetime, end}, "DATE"}};
  }

  Cluster cluster_{3};
  ProcessFacts facts_;
};

TEST_F(Alarms, EachHasANameOfItsOwnAndANextStepOfOneLine) {
  std::set<std::string_view> names;
  for (const Alarm& alarm : All(kA)) {
    const std::string_view next_step = alarm.next_step;
    EXPECT_TRUE(names.insert(alarm.name).second) << alarm.name;
    EXPECT_FALSE(next_step.empty()) << alarm.name;
    EXPECT_EQ(next_step.find('\n'), std::string_view::npos) << alarm.name;
    EXPECT_FALSE(alarm.is_active) << alarm.name;
  }
}

TEST_F(Alarms, IndexesThatOutgrowTheCacheAreReportedWithTheirSize) {
  facts_.cached_index_bytes = 100 << 20;
  facts_.index_bytes = 120 << 20;
  EXPECT_TRUE(CasesOf("cache_too_small").empty());
  facts_.index_bytes = 121 << 20;
  EXPECT_EQ(CasesOf("cache_too_small").at(0).detail,
            "the unpartitioned indexes need 121 MiB, and get 100 MiB of cache_mb");
}

TEST_F(Alarms, AMissingLeaderIsReportedForEachGroupWithItsAge) {
  cluster_.Crash(kB);
  cluster_.Crash(kC);
  const Duration delay = HealthMonitor::AlarmAfter(cluster_.options());
  cluster_.Run(delay * 2);
  std::set<std::optional<GroupId>> groups;
  for (const AlarmCase& one : CasesOf("no_leader")) {
    groups.insert(one.group);
    EXPECT_GT(one.age, delay);
    EXPECT_LE(one.age, delay * 2);
    EXPECT_EQ(one.effects, kStallsNode);
  }
  EXPECT_EQ(groups, (std::set<std::optional<GroupId>>{kSystemGroup, kDefaultNamespace}));
}

TEST_F(Alarms, ACertificateWarnsInItsLastQuarterAndForTwoWeeksAtMost) {
  const auto warns = [this](std::int64_t lifetime, std::int64_t left) {
    UseCertificate("peer_certificate", lifetime, left);
    return !CasesOf("certificate_expiring").empty();
  };
  EXPECT_FALSE(warns(365 * kDay, 14 * kDay + 1));
  EXPECT_TRUE(warns(365 * kDay, 14 * kDay));
  EXPECT_FALSE(warns(kDay, 6 * kHour + 1));
  EXPECT_TRUE(warns(kDay, 6 * kHour));
  EXPECT_TRUE(warns(60, 60));
  EXPECT_FALSE(warns(60, 0));
  EXPECT_FALSE(warns(8000 * 365 * kDay, 7000 * 365 * kDay));
}

TEST_F(Alarms, OnlyAPeerCertificateThatEndsWithinMinutesBlocksRestarts) {
  const auto effects = [this](const char* alarm, const char* setting, std::int64_t left) {
    UseCertificate(setting, 365 * kDay, left);
    return CasesOf(alarm).at(0).effects;
  };
  constexpr unsigned kBlocks = kBlocksRestart | kBlocksNewLinks;
  EXPECT_EQ(effects("certificate_expiring", "peer_certificate", 601), kOnlyWarns);
  EXPECT_EQ(effects("certificate_expiring", "peer_certificate", 600), kBlocks);
  EXPECT_EQ(effects("certificate_expired", "peer_authority", 0), kBlocks);
  EXPECT_EQ(effects("certificate_expired", "client_certificate", 0), kOnlyWarns);
  EXPECT_EQ(CasesOf("certificate_expired").at(0).detail, "client_certificate expired at DATE");
}

TEST_F(Alarms, ALowDiskBlocksARestartOnlyWhenItIsFull) {
  cluster_.Feed(kA, DiskSpace{Space::kLow});
  facts_.free_bytes = 100 << 20;
  EXPECT_EQ(CasesOf("disk_low").at(0).effects, kWeakensQuorum);
  facts_.free_bytes = 1 << 20;
  EXPECT_EQ(CasesOf("disk_low").at(0).effects, kWeakensQuorum | kBlocksRestart);
}

TEST(FreeSpace, BytesAndInodesHaveTheSameLevelsWithHysteresis) {
  using enum Space;
  const std::vector<std::pair<std::uint64_t, Space>> steps = {
      {100, kEnough}, {99, kTight},  {51, kTight},   {50, kLow},     {75, kLow},
      {76, kTight},   {149, kTight}, {150, kEnough}, {100, kEnough}, {0, kLow}};
  DiskLevels by_bytes;
  DiskLevels by_inodes;
  for (const auto& [free, space] : steps) {
    by_bytes = JudgeDisk(by_bytes, {free, 100}, {1000, 100});
    by_inodes = JudgeDisk(by_inodes, {1000, 100}, {free, 100});
    EXPECT_EQ(by_bytes.space(), space) << free;
    EXPECT_EQ(by_inodes.space(), space) << free;
  }
  EXPECT_EQ(JudgeDisk(by_inodes, {}, {}).space(), kLow);
}

TEST(FreeSpace, WithoutAReserveOfBytesFewInodesOnlyWarn) {
  const DiskLevels levels = JudgeDisk({}, {0, 0}, {0, 100});
  EXPECT_EQ(levels.space(), Space::kEnough);
  EXPECT_TRUE(levels.has_few_inodes);
}

TEST(FreeSpace, FewInodesWarnBeforeWritesAreHeldBack) {
  EXPECT_FALSE(JudgeDisk({}, {}, {200, 100}).has_few_inodes);
  const DiskLevels warned = JudgeDisk({}, {}, {199, 100});
  EXPECT_TRUE(warned.has_few_inodes);
  EXPECT_EQ(warned.space(), Space::kEnough);
  EXPECT_TRUE(JudgeDisk(warned, {}, {224, 100}).has_few_inodes);
  EXPECT_FALSE(JudgeDisk(warned, {}, {225, 100}).has_few_inodes);
}

}  // namespace
}  // namespace quorate::alarms_test
