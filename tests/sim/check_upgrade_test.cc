// The checker of the cluster version reports what no correct cluster does, and nothing else.
#include <gtest/gtest.h>

#include "sim/check/upgrade.h"
#include "tests/sim/fresh_replica.h"

namespace quorate::sim::check_upgrade_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

class ClusterVersionCheck : public ::testing::Test {
 protected:
  ClusterVersionCheck() { check_.OnBoot(kA, BootNumber(1), kClusterVersion8); }

  void Log(Index index, const Entry& entry) {
    const Persist write{PersistSeq(1), {AppendEntries{kSystemGroup, index, {entry}}}};
    check_.OnStep(replica_, Wakeup{}, {write}, kBaseClusterVersion);
  }
  void LogVersion(Index index, Term term = Term(1), ClusterVersion version = kClusterVersion8) {
    Log(index, {term, EntryKind::kClusterVersion, Payload(EncodeClusterVersion(version))});
  }
  void Connect(NodeId peer, ClusterVersion supported, BootNumber boot = BootNumber(1)) {
    check_.OnBoot(peer, boot, supported);
    check_.OnStep(replica_, LinkUp{peer, boot, LinkSession(1)}, {}, kBaseClusterVersion);
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  Replica replica_ = FreshReplica({kA, kB, kC});
  Verdicts verdicts_;
  UpgradeCheck check_{verdicts_};
};

TEST_F(ClusterVersionCheck, TheWaitingFlagNeedsVersion8) {
  AppendReply reply{Term(), AppendVerdict::kAccepted, Index(), Index(), EntryId()};
  reply.is_waiting = true;
  const Effects effects = {Send{kB, LinkSession(1), {}, {kDefaultNamespace, reply}}};
  for (const ClusterVersion committed : {kBaseClusterVersion, kClusterVersion8}) {
    Verdicts verdicts;
    UpgradeCheck(verdicts).OnStep(replica_, Wakeup{}, effects, committed);
    EXPECT_EQ(verdicts.found(), committed == kBaseClusterVersion);
  }
}

TEST_F(ClusterVersionCheck, AClusterBeginsWithAVersion) {
  Log(Index(1), {Term(1), EntryKind::kBarrier, {}});
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, OnlyTheFirstEntryMayLeaveOutAMember) {
  Connect(kB, kClusterVersion8);
  LogVersion(Index(1));
  EXPECT_EQ(found(), "");
  LogVersion(Index(2), Term(2));
  EXPECT_EQ(found(), "VER-2");
}

TEST_F(ClusterVersionCheck, OnlyTheBaseVersionNeedsNoMajority) {
  LogVersion(Index(1), Term(1), kBaseClusterVersion);
  EXPECT_EQ(found(), "");
  LogVersion(Index(1), Term(2));
  EXPECT_EQ(found(), "VER-2");
}

TEST_F(ClusterVersionCheck, TheRiseNeedsTheSupportOfEachMembersCurrentBoot) {
  for (const NodeId peer : {kB, kC}) Connect(peer, kClusterVersion8);
  LogVersion(Index(2));
  EXPECT_EQ(found(), "");
  Connect(kB, kBaseClusterVersion, BootNumber(2));
  LogVersion(Index(1), Term(2));
  EXPECT_EQ(found(), "VER-2");
}

}  // namespace
}  // namespace quorate::sim::check_upgrade_test
