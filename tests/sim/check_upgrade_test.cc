// The checker of the cluster version reports what no correct cluster does, and nothing else.
#include <gtest/gtest.h>

#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/kv/v1/command.h"
#include "sim/check/upgrade.h"
#include "tests/sim/fresh_replica.h"

namespace quorate::sim::check_upgrade_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};

class ClusterVersionCheck : public ::testing::Test {
 protected:
  ClusterVersionCheck() { check_.OnBoot(kA, BootNumber(1), kClusterVersion2); }

  void Write(LogRecord record, ClusterVersion committed = kClusterVersion1) {
    check_.OnStep(replica_, Wakeup{}, {Persist{PersistSeq(1), {std::move(record)}}}, committed);
  }
  void LogTheRise(Term term, ClusterVersion to = kClusterVersion2) {
    const Entry rise{term, EntryKind::kClusterVersion, Payload(EncodeClusterVersion(to))};
    Write(AppendEntries{kSystemGroup, Index(1), {rise}});
  }
  void ConnectPeer(BootNumber boot, ClusterVersion supported) {
    check_.OnBoot(kB, boot, supported);
    check_.OnStep(replica_, LinkUp{kB, boot, LinkSession(1)}, {}, kClusterVersion1);
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  Replica replica_ = FreshReplica({kA, kB});
  Verdicts verdicts_;
  UpgradeCheck check_{verdicts_};
};

TEST_F(ClusterVersionCheck, ANewRecordNeedsTheRaisedVersion) {
  Write(SetTimeFloor{1}, kClusterVersion2);
  EXPECT_EQ(found(), "");
  Write(SetTimeFloor{1}, kClusterVersion1);
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, TheWaitingFlagNeedsVersion8) {
  AppendReply reply{Term(), AppendVerdict::kAccepted, Index(), Index(), EntryId()};
  reply.is_waiting = true;
  const Effects effects = {Send{kB, LinkSession(1), {}, {kDefaultNamespace, reply}}};
  for (const ClusterVersion committed : {kClusterVersion7, kClusterVersion8}) {
    Verdicts verdicts;
    UpgradeCheck(verdicts).OnStep(replica_, Wakeup{}, effects, committed);
    EXPECT_EQ(verdicts.found(), committed == kClusterVersion7);
  }
}

TEST_F(ClusterVersionCheck, WatermarksAndRecoveriesNeedVersion7) {
  const auto send = [](Message message) {
    return Send{kB, LinkSession(1), {}, {kDefaultNamespace, std::move(message)}};
  };
  AppendReply reply{Term(), AppendVerdict::kAccepted, Index(), Index(), EntryId()};
  reply.is_recovering = true;
  Heartbeat heartbeat;
  heartbeat.items.emplace_back().ends_recovery = true;
  const Effects effects = {
      Persist{PersistSeq(1), {SetPastBoots{}}},
      Persist{PersistSeq(1), {SetHardState{kDefaultNamespace, {Term(1), kA, true}}}}, send(reply),
      send(heartbeat)};
  for (const Effect& effect : effects) {
    for (const ClusterVersion committed : {kClusterVersion6, kClusterVersion7}) {
      Verdicts verdicts;
      UpgradeCheck(verdicts).OnStep(replica_, Wakeup{}, {effect}, committed);
      EXPECT_EQ(verdicts.found(), committed == kClusterVersion6);
    }
  }
  check_.OnBatchLeft(replica_, {kA, kB, {}, {}, {}, PersistSeq(1)});
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, ATransactionNeedsVersion3) {
  const std::string envelope = EncodeEnvelope(SessionId(1), SessionSeq(1),
                                              EncodeCommand(Transactions{}), 0, {}, SizeLimits{});
  const AppendEntries append{
      kDefaultNamespace, Index(1), {{Term(1), EntryKind::kSizedCommand, Payload(envelope)}}};
  Write(append, kClusterVersion3);
  EXPECT_EQ(found(), "");
  Write(append, kClusterVersion2);
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, ALeasedPutNeedsVersion4) {
  TxnBatchWriter batch({});
  batch.Add(LeasedPutOp{"k", "v", 7});
  const std::string envelope =
      EncodeEnvelope(SessionId(1), SessionSeq(1), std::move(batch).Finish(), 0, {}, SizeLimits{});
  const AppendEntries append{
      kDefaultNamespace, Index(1), {{Term(1), EntryKind::kSizedCommand, Payload(envelope)}}};
  Write(append, kClusterVersion4);
  EXPECT_EQ(found(), "");
  Write(append, kClusterVersion3);
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, ATaggedSessionOpeningNeedsVersion3) {
  const auto opening = [](std::string_view tag) {
    const Nonce nonce{kA, Incarnation(1), BootNumber(1), SessionSeq(1)};
    const Entry entry{Term(1), EntryKind::kOpenSession, Payload(EncodeNonce(nonce, tag))};
    return AppendEntries{kDefaultNamespace, Index(1), {entry}};
  };
  Write(opening(""), kClusterVersion1);
  Write(opening(kImplicitSessionTag), kClusterVersion3);
  EXPECT_EQ(found(), "");
  Write(opening(kImplicitSessionTag), kClusterVersion2);
  EXPECT_EQ(found(), "VER-1");
}

TEST_F(ClusterVersionCheck, EachVersionNeedsItsOwnSupport) {
  ConnectPeer(BootNumber(1), kClusterVersion2);
  LogTheRise(Term(1), kClusterVersion2);
  EXPECT_EQ(found(), "");
  LogTheRise(Term(1), kClusterVersion3);
  EXPECT_EQ(found(), "VER-2");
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
