// Namespaces that change their mode over real hosts, while somebody writes: nothing is lost, nothing is taken twice, and who
// is refused is told the truth.
#include <gtest/gtest.h>

#include "engine/inspection.h"
#include "engine/mode/switch.h"
#include "tests/cluster/cluster.h"

namespace quorate::mode_switch_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kSpace = kDefaultNamespace;

class ModeSwitch : public testing::Test {
 protected:
  ModeSwitch() { cluster.Run(Seconds(1)); }

  static Options Small() {
    Options options = Cluster::TestOptions();
    options.era.predrain_most = Seconds(2);
    options.era.fenced_most = Seconds(1);
    return options;
  }

  Outcome Do(NodeId node, RequestKind kind, std::string payload, Duration wait = {}) {
    const RequestId id = cluster.Ask(node, kind, kSpace, std::move(payload));
    cluster.Settle();
    if (wait > Duration{}) cluster.Run(wait);
    const Cluster::Answer* answer = cluster.AnswerTo(id);
    return answer == nullptr ? Outcome{} : answer->outcome;
  }
  Outcome Put(NodeId node, std::string_view key, std::string_view value) {
    return Do(node, RequestKind::kWrite, PutTxn(key, value), Milliseconds(300));
  }
  std::optional<std::string> ValueAt(NodeId node, std::string_view key) {
    const Outcome outcome = Do(node, RequestKind::kRead, GetTxn(key), Milliseconds(300));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone) << NameOf(outcome.refusal);
    if (outcome.kind != OutcomeKind::kDone) return std::nullopt;
    return ValueIn(outcome.result);
  }
  SwitchReply Ask(NodeId node, Mode to, std::uint32_t epoch) {
    const Outcome outcome =
        Do(node, RequestKind::kSwitchMode, Encode(SwitchMode{to, epoch}), Milliseconds(500));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone) << NameOf(outcome.refusal);
    return DecodeSwitchReply(outcome.result.bytes()).value_or(SwitchReply{});
  }
  const ModeState& ModeAt(NodeId node) {
    return cluster.host(node)->replica().group(kSpace)->mode();
  }
  void ExpectMode(Mode mode, std::uint32_t era) {
    for (const NodeId node : {kA, kB, kC}) {
      EXPECT_EQ(ModeAt(node).mode, mode) << node.value();
      EXPECT_EQ(ModeAt(node).era, era) << node.value();
      EXPECT_EQ(ModeAt(node).phase, Phase::kSteady) << node.value();
    }
  }

  Cluster cluster{3, Small()};
};

TEST_F(ModeSwitch, ThereAndBackAndThereAgain) {
  EXPECT_EQ(Put(kA, "k", "strong").kind, OutcomeKind::kDone);
  EXPECT_EQ(Ask(kB, Mode::kEventual, 0).status, SwitchStatus::kSwitched);
  ExpectMode(Mode::kEventual, 1);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(ValueAt(node, "k"), "strong");
  EXPECT_FALSE(Put(kC, "k", "eventual").token.empty());
  EXPECT_EQ(ValueAt(kA, "k"), "eventual");

  EXPECT_EQ(Ask(kC, Mode::kStrong, 1).status, SwitchStatus::kUnderWay);
  cluster.Run(Seconds(1));
  ExpectMode(Mode::kStrong, 2);
  EXPECT_EQ(ValueAt(kB, "k"), "eventual");
  const Outcome written = Put(kB, "k", "strong again");
  EXPECT_EQ(written.kind, OutcomeKind::kDone);
  EXPECT_TRUE(written.token.empty());
  EXPECT_EQ(TxnResultOf(written.result).results.at(1).version.era, 2u);
  EXPECT_EQ(Ask(kB, Mode::kStrong, 1).status, SwitchStatus::kSwitched);

  EXPECT_EQ(Ask(kA, Mode::kEventual, 4).status, SwitchStatus::kSwitched);
  ExpectMode(Mode::kEventual, 3);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(ValueAt(node, "k"), "strong again");
}

TEST_F(ModeSwitch, WhatOnlyOneNodeHeldIsThereAfterwards) {
  Ask(kA, Mode::kEventual, 0);
  cluster.Isolate(kC);
  EXPECT_EQ(Put(kC, "mine", "c").kind, OutcomeKind::kDone);
  EXPECT_EQ(Put(kA, "ours", "a").kind, OutcomeKind::kDone);
  cluster.Heal();
  EXPECT_EQ(Ask(kA, Mode::kStrong, 1).status, SwitchStatus::kUnderWay);
  cluster.Run(Seconds(2));
  ExpectMode(Mode::kStrong, 2);
  EXPECT_EQ(ValueAt(kB, "mine"), "c");
  EXPECT_EQ(ValueAt(kC, "ours"), "a");
}

TEST_F(ModeSwitch, AMemberThatIsAwayIsNamedAndNobodyStopsWriting) {
  Ask(kA, Mode::kEventual, 0);
  cluster.Isolate(kC);
  cluster.Run(Seconds(1));
  EXPECT_EQ(Ask(kA, Mode::kStrong, 1).status, SwitchStatus::kUnderWay);
  EXPECT_EQ(Put(kA, "k", "on").kind, OutcomeKind::kDone);
  cluster.Run(Seconds(3));
  EXPECT_EQ(ModeAt(kA).phase, Phase::kSteady);
  EXPECT_EQ(ModeAt(kA).mode, Mode::kEventual);
  EXPECT_EQ(ModeAt(kA).given_up, GivenUp::kMemberAway);
  EXPECT_EQ(ModeAt(kA).blocked_by, kC);
  EXPECT_EQ(Put(kB, "k", "and on").kind, OutcomeKind::kDone);
}

TEST_F(ModeSwitch, ANodeThatIsCutOffSaysSoAtOnceAndGoesOnOnceItsNamespaceIsEventual) {
  const auto at_once = [&] { return Do(kC, RequestKind::kWrite, PutTxn("k", "v")); };
  cluster.Isolate(kC);
  cluster.Run(Seconds(2));
  EXPECT_EQ(at_once().refusal, Refusal::kNoLeader);
  EXPECT_EQ(Do(kC, RequestKind::kRead, GetTxn("k")).refusal, Refusal::kNoLeader);
  cluster.Heal();
  cluster.Run(Seconds(1));
  Ask(kA, Mode::kEventual, 0);
  cluster.Isolate(kC);
  cluster.Run(Seconds(2));
  EXPECT_EQ(at_once().kind, OutcomeKind::kDone);
}

TEST_F(ModeSwitch, AWriteThatWasAppliedIsKnownAtEveryNodeAfterwards) {
  const Outcome opened = Do(kA, RequestKind::kOpenSession, "");
  ClientRequest add;
  add.group = kSpace;
  add.session = SessionId(opened.serial.value());
  add.seq = SessionSeq(1);
  add.payload = Payload(IncrementTxn("n", 1));
  const auto ask = [&](NodeId node) {
    const RequestId id = cluster.Ask(node, add);
    cluster.Run(Milliseconds(300));
    const Cluster::Answer* answer = cluster.AnswerTo(id);
    return answer == nullptr ? Outcome{} : answer->outcome;
  };
  const Outcome first = ask(kA);
  ASSERT_EQ(first.kind, OutcomeKind::kDone);
  Ask(kA, Mode::kEventual, 0);
  const Outcome again = ask(kB);
  EXPECT_EQ(again.kind, OutcomeKind::kDone);
  EXPECT_EQ(again.serial, first.serial);
  EXPECT_EQ(again.result, first.result);
  add.seq = SessionSeq(2);
  const Outcome unknown = ask(kC);
  EXPECT_EQ(unknown.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(unknown.refusal, Refusal::kWrongEpoch);
  EXPECT_EQ(ValueAt(kC, "n"), "1");
}

TEST_F(ModeSwitch, WhoNamesAModeOrAnEpochIsServedInIt) {
  ClientRequest read;
  read.group = kSpace;
  read.kind = RequestKind::kRead;
  read.payload = Payload(GetTxn("k"));
  read.require_mode = Mode::kStrong;
  const auto ask = [&] {
    const RequestId id = cluster.Ask(kB, read);
    cluster.Run(Milliseconds(300));
    return cluster.AnswerTo(id)->outcome;
  };
  EXPECT_EQ(ask().standing, (Standing{Mode::kStrong, 0, 0}));
  Ask(kA, Mode::kEventual, 0);
  const Outcome refused = ask();
  EXPECT_EQ(refused.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(refused.refusal, Refusal::kWrongMode);
  EXPECT_EQ(refused.standing, (Standing{Mode::kEventual, 1, 1}));
  read.require_mode = Mode::kEventual;
  read.min_epoch = 1;
  EXPECT_EQ(ask().kind, OutcomeKind::kDone);
  read.min_epoch = 2;
  EXPECT_EQ(ask().refusal, Refusal::kBehind);
}

TEST_F(ModeSwitch, ADryRunNamesWhoeverIsInTheWay) {
  const NodeId leader = cluster.host(kA)->replica().group(kSpace)->leader();
  const auto outlook = [&] {
    return cluster.host(leader)->replica().Outlook(cluster.now(), kSpace);
  };
  ASSERT_TRUE(outlook());
  EXPECT_TRUE(outlook()->blockers.empty());
  for (const NodeId node : {kA, kB, kC}) {
    if (node != leader) {
      EXPECT_FALSE(cluster.host(node)->replica().Outlook(cluster.now(), kSpace));
    }
  }
  Ask(kA, Mode::kEventual, 0);
  ASSERT_TRUE(outlook());
  EXPECT_TRUE(outlook()->blockers.empty());
  EXPECT_EQ(outlook()->round_trips, 3u);

  const NodeId away = leader == kC ? kB : kC;
  cluster.Isolate(away);
  Put(leader, "k", "v");
  cluster.Run(Seconds(1));
  ASSERT_EQ(outlook()->blockers.size(), 1u);
  EXPECT_EQ(outlook()->blockers[0], (SwitchBlocker{GivenUp::kMemberAway, away}));
  EXPECT_EQ(outlook()->round_trips, 4u);
  EXPECT_EQ(outlook()->to_fetch, 1u);
  EXPECT_EQ(outlook()->now.phase, Phase::kSteady);

  cluster.Ask(leader, RequestKind::kSwitchMode, kSpace, Encode(SwitchMode{Mode::kStrong, 1}));
  cluster.Settle();
  EXPECT_EQ(outlook()->now.phase, Phase::kPredrain);
  EXPECT_EQ(outlook()->blockers.size(), 1u);
  ASSERT_TRUE(outlook()->gives_up_in);
  EXPECT_GT(*outlook()->gives_up_in, Duration());

  // Whoever is asked says what the leader sees.
  const NodeId other = leader == kA ? kB : kA;
  const Outcome seen = Do(other, RequestKind::kInspect, "");
  ASSERT_EQ(seen.kind, OutcomeKind::kDone);
  const std::optional<Inspection> inspection = DecodeInspection(seen.result.bytes());
  ASSERT_TRUE(inspection);
  EXPECT_EQ(inspection->leader, leader);
  EXPECT_EQ(inspection->outlook.blockers, outlook()->blockers);
  EXPECT_EQ(inspection->outlook.now.phase, Phase::kPredrain);
  ASSERT_TRUE(inspection->figures);
  EXPECT_EQ(inspection->figures->keeps_waste, away);
  // And who reaches no leader says so: nothing was done that might be unknown.
  const Outcome refused = Do(away, RequestKind::kInspect, "");
  EXPECT_EQ(refused.kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(refused.refusal, Refusal::kNoLeader);
}

TEST_F(ModeSwitch, FiguresSayWhoLacksWhat) {
  Ask(kA, Mode::kEventual, 0);
  cluster.Run(Seconds(1));
  const auto figures = [&] { return cluster.host(kA)->replica().Figures(cluster.now(), kSpace); };
  ASSERT_TRUE(figures());
  EXPECT_EQ(figures()->convergence_lag, Duration());
  EXPECT_EQ(figures()->keeps_waste, NodeId());
  cluster.Crash(kC);
  Put(kA, "k", "1");
  cluster.Run(Seconds(2));
  Put(kA, "k", "2");
  Put(kB, "k", "3");
  ASSERT_EQ(figures()->members.size(), 3u);
  const MemberLag c = figures()->members[2];
  EXPECT_EQ(c.member, kC);
  EXPECT_FALSE(c.reachable);
  EXPECT_EQ(c.entries, 3u);
  EXPECT_GT(c.bytes, 0u);
  EXPECT_GE(c.time, Seconds(2));
  EXPECT_EQ(figures()->members[1].entries, 0u);
  EXPECT_EQ(figures()->keeps_waste, kC);
  EXPECT_GE(figures()->convergence_lag, Seconds(2));
  cluster.Boot(kC);
  cluster.Run(Seconds(2));
  EXPECT_EQ(figures()->convergence_lag, Duration());
  EXPECT_EQ(figures()->keeps_waste, NodeId());
}

// A row that says something else behind the state machine's back shows when it is written next.
class SpoiledRows : public ModeSwitch {
 protected:
  SpoiledRows() {
    Ask(kA, Mode::kEventual, 0);
    Put(kA, "k", "v");
    leader = cluster.LeaderOf(kSpace);
  }
  void Spoil(NodeId node) {
    const MapSpace space = cluster.host(node)->machine(kSpace)->space();
    std::string row = cluster.map(node).Get(space, Table::kRow, "k").value().value();
    row.back() = static_cast<char>(row.back() ^ 1);
    const MapChange spoiled{Table::kRow, "k", row};
    ASSERT_TRUE(cluster.map(node).Write(space, std::span(&spoiled, 1)).ok());
    Do(kA, RequestKind::kWrite, PutTxn("k", "later"));
  }
  // As Run, but that nobody gets a state.
  void RunWithoutStates(Duration span) {
    for (const MonoTime end = cluster.now().mono + span; cluster.now().mono < end;) {
      for (bool moved = true; moved;) {
        moved = !cluster.packets().empty();
        const bool state =
            moved && std::holds_alternative<SnapshotChunk>(cluster.packets()[0].message.message);
        if (state) cluster.Drop(0);
        if (moved && !state) cluster.Deliver(0);
        for (const NodeId node : {kA, kB, kC}) {
          moved = cluster.Sync(node) || moved;
          while (cluster.Work(node)) moved = true;
        }
      }
      cluster.Pass(Milliseconds(10));
    }
  }
  Digest RowsAt(NodeId node) { return cluster.host(node)->machine(kSpace)->row_digest(); }

  NodeId leader;
};

TEST_F(SpoiledRows, AreReplacedByTheStateOfAnother) {
  for (const NodeId node : {leader, leader == kA ? kB : kA}) {
    SCOPED_TRACE(node == leader ? "leader" : "follower");
    const Generation before = cluster.host(node)->machine(kSpace)->space().generation;
    Spoil(node);
    cluster.Run(Seconds(4));
    EXPECT_GT(cluster.host(node)->machine(kSpace)->space().generation, before);
    EXPECT_FALSE(cluster.host(node)->replica().era(kSpace)->state().has_diverged());
    EXPECT_EQ(RowsAt(kA), RowsAt(kB));
    EXPECT_EQ(RowsAt(kA), RowsAt(kC));
    EXPECT_EQ(ValueAt(node, "k"), "later");
    Put(node, "k", "v");
  }
  Ask(kA, Mode::kStrong, 1);
  cluster.Run(Seconds(1));
  ExpectMode(Mode::kStrong, 2);
}

// Who was given its rows is a witness for them once the others have had the same, and a restart takes nothing of that back.
TEST_F(SpoiledRows, AreFollowedByRowsThatAreItsOwnAgain) {
  const NodeId odd = leader == kC ? kB : kC;
  const Generation before = cluster.host(odd)->machine(kSpace)->space().generation;
  Spoil(odd);
  cluster.Run(Seconds(4));
  ASSERT_GT(cluster.host(odd)->machine(kSpace)->space().generation, before);
  EXPECT_EQ(cluster.raft(odd).rows_of(), NodeId());
  cluster.Crash(odd);
  cluster.Boot(odd);
  EXPECT_EQ(cluster.raft(odd).rows_of(), NodeId());
}

TEST_F(SpoiledRows, AreShownToNobodyAndEndASwitchBeforeAnybodyStopsWriting) {
  const NodeId odd = leader == kC ? kB : kC;
  Spoil(odd);
  RunWithoutStates(Seconds(3));
  for (const NodeId node : {kA, kB, kC}) {
    const auto figures = cluster.host(node)->replica().Figures(cluster.now(), kSpace);
    ASSERT_EQ(figures->damaged.size(), 1u);
    EXPECT_EQ(figures->damaged[0], odd);
  }
  EXPECT_EQ(Do(odd, RequestKind::kRead, GetTxn("k")).refusal, Refusal::kLoading);
  EXPECT_EQ(Do(odd, RequestKind::kWrite, PutTxn("k", "x")).refusal, Refusal::kLoading);
  cluster.Ask(kA, RequestKind::kSwitchMode, kSpace, Encode(SwitchMode{Mode::kStrong, 1}));
  RunWithoutStates(Seconds(1));
  EXPECT_EQ(ModeAt(kA).phase, Phase::kPredrain) << "it may be replaced in time";
  RunWithoutStates(Seconds(2));
  EXPECT_EQ(ModeAt(kA).mode, Mode::kEventual);
  EXPECT_EQ(ModeAt(kA).given_up, GivenUp::kDiffers);
  EXPECT_EQ(ModeAt(kA).blocked_by, odd);
  EXPECT_EQ(ModeAt(kA).epoch, 3u) << "nobody was kept from writing";
}

// Who only listens has no say in what a majority is, be it there or not.
TEST(ModeSwitchOfAFew, AListenerThatIsAwayKeepsNoMajorityAway) {
  Cluster cluster(2, Cluster::TestOptions(), 1);
  cluster.Run(Seconds(1));
  cluster.Feed(
      kA, ChangeConfiguration{
              .group = kSpace, .changes = {{ChangeKind::kAddLearner, kB}}, .expected_epoch = 0});
  cluster.Run(Seconds(1));
  ASSERT_TRUE(cluster.raft(kA).configuration().IsMember(kB));
  cluster.Ask(kA, RequestKind::kSwitchMode, kSpace, Encode(SwitchMode{Mode::kEventual, 0}));
  cluster.Run(Seconds(1));
  ASSERT_EQ(cluster.raft(kB).mode().mode, Mode::kEventual);
  cluster.Isolate(kB);
  const auto ask = [&](Copies copies, ReadLevel level) {
    ClientRequest request;
    request.group = kSpace;
    request.kind = copies == Copies() ? RequestKind::kRead : RequestKind::kWrite;
    request.copies = copies;
    request.read_level = level;
    request.payload = Payload(copies == Copies() ? GetTxn("k") : PutTxn("k", "v"));
    const RequestId id = cluster.Ask(kA, request);
    cluster.Run(Seconds(3));
    return cluster.AnswerTo(id)->outcome.kind;
  };
  EXPECT_EQ(ask(kQuorumOfCopies, ReadLevel::kLocal), OutcomeKind::kDone);
  EXPECT_EQ(ask(Copies(), ReadLevel::kQuorum), OutcomeKind::kDone);
  EXPECT_EQ(ask(kAllCopies, ReadLevel::kLocal), OutcomeKind::kUnknown);
}

// Its log has to be replaced by a state, which takes some time; the openings that it asks for meanwhile are refused.
TEST(ModeSwitchOfAFew, WhoHasNotHeardOfASwitchDoesNotAskForSessionsWithoutAPause) {
  Options options = Cluster::TestOptions();
  options.snapshot_every = 2;
  options.log_keep = 0;
  Cluster cluster(3, options);
  cluster.TimeOut(kA, kSpace);
  cluster.Settle();
  cluster.Run(Seconds(1));
  cluster.Ask(kA, RequestKind::kSwitchMode, kSpace, Encode(SwitchMode{Mode::kEventual, 0}));
  cluster.Crash(kC);
  cluster.Settle();
  cluster.AskPut(kA, "k", "v");
  cluster.Boot(kC);
  const RequestId late = cluster.AskPut(kC, "k", "w");
  cluster.Settle();  // comes to an end
  cluster.Run(Seconds(1));
  ASSERT_NE(cluster.AnswerTo(late), nullptr);
  EXPECT_EQ(cluster.AnswerTo(late)->outcome.refusal, Refusal::kWrongEpoch);
}

TEST_F(ModeSwitch, ARestartInAnyPhaseTakesNothingBack) {
  for (int at = 0; at < 12; ++at) {
    SCOPED_TRACE(at);
    const ModeState before = ModeAt(kA);
    const Mode to = before.mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong;
    const std::string value = "v" + std::to_string(at);
    EXPECT_EQ(Put(kB, "k", value).kind, OutcomeKind::kDone);
    cluster.Ask(kA, RequestKind::kSwitchMode, kSpace, Encode(SwitchMode{to, before.epoch}));
    for (int moves = 0; moves < at * 9; ++moves) {
      cluster.Deliver(0);
      for (const NodeId node : {kA, kB, kC}) {
        cluster.Sync(node);
        cluster.Work(node);
      }
    }
    cluster.Restart(at % 2 == 0 ? kB : kC);
    cluster.Run(Seconds(5));
    EXPECT_EQ(ModeAt(kA).phase, Phase::kSteady);
    for (const NodeId node : {kA, kB, kC}) {
      EXPECT_EQ(ModeAt(node), ModeAt(kA));
      EXPECT_EQ(ValueAt(node, "k"), value);
    }
  }
}

}  // namespace
}  // namespace quorate::mode_switch_test
