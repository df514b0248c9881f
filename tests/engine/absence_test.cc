// Switches to strong without a member, its return, and its removal.
#include <gtest/gtest.h>

#include <string>

#include "engine/inspection.h"
#include "engine/late/entry.h"
#include "tests/cluster/cluster.h"

namespace quorate::absence_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kGroup = kDefaultNamespace;

// An eventual namespace that node A leads.
class Outage {
 public:
  explicit Outage(const Options& options = Cluster::TestOptions()) : cluster(3, options) {
    cluster.Run(Seconds(1));
    Lead(kA, kSystemGroup);
    Lead(kA, kGroup);
    Switch(Mode::kEventual);
    cluster.Run(Milliseconds(300));
  }

  void Lead(NodeId node, GroupId group) {
    cluster.Feed(node, TransferLeadership{group, node});
    EXPECT_TRUE(RunUntil([&] { return cluster.LeaderOf(group) == node; }));
  }
  bool RunUntil(const auto& holds) {
    cluster.Settle();
    for (int i = 0; i < 500 && !holds(); ++i) cluster.Run(Milliseconds(10));
    return holds();
  }
  Outcome Await(RequestId id) {
    return RunUntil([&] { return cluster.AnswerTo(id) != nullptr; }) ? cluster.AnswerTo(id)->outcome
                                                                     : Outcome{};
  }
  RequestId StartPut(NodeId node, const std::string& key, Copies copies) {
    ClientRequest request;
    request.group = kGroup;
    request.kind = RequestKind::kWrite;
    request.payload = Payload(PutTxn(key, "v"));
    request.copies = copies;
    return cluster.Ask(node, request);
  }
  void Put(NodeId node, const std::string& key, Copies copies = kOneCopy) {
    EXPECT_EQ(Await(StartPut(node, key, copies)).kind, OutcomeKind::kDone);
  }
  bool Has(NodeId node, const std::string& key) {
    return ValueIn(Await(cluster.AskGet(node, key)).result).has_value();
  }
  RequestId Start(SwitchMode request) {
    request.epoch = mode().epoch;
    return cluster.Ask(kA, RequestKind::kSwitchMode, kGroup, Encode(request));
  }
  SwitchStatus Switch(Mode to, const NodeSet& absent = {}) {
    return DecodeSwitchReply(Await(Start({to, 0, absent})).result.bytes()).value().status;
  }
  void SwitchWithoutC() {
    EXPECT_EQ(Switch(Mode::kStrong, {kC}), SwitchStatus::kUnderWay);
    EXPECT_TRUE(RunUntil([&] { return mode().mode == Mode::kStrong; }));
  }
  void LeaveOutAWriteOfC() {
    cluster.Isolate(kC);
    Put(kC, "late");
    SwitchWithoutC();
  }
  void HealAndSettle() {
    cluster.Heal();
    EXPECT_TRUE(
        RunUntil([&] { return mode().phase == Phase::kSteady && late().Debtors().empty(); }));
  }
  // Delivers one message, or lets time pass.
  void Step() {
    for (const NodeId node : {kA, kB, kC}) {
      while (cluster.Sync(node) || cluster.Work(node)) {
      }
    }
    if (!cluster.Deliver(0)) cluster.Pass(Milliseconds(10));
  }
  Inspection Inspect() {
    return DecodeInspection(
               Await(cluster.Ask(kB, RequestKind::kInspect, kGroup, "")).result.bytes())
        .value();
  }
  void ChangeMembers(const quorate::ChangeMembers& change) {
    EXPECT_EQ(Await(cluster.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                EncodeCatalogueCommand(change)))
                  .kind,
              OutcomeKind::kDone);
    cluster.Run(Seconds(2));
  }
  const ModeState& mode() const { return cluster.raft(kA).mode(); }
  const LateState& late() const { return cluster.raft(kA).late(); }
  bool is_c_a_member() const { return cluster.raft(kA).configuration().IsMember(kC); }
  Generation generation_of_c() const { return cluster.raft(kC).log().start().generation; }

  Cluster cluster;
};

TEST(Absence, TheCutHasAQuorumWriteThatTheLeaderLacked) {
  Outage outage;
  outage.cluster.Cut(kC, kA);
  outage.Put(kC, "quorum", kQuorumOfCopies);
  outage.LeaveOutAWriteOfC();
  EXPECT_TRUE(outage.Has(kA, "quorum"));
  EXPECT_FALSE(outage.Has(kA, "late"));
  EXPECT_EQ(outage.Inspect().outlook.debtors, NodeSet{kC});
}

TEST(Absence, OutsideTheCutItTakesASnapshotAndHasNotDiverged) {
  Outage outage;
  const Generation before = outage.generation_of_c();
  outage.LeaveOutAWriteOfC();
  outage.cluster.Heal();
  for (int i = 0; i < 2000 && !outage.cluster.raft(kC).needs_state(); ++i) outage.Step();
  ASSERT_TRUE(outage.cluster.raft(kC).needs_state());
  EXPECT_EQ(outage.cluster.raft(kC).state_fault(), StateFault::kNone);
  EXPECT_FALSE(outage.cluster.host(kC)->replica().era(kGroup)->state().has_diverged());
  outage.HealAndSettle();
  EXPECT_NE(outage.generation_of_c(), before);
  EXPECT_TRUE(outage.Has(kB, "late"));
}

TEST(Absence, ACopyIsSubmittedOnlyIfItsWriterHasForgottenIt) {
  for (const bool is_restored : {false, true}) {
    SCOPED_TRACE(is_restored);
    Outage outage;
    Cluster& cluster = outage.cluster;
    outage.Put(kB, "common", kAllCopies);
    const Cluster::Disk copy = cluster.CopyDisk(kB);
    cluster.Cut(kB, kA);
    outage.Put(kB, "old", kQuorumOfCopies);
    cluster.Crash(kC);
    if (is_restored) {
      cluster.RestoreDisk(kB, copy);
      cluster.Boot(kB);
    }
    cluster.Heal();
    cluster.Run(Seconds(2));
    for (int i = 0; i < 4; ++i) outage.Put(kB, "common");
    outage.SwitchWithoutC();
    cluster.Run(Seconds(3));
    for (const NodeId node : {kA, kB}) {
      cluster.Crash(node);
      cluster.Boot(node);
    }
    cluster.Run(Seconds(3));
    EXPECT_EQ(outage.Has(kA, "old"), !is_restored);
    cluster.Boot(kC);
    outage.HealAndSettle();
    EXPECT_TRUE(outage.Has(kA, "old"));
    EXPECT_EQ(outage.late().applied + outage.late().listed > 0, is_restored);
    EXPECT_TRUE(outage.RunUntil([&] { return cluster.host(kA)->replica().late().logs().empty(); }));
  }
}

TEST(Absence, AtTheCutItNeedsNoSnapshot) {
  Outage outage;
  outage.Put(kA, "k", kAllCopies);
  const Generation before = outage.generation_of_c();
  outage.cluster.Isolate(kC);
  outage.SwitchWithoutC();
  outage.HealAndSettle();
  EXPECT_EQ(outage.generation_of_c(), before);
  EXPECT_TRUE(outage.Has(kC, "k"));
}

TEST(Absence, WheneverItReturnsNoQuorumWriteIsLate) {
  int late = 0;
  int in_cut = 0;
  for (int steps = 0; steps < 30; steps += 2) {
    SCOPED_TRACE(steps);
    Outage outage;
    outage.cluster.Isolate(kC);
    const RequestId put = outage.StartPut(kC, "k", kQuorumOfCopies);
    outage.Start({Mode::kStrong, 0, {kC}});
    for (int i = 0; i < steps; ++i) outage.Step();
    outage.cluster.Heal();
    for (const NodeId node : {kA, kB}) outage.cluster.Link(node, kC);
    outage.HealAndSettle();
    ASSERT_EQ(outage.mode().mode, Mode::kStrong);
    EXPECT_TRUE(outage.Has(kA, "k"));
    const bool is_late = outage.late().applied > 0;
    EXPECT_EQ(outage.Await(put).kind, is_late ? OutcomeKind::kUnknown : OutcomeKind::kDone);
    ++(is_late ? late : in_cut);
  }
  EXPECT_GT(late, 0);
  EXPECT_GT(in_cut, 0);
}

TEST(Absence, AWriteToAllReplicasIsNotAcknowledgedWithoutIt) {
  Outage outage;
  outage.cluster.Isolate(kC);
  const RequestId put = outage.StartPut(kA, "k", kAllCopies);
  outage.SwitchWithoutC();
  EXPECT_EQ(outage.Await(put).kind, OutcomeKind::kUnknown);
}

TEST(Absence, ItStopsWaitingForReleasedEntriesOfTheEndedEra) {
  Options options = Cluster::TestOptions();
  options.era.keep_most = options.era.drop_every = 2;
  Outage outage(options);
  outage.cluster.Isolate(kC);
  const Index before = outage.cluster.raft(kA).applied();
  for (int i = 0; i < 8; ++i) outage.Put(kA, "k");
  ASSERT_TRUE(outage.RunUntil([&] { return outage.cluster.raft(kA).applied() > before; }));
  ASSERT_EQ(outage.cluster.raft(kA).log().At(Next(before)).kind, EntryKind::kRelease);
  outage.LeaveOutAWriteOfC();
  outage.HealAndSettle();
  EXPECT_TRUE(outage.Has(kC, "k"));
  EXPECT_TRUE(outage.Has(kA, "late"));
}

// An old copy of a participant replays the fence, and can then wait for entries that no peer has kept.
TEST(Absence, AReportOfAnEndedEraIsAnsweredAlsoFromBehindTheFence) {
  Outage outage;
  const std::uint32_t era = outage.mode().era;
  outage.Switch(Mode::kStrong);
  outage.HealAndSettle();
  Cluster& cluster = outage.cluster;
  for (const Index fence : {Index(), Index(3)}) {
    cluster.Settle();
    outage.StartPut(kC, "k", kOneCopy);
    ASSERT_FALSE(cluster.packets().empty());
    const LinkSession session = cluster.packets().front().session;
    EraHave report;
    report.fence = fence;
    cluster.Feed(kA, FrameReceived{kC, session, {{kGroup, EraGossip{era, report}}}});
    EXPECT_TRUE(std::ranges::any_of(cluster.packets(), [](const Cluster::Packet& packet) {
      const auto* const gossip = std::get_if<EraGossip>(&packet.message.message);
      return gossip != nullptr && std::holds_alternative<EraEnded>(gossip->message);
    })) << fence.value();
  }
}

TEST(Absence, AsTheLeaderItTransfersLeadership) {
  Outage outage;
  outage.Lead(kC, kGroup);
  outage.SwitchWithoutC();
  EXPECT_NE(outage.cluster.LeaderOf(), kC);
}

TEST(Absence, NamingItUnblocksARunningSwitch) {
  Outage outage;
  outage.cluster.Crash(kC);
  outage.Switch(Mode::kStrong);
  ASSERT_EQ(outage.mode().phase, Phase::kPredrain);
  outage.SwitchWithoutC();
}

TEST(Absence, TheLeaderAbortsWithoutAMajorityOrForAnUnknownNode) {
  Outage outage;
  for (const auto& [absent, why] : {std::pair(NodeSet{kB, kC}, SwitchStatus::kNoMajority),
                                    std::pair(NodeSet{NodeId(9)}, SwitchStatus::kNotAMember)}) {
    EXPECT_EQ(WhyRefused({Mode::kStrong, 0, absent}, outage.Inspect().outlook), why);
    outage.Switch(Mode::kStrong, absent);
    EXPECT_EQ(outage.mode().mode, Mode::kEventual);
    EXPECT_EQ(outage.mode().given_up, GivenUp::kNoMajority);
  }
  EXPECT_EQ(CheckAbsentees({kB}, {kA, kB}, {kC}), SwitchStatus::kNoMajority);
  EXPECT_EQ(CheckAbsentees({kC}, {kA, kB}, {kC}), std::nullopt);
}

TEST(Absence, ADryRunLeavesItOut) {
  Outage outage;
  outage.cluster.Crash(kC);
  outage.Put(kA, "k");
  const Inspection plain = outage.Inspect();
  EXPECT_EQ(plain.outlook.blockers, (std::vector<SwitchBlocker>{{GivenUp::kMemberAway, kC}}));
  EXPECT_EQ(plain.outlook.to_fetch, 1u);
  EXPECT_TRUE(Without(plain, {kC}).outlook.blockers.empty());
  EXPECT_EQ(Without(plain, {kC}).outlook.to_fetch, 0u);
  outage.SwitchWithoutC();
  EXPECT_EQ(outage.Inspect().outlook.away, NodeSet{kC});
}

TEST(Absence, ASwitchBackNeedsForceAndKeepsTheDebt) {
  Outage outage;
  outage.LeaveOutAWriteOfC();
  EXPECT_EQ(outage.Switch(Mode::kEventual), SwitchStatus::kAwaitsLateWrites);
  outage.Await(outage.Start({.to = Mode::kEventual, .force = true}));
  outage.SwitchWithoutC();
  EXPECT_TRUE(outage.late().Owes(kC, 1) && outage.late().Owes(kC, 3));
  outage.HealAndSettle();
  EXPECT_TRUE(outage.Has(kA, "late"));
}

TEST(Absence, ItsRemovalWaitsForTheDrainInEitherMode) {
  for (const Mode mode : {Mode::kStrong, Mode::kEventual}) {
    Outage outage;
    outage.LeaveOutAWriteOfC();
    outage.Await(outage.Start({.to = mode, .force = true}));
    outage.ChangeMembers({NodeId(), "", kC});
    EXPECT_TRUE(outage.is_c_a_member());
    const Replica& leader = outage.cluster.host(kA)->replica();
    EXPECT_EQ(leader.PendingMemberChange(outage.cluster.now().mono).value().blocked_by,
              NodeSet{kC});
    outage.HealAndSettle();
    EXPECT_TRUE(outage.RunUntil([&] { return !outage.is_c_a_member(); }));
    EXPECT_EQ(mode == Mode::kStrong ? outage.late().applied : outage.late().listed, 1u);
  }
}

TEST(Absence, ItsRemovalAsLostCancelsTheDebtInEitherMode) {
  for (const Mode mode : {Mode::kStrong, Mode::kEventual}) {
    Outage outage;
    outage.LeaveOutAWriteOfC();
    outage.cluster.Crash(kC);
    outage.Await(outage.Start({.to = mode, .force = true}));
    outage.ChangeMembers({NodeId(), "", kC, true});
    EXPECT_FALSE(outage.is_c_a_member());
    EXPECT_FALSE(outage.late().is_open());
  }
}

TEST(Absence, ALeavingMemberIsExcludedFromFallbackAndMustSettle) {
  Outage outage;
  outage.Switch(Mode::kStrong);
  outage.HealAndSettle();
  outage.Await(outage.cluster.Ask(kA, RequestKind::kLate, kGroup,
                                  EncodeLateEntry(SetFallback{.policy = {.is_allowed = true}})));
  outage.cluster.Isolate(kC);
  outage.ChangeMembers({NodeId(), "", kC});
  EXPECT_TRUE(outage.is_c_a_member());
  EXPECT_FALSE(outage.late().AllowsFallbackOn(kC));
  outage.ChangeMembers({kC, "", NodeId()});
  EXPECT_TRUE(outage.late().AllowsFallbackOn(kC));
  outage.ChangeMembers({NodeId(), "", kC});
  outage.HealAndSettle();
  EXPECT_TRUE(outage.RunUntil([&] { return !outage.is_c_a_member(); }));
  EXPECT_TRUE(outage.late().AllowsFallbackOn(kB));
}

}  // namespace
}  // namespace quorate::absence_test
