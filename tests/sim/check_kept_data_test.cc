// The checks of the weaker promise, beside a replica that has committed entry 1 of term 1.
#include <gtest/gtest.h>

#include <string>

#include "sim/check/kept_data.h"
#include "tests/engine/replica_fixture.h"

namespace quorate::sim::check_kept_data_test {
namespace {

constexpr GroupId kGroup = ReplicaFixture::kGroup;

class KeptData : public ::testing::Test {
 protected:
  KeptData() {
    Step(From(2, node_.Append(Term(1), At(0, 0), {Term(1)}, Index(1))));
    node_.Persist();
  }

  Input From(std::uint32_t peer, Message message) const {
    return FrameReceived{NodeId(peer), node_.session(), {{kGroup, std::move(message)}}};
  }
  Effects Step(const Input& input) {
    Effects effects = node_.Step(input);
    check_.OnStep(node_.replica(), input);
    return effects;
  }
  Input Contradiction() { return From(3, node_.Append(Term(2), At(0, 0), {Term(2)})); }
  std::string Found() const { return verdicts_.first().value_or(Violation()).id; }

  ReplicaFixture node_;
  Verdicts verdicts_;
  KeptDataCheck check_{verdicts_};
};

TEST_F(KeptData, AReplicaThatRefusesTheLeaderPasses) {
  Step(Contradiction());
  EXPECT_GT(verdicts_.counts().of(Check::kContradictionIsReported), 0U);
  EXPECT_EQ(Found(), "");
}

TEST_F(KeptData, AReplicaThatGoesOnFollowingIsFound) {
  Step(From(3, node_.Append(Term(2), At(1, 1), {})));
  check_.OnStep(node_.replica(), Contradiction());
  EXPECT_EQ(Found(), "KEEP-4");
}

// No simulated operator clears a contradiction, so the check does not excuse this snapshot.
TEST_F(KeptData, ASnapshotOverContradictedDataIsFound) {
  Step(Contradiction());
  Step(ClearContradictions{});
  const Effects effects =
      Step(From(2, SnapshotChunk{.term = Term(3),
                                 .name = {At(9, 2), Generation(1), BootNumber(1)},
                                 .number = 0,
                                 .last = true,
                                 .rows = Payload("r"),
                                 .configuration_index = {},
                                 .configuration = node_.Group().configuration()}));
  const InstallChunk install = ReplicaFixture::All<InstallChunk>(effects).at(0);
  const FlushMap flush =
      ReplicaFixture::All<FlushMap>(Step(ChunkInstalled{install.id, kGroup, 0, true})).at(0);
  EXPECT_EQ(Found(), "");
  Step(MapFlushed{flush.id, {}, true});
  EXPECT_EQ(Found(), "KEEP-2");
}

}  // namespace
}  // namespace quorate::sim::check_kept_data_test
