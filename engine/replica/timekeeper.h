// engine/replica/timekeeper.h — keeps the node's cluster clock in step with its peers, its disk and the catalogue.
//
// Model: once a second the node sends every peer a notice of its clock (engine/time/cluster_clock.h). A notice of the
//   highest cluster version that it supports follows, until the cluster has reached that version. So
//   does a notice of its disk.
// Invariants: nothing is sent until the catalogue is replayed, because it holds the calendar offset and the version.
#pragma once
#include <cstdint>

#include "engine/replica/era_table.h"
#include "engine/time/cluster_clock.h"
#include "engine/time/link_delays.h"
#include "engine/time/time_floor.h"

namespace quorate {

class Timekeeper {
 public:
  Timekeeper(const Recovered& recovered, const Options& options);

  void Start(MonoTime now);
  void FollowCalendar(const Catalogue& catalogue, MonoTime now);
  // A log shows that the cluster has reached this time.
  void RaiseFloor(std::uint64_t time_ms, MonoTime now) { clock_.RaiseFloor(time_ms, now); }
  void OnNotice(ReplicaContext& context, NodeId from, const ClockNotice& notice);
  void SendNotices(ReplicaContext& context, NodeId to) const;
  // Updates the clock and sends the notices, if that is due. Returns whether requests that wait for cluster time must
  // be checked again, which is so for the last time when the clock has become verified.
  bool Update(ReplicaContext& context, const EraTable& eras);
  // Writes the time to disk, if the last such write is old.
  void RefreshFloor(ReplicaContext& context);
  MonoTime NextWakeup(const GroupSet& groups) const;

  // The command that makes the median wall clock the calendar, and moves cluster time past every HLC timestamp here.
  SetCalendar CalendarFromWallClock(const EraTable& eras, Now now) const;
  const ClusterClock& clock() const { return clock_; }
  TimeFloor& floor() { return floor_; }

 private:
  ClockNotice NoticeFor(const ReplicaContext& context, NodeId to) const;

  ClusterClock clock_;
  LinkDelays delays_;
  TimeFloor floor_;
  std::uint64_t recovered_floor_ms_ = 0;
  bool reported_verified_ = false;  // by `Update`
};

}  // namespace quorate
