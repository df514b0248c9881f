// A strong namespace stays linearizable under any schedule of faults and member changes, and recovers afterwards.
#include "tests/property/driver.h"

namespace quorate::property::raft_schedule_property_test {
namespace {

TEST(RaftSchedule, KeepsItsPromisesAndRecovers) {
  Check({"txn.strong", "txn.compare_held", "txn.else_branch", "expiry.by_the_log",
         "kv.retry_answered", "log.suffix_overwritten", "members.added", "members.removed"},
        [] {
          const Shape shape = *AnyShape(1, 5);
          // A quarter of the schedules begin before the first election.
          Driver driver(shape, shape.seed % 4 == 0 ? std::nullopt : std::optional(Mode::kStrong));
          const Mix faults = kPartitions + kCrashes + Mix{{Kind::kTransfer, 2}};
          const Mix mix = kRequests + kSteps + kSteps + faults;
          driver.Play(shape.seed % 2 == 0 ? mix : mix + kMembers, 200);
          driver.Heal();
          driver.CheckOrder(Driver::Order::kLinearizable);
          RC_ASSERT(driver.Write(driver.members().front(), PutOp{"last", "word"}));
        });
}

}  // namespace
}  // namespace quorate::property::raft_schedule_property_test
