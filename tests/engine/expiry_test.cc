// Rows come to their end over real hosts, without anybody asking for it: in strong and eventual namespaces, and while one
// becomes the other.
#include <gtest/gtest.h>

#include "engine/mode/switch.h"
#include "tests/cluster/cluster.h"

namespace quorate::expiry_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};
constexpr GroupId kSpace = kDefaultNamespace;

class Expiry : public testing::Test {
 protected:
  Expiry() { cluster.Run(Seconds(2)); }

  static Options Quick() {
    Options options = Cluster::TestOptions();
    options.era.collect_every = Milliseconds(500);
    return options;
  }
  Outcome Do(NodeId node, RequestKind kind, std::string payload) {
    const RequestId id = cluster.Ask(node, kind, kSpace, std::move(payload));
    cluster.Run(Milliseconds(200));
    const Cluster::Answer* answer = cluster.AnswerTo(id);
    return answer == nullptr ? Outcome{} : answer->outcome;
  }
  std::uint64_t After(std::uint64_t ms) const {
    return static_cast<std::uint64_t>(cluster.now().wall.ns / 1'000'000) + ms;
  }
  void PutFor(NodeId node, std::uint64_t ms) {
    const std::string command = PutTxn("k", "v", After(ms));
    EXPECT_EQ(Do(node, RequestKind::kWrite, command).kind, OutcomeKind::kDone);
  }
  std::optional<std::string> ValueAt(NodeId node) {
    const Outcome outcome = Do(node, RequestKind::kRead, GetTxn("k"));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone) << NameOf(outcome.refusal);
    if (outcome.kind != OutcomeKind::kDone) return "no answer";
    return ValueIn(outcome.result);
  }
  void SwitchTo(Mode mode) {
    const std::uint32_t epoch = cluster.host(kA)->replica().group(kSpace)->mode().epoch;
    Do(kA, RequestKind::kSwitchMode, Encode(SwitchMode{mode, epoch}));
    cluster.Run(Seconds(1));
    ASSERT_EQ(cluster.host(kA)->replica().group(kSpace)->mode().mode, mode);
  }
  // Of the rows that stand in the node's map, be they over or not; 0: none has one.
  std::uint64_t NextExpiryAt(NodeId node) {
    return cluster.host(node)->machine(kSpace)->next_expiry_ms();
  }

  Cluster cluster{3, Quick()};
};

TEST_F(Expiry, AStrongNamespaceEndsItsRowsByItself) {
  PutFor(kA, 1000);
  EXPECT_EQ(ValueAt(kB), "v");
  const Revision before = cluster.host(kA)->machine(kSpace)->revision();
  cluster.Run(Seconds(2));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(NextExpiryAt(node), 0u);
    EXPECT_EQ(cluster.host(node)->machine(kSpace)->revision(), Next(before));
  }
  EXPECT_EQ(ValueAt(kC), std::nullopt);
}

TEST_F(Expiry, TheNextLeaderGoesOnWithIt) {
  PutFor(kA, 1500);
  for (const NodeId node : {kA, kB, kC}) {
    if (!cluster.host(node)->replica().group(kSpace)->leads()) continue;
    cluster.Isolate(node);
    break;
  }
  cluster.Run(Seconds(4));
  cluster.Heal();
  cluster.Run(Seconds(1));
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(NextExpiryAt(node), 0u);
}

TEST_F(Expiry, AnEventualNamespaceLeavesThemOutAndLetsGoOfThemWhenAllAreThere) {
  SwitchTo(Mode::kEventual);
  PutFor(kA, 1000);
  EXPECT_EQ(ValueAt(kB), "v");
  cluster.Isolate(kC);
  cluster.Run(Seconds(3));
  EXPECT_EQ(ValueAt(kB), std::nullopt);
  EXPECT_EQ(cluster.host(kB)->machine(kSpace)->size(), Size());
  EXPECT_EQ(cluster.host(kB)->machine(kSpace)->meta().row_count, 1u)
      << "an older write of C may still come";
  cluster.Heal();
  cluster.Run(Seconds(4));
  for (const NodeId node : {kA, kB, kC})
    EXPECT_EQ(cluster.host(node)->machine(kSpace)->meta().row_count, 0u);
}

TEST_F(Expiry, WhatWasLeftOutIsNotThereWhenTheNamespaceIsStrong) {
  SwitchTo(Mode::kEventual);
  PutFor(kA, 500);
  cluster.Run(Milliseconds(400));
  EXPECT_EQ(ValueAt(kB), std::nullopt);
  SwitchTo(Mode::kStrong);
  EXPECT_EQ(ValueAt(kC), std::nullopt);
  cluster.Run(Seconds(1));
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(NextExpiryAt(node), 0u);
}

TEST_F(Expiry, ARestartedNodeKnowsWhatIsToEnd) {
  PutFor(kA, 2000);
  for (const NodeId node : {kA, kB, kC}) cluster.Restart(node);
  cluster.Run(Seconds(4));
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(NextExpiryAt(node), 0u);
}

}  // namespace
}  // namespace quorate::expiry_test
