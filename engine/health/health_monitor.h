// engine/health/health_monitor.h — whether a node is ready for clients, and which alarms it raises.
//
// Model: it watches every step of a replica and changes nothing. The host owns it, so the simulator checks the same
//   alarms that an operator sees.
// Time: it has no timer. A node steps at least once a second, so an alarm is late by at most that.
// Source: docs/operate/monitoring.md.
#pragma once
#include <optional>
#include <vector>

#include "engine/health/catch_up.h"
#include "engine/replica.h"

namespace quorate {

ReplicaHealth HealthOf(const Replica& replica, const Raft& raft);
LateSummary SummarizeLate(const Replica& replica, GroupId group);
// How far the HLC of an eventual namespace is ahead of cluster time; nullopt: not so far that writes are refused.
std::optional<Duration> TimestampLead(const Replica& replica, GroupId group, Now now);
// Whether an eventual namespace refuses this node's writes until the logs of its earlier boots are sealed.
bool HasTooManyRestarts(const Replica& replica, GroupId group);

// What is wrong with the state store, apart from damage.
struct StoreHealth {
  std::map<GroupId, MonoTime> unreadable_since = {};
  std::string read_error = {};        // empty: none, as far as the store itself knows
  std::string compaction_error = {};  // likewise
};

class HealthMonitor {
 public:
  // After this long without a leader, or without progress, a replica raises an alarm.
  static Duration AlarmAfter(const Options& options) { return options.election_timeout_max * 8; }

  void OnStart(MonoTime now) { now_ = now; }
  // Before and after each step.
  void OnInput(const Input& input, MonoTime now);
  void OnStepped(const Replica& replica);
  // At the end of each event-loop iteration.
  void Update(const Replica& replica);
  StoreHealth& store() { return store_; }
  const StoreHealth& store() const { return store_; }

  // Why the node as a whole is not ready; nullptr: no reason.
  static const char* WhyNodeNotReady(const Replica& replica, MonoTime now);
  // Why this node's replica of the group is not ready; nullptr: it is. The catalogue and eventual namespaces stay ready
  // without a leader, because they still serve.
  const char* WhyNotReady(const Replica& replica, GroupId group, MonoTime now) const;
  // The same for clients of eventual namespaces, which need no quorum and accept a lag. A strong namespace gives no reason.
  const char* WhyNotReadyForEventual(const Replica& replica, GroupId group, Now now) const;
  // Whether the replica has lacked something for `AlarmAfter` without gaining anything, although it has a leader.
  bool IsStalled(const Replica& replica, const Raft& raft, MonoTime now) const;
  // Whether the replica has had no leader that works for `AlarmAfter`.
  bool IsLeaderless(const Replica& replica, const Raft& raft, MonoTime now) const;
  // Every alarm of the table in alarms.cc, active or not.
  std::vector<Alarm> Alarms(const Replica& replica, Now now,
                            const ProcessFacts& process = {}) const;

  const CatchUp& catch_up() const { return catch_up_; }

 private:
  CatchUp catch_up_;
  StoreHealth store_;
  MonoTime now_;  // of the last step
  MonoTime sweep_at_;
  bool has_link_changed_ = true;  // in the last step
};

}  // namespace quorate
