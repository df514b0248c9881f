// engine/time/time_floor.h — the cluster time that this node has written to its disk.
//
// Model: a read in an eventual namespace hides expired keys by cluster time, which a node that restarts alone no longer
//   knows. So such a read rests on a write that names that time or a later one. Each write names a time a little
//   ahead, and the next is made before that runs out, so steady reads do not wait for the disk.
// Invariants: the written time never falls, and is at most `kTimeLease` ahead of cluster time.
#pragma once
#include <cstdint>

#include "engine/raft/outbox.h"
#include "engine/time/cluster_clock.h"

namespace quorate {

class TimeFloor {
 public:
  explicit TimeFloor(std::uint64_t recovered_ms)
      : latest_{recovered_ms, {}}, previous_{recovered_ms, {}} {}

  // A read hides keys by `time_ms`. Its reply waits for `promised_by`.
  void Cover(std::uint64_t time_ms, StepContext& context) {
    if (time_ms + kLeaseMs / 2 > latest_.time_ms) Write(context);
    promised_by_ = time_ms > previous_.time_ms ? latest_.write : previous_.write;
  }
  // Writes the time if the last write is a notice interval old.
  void Refresh(StepContext& context) {
    REQUIRE(context.clock.verified());
    if (context.clock.ReadTimeAt(context.now.mono) >= latest_.time_ms + kRefreshMs) Write(context);
  }
  PersistSeq promised_by() const { return promised_by_; }

 private:
  static constexpr std::uint64_t kLeaseMs = kTimeLease.ns / 1'000'000;
  static constexpr std::uint64_t kRefreshMs = ClusterClock::kNoticeEvery.ns / 1'000'000 - kLeaseMs;

  struct Written {
    std::uint64_t time_ms = 0;
    PersistSeq write;
  };

  void Write(StepContext& context) {
    const std::uint64_t time_ms = context.clock.LeaseEndAt(context.now.mono);
    if (time_ms <= latest_.time_ms) return;
    previous_ = latest_;
    latest_ = {time_ms, context.out.Record(SetTimeFloor{time_ms})};
  }

  Written latest_;
  Written previous_;
  PersistSeq promised_by_;
};

}  // namespace quorate
