// What the host holds until a log write is durable.
#include <gtest/gtest.h>

#include "engine/host/durability_gate.h"
#include "tests/engine/host_testing.h"
#include "tests/engine/manual_loader.h"

namespace quorate::host::host_gate_test {
namespace {

constexpr GroupId kOne{1};
constexpr GroupId kOther{2};

struct HostGate : testing::Test, WirePort, ClientsPort {
  void Send(Outgoing frame) override {
    Numbers& numbers = frames.emplace_back();
    for (const PeerMessage& one : frame.messages)
      numbers.push_back(std::get<TimeoutNow>(one.message).term.value());
  }
  void Answer(RequestId request, const Outcome& outcome) override {
    answered.push_back(request.value());
    outcomes.push_back(outcome);
  }

  void AddMessage(std::uint64_t number, PersistSeq after, GroupId group = kOne) {
    gate.Add(quorate::Send{NodeId(2), LinkSession(1), after, {group, TimeoutNow{Term(number)}}});
  }
  void AddReply(std::uint64_t number, PersistSeq after, OutcomeKind kind = OutcomeKind::kDone) {
    gate.Add(Reply{RequestId(number), after, {kind, Refusal::kNone, Index(7), Payload("result")}});
  }
  void AddWork(std::uint64_t number, PersistSeq after, GroupId group = kOne) {
    gate.Add(group, after, RowLoader::kNoLoad, Numbered(number));
  }
  void Sync(std::uint64_t upto) {
    gate.OnPersisted(PersistSeq(upto));
    gate.Release();
    gate.SendFrames();
  }

  ManualLoader loader;
  WorkQueue queue{&loader, Milliseconds(300)};
  DurabilityGate gate{*this, *this, queue};
  std::vector<Numbers> frames;
  Numbers answered;
  std::vector<Outcome> outcomes;
};

TEST_F(HostGate, EachEffectWaitsForItsOwnWriteAndNoLonger) {
  for (std::uint64_t write = 0; write < 3; ++write) {
    AddMessage(write, PersistSeq(write));
    AddReply(write, PersistSeq(write));
    AddWork(write, PersistSeq(write));
  }
  for (std::uint64_t write = 0; write < 3; ++write) {
    Sync(write);
    EXPECT_EQ(std::exchange(frames, {}), std::vector<Numbers>{Numbers{write}});
    EXPECT_EQ(std::exchange(answered, {}), Numbers{write});
    EXPECT_EQ(PopReady(queue), Numbers{write});
    EXPECT_EQ(gate.held_sends() + gate.held_replies() + gate.held_work(), 3 * (2 - write));
  }
  Sync(1);
  EXPECT_EQ(gate.durable(), PersistSeq(2));
}

TEST(HeldEffects, EachIsExaminedOncePerDurableWrite) {
  HeldEffects<int, int> held;
  int examined = 0;
  const auto release = [&](std::uint64_t durable) {
    held.Release(PersistSeq(durable), [&](int /*effect*/, auto& /*blocked*/) {
      ++examined;
      return durable == 2;
    });
  };
  for (int effect = 0; effect < 100; ++effect) {
    held.Add(effect);
    release(0);
  }
  EXPECT_EQ(std::exchange(examined, 0), 100);
  release(1);
  release(1);
  EXPECT_EQ(std::exchange(examined, 0), 100);
  release(2);
  EXPECT_TRUE(held.empty());
}

TEST_F(HostGate, ALaneStaysBlockedAcrossSteps) {
  AddWork(1, PersistSeq(1));
  AddMessage(1, PersistSeq(1));
  Sync(0);
  AddWork(2, PersistSeq());
  AddMessage(2, PersistSeq());
  Sync(0);
  EXPECT_EQ(gate.held_work() + gate.held_sends(), 4U);
  Sync(1);
  EXPECT_EQ(PopReady(queue), (Numbers{1, 2}));
  EXPECT_EQ(gate.held_sends(), 0U);
}

TEST_F(HostGate, HeldWorkDelaysOnlyItsGroup) {
  AddWork(1, PersistSeq(1));
  AddWork(2, PersistSeq());
  AddWork(3, PersistSeq(), kOther);
  Sync(0);
  EXPECT_EQ(PopReady(queue), Numbers{3});
  Sync(1);
  EXPECT_EQ(PopReady(queue), (Numbers{1, 2}));
}

TEST_F(HostGate, ReleasedWorkStillWaitsForItsLoad) {
  gate.Add(kOne, PersistSeq(1), 1, Numbered(1));
  Sync(1);
  EXPECT_EQ(queue.blocked(), 1u);
}

TEST_F(HostGate, AHeldMessageDelaysOnlyItsGroupAndEachWriteHasOneFrame) {
  AddMessage(1, PersistSeq(1));
  AddMessage(2, PersistSeq(1));
  AddMessage(3, PersistSeq());
  AddMessage(4, PersistSeq(), kOther);
  Sync(0);
  Sync(1);
  EXPECT_EQ(frames, (std::vector<Numbers>{{4}, {1, 2}, {3}}));
}

TEST_F(HostGate, ANewReplyDoesNotOvertakeOneThatHasJustBecomeDurable) {
  AddReply(1, PersistSeq(1));
  gate.OnPersisted(PersistSeq(1));
  AddReply(2, PersistSeq());
  gate.Release();
  EXPECT_EQ(answered, (Numbers{1, 2}));
}

TEST_F(HostGate, AnAbortRevealsNothingOfTheLostWrite) {
  AddMessage(1, PersistSeq(1));
  AddWork(1, PersistSeq(1));
  AddReply(1, PersistSeq(1));
  AddReply(2, PersistSeq(1), OutcomeKind::kNotApplied);
  gate.Abort();
  Sync(1);
  EXPECT_TRUE(frames.empty());
  EXPECT_FALSE(queue.HasWork());
  EXPECT_EQ(outcomes,
            (std::vector<Outcome>{{OutcomeKind::kUnknown, Refusal::kStopped, {}, {}},
                                  {OutcomeKind::kNotApplied, Refusal::kStopped, {}, {}}}));
}

}  // namespace
}  // namespace quorate::host::host_gate_test
