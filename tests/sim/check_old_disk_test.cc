// The checks of a node that returns with an old copy of its disk.
#include "sim/check/invariants/old_disks.h"
#include "tests/sim/check_fixture.h"

namespace quorate::sim::check_old_disk_test {
namespace {

constexpr std::uint32_t kRestored = 3;

// Node 1 leads term 1, and node 3's disk is copied once the first entry is committed.
class Story : public Play {
 public:
  explicit Story(std::uint32_t nodes = 3) : Play(nodes), nodes_(nodes) {
    Elect(1, 1, {2, 3});
    Spread(1);
    invariants().OnDiskCopied(NodeId(kRestored));
    copy_ = of(kRestored);
    on_copy_ = OnDisk(kRestored);
  }

  // All nodes get the leader's log, and commit it.
  void Spread(std::uint64_t last) {
    for (std::uint32_t node = 2; node <= nodes_; ++node) Replicate(1, node);
    for (std::uint32_t node = 1; node <= nodes_; ++node) Commit(node, last);
  }
  void Restore() {
    invariants().OnCrash(NodeId(kRestored), of(kRestored).seq);
    invariants().OnDiskRestored(NodeId(kRestored));
    Start(kRestored, copy_, on_copy_);
  }
  void Restart(std::uint32_t node) {
    invariants().OnCrash(NodeId(node), of(node).seq);
    Start(node, of(node), OnDisk(node));
  }
  void SetRecovering(bool is_recovering, const Input* input = nullptr) {
    view(kRestored).is_recovering = is_recovering;
    SetHardState(kRestored, view(kRestored).term.value(), view(kRestored).vote.value());
    Step(kRestored, input);
  }
  void Notice() {
    const Input old = OldDisk{NodeId(1), {}};
    SetRecovering(true, &old);
  }
  void RestoreAndNotice() {
    Restore();
    Notice();
    Durable(kRestored);
  }
  void Link(std::uint32_t node, std::uint32_t peer) {
    const HelloFrame hello{.from = NodeId(peer),
                           .to = NodeId(node),
                           .cluster = 0,
                           .protocol = kProtocolVersion,
                           .kind = HelloKind::kAsk,
                           .conn = ConnOf(peer),
                           .seen = ConnOf(node)};
    Come(hello, LinkUp{NodeId(peer), ConnOf(peer).boot, LinkSession(1)});
  }
  // Node 3 writes, and then the peer accepts a batch from it.
  void WriteAndBeHeardBy(std::uint32_t peer) {
    Write(kRestored, SetTimeFloor{1});
    Step(kRestored);
    Durable(kRestored);
    Link(peer, kRestored);
    Come(BatchFrame{NodeId(kRestored), NodeId(peer), ConnOf(kRestored), ConnOf(peer), {}},
         FrameReceived{NodeId(kRestored), LinkSession(1), {}});
  }

 private:
  ConnNumber ConnOf(std::uint32_t node) {
    return {Incarnation(), BootNumber(1 + restarts_[node]), 1};
  }
  void Come(const Frame& frame, const Input& input) {
    const NodeId to = ReceiverOf(frame);
    invariants().OnFrameCame(to, frame, invariants().LabelOf(SenderOf(frame), to));
    Step(to.value(), &input);
  }
  void Start(std::uint32_t node, Player player, const RecoveredGroup& group) {
    const std::uint64_t last_boot = ++restarts_[node];
    invariants().OnBoot(NodeId(node), Found(node, group, last_boot), BootNumber(last_boot + 1));
    player.seq = PersistSeq();
    of(node) = std::move(player);
    Write(node, BootRecord{BootNumber(last_boot + 1)});
    Step(node);
    Durable(node);
  }

  std::uint32_t nodes_;
  Player copy_;
  RecoveredGroup on_copy_;
  std::map<std::uint32_t, std::uint64_t> restarts_;
};

// ---- noticing ------------------------------------------------------------------------------------------

TEST(OldDiskChecks, ALinkWithAPeerThatHasHeardTheNodeWaitsForADurableNotice) {
  for (const int progress : {0, 1, 2}) {
    Story story;
    story.WriteAndBeHeardBy(2);
    story.Restore();
    if (progress >= 1) story.Notice();
    if (progress >= 2) story.Durable(kRestored);
    story.Link(kRestored, 2);
    EXPECT_VIOLATES(story, progress < 2 ? "OLD-1" : "nothing");
    EXPECT_EQ(story.invariants().old_disks().unnoticed().empty(), progress >= 2);
  }
}

TEST(OldDiskChecks, FurtherBootsAndWritesDoNotExcuseTheNode) {
  Story story;
  story.WriteAndBeHeardBy(2);
  story.Restore();
  for (int boot = 0; boot < 5; ++boot) story.Restart(kRestored);
  story.Link(kRestored, 2);
  EXPECT_VIOLATES(story, "OLD-1");
}

TEST(OldDiskChecks, APeerThatHasNotHeardTheNodeCannotRevealTheRestore) {
  Story story;
  story.WriteAndBeHeardBy(1);
  story.Restore();
  story.Link(kRestored, 2);
  EXPECT_CLEAN(story);
  EXPECT_TRUE(story.invariants().old_disks().HasHeardSinceCopy(NodeId(1), NodeId(kRestored),
                                                               Memory::kProcess));
  EXPECT_FALSE(story.invariants().old_disks().HasHeardSinceCopy(NodeId(2), NodeId(kRestored),
                                                                Memory::kProcess));
}

TEST(OldDiskChecks, APeerRemembersAcrossACrashOnlyWhatItHasStored) {
  for (const auto& [stores, loses] : {std::pair(false, false), {true, false}, {true, true}}) {
    Story story;
    story.WriteAndBeHeardBy(2);
    if (stores) story.invariants().old_disks().OnLivesStored(NodeId(2));
    if (loses) story.invariants().old_disks().OnLivesLost(NodeId(2));
    story.Restart(2);
    story.Restore();
    story.Link(kRestored, 2);
    const bool remembers = stores && !loses;
    EXPECT_VIOLATES(story, remembers ? "OLD-1" : "nothing");
    EXPECT_EQ(story.invariants().old_disks().HasHeardSinceCopy(NodeId(2), NodeId(kRestored),
                                                               Memory::kDisk),
              remembers);
  }
}

TEST(OldDiskChecks, ARestartIsNoOldDisk) {
  Story story;
  story.Restart(kRestored);
  story.Notice();
  EXPECT_VIOLATES(story, "OLD-2");
}

TEST(OldDiskChecks, ARestoreIsNoticedOnce) {
  Story story;
  story.RestoreAndNotice();
  story.Restart(kRestored);
  EXPECT_CLEAN(story);
  story.Notice();
  EXPECT_VIOLATES(story, "OLD-2");
}

TEST(OldDiskChecks, AStoppedReplicaNoticesNothing) {
  Story story;
  story.RestoreAndNotice();
  const Input old = OldDisk{NodeId(2), {}};
  NodeView whole;
  whole.stopped = true;
  story.Step(kRestored, &old, whole);
  EXPECT_CLEAN(story);
}

// ---- counting ------------------------------------------------------------------------------------------

TEST(OldDiskChecks, ARecoveringNodeCompletesNoMajorityForACommit) {
  for (const bool has_all : {false, true}) {
    Story story;
    story.RestoreAndNotice();
    story.Append(1, {Barrier(1)});
    story.Replicate(1, kRestored);
    if (has_all) story.Replicate(1, 2);
    story.Commit(1, 2);
    EXPECT_VIOLATES(story, has_all ? "nothing" : "OLD-3");
  }
}

TEST(OldDiskChecks, AForgottenAcknowledgementStillCounts) {
  Story story;
  story.Append(1, {CommandOfTerm(1, "a")});
  story.Replicate(1, kRestored);
  story.RestoreAndNotice();
  story.Commit(1, 2);
  story.Matched(1, kRestored, 1);
  EXPECT_CLEAN(story);
}

TEST(OldDiskChecks, ARecoveringNodeCompletesNoMajorityForAnElection) {
  for (const bool has_all : {false, true}) {
    Story story;
    story.RestoreAndNotice();
    story.Elect(2, 2, has_all ? std::vector<std::uint32_t>{1, 3} : std::vector<std::uint32_t>{3});
    EXPECT_VIOLATES(story, has_all ? "nothing" : "OLD-3");
  }
}

TEST(OldDiskChecks, AForgottenVoteStillCountsAndMayBeGivenAgain) {
  Story story;
  story.Campaign(2, 2);
  story.Vote(kRestored, 2, 2);
  story.RestoreAndNotice();
  story.Campaign(1, 2);
  story.Vote(kRestored, 1, 2);
  story.Lead(2, 2);
  EXPECT_CLEAN(story);
}

TEST(OldDiskChecks, ARecoveringNodeCompletesNoMajorityForARead) {
  for (const std::uint32_t follower : {2U, kRestored}) {
    Story story;
    story.RestoreAndNotice();
    ClientRequest read;
    read.id = RequestId(1);
    read.group = kGroup;
    read.kind = RequestKind::kRead;
    const Input request = ClientRequests{{read}};
    story.Step(1, &request);
    Heartbeat heartbeat;
    heartbeat.items.push_back({kGroup, Term(1), ReadCounter(1), At(1, 1)});
    const Input confirmation = FrameReceived{NodeId(1), LinkSession(1), {{kEveryGroup, heartbeat}}};
    story.Step(follower, &confirmation);
    RunQuery query;
    query.group = kGroup;
    query.after_applied = Index(1);
    query.items.push_back({read.id, {}});
    story.Ask(1, query);
    story.Step(1);
    EXPECT_VIOLATES(story, follower == kRestored ? "OLD-3" : "nothing");
  }
}

TEST(OldDiskChecks, ARecoveringCandidateNeedsAllVoters) {
  for (const bool has_all : {false, true}) {
    Story story(5);
    story.RestoreAndNotice();
    std::vector<std::uint32_t> voters = {2, 4, 5};
    if (has_all) voters.push_back(1);
    story.Elect(kRestored, 2, voters);
    EXPECT_VIOLATES(story, has_all ? "nothing" : "OLD-4");
  }
}

TEST(OldDiskChecks, ANodeThatKnowsOfItsOldDiskServesOnlyAfterANewEntry) {
  for (const bool has_applied_new_entry : {false, true}) {
    Story story;
    story.RestoreAndNotice();
    if (has_applied_new_entry) {
      story.Append(1, {Barrier(1)});
      story.Spread(2);
      story.Apply(kRestored, 1);
      story.Apply(kRestored, 2);
    }
    story.view(kRestored).eventual = true;
    ClientRequest read;
    read.id = RequestId(1);
    read.group = kGroup;
    read.kind = RequestKind::kRead;
    RunQuery query;
    query.group = kGroup;
    query.items.push_back({read.id, {}});
    story.Ask(kRestored, query);
    const Input request = ClientRequests{{read}};
    story.Step(kRestored, &request);
    EXPECT_VIOLATES(story, has_applied_new_entry ? "nothing" : "OLD-9");
  }
}

// ---- the end of a recovery -----------------------------------------------------------------------------

TEST(OldDiskChecks, CatchingUpWithOlderEntriesEndsNoRecovery) {
  Story story;
  story.Append(1, {CommandOfTerm(1, "a")});
  story.RestoreAndNotice();
  story.Spread(2);
  EXPECT_CLEAN(story);
  story.SetRecovering(false);
  EXPECT_VIOLATES(story, "OLD-5");
}

TEST(OldDiskChecks, ANewEntryEndsARecoveryOnceItIsHeldAndCommitted) {
  for (const auto& [holds, commits] : {std::pair(true, false), {false, true}, {true, true}}) {
    Story story;
    story.RestoreAndNotice();
    story.Append(1, {Barrier(1)});
    story.Replicate(1, 2);
    if (holds) story.Replicate(1, kRestored);
    if (commits) story.Commit(1, 2);
    story.SetRecovering(false);
    EXPECT_VIOLATES(story, holds && commits ? "nothing" : "OLD-5");
  }
}

// The node cannot tell that entry 2 is new, because the leader has appended it before it has heard of the recovery.
TEST(OldDiskChecks, ARecoveryEndsWithTheHeartbeatForAnEntryThatFollowsItsReport) {
  for (const auto& [shown, links_again] : {std::pair(2U, false), {3U, false}, {3U, true}}) {
    Story story;
    story.RestoreAndNotice();
    story.Append(1, {CommandOfTerm(1, "a"), Barrier(1)});
    HeartbeatReply reply;
    reply.items.push_back(
        {.group = kGroup, .term = Term(1), .counter = {}, .follows = true, .is_recovering = true});
    const Input report = FrameReceived{NodeId(kRestored), LinkSession(1), {{kEveryGroup, reply}}};
    story.Step(1, &report);
    story.Spread(3);
    if (links_again) story.Link(1, kRestored);
    EXPECT_CLEAN(story);
    Heartbeat heartbeat;
    heartbeat.items.push_back({kGroup, Term(1), ReadCounter(), At(shown, 1)});
    const Input shows = FrameReceived{NodeId(1), LinkSession(1), {{kEveryGroup, heartbeat}}};
    story.Step(kRestored, &shows);
    EXPECT_VIOLATES(story, shown == 3 && !links_again ? "OLD-5" : "nothing");
  }
}

}  // namespace
}  // namespace quorate::sim::check_old_disk_test
