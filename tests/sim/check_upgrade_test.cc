// The checker of the cluster version reports what no correct cluster does, and nothing else.
#include <gtest/gtest.h>

#include "sim/check/upgrade.h"
#include "tests/sim/fresh_replica.h"

namespace quorate::sim::check_upgrade_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};

class ClusterVersionCheck : public ::testing::Test {
 protected:
  ClusterVersionCheck() { check_.OnBoot(kA, BootNumber(1), kClusterVersion2); }

  void Write(LogRecord record, bool is_raised = false) {
    check_.OnStep(replica_, Wakeup{}, {Persist{PersistSeq(1), {std::move(record)}}}, is_raised);
  }
  void LogTheRise(Term term) {
    Write(AppendEntries{kSystemGroup, Index(1), {{term, EntryKind::kClusterVersion, {}}}});
  }
  void ConnectPeer(BootNumber boot, ClusterVersion supported) {
    check_.OnBoot(kB, boot, supported);
    check_.OnStep(replica_, LinkUp{kB, boot, LinkSession(1)}, {}, false);
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  Replica replica_ = FreshReplica({kA, kB});
  Verdicts verdicts_;
  UpgradeCheck check_{verdicts_};
};

TEST_F(ClusterVersionCheck, ANewRecordNeedsTheRaisedVersion) {
  Write(SetTimeFloor{1}, true);
  EXPECT_EQ(found(), "");
  Write(SetTimeFloor{1}, false);
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, TheRiseNeedsEveryMemberConnected) {
  LogTheRise(Term(1));
  EXPECT_EQ(found(), "VER-2");
}

TEST_F(ClusterVersionCheck, TheRiseNeedsTheSupportOfEachMembersCurrentBoot) {
  ConnectPeer(BootNumber(1), kClusterVersion2);
  LogTheRise(Term(1));
  EXPECT_EQ(found(), "");
  ConnectPeer(BootNumber(2), kClusterVersion1);
  LogTheRise(Term(2));
  EXPECT_EQ(found(), "VER-2");
}

}  // namespace
}  // namespace quorate::sim::check_upgrade_test
