// engine/time/cluster_clock.h — cluster time: the timeline on which keys expire and eventual writes are ordered.
//
// Model: cluster time runs on the monotonic clocks, so a step of any number of wall clocks does not move it. Nodes
//   send it to each other, and each takes the latest value that it hears: a delayed message is only a lower bound.
//   A node is *verified* once it has the cluster's time. Wall clocks have two roles:
//     * cold start: when no reachable node is verified, cluster time starts at the median wall clock of a majority;
//     * slew: while the median is within `kMaxSlewed`, cluster time runs 0.1 % faster or slower to approach it.
//   Cluster time never goes back, even if it is wrong. The catalogue holds its offset from the calendar instead, and
//   all wall clocks here have that offset added.
// Lag: a node that gets its time from a distant peer is behind by the message delay. It estimates that lag and adds it to
//   its HLC timestamps only. An estimate can be too high, so it expires no key and is never passed on.
// Floor: a time that the cluster is known to have reached, from the node's disk or from a log. No time is reported
//   below it. A floor may be up to `kTimeLease` in the future (time_floor.h).
// Invariants: once verified, `DateAt` never falls. `ReadTimeAt` never falls.
// Requires: wall clocks within 146 years of 1970. Monotonic clocks are trusted, apart from their drift.
// Source: Lamport, Time, Clocks, and the Ordering of Events in a Distributed System (1978), rule IR2'.
#pragma once
#include <cstdint>
#include <optional>

#include <map>
#include "engine/base/time.h"
#include "engine/eventual/message.h"
#include "engine/raft/configuration.h"

namespace quorate {

inline constexpr Duration kTimeLease = Milliseconds(100);

class ClusterClock {
 public:
  static constexpr Duration kNoticeEvery = Seconds(1);
  static constexpr Duration kMaxSkew = Seconds(1);     // of a wall clock; beyond it: an alarm
  static constexpr Duration kMaxSlewed = Seconds(10);  // larger errors are left to the operator

  // A cold start waits at most `max_start_wait` for missing members, unless the wall clocks are over `kMaxSkew` apart.
  ClusterClock(NodeId self, Duration max_start_wait)
      : self_(self), max_start_wait_(max_start_wait) {}

  // Once, before anything else.
  void Start(MonoTime now);
  // The cluster has reached this time, or will within `kTimeLease`.
  void RaiseFloor(std::uint64_t floor_ms, MonoTime now);
  // Cluster time minus calendar time.
  void SetCalendarOffset(Duration offset, MonoTime now);
  // `delay`: of messages from that peer, if it is known.
  void Observe(NodeId peer, const ClockNotice& notice, Now now, std::optional<Duration> delay = {});
  // Starts cluster time if that is due, and sets the slew. Returns whether a notice is to be sent to every peer.
  bool Update(const NodeSet& members, Now now);
  MonoTime NextWakeup() const { return update_at_; }

  ClockNotice NoticeAt(Now now) const;
  // Cluster time. Before the node is verified it is an estimate from its own wall clock.
  WallTime DateAt(Now now) const;
  // A time that has certainly come, to hide expired keys by; 0: none is known.
  std::uint64_t ReadTimeAt(MonoTime now) const;
  // The latest time that a floor written now may name.
  std::uint64_t LeaseEndAt(MonoTime now) const;
  // How far cluster time here is probably behind that of the peers. The last estimate outlasts a partition.
  Duration lag() const { return lag_; }
  bool verified() const { return verified_; }
  // Not verified, but a majority is reachable, so it will be within seconds.
  bool starts_soon() const { return !verified_ && majority_since_ != kNever; }
  MonoTime started_at() const { return started_at_; }

  // Wall clock minus cluster time: of this node, of a peer as last heard, and of the median as last computed.
  Duration OwnError(Now now) const { return {OwnWall(now).ns - DateAt(now).ns}; }
  std::optional<Duration> ErrorOf(NodeId peer, Now now) const;
  std::optional<Duration> MedianError(Now now) const;
  bool IsSkewed(Now now) const;

 private:
  struct Sample {
    MonoTime at;
    Duration offset;  // of the peer's wall clock from this node's monotonic clock
    std::optional<Duration> agreed = {};  // likewise, of its cluster time on arrival
    std::optional<Duration> delay = {};
  };

  WallTime OwnWall(Now now) const { return {now.wall.ns + calendar_offset_.ns}; }
  WallTime RunningAt(MonoTime now) const;
  void AdvanceTo(WallTime time, MonoTime now);
  void Verify(WallTime time, MonoTime now);
  void CompareWallClocks(const NodeSet& members, Now now);
  void EstimateLag(MonoTime now);

  NodeId self_;
  Duration max_start_wait_;
  MonoTime started_at_;
  bool verified_ = false;
  std::uint64_t floor_ms_ = 0;
  MonoTime anchor_at_;
  WallTime anchor_;  // cluster time then; a lower bound of it while unverified
  int slew_ = 0;     // -1, 0 or 1
  Duration calendar_offset_;
  Duration lag_;
  std::map<NodeId, Sample> samples_;
  std::optional<Duration> median_;  // as Sample::offset; nullopt: no majority was heard lately
  MonoTime majority_since_ = kNever;
  MonoTime notice_at_;
  MonoTime update_at_;
};

}  // namespace quorate
