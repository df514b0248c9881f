// The checks of single steps accept a real replica's steps, and report the same steps with an effect added or left out.
#include <gtest/gtest.h>

#include "engine/kv/expire.h"
#include "engine/late/entry.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/steps/step_checks.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::sim::check_step_rules_test {
namespace {

constexpr GroupId kGroup = ReplicaFixture::kGroup;
constexpr OriginId kPeersOrigin{2};

Recovered InMode(Mode mode) {
  Recovered recovered = ReplicaFixture::Fresh(3);
  recovered.groups[0].mode.mode = recovered.groups[0].start.mode.mode = mode;
  return recovered;
}

struct Checked {
  explicit Checked(const Recovered& recovered) : node(recovered, ReplicaFixture::DefaultOptions()) {
    eras.record.history.OnBegun({kGroup, 0}, node.Group().configuration(), Index(), {});
    checks.OnBoot(recovered);
  }
  void Step(const Input& input) {
    EXPECT_EQ(Pretend(input, node.Step(input)), "") << verdicts.first().value_or(Violation()).what;
  }
  // The replica does not take this step. Returns the check that fails.
  std::string Pretend(const Input& input, const Effects& effects) {
    checks.OnStep(node.replica(), input, effects, node.now());
    return verdicts.first().value_or(Violation()).id;
  }
  std::string PretendToWrite(const Input& input, const LogRecord& record) {
    return Pretend(input, {Persist{PersistSeq(9), {record}}});
  }
  std::string PretendToSend(const Message& message) {
    return Pretend(Wakeup{}, {Send{NodeId(2), node.session(), {}, {kGroup, message}}});
  }
  Input FromPeer(const Message& message) const {
    return FrameReceived{NodeId(2), node.session(), {{kGroup, message}}};
  }
  Input EntryFromPeer() const {
    return FromPeer(EraGossip{0, EraEntries{kPeersOrigin, {}, {{Stamp(1), {}}}}});
  }
  Input Chunk(BootNumber senders_boot) const {
    return FromPeer(SnapshotChunk{Term(1),
                                  {At(9, 1), Generation(1), senders_boot},
                                  0,
                                  false,
                                  Payload("rows"),
                                  {},
                                  node.Group().configuration()});
  }

  ReplicaFixture node;
  Verdicts verdicts;
  EraCheckers eras{verdicts};
  StepChecks checks{verdicts, eras.record};
};

ClientRequests OneRequest(RequestKind kind) {
  const Payload payload(ReplicaFixture::AsWrite("x"));
  return {{{RequestId(1), kGroup, kind, SessionId(7), SessionSeq(1), payload, {}}}};
}

Effects Refused(Refusal refusal) {
  return {Reply{RequestId(1), {}, {OutcomeKind::kNotApplied, refusal, {}, {}}}};
}

TEST(StepRules, AnotherSnapshotMustNotBeIgnored) {
  Checked c(InMode(Mode::kStrong));
  c.Step(c.Chunk(BootNumber(1)));
  c.Step(c.Chunk(BootNumber(2)));
  EXPECT_EQ(c.Pretend(c.Chunk(BootNumber(3)), {}), "STEP-1");
}

TEST(StepRules, EntriesThatWereBeingReadAreNotAppliedToADiscardedState) {
  Recovered recovered = InMode(Mode::kStrong);
  recovered.groups[0].hard.term = Term(1);
  recovered.groups[0].last = Index(1);
  recovered.groups[0].terms = {{Index(1), Term(1)}};
  Checked c(recovered);
  c.Step(c.FromPeer(CommitNotice{Term(1), At(1, 1)}));
  const ReadLog read = ReplicaFixture::All<ReadLog>(c.node.replica().last_effects()).at(0);
  const Generation generation = c.node.Group().log().start().generation;
  const EntryList entries = {{Term(1), EntryKind::kBarrier, {}}};
  c.Step(StateDamaged{kGroup, generation});
  c.Step(LogRead{read.id, kGroup, Index(1), entries});
  EXPECT_EQ(c.Pretend(Wakeup{}, {Apply{kGroup, generation, {}, Index(1), entries}}), "STEP-1");
}

TEST(StepRules, ALeaderMustHandOverIfAFollowerCanTakeOver) {
  Checked c(InMode(Mode::kStrong));
  c.node.BecomeLeader();
  c.Step(TransferLeadership{kGroup, NodeId()});
  c.Step(c.FromPeer(c.node.Accepted(Index(1))));
  EXPECT_EQ(c.Pretend(TransferLeadership{kGroup, NodeId()}, {}), "STEP-2");
}

TEST(StepRules, AnExpiryNeedsClusterTime) {
  Checked c(InMode(Mode::kStrong));
  c.node.Lead();
  c.Step(OneRequest(RequestKind::kWrite));
  const Entry expire{Term(1), EntryKind::kExpire, Payload(Encode(Expire{1}))};
  EXPECT_EQ(c.PretendToWrite(Wakeup{}, AppendEntries{kGroup, Index(3), {expire}}), "STEP-3");
}

TEST(StepRules, EntriesMustBeFlushedBeforeTheyAreCompacted) {
  Checked c(InMode(Mode::kEventual));
  c.Step(c.EntryFromPeer());
  const OriginPlace last = c.node.replica().era(kGroup)->logs().at(kPeersOrigin).last();
  EXPECT_EQ(c.PretendToWrite(MapFlushed{}, DropOriginPrefix{kGroup, 0, kPeersOrigin, last}),
            "STEP-4");
}

TEST(StepRules, ACollectionMustWaitForItsEntries) {
  Checked c(InMode(Mode::kEventual));
  c.Step(c.EntryFromPeer());
  const auto collect = [&](const VersionVector& needs) {
    const Entry entry{Term(1), EntryKind::kCollect, Payload(Encode(Collect{0, Stamp(1), needs}))};
    return c.Pretend(Wakeup{}, {Apply{kGroup, Generation(1), {}, Index(1), {entry}}});
  };
  EXPECT_EQ(collect({}), "");
  EXPECT_EQ(collect(c.node.replica().era(kGroup)->logs().have()), "STEP-5");
}

TEST(StepRules, ARoundEndsWithItsLink) {
  Checked c(InMode(Mode::kEventual));
  const EraGossip reply{0, EraHave{.have = {}, .round = 3}};
  c.Step(c.FromPeer(EraGossip{0, EraAsk{3}}));
  EXPECT_EQ(c.PretendToSend(reply), "");
  c.Step(LinkUp{NodeId(2), BootNumber(2), LinkSession(2)});
  EXPECT_EQ(c.PretendToSend(reply), "STEP-6");
}

TEST(StepRules, ARefreshMustHaveSeenWhatAnEarlierReportHeld) {
  Checked c(InMode(Mode::kEventual));
  c.Step(c.EntryFromPeer());
  const VersionVector have = c.node.replica().era(kGroup)->logs().have();
  const auto report = [&](const std::optional<VersionVector>& floor) {
    return c.PretendToSend(EraGossip{0, EraHave{.have = have, .refresh_floor = floor}});
  };
  EXPECT_EQ(report(VersionVector()), "");
  EXPECT_EQ(report(std::nullopt), "");
  EXPECT_EQ(report(have), "");
  EXPECT_EQ(report(VersionVector()), "STEP-6");
}

TEST(StepRules, AMessageKeepsToItsLimitOfEntries) {
  Checked c(InMode(Mode::kEventual));
  EraEntries message{kPeersOrigin, {}, {}};
  message.entries.resize(c.node.replica().options().era.max_entries);
  const auto answer_pull = [&] {
    EXPECT_EQ(c.Pretend(c.FromPeer(EraGossip{0, EraPull{}}), {}), "");
    return c.PretendToSend(EraGossip{0, message});
  };
  EXPECT_EQ(answer_pull(), "");
  message.entries.emplace_back();
  EXPECT_EQ(answer_pull(), "STEP-6");
}

Forward Proposing(const LateEntry& entry) {
  Forward forward{.term = Term(1), .requests = {}};
  forward.requests.push_back(
      {.id = RequestId(1), .kind = EntryKind::kLate, .payload = Payload(EncodeLateEntry(entry))});
  return forward;
}

TEST(StepRules, ADebtIsSettledOnlyOnceARestartWouldReplayIt) {
  Checked c(InMode(Mode::kStrong));
  const NodeId self = c.node.replica().self();
  EXPECT_EQ(c.PretendToSend(Proposing(SettleDebt{0, self, Index()})), "");
  EXPECT_EQ(c.PretendToSend(Proposing(SettleDebt{0, self, Index(5)})), "STEP-10");
}

TEST(StepRules, ADebtIsSettledOnlyOnceItsEntriesAreDeleted) {
  Checked c(InMode(Mode::kStrong));
  constexpr std::uint32_t kFallbackEra = 2;
  const Forward settle = Proposing(SettleDebt{kFallbackEra, c.node.replica().self(), Index()});
  const AppendOrigin append{kGroup, kFallbackEra, kPeersOrigin, OriginSeq(1), {{Stamp(1), {}}}};
  EXPECT_EQ(c.PretendToWrite(Wakeup{}, append), "");
  EXPECT_EQ(c.PretendToWrite(Wakeup{}, DeleteOrigin{kGroup, kFallbackEra, kPeersOrigin}), "");
  EXPECT_EQ(c.PretendToSend(settle), "");
  EXPECT_EQ(c.PretendToWrite(Wakeup{}, append), "");
  EXPECT_EQ(c.PretendToSend(settle), "STEP-10");
}

TEST(StepRules, TheDebtsOfAMemberAreNotCancelled) {
  Checked c(InMode(Mode::kStrong));
  EXPECT_EQ(c.PretendToSend(Proposing(CancelDebts{NodeId(9)})), "");
  EXPECT_EQ(c.PretendToSend(Proposing(CancelDebts{NodeId(3)})), "STEP-10");
}

TEST(StepRules, AnotherNodesEntriesAreSentOnceForEachPull) {
  Checked c(InMode(Mode::kEventual));
  const EraGossip entries{0, EraEntries{kPeersOrigin, {}, {{Stamp(1), {}}}}};
  EXPECT_EQ(Checked(InMode(Mode::kEventual)).PretendToSend(entries), "STEP-11");
  EXPECT_EQ(c.Pretend(c.FromPeer(EraGossip{0, EraPull{}}), {}), "");
  EXPECT_EQ(c.PretendToSend(entries), "");
  EXPECT_EQ(c.PretendToSend(entries), "STEP-11");
}

TEST(StepRules, ARoundIsNotRepeatedAtOnce) {
  Checked c(InMode(Mode::kEventual));
  for (int i = 0; i < 4; ++i) EXPECT_EQ(c.PretendToSend(EraGossip{0, EraAsk{1}}), "");
  EXPECT_EQ(c.PretendToSend(EraGossip{0, EraAsk{2}}), "");
  EXPECT_EQ(c.PretendToSend(EraGossip{0, EraAsk{2}}), "STEP-11");
}

TEST(StepRules, NoLogMayFork) {
  Checked c(InMode(Mode::kEventual));
  c.Step(c.EntryFromPeer());
  const OriginPlace other{OriginSeq(1), Stamp(2), {}};
  const Input tip = c.FromPeer(EraGossip{0, EraHave{.have = {}, .tips = {{kPeersOrigin, other}}}});
  EXPECT_EQ(c.Pretend(tip, c.node.Step(tip)), "FORK-1");
}

TEST(StepRules, ARepairReplyMustBeTrue) {
  for (const RepairVerdict verdict : {RepairVerdict::kAbsent, RepairVerdict::kInState}) {
    Checked c(InMode(Mode::kStrong));
    c.Step(c.FromPeer(c.node.Append(Term(1), At(0, 0), {Term(1)})));
    c.Step(c.FromPeer(RepairRequest{{0, OriginId(), 2, Term(1)}}));
    EXPECT_EQ(c.PretendToSend(RepairReply{{0, OriginId(), 1, Term(1)}, verdict, Term(1)}),
              "STEP-8");
  }
}

TEST(StepRules, ARefusalNeedsItsCause) {
  using enum Refusal;
  for (const Refusal refusal : {kNoLeader, kTimeout, kLoading, kBehind, kSwitching, kTooFew}) {
    Checked c(InMode(Mode::kStrong));
    c.node.Lead();
    c.Step(OneRequest(RequestKind::kRead));
    EXPECT_EQ(c.Pretend(Wakeup{}, Refused(refusal)), "STEP-9") << NameOf(refusal);
  }
}

TEST(StepRules, AForwardedWriteMustNotBeRefused) {
  Checked c(InMode(Mode::kStrong));
  c.Step(c.FromPeer(c.node.Append(Term(1), At(0, 0), {})));
  c.Step(OneRequest(RequestKind::kWrite));
  EXPECT_EQ(c.Pretend(Wakeup{}, Refused(Refusal::kBusy)), "STEP-9");
}

}  // namespace
}  // namespace quorate::sim::check_step_rules_test
