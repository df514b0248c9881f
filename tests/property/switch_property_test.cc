// Mode switches and fallback under load and faults: no acknowledged write is lost, and no client goes back in time.
#include "tests/property/driver.h"

namespace quorate::property::switch_property_test {
namespace {

TEST(Switches, LoseNothingAndShowNobodyLess) {
  Check({"txn.strong", "txn.eventual", "applied.switch_to_eventual", "applied.switch_to_strong",
         "applied.switch_without_member", "late.applied", "mode.given_up", "crash.during_switch",
         "client.token_of_another_era", "client.stale_read_of_another", "members.added",
         "members.removed"},
        [] {
          const Shape shape = *AnyShape(1, 4);
          Driver driver(shape, Mode::kEventual);
          const Mix mix = kRequests + kSteps + kPartitions + kCrashes + kSwitches +
                          Mix{{Kind::kGet, 10}, {Kind::kSwitchWithout, 2}};
          driver.Play(shape.seed % 2 == 0 ? mix + kMembers : mix, 150);
          driver.Heal();
          driver.CheckOrder(Driver::Order::kPerClient);
        });
}

TEST(Fallback, LosesNoAcknowledgedWrite) {
  Check({"txn.strong", "txn.fallback", "late.applied", "fallback.overlay_rebuilt"}, [] {
    Driver driver(*AnyShape(2, 3), Mode::kStrong);
    driver.Play({.kind = Kind::kAllowFallback, .amount = 1});
    driver.Play({.kind = Kind::kRun, .amount = 100});
    const Mix rare = {{Kind::kSwitch, 1}, {Kind::kReplaceMember, 1}};
    driver.Play(kRequests + kSteps + kPartitions + kCrashes + kFallback + rare);
    driver.Heal();
    driver.CheckOrder(Driver::Order::kPerClient);
  });
}

// docs/simulate/property-tests.md shows this test.
TEST(Switches, AKeyDeletedInAPartitionStaysDeleted) {
  Check({"applied.switch_without_member", "absentee.outside_the_cut"}, [] {
    const NodeId absent(3);
    Driver driver(*AnyShape(3, 3), Mode::kEventual);
    RC_ASSERT(driver.Write(NodeId(1), PutOp{"doomed", "value"}, kAllCopies));

    driver.Play({.kind = Kind::kIsolate, .node = absent});
    const NodeId deleter(*rc::gen::element(1U, 2U, 3U));  // on either side of the partition
    if (*rc::gen::arbitrary<bool>()) RC_ASSERT(driver.Write(deleter, PutOp{"doomed", "newer"}));
    RC_ASSERT(driver.Write(deleter, DeleteOp{"doomed"}));
    driver.Play(kRequests + kSteps + Mix{{Kind::kRestart, 3}}, 30);
    driver.Switch(Mode::kStrong, {absent});

    driver.Play(kRequests + kSteps + kPartitions + kCrashes + kSwitches, 30);
    driver.Heal();
    RC_ASSERT(!driver.rows().contains("doomed"));
  });
}

}  // namespace
}  // namespace quorate::property::switch_property_test
