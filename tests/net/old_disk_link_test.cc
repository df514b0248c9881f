// How a link notices that its node runs on an old copy of its disk.
#include <gtest/gtest.h>

#include <deque>
#include <optional>
#include <vector>

#include "net/peer/link_table.h"

namespace quorate::old_disk_link_test {
namespace {

constexpr NodeId kNode{1};
constexpr NodeId kPeer{2};
constexpr MonoTime kStart{1'000'000'000};

Watermark At(std::uint64_t boot, std::uint64_t writes) {
  return {BootNumber(boot), PersistSeq(writes)};
}

class OldDiskLink : public ::testing::Test {
 protected:
  static LinkTable Boot(NodeId self, std::uint64_t boot, const LinkOptions& options) {
    LinkTable table({99, self, Incarnation(1)}, BootNumber(boot), options);
    table.SetCluster(kBaseClusterVersion, ClusterId(5));
    LinkOutputs out;
    table.AddPeer(kStart, self == kNode ? kPeer : kNode, out);
    table.Enable(kStart, out);
    return table;
  }
  // Returns whether the node has reported an old disk.
  bool BootNode(std::uint64_t boot, const std::vector<Watermark>& past_boots) {
    LinkOutputs lost;
    peer_.Reset(now_, kNode, lost);  // the former boot's connection has closed
    node_ = Boot(kNode, boot, {.last_boot = past_boots.back().boot, .past_boots = past_boots});
    return Meet();
  }
  bool Meet() {
    bool is_old = false;
    for (std::deque<HelloFrame> wire{node_.link(kPeer)->Hello()}; !wire.empty(); wire.pop_front()) {
      LinkOutputs out;
      (wire.front().to == kNode ? node_ : peer_).OnFrame(now_, wire.front(), out);
      for (const LinkOutput& output : out) {
        if (const auto* say = std::get_if<SayHello>(&output)) wire.push_back(say->frame);
        is_old = is_old || std::holds_alternative<OldDisk>(output);
      }
    }
    return is_old;
  }
  void Announce(std::uint64_t writes) {
    node_.SetDisk(PersistSeq(writes), false);
    LinkOutputs out;
    peer_.OnFrame(kStart, *node_.Pack({kPeer, node_.link(kPeer)->session(), {}}), out);
  }
  bool IsUp() const { return node_.link(kPeer)->up(); }

  // The peer has heard 7 writes of boot 20.
  OldDiskLink() {
    BootNode(20, {At(10, 50)});
    Announce(7);
  }

  MonoTime now_ = kStart;
  LinkTable peer_ = Boot(kPeer, 1, {});
  LinkTable node_ = Boot(kNode, 1, {});
};

TEST_F(OldDiskLink, ADiskIsOldExactlyIfItLacksWhatThePeerHasHeard) {
  const std::vector<std::pair<std::vector<Watermark>, bool>> disks = {
      {{At(10, 50), At(20, 7)}, false},
      {{At(10, 50), At(20, 9)}, false},
      {{At(10, 50), At(20, 7), At(21, 1), At(22, 1)}, false},
      {{At(21, 1), At(22, 1)}, false},  // the span has moved on
      {{At(10, 50), At(20, 6)}, true},
      {{At(10, 50), At(20, 6), At(21, 900), At(22, 900)}, true},
      {{At(10, 50)}, true},
      {{At(10, 50), At(21, 900)}, true},
      {{At(20, 0)}, true},  // from before version 7
      {{At(22, 0)}, true}};
  const LinkTable heard = peer_;
  for (std::size_t i = 0; i < disks.size(); ++i) {
    peer_ = heard;
    EXPECT_EQ(BootNode(30, disks[i].first), disks[i].second) << i;
    EXPECT_EQ(IsUp(), !disks[i].second) << i;
    EXPECT_FALSE(node_.is_disk_outdated()) << i;
  }
}

TEST_F(OldDiskLink, TheLinkComesUpOnceTheRecoveryIsDurable) {
  ASSERT_TRUE(BootNode(30, {At(20, 6)}));
  node_.SetDisk(PersistSeq(2), true);
  EXPECT_FALSE(Meet());
  EXPECT_TRUE(IsUp());
}

TEST_F(OldDiskLink, ACrashBeforeThatLosesNoEvidenceAndNorDoesARestartOfThePeer) {
  ASSERT_TRUE(BootNode(30, {At(20, 6)}));
  peer_ = Boot(kPeer, 2, {.met = peer_.TakeLives(kStart).value()});
  EXPECT_TRUE(BootNode(31, {At(20, 6), At(30, 1)}));
}

TEST_F(OldDiskLink, ABatchDoesNotStandInForTheHelloThatWouldShowIt) {
  LinkOutputs lost;
  peer_.Reset(kStart, kNode, lost);
  HelloFrame stale = peer_.link(kNode)->Hello();
  stale.heard = At(20, 6);
  node_ = Boot(kNode, 30, {.last_boot = BootNumber(20), .past_boots = {At(20, 6)}});
  node_.OnFrame(kStart, stale, lost);
  peer_.OnFrame(kStart, node_.link(kPeer)->Hello(), lost);
  node_.OnFrame(kStart, peer_.Pack({kNode, peer_.link(kNode)->session(), {}}).value(), lost);
  EXPECT_FALSE(IsUp());
  EXPECT_TRUE(Meet());
}

TEST_F(OldDiskLink, AResumedMachineStopsExactlyIfThePeerHasHeardMoreThanItHasSent) {
  const LinkTable snapshot = node_;
  const LinkTable heard = peer_;
  for (const std::uint64_t announced : {7U, 8U}) {
    for (const std::uint64_t synced_alone : {7U, 900U}) {
      node_ = snapshot;
      peer_ = heard;
      Announce(announced);
      node_ = snapshot;
      LinkOutputs lost;
      node_.Reset(kStart, kPeer, lost);
      peer_.Reset(kStart, kNode, lost);
      node_.SetDisk(PersistSeq(synced_alone), false);
      EXPECT_FALSE(Meet());
      EXPECT_EQ(node_.is_disk_outdated(), announced > 7);
      EXPECT_EQ(IsUp(), announced == 7);
    }
  }
}

TEST_F(OldDiskLink, ABatchDoesNotLinkAResumedMachine) {
  const LinkTable snapshot = node_;
  Announce(8);
  node_ = snapshot;
  LinkOutputs lost;
  node_.Reset(kStart, kPeer, lost);
  peer_.OnFrame(kStart, node_.link(kPeer)->Hello(), lost);
  node_.OnFrame(kStart, peer_.Pack({kNode, peer_.link(kNode)->session(), {}}).value(), lost);
  EXPECT_FALSE(node_.link(kPeer)->up());
  node_.OnFrame(kStart, peer_.link(kNode)->Hello(), lost);
  EXPECT_TRUE(node_.is_disk_outdated());
}

TEST_F(OldDiskLink, WatermarksAreStoredOnceASecondAndWhenTheLinkBreaks) {
  EXPECT_EQ(peer_.TakeLives(kStart).value().at(kNode).heard, At(20, 7));
  Announce(8);
  EXPECT_FALSE(peer_.TakeLives(kStart + Milliseconds(999)));
  EXPECT_EQ(peer_.TakeLives(kStart + Seconds(1)).value().at(kNode).heard, At(20, 8));
  EXPECT_FALSE(peer_.TakeLives(kStart + Seconds(2))) << "nothing has changed";
  Announce(9);
  LinkOutputs out;
  peer_.Reset(kStart + Seconds(2), kNode, out);
  EXPECT_EQ(peer_.TakeLives(kStart + Seconds(2)).value().at(kNode).heard, At(20, 9));
}

// A clone from the same disk has nothing that a watermark could show.
TEST_F(OldDiskLink, ACopyYieldsToAnOriginalThatStaysConnectedAndKeepsItsDisk) {
  for (const Watermark& disk : {At(10, 50), At(20, 7)}) {
    const LinkSession session = peer_.link(kNode)->session();
    LinkTable copy = Boot(kNode, 30, {.last_boot = disk.boot, .past_boots = {disk}});
    copy.SetDisk(PersistSeq(2), true);
    for (int second = 0; second <= 10; ++second) {
      const MonoTime now = kStart + Seconds(second);
      EXPECT_FALSE(copy.is_displaced()) << second;
      LinkOutputs out;
      peer_.OnFrame(now, *node_.Pack({kPeer, node_.link(kPeer)->session(), {}}), out);
      peer_.OnFrame(now, copy.link(kPeer)->Hello(), out);
      copy.OnFrame(now, peer_.link(kNode)->Hello(), out);
    }
    EXPECT_TRUE(copy.is_displaced());
    EXPECT_FALSE(copy.is_disk_outdated());
    EXPECT_EQ(peer_.link(kNode)->session(), session);
  }
}

TEST_F(OldDiskLink, ANewBootIsAcceptedOnceTheLinkedOneIsSilent) {
  node_ = Boot(kNode, 30, {.last_boot = BootNumber(20), .past_boots = {At(20, 7)}});
  now_ = kStart + LinkOptions().silence - Milliseconds(1);
  Meet();
  EXPECT_FALSE(IsUp());
  now_ = kStart + LinkOptions().silence;
  EXPECT_FALSE(Meet());
  EXPECT_TRUE(IsUp());
}

// Boot 20 had a clock that was ahead, or was a copy's.
TEST_F(OldDiskLink, ALaterBootThatHasEndedNeedsAGreaterNumberAndARecovery) {
  BootNode(15, {At(10, 50)});
  LinkOutputs out;
  node_.OnFrame(now_, peer_.link(kNode)->Hello(), out);
  EXPECT_FALSE(IsUp() || node_.is_disk_outdated() || node_.is_displaced());
  EXPECT_EQ(node_.later_boot(), BootNumber(20));
  EXPECT_TRUE(BootNode(21, {At(10, 50), At(15, 1)}));
}

TEST_F(OldDiskLink, NodesLinkExactlyIfTheyCountTheSameRestores) {
  for (const std::uint32_t own : {0U, 1U, 2U}) {
    for (const std::uint32_t theirs : {0U, 1U, 2U}) {
      peer_ = Boot(kPeer, 2, {.restores = theirs});
      node_ = Boot(kNode, 30, {.restores = own});
      EXPECT_FALSE(Meet());
      EXPECT_EQ(IsUp(), own == theirs);
      EXPECT_EQ(peer_.link(kNode)->peer_conn().has_value(), own == theirs);
    }
  }
}

// Below cluster version 4, no member knows an ID.
TEST_F(OldDiskLink, OnlyANewMemberLearnsTheCountOfRestores) {
  for (const bool is_newcomer : {false, true}) {
    peer_ = Boot(kPeer, 2, {.restores = 3});
    node_ = LinkTable({99, kNode, Incarnation(1)}, BootNumber(1), {.is_newcomer = is_newcomer});
    LinkOutputs out;
    node_.AddPeer(kStart, kPeer, out);
    node_.Enable(kStart, out);
    now_ = kStart + Seconds(1);
    Meet();
    EXPECT_EQ(IsUp(), is_newcomer);
    EXPECT_EQ(node_.restores(), is_newcomer ? 3U : 0U);
  }
}

TEST_F(OldDiskLink, AWaitingNewMemberStartsTheRecoveryOfARestoredNodeAndThenAcceptsIt) {
  const Lives met = peer_.TakeLives(kStart).value();
  for (const Watermark& disk : {At(10, 50), At(20, 6)}) {
    peer_ = Boot(kPeer, 2, {.met = met});
    peer_.SetCluster(kBaseClusterVersion, ClusterId());
    EXPECT_TRUE(BootNode(30, {disk}));
    EXPECT_FALSE(IsUp());
    node_.SetDisk(PersistSeq(2), true);
    Meet();
    EXPECT_TRUE(IsUp());
    EXPECT_FALSE(node_.is_disk_outdated());
  }
}

}  // namespace
}  // namespace quorate::old_disk_link_test
