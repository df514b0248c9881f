// The checker of cluster time reports what no correct cluster does, and nothing else.
#include <gtest/gtest.h>

#include "sim/check/expiry.h"
#include "tests/engine/txn_testing.h"
#include "tests/sim/fresh_replica.h"

namespace quorate::sim::check_ttl_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};

class ClusterTimeCheck : public ::testing::Test {
 protected:
  // At true time `now_ms`, cluster time and the wall clock are ahead by so much.
  static ExpiryCheck::Reading At(std::int64_t now_ms, std::int64_t date_ms,
                                 std::int64_t wall_ms = 0) {
    return {Milliseconds(now_ms).ns,
            {Milliseconds(now_ms + wall_ms).ns},
            {Milliseconds(now_ms + date_ms).ns},
            true};
  }
  std::string found() const { return verdicts_.first().value_or(Violation{}).id; }

  // A read of a strong namespace that arrives at `now_ms` and is answered at once from log index `index`.
  void Read(RequestKind kind, std::int64_t now_ms, Index index, const ReplyRow& row = {}) {
    ClientRequest read;
    read.id = RequestId(++requests_);
    read.group = kDefaultNamespace;
    read.kind = kind;
    check_.OnRequest(kA, At(now_ms, 0), read);
    check_.OnEffects(kA, replica_, {RunQuery{{}, read.group, {}, {{read.id, {}}}}});
    KvReply reply;
    reply.rows = {row};
    Outcome done;
    done.kind = OutcomeKind::kDone;
    done.serial = index;
    done.result = Payload(EncodeReply(reply));
    check_.OnReply(kA, read.id, done, Milliseconds(now_ms).ns);
  }

  std::uint64_t requests_ = 0;
  Replica replica_ = FreshReplica({kA, kB});
  Verdicts verdicts_;
  ExpiryCheck check_{verdicts_, Milliseconds(500)};
};

TEST_F(ClusterTimeCheck, TimeMayNotFollowAWallClockAhead) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnClock(kA, At(10'000, 510, 60'000), Wakeup{});
  EXPECT_EQ(found(), "");
  check_.OnClock(kA, At(10'000, 511, 60'000), Wakeup{});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, TimeMayNotFallBehind) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnClock(kA, At(1'000, -400), Wakeup{});
  EXPECT_EQ(found(), "");
  check_.OnClock(kA, At(2'000, -800), Wakeup{});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, OnlyAColdStartMayTakeTheWallClock) {
  check_.OnClock(kA, At(0, 0), Wakeup{});
  check_.OnBoot(kA, 0);
  check_.OnClock(kA, At(1'000, 60'000, 60'000), Wakeup{});
  EXPECT_EQ(found(), "");
  const ClockNotice notice{{}, At(1'000, 60'000).date};
  check_.OnClock(kB, At(1'000, 0), FrameReceived{kA, LinkSession(1), {{kEveryGroup, notice}}});
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, ATtlMayNotStartFromAWrongEstimate) {
  ExpiryCheck::Reading estimate = At(100'000, -60'000, -60'000);
  estimate.verified = false;
  ClientRequest write;
  write.id = RequestId(1);
  write.payload = Payload(PutTxn("lock", "a", 70'000));
  check_.OnRequest(kA, estimate, write);
  check_.OnClock(kA, At(100'000, 0), Wakeup{});
  Outcome done;
  done.kind = OutcomeKind::kDone;
  check_.OnReply(kA, write.id, done, estimate.now_ns);
  EXPECT_EQ(found(), "EXP-4");
}

TEST_F(ClusterTimeCheck, AReadMayNotReturnAKeyThatIsOverdue) {
  const ReplyRow lock{"lock", {}, "a", 10'000};
  Read(RequestKind::kRead, 10'499, Index(1), lock);
  EXPECT_EQ(found(), "");
  Read(RequestKind::kRead, 10'500, Index(1), lock);
  EXPECT_EQ(found(), "EXP-5");
}

TEST_F(ClusterTimeCheck, AStaleReadMayNotGoBackBeforeAnExpiryThatItsNodeHasShown) {
  const Entry expire{Term(1), EntryKind::kExpire, {}};
  check_.OnEffects(kA, replica_, {Apply{kDefaultNamespace, {}, {}, Index(5), {expire}}});
  Read(RequestKind::kStaleRead, 1'000, Index(4));
  Read(RequestKind::kStaleRead, 2'000, Index(6));
  Read(RequestKind::kStaleRead, 3'000, Index(5));
  EXPECT_EQ(found(), "");
  Read(RequestKind::kStaleRead, 4'000, Index(4));
  EXPECT_EQ(found(), "EXP-6");
}

}  // namespace
}  // namespace quorate::sim::check_ttl_test
