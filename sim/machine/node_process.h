// sim/machine/node_process.h — one boot of a node: the real host, service and peer links on a simulated event loop.
//
// Model: each event is one turn: its inputs, then the end of the turn, at once or after `Hardware::gather_ns`.
// Invariants: no effect after the port call at which the process dies takes place.
// Violations: LIVE-5 a node asks for endless wakeups at one instant.
// Errors: whatever runs a turn throws ProcessDied if the breaker is armed. The caller then destroys the process.
#pragma once
#include <limits>
#include <memory>
#include <optional>

#include "net/peer/link_table.h"
#include "sim/cases/step_recorder.h"
#include "sim/machine/adapter.h"
#include "sim/machine/request_observer.h"
#include "sim/network/uplink.h"

namespace quorate::sim {

class NodeProcess final : private WirePort {
 public:
  NodeProcess(Hardware& hardware, RecoveredNode node, MapStore map, const Options& options,
              const LinkOptions& links);
  ~NodeProcess() override { adapter_.Detach(); }

  // These run a turn.
  void Start();
  void Handle(const Input& input);
  void Receive(Frame frame);
  void Disconnect(NodeId peer);
  void SetSpace(const DiskSpace& space);
  // An event that this process has queued. Returns whether it had an effect.
  bool OnEvent(const Event& event);

  void ScheduleService();
  void ScheduleScrub();
  // After a pause, which drops the events of timers.
  void RestartTimers();
  // With this share of the probability `process.aimed_crash`.
  void MaybeCrashSoon(std::int64_t eighths);

  const Host& host() const { return host_; }
  const LinkTable& links() const { return links_; }
  const SimLog& log() const { return log_; }
  Adapter& adapter() { return adapter_; }
  Breaker& breaker() { return breaker_; }
  RequestObserver& requests() { return requests_; }
  bool is_linked() const { return is_linked_; }
  std::optional<MonoTime> first_linked_at() const { return first_linked_at_; }
  std::optional<std::int64_t> backlogged_since() const { return backlogged_since_; }

 private:
  using Report = void (StepObserver::*)(const Input&);
  static constexpr std::int64_t kNoTime = std::numeric_limits<std::int64_t>::max();

  void Send(Outgoing outgoing) override;
  void Step(const Input& input);
  // `input` nullptr: the host has made no step.
  void AfterStep(const Input* input, Report report = &StepObserver::AfterStep);
  void TellLinksOfDisk();
  void AimCrashes();
  void DrainLinks();
  void FinishTurn();
  void AfterTurn();
  void ScheduleWork();
  void ScheduleTimers();
  void OnSyncDone(const Event& event);
  void OnFlushDone(const Event& event);
  bool OnWakeup(const Event& event);
  bool OnLinkTimer(const Event& event);
  bool OnWork();
  bool OnScrub();
  bool OnService(const Event& event);
  void RunWork();
  std::int64_t DueOf(MonoTime time) const;
  Now now() const { return hardware_.now(); }

  Hardware& hardware_;
  Shared& shared_ = hardware_.shared;
  SimDisk& disk_ = hardware_.disk;
  const NodeId id_ = hardware_.identity.node;
  Breaker breaker_;
  StepObserver observer_;
  SimLog log_;
  SimMap map_;
  LinkTable links_;
  Uplink uplink_{shared_, hardware_.wire, id_, links_};
  Adapter adapter_;
  RequestObserver requests_{shared_, id_, observer_, adapter_.service(), breaker_};
  std::unique_ptr<StepRecorder> recorder_;  // nullptr: this run is not recorded
  Host host_;

  LinkOutputs link_outputs_;
  bool is_linked_ = false;  // the boot record is durable, so links are enabled
  std::optional<MonoTime> first_linked_at_;
  DiskSpace space_;
  std::optional<std::int64_t> backlogged_since_;
  bool is_turn_open_ = false;
  bool is_work_scheduled_ = false;
  bool is_scrub_scheduled_ = false;
  std::int64_t wakeup_at_ = kNoTime;
  std::int64_t link_timer_at_ = kNoTime;
  std::int64_t service_at_ = kNoTime;
  std::uint64_t service_plans_ = 0;  // only the event of the last one counts
};

}  // namespace quorate::sim
