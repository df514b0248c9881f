// node/monitor/monitor.h — watches every step of the engine, for metrics and log events. It changes nothing.
//
// Threads: one.
#pragma once
#include "engine/ports.h"
#include "node/group_watch.h"
#include "node/monitor/late_events.h"
#include "node/monitor/loop_watch.h"
#include "node/monitor/request_watch.h"
#include "node/monitor/switch_log.h"
#include "node/monitor/transfer_watch.h"
#include "node/replica_health.h"
#include "node/settings.h"

namespace quorate {

class Monitor final : public StepWatch {
 public:
  // `journal` must outlive the monitor.
  Monitor(const Settings& settings, Journal& journal);

  void OnStart(Now now) override;
  void OnInput(Now now, const Input& input) override;
  void OnStepped(const Replica& replica) override;

  // Around each event-loop iteration. The loop asked to be woken at `due` at the latest.
  void BeginIteration(MonoTime due, MonoTime now) { loop_.Begin(due, now); }
  void EndIteration(const Replica& replica, MonoTime now);

  const GroupWatch& groups() const { return groups_; }
  const SwitchLog& switches() const { return switches_; }
  const TransferWatch& transfers() const { return transfers_; }
  const RequestWatch& requests() const { return requests_; }
  const LoopWatch& loop() const { return loop_; }
  const Histogram& log_syncs() const { return log_syncs_; }
  WallTime started_at() const { return started_at_; }
  // Of the log entries that were handed to the state machines.
  std::uint64_t applied_bytes() const { return applied_bytes_; }

 private:
  void Look(const Replica& replica, const Raft& raft);

  Journal& journal_;
  MonoTime now_;                    // of the step
  bool affects_all_groups_ = true;  // the step
  MonoTime sweep_at_;
  GroupWatch groups_;
  HealthLog health_log_;
  SwitchLog switches_;
  LateEvents late_events_;
  TransferWatch transfers_;
  RequestWatch requests_;
  LoopWatch loop_;
  Histogram log_syncs_;
  WallTime started_at_;
  std::uint64_t applied_bytes_ = 0;
};

}  // namespace quorate
