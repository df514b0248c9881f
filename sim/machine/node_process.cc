#include "sim/machine/node_process.h"

#include <algorithm>
#include <utility>

#include "engine/base/match.h"
#include "sim/machine/background_reads.h"
#include "sim/machine/resp_adapter.h"
#include "sim/machine/tell_step.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kScrubStepNs = 1'000'000;
constexpr Dist kSoonAfter{DistKind::kLog, 10'000, 0, 30'000'000};

// Hands the frame's notices to the client port. true: it had nothing else.
bool TakeNotices(FrameReceived& frame, RespAdapter* resp) {
  if (resp == nullptr) return false;
  const std::size_t notices = std::erase_if(frame.messages, [&](const PeerMessage& message) {
    const auto* const notice = std::get_if<AdapterNotice>(&message.message);
    if (notice != nullptr) resp->OnNotice(frame.from, notice->bytes.bytes());
    return notice != nullptr;
  });
  return notices > 0 && frame.messages.empty();
}

// Runs `report` even if the process dies in `call`: the effects before its death took place, and the checkers need them.
void CallHost(const auto& call, const auto& report) {
  try {
    call();
  } catch (const ProcessDied& died) {
    if (!died.in_state_machine) report();
    throw;
  }
  report();
}

}  // namespace

NodeProcess::NodeProcess(Hardware& hardware, RecoveredNode node, MapStore map,
                         const Options& options, const LinkOptions& links)
    : hardware_(hardware),
      observer_(hardware, host_, node.recovered, options),
      log_(shared_, id_, hardware.boots, disk_, std::move(node.log), breaker_),
      map_(shared_, id_, hardware.boots, disk_, std::move(map), breaker_),
      links_(hardware.identity, Next(node.recovered.last_boot), links),
      adapter_(shared_, hardware.wire, id_, options),
      recorder_(shared_.steps ? std::make_unique<StepRecorder>(*shared_.steps, shared_.verdicts,
                                                               node.recovered, options)
                              : nullptr),
      host_(node.recovered, options,
            HostPorts{log_, map_, *this, requests_, recorder_.get(),
                      disk_.background_reads() ? &disk_.background_reads()->loader() : nullptr}) {
  adapter_.Attach(host_, map_.store());
  if (host_.loader() != nullptr) adapter_.service().SetLoader(*host_.loader());
  if (shared_.config.has_programs()) adapter_.OpenResp(links_, now());
}

void NodeProcess::Start() {
  host_.Start(now());
  AimCrashes();
  observer_.AfterStart();
  for (std::uint32_t peer = 1; peer <= shared_.nodes; ++peer)
    links_.AddPeer(now().mono, NodeId(peer), link_outputs_);
  FinishTurn();
}

void NodeProcess::Handle(const Input& input) {
  Step(input);
  FinishTurn();
}

void NodeProcess::Receive(Frame frame) {
  links_.OnFrame(now().mono, std::move(frame), link_outputs_);
  FinishTurn();
}

void NodeProcess::Disconnect(NodeId peer) {
  links_.Reset(now().mono, peer, link_outputs_);
  FinishTurn();
}

void NodeProcess::SetSpace(const DiskSpace& space) {
  if (std::exchange(space_, space) != space) Handle(space);
}

bool NodeProcess::OnEvent(const Event& event) {
  if (event.kind == EventKind::kService) return OnService(event);
  if (event.kind == EventKind::kWork) return OnWork();
  if (event.kind == EventKind::kWakeup) return OnWakeup(event);
  if (event.kind == EventKind::kLinkTimer) return OnLinkTimer(event);
  if (event.kind == EventKind::kScrub) return OnScrub();
  if (event.kind == EventKind::kSyncDone) {
    OnSyncDone(event);
  } else if (event.kind == EventKind::kFlushDone) {
    OnFlushDone(event);
  } else if (event.kind == EventKind::kLogRead) {
    Handle(log_.TakeRead(event.slot));
  } else {
    REQUIRE(event.kind == EventKind::kEndTurn);
    FinishTurn();
  }
  return true;
}

bool NodeProcess::OnService(const Event& event) {
  if (event.a != service_plans_ || host_.stopped()) return false;
  service_at_ = kNoTime;
  std::vector<ClientRequest> requests = adapter_.Iterate(now());
  if (RespAdapter* const resp = adapter_.resp()) {
    for (const auto& [group, target] : resp->TakeTransfers())
      Handle(TransferLeadership{group, target});
    if (host_.stopped()) return true;
  }
  // A read by the service may have met damage, which is work for the host.
  if (requests.empty() && host_.HasWork() && !is_work_scheduled_) {
    AfterTurn();
  } else if (requests.empty()) {
    ScheduleService();
  } else {
    for (const ClientRequest& request : requests) requests_.OnRequest(request);
    Handle(ClientRequests{std::move(requests)});
  }
  return true;
}

void NodeProcess::OnSyncDone(const Event& event) {
  std::optional<Input> result = log_.OnSyncDone(event.a);
  if (!result) return;
  if (const Persisted* persisted = std::get_if<Persisted>(&*result)) {
    shared_.Watch([&](Invariants& watch) { watch.OnDurable(id_, persisted->upto); });
  } else {
    shared_.Watch([&](Invariants& watch) { watch.OnDiskFailed(id_); });
  }
  Handle(*result);
}

void NodeProcess::OnFlushDone(const Event& event) {
  const PortRequest id(event.a);
  const std::optional<bool> ok = map_.OnFlushDone(id);
  if (!ok) return;
  TraceNode(shared_, id_, *ok ? "MapFlushed" : "MapFlushed failed");
  if (*ok) observer_.OnFlushDone();
  CallHost([&] { host_.OnMapFlushed(now(), id, *ok); }, [&] { AfterStep(host_.last_answer()); });
  FinishTurn();
}

bool NodeProcess::OnWork() {
  is_work_scheduled_ = false;
  if (disk_.stalled_until > shared_.now()) {
    is_work_scheduled_ = true;
    hardware_.Push(EventKind::kWork, disk_.EndOfStall());
    return false;
  }
  const bool is_backlogged = disk_.IsBacklogged();
  if (is_backlogged) {
    is_work_scheduled_ = true;
    hardware_.Push(EventKind::kWork, disk_.EndOfStall(StorePart::kMap));
  }
  if (is_backlogged != backlogged_since_.has_value()) {
    backlogged_since_ = is_backlogged ? std::optional(shared_.now()) : std::nullopt;
    Handle(StateBacklog{is_backlogged});
    return true;
  }
  if (!host_.HasWork()) return false;
  RunWork();
  return true;
}

void NodeProcess::RunWork() {
  CallHost([&] { host_.RunWork(now()); },
           [&] { AfterStep(host_.last_answer(), &StepObserver::AfterWorkStep); });
  observer_.AfterWork();
  if (disk_.FlushesItself() && !disk_.map.failed()) {
    shared_.injected.Add("disk.self_flush");
    if (disk_.SyncMap(disk_.map.written()).ok()) observer_.OnSelfFlush();
  }
  FinishTurn();
}

bool NodeProcess::OnWakeup(const Event& event) {
  if (event.at != wakeup_at_) return false;
  wakeup_at_ = kNoTime;
  if (host_.NextWakeup() > now().mono) {
    ScheduleTimers();
    return false;
  }
  shared_.edges.OnWakeup(id_, event.at);
  Handle(Wakeup{});
  return true;
}

bool NodeProcess::OnLinkTimer(const Event& event) {
  if (event.at != link_timer_at_) return false;
  link_timer_at_ = kNoTime;
  uplink_.Advance();
  if (links_.NextTimer() > now().mono) {
    ScheduleTimers();
    return false;
  }
  links_.OnTimer(now().mono, link_outputs_);
  FinishTurn();
  return true;
}

bool NodeProcess::OnScrub() {
  is_scrub_scheduled_ = false;
  if (host_.stopped() || log_.failed()) return false;
  const DiskDamage::Findings found = hardware_.disk_faults.damage().ScrubStep();
  if (found.in_log) Step(LogDamaged{});
  for (const MapSpace& space : found.in_states)
    host_.Handle(now(), StateDamaged{space.group, space.generation});
  FinishTurn();
  ScheduleScrub();
  return true;
}

void NodeProcess::Step(const Input& input) {
  if (shared_.trace.textual()) TraceNode(shared_, id_, TellInput(input));
  CallHost([&] { host_.Handle(now(), input); }, [&] { AfterStep(&input); });
}

void NodeProcess::AfterStep(const Input* input, Report report) {
  if (input == nullptr) return;
  TellLinksOfDisk();
  AimCrashes();
  adapter_.OnStep();
  (observer_.*report)(*input);
}

void NodeProcess::TellLinksOfDisk() {
  links_.SetDisk(host_.replica().synced_writes(), host_.replica().has_recorded_old_disk());
}

// A wrong order of writes shows in a crash after a log has lost entries.
void NodeProcess::AimCrashes() {
  for (const Effect& effect : host_.last_effects()) {
    const Persist* const persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    std::int64_t eighths = 0;
    for (const LogRecord& record : persist->records) {
      const auto* reset = std::get_if<ResetLog>(&record);
      if ((reset != nullptr && reset->start.entry.index > Index()) ||
          std::holds_alternative<TruncateSuffix>(record) ||
          std::holds_alternative<DropGroup>(record) ||
          std::holds_alternative<DeleteOrigin>(record)) {
        eighths = 8;
      } else if (std::holds_alternative<DropPrefix>(record)) {
        eighths = std::max<std::int64_t>(eighths, 1);  // compactions come by the dozen
      }
    }
    MaybeCrashSoon(eighths);
  }
}

void NodeProcess::MaybeCrashSoon(std::int64_t eighths) {
  const std::optional<std::uint32_t>& slot = shared_.aimed_crashes[shared_.EndpointOf(id_)];
  if (!slot || disk_.healed) return;
  const std::int64_t chance =
      shared_.config.process.aimed_crash_parts.At(NodeKey(id_)) * eighths / 8;
  if (chance == 0 || !hardware_.aimed_crash.Chance(chance)) return;
  shared_.queue.Push(shared_.now() + hardware_.aimed_crash.From(kSoonAfter),
                     {.slot = *slot, .kind = EventKind::kFault});
}

void NodeProcess::Send(Outgoing outgoing) {
  breaker_.Pass();
  if (outgoing.messages.empty()) return;
  const LinkSession session = outgoing.session;
  std::optional<BatchFrame> frame = links_.Pack(std::move(outgoing));
  if (!frame) return;  // its link is over
  shared_.Watch([&](Invariants& watch) { watch.OnBatchLeft(id_, *frame); });
  for (const PeerMessage& message : frame->messages) {
    if (const auto* chunk = std::get_if<SnapshotChunk>(&message.message)) {
      shared_.serial.OnChunk(id_, message.group, *chunk);
    }
  }
  if (shared_.config.network.bandwidth == 0) return hardware_.wire.Send(Frame(*std::move(frame)));
  uplink_.Send({frame->to, session, std::move(frame->messages)});
}

void NodeProcess::DrainLinks() {
  const Match handle{
      [this](const LinkUp& up) {
        if (!first_linked_at_) first_linked_at_ = now().mono;
        Step(up);
      },
      [this](const LinkDown& down) { Step(down); },
      [this](const OldDisk& old) {
        hardware_.disk_faults.OnOldDiskReported(old.peer);
        Step(old);
      },
      [this](FrameReceived& frame) {
        if (!TakeNotices(frame, adapter_.resp())) Step(Input(std::move(frame)));
      },
      [this](SayHello& hello) {
        breaker_.Pass();
        hardware_.wire.Send(Frame(hello.frame));
      },
      [this](const FrameRejected& frame) {
        TraceNode(shared_, id_,
                  "  frame of " + NodeName(frame.peer) + " rejected: " + NameOf(frame.reason));
      }};
  // A step adds no output: only frames and timers change links.
  for (LinkOutput& output : link_outputs_) std::visit(handle, output);
  link_outputs_.clear();
}

void NodeProcess::FinishTurn() {
  DrainLinks();
  const Replica& replica = host_.replica();
  links_.SetCluster(replica.cluster_version(), replica.cluster_id());
  if (std::optional<Lives> lives = links_.TakeLives(now().mono))
    hardware_.disk_faults.StoreLives(*std::move(lives));
  // A real node stops here. Beyond the fault model, the run continues to show the harm.
  if (links_.is_disk_outdated() || links_.is_displaced() || links_.later_boot() != BootNumber())
    shared_.edges.OnStopped(id_, /*failed=*/false, StopReason::kDataLoss);
  if (!is_linked_ && replica.MayLink()) {
    is_linked_ = true;
    links_.Enable(now().mono, link_outputs_);
    DrainLinks();
  }
  is_turn_open_ = !is_turn_open_ && hardware_.gather_ns != 0 && !breaker_.is_armed();
  if (is_turn_open_) {
    hardware_.Push(EventKind::kEndTurn, shared_.now() + hardware_.gather_ns);
  } else {
    host_.EndTurn();
  }
  if (breaker_.is_armed()) throw ProcessDied{.is_after_turn = true};
  AfterTurn();
}

void NodeProcess::AfterTurn() {
  if (host_.stopped()) return adapter_.ResetAll();
  hardware_.disk_faults.OnTurn(host_.replica());
  ScheduleWork();
  ScheduleTimers();
  ScheduleService();
}

void NodeProcess::ScheduleWork() {
  if (host_.HasWork() && !std::exchange(is_work_scheduled_, true))
    hardware_.Push(EventKind::kWork, disk_.WorkEnd());
}

void NodeProcess::ScheduleService() {
  if (host_.stopped()) return;
  std::int64_t due = adapter_.NextRead().value_or(kNoTime);
  if (SimBackgroundReads* const reads = disk_.background_reads()) {
    reads->Advance();
    due = std::min(due, reads->NextDue());
    ScheduleWork();  // a load that has finished may have released a write
  }
  due = std::min(due, DueOf(adapter_.NextWakeup()));
  if (adapter_.HasWork())
    due = std::min(due, shared_.now() + shared_.config.cluster.service.iteration_ns);
  if (due >= service_at_) return;
  service_at_ = due;
  hardware_.Push(EventKind::kService, due, ++service_plans_);
}

void NodeProcess::ScheduleScrub() {
  if (host_.stopped() || !hardware_.disk_faults.damage().is_scrubbing() ||
      std::exchange(is_scrub_scheduled_, true))
    return;
  hardware_.Push(EventKind::kScrub, disk_.EndOf(kScrubStepNs, StorePart::kLog));
}

void NodeProcess::ScheduleTimers() {
  if (host_.stopped()) return;
  const auto advance = [this](EventKind kind, std::int64_t& planned, std::int64_t due) {
    if (due < planned) hardware_.Push(kind, due);
    planned = std::min(planned, due);
  };
  advance(EventKind::kWakeup, wakeup_at_, DueOf(host_.NextWakeup()));
  const std::int64_t sent = std::max(uplink_.NextDue().value_or(kNoTime), shared_.now());
  advance(EventKind::kLinkTimer, link_timer_at_, std::min(DueOf(links_.NextTimer()), sent));
}

void NodeProcess::RestartTimers() {
  wakeup_at_ = link_timer_at_ = kNoTime;
  ScheduleTimers();
}

std::int64_t NodeProcess::DueOf(MonoTime time) const {
  return time == kNever ? kNoTime : hardware_.clock.Due(time, shared_.now());
}

}  // namespace quorate::sim
