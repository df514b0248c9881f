#include "sim/machine/machine.h"

#include <algorithm>
#include <utility>

#include "sim/machine/boot_options.h"
#include "sim/machine/foreign_hello.h"
#include "sim/machine/node_process.h"
#include "sim/machine/resumed_node.h"

namespace quorate::sim {

ScriptedNode SettingsOfNode(const RunConfig& config, std::uint64_t seed, NodeId id) {
  if (config.script) return config.script->nodes[id.value() - 1];
  ScriptedNode node;
  node.wall_offset_ns = config.clocks.wall_offset_ns.At(NodeKey(id));
  node.drift_ppm = config.clocks.drift_ppm.At(NodeKey(id));
  node.mono_drift_ppm = config.clocks.mono_drift_ppm.At(NodeKey(id));
  // One node in three gathers the inputs of 50 µs into one turn, as a busy loop does.
  node.gather_ns = Choice(seed, "process.gathers", NodeKey(id)).Below(3) == 0 ? 50'000 : 0;
  return node;
}

Machine::Machine(Shared& shared, Wire& wire, Landmarks& landmarks, NodeId id)
    : shared_(shared),
      id_(id),
      hardware_{shared, wire, landmarks,
                Identity{.cluster = Mix(shared.config.cluster.options.seed, NameKey("cluster")),
                         .node = id,
                         .incarnation = Incarnation(1)}} {
  shared.fault_model.AddNode(
      id, {[this] { return disk_faults().ReadDisk(replica()); }, [this] { SyncWatermarks(); }});
  const BudgetConfig& budget = shared.config.budget;
  const ScriptedNode node = SettingsOfNode(shared.config, shared.seed.value, id);
  clock() =
      SimClock(node.wall_offset_ns, node.mono_drift_ppm, node.drift_ppm,
               budget.enforce_clock_bound ? ClockBudget(budget.clock_bound_ns) : ClockBudget(),
               shared.config.programs.epoch_ms);
  hardware_.gather_ns = node.gather_ns;
}

Machine::~Machine() = default;

template <class Call>
void Machine::Run(const Call& call) {
  if (!running() || paused_) return;
  try {
    call();
  } catch (const ProcessDied& died) {
    if (!died.is_after_turn) shared_.injected.Add("process.crash_mid_turn");
    return FinishCrash();
  }
  if (!serving() && !std::exchange(has_stopped_, true)) OnStopped();
}

void Machine::Format(const Configuration& members) {
  const absl::Status status = members == Configuration{}
                                  ? BootstrapNewcomer(disk().log, hardware_.identity)
                                  : Bootstrap(disk().log, hardware_.identity, members);
  shared_.edges.OnStoreOpened(id_, /*spoiled=*/false, status);
}

struct Machine::Stores {
  MapStore map;
  RecoveredNode node;
};

std::optional<Machine::Stores> Machine::Recover() {
  absl::StatusOr<MapStore> map = MapStore::Open(disk().map_backend(), hardware_.identity);
  if (!disk_faults().OnOpened(map.status())) return std::nullopt;
  absl::StatusOr<RecoveredNode> node = RecoverNode(disk().log_backend(), *map, hardware_.identity,
                                                   shared_.config.cluster.options.kv);
  if (!disk_faults().OnRecovered(node)) return std::nullopt;
  return Stores{*std::move(map), *std::move(node)};
}

void Machine::Boot() {
  if (running() || damaged()) return;
  stays_down_ = has_stopped_ = false;
  resumed_.reset();
  // A real node tries again until its stores can be read.
  if (disk().FailsReads({})) return hardware_.Push(EventKind::kRestart, disk().ReadsFailUntil());
  if (++hardware_.boots > 1) disk().MaybeCorruptAtRest();
  const auto open = [&] {
    return disk_faults().OnOpened(disk().Open()) ? Recover() : std::nullopt;
  };
  std::optional<Stores> stores = open();
  if (stores && disk_faults().MaybeCrashInRecovery(boots())) {
    const std::optional<Stores> again = damaged() ? std::nullopt : open();
    if (!again) return;
    shared_.edges.OnRecoveredTwice(id_, stores->node.recovered, again->node.recovered);
    stores = Recover();
  }
  if (!stores || !disk_faults().OnStarting()) return;
  const ClusterConfig& cluster = shared_.config.cluster;
  Recovered& recovered = stores->node.recovered;
  LinkOptions links = LinkOptionsOf(cluster.options);
  links.last_boot = recovered.last_boot;
  links.past_boots = recovered.past_boots;
  links.met = disk_faults().ReadLives();
  recovered.last_boot = disk_faults().BootToFollow(recovered.last_boot);
  Options options = OptionsOfBoot(cluster, recovered, shared_.now());
  disk_faults().PrepareBoot(recovered, options);
  if (cluster.vary_settings != 0) shared_.injected.Add("process.other_settings");
  if (options.max_cluster_version < cluster.options.max_cluster_version)
    shared_.injected.Add("process.old_release");
  process_ = std::make_unique<NodeProcess>(hardware_, std::move(stores->node),
                                           std::move(stores->map), options, links);
  shared_.budget.Clear(shared_.EndpointOf(id_), Hurt::kDown);
  // What was ordered to fail still will.
  if (!disk().fails_next()) shared_.budget.Clear(shared_.EndpointOf(id_), Hurt::kFailed);
  Run([&] { process_->Start(); });
  ReportSpace();
  process_->ScheduleScrub();
  if (boots() > 1) process_->MaybeCrashSoon(/*eighths=*/4);
}

void Machine::Crash(std::optional<std::int64_t> restart_after) {
  if (!restart_after) stays_down_ = true;
  if (!running()) return;
  next_crash_.restart_after = restart_after;
  FinishCrash();
}

void Machine::CrashInTurn(std::uint32_t call, std::optional<std::int64_t> restart_after) {
  if (!running()) return;
  process_->breaker().Arm(call);
  next_crash_.restart_after = restart_after;
}

void Machine::LoseInCrash(Loss loss) {
  if (!running()) return Lose(loss);
  next_crash_.loss = loss;
}

void Machine::Lose(Loss loss) {
  const bool resumes = disk_faults().Lose(loss) && loss == Loss::kMemory && memory_image_;
  resumed_ = resumes ? std::make_unique<ResumedNode>(*memory_image_) : nullptr;
  if (resumed_) resumed_->Start();
}

// Twice, because a power failure may lose the last update of the file.
void Machine::SyncWatermarks() {
  if (!running()) return;
  LinkTable links = process_->links();
  const Lives lives = links.TakeLives(now().mono + Seconds(1)).value_or(disk_faults().lives());
  disk_faults().StoreLives(lives);
  disk_faults().StoreLives(lives);
}

void Machine::TakeImage() {
  disk_faults().TakeImage(replica());
  memory_image_ = serving() ? std::make_unique<ResumedNode>(hardware_, process_->links()) : nullptr;
}

void Machine::CallOffCrash() {
  if (running()) process_->breaker().Disarm();
  next_crash_ = {};
  if (shared_.recording != nullptr) shared_.recording->crash_of[shared_.EndpointOf(id_)].reset();
}

void Machine::FinishCrash() {
  const PlannedCrash crash = next_crash_;
  hardware_.landmarks.OnCrash(id_, *replica());
  const PersistSeq surviving = disk_faults().Crash(process_->log(), crash.keep);
  CallOffCrash();
  shared_.Watch([&](Invariants& watch) { watch.OnCrash(id_, surviving); });
  adapter().ResetAll();
  process_.reset();
  Lose(crash.loss);
  if (!damaged()) shared_.budget.Set(shared_.EndpointOf(id_), Hurt::kDown);
  Resume(kAllFaults);  // the parked events find no process
  if (crash.restart_after && !damaged())
    hardware_.Push(EventKind::kRestart, shared_.now() + *crash.restart_after);
}

void Machine::OnStopped() {
  const StopReason reason = *replica()->stop_reason();
  TraceNode(shared_, id_, std::string("stops: ") + NameOf(reason));
  if (reason == StopReason::kStorageFailed) Mark(shared_, "storage.failed_and_stopped");
  if (!disk_faults().OnStopped(reason)) return;
  const std::int64_t after =
      disk().fates().Time(NodeSite::kRestart, restart_, shared_.config.process.restart_after_ns);
  hardware_.Push(EventKind::kRestart, shared_.now() + after);
}

void Machine::Pause(FaultId fault) {
  if (!running()) return;
  pauses_.Add(fault);
  paused_ = true;
  shared_.budget.Set(shared_.EndpointOf(id_), Hurt::kPaused);
}

void Machine::Resume(FaultId fault) {
  if (!pauses_.Remove(fault)) return;
  if (std::exchange(paused_, false)) resumed_ns_ = shared_.now();
  shared_.budget.Clear(shared_.EndpointOf(id_), Hurt::kPaused);
  for (const Event& event : parked_) {
    if (event.kind == EventKind::kWakeup || event.kind == EventKind::kLinkTimer) continue;
    shared_.queue.Push(shared_.now(), event);
  }
  parked_.clear();
  if (running()) process_->RestartTimers();
  ReportSpace();
}

void Machine::FillDisk(FaultId fault) {
  fillings_.Add(fault);
  disk().full = true;
  hardware_.landmarks.OnSpace(id_, /*full=*/true);
  ReportSpace();
}

void Machine::EmptyDisk(FaultId fault) {
  if (!fillings_.Remove(fault)) return;
  disk().full = false;
  hardware_.landmarks.OnSpace(id_, /*full=*/false);
  ReportSpace();
}

void Machine::FreezeClock(FaultId fault) {
  freezes_.Add(fault);
  clock().FreezeWall(shared_.now());
}

void Machine::ThawClock(FaultId fault) {
  if (freezes_.Remove(fault)) clock().ThawWall();
}

void Machine::SetSpace(Space space, std::optional<std::uint64_t> headroom_bytes) {
  if (space != Space::kEnough && space_ == Space::kEnough) shared_.injected.Add("disk.filled");
  space_ = space;
  headroom_bytes_ = headroom_bytes;
  ReportSpace();
}

void Machine::ReportSpace() {
  Run([&] {
    const Space space = disk().full ? Space::kLow : space_;
    has_lacked_space_ |= space != Space::kEnough;
    process_->SetSpace({space, headroom_bytes_});
  });
}

void Machine::StartScrub() {
  disk_faults().damage().StartScrub();
  if (running()) process_->ScheduleScrub();
}

void Machine::Order(const Input& input) {
  Run([&] { process_->Handle(input); });
}

void Machine::Disconnect(NodeId peer) {
  Run([&] { process_->Disconnect(peer); });
}

bool Machine::ReceiveForeignHello() {
  if (!serving() || paused_ || !process_->is_linked()) return false;
  const std::optional<HelloFrame> hello = ForeignHello(*replica(), shared_.nodes, foreign_hellos_);
  if (!hello) return false;
  ++foreign_hellos_;
  Run([&] { process_->Receive(*hello); });
  return true;
}

bool Machine::OnEvent(const Event& event) {
  const bool from_outside = event.kind == EventKind::kFrame || event.kind == EventKind::kRequest;
  if (!from_outside && event.life != hardware_.boots) return false;
  if (event.kind == EventKind::kRestart) {
    if (stays_down_ || serving()) return false;
    if (running()) Crash(std::nullopt);
    Boot();
    return true;
  }
  if (paused_) {
    parked_.push_back(event);
    return false;
  }
  if (from_outside) {
    event.kind == EventKind::kFrame ? OnFrame(event.slot) : OnRequest(event.slot);
    return true;
  }
  bool has_effect = running();  // stays true if the process dies of the event
  Run([&] { has_effect = process_->OnEvent(event); });
  return has_effect;
}

void Machine::OnFrame(std::uint32_t slot) {
  const std::string told = shared_.trace.textual() ? hardware_.wire.TellFrame(slot) : std::string();
  const FrameLabel label = hardware_.wire.LabelOf(slot);
  std::optional<Frame> frame = hardware_.wire.TakeFrame(slot);
  if (frame && resumed_) {
    if (shared_.trace.textual()) TraceNode(shared_, id_, "(resumed) <- " + told);
    if (!resumed_->Receive(*std::move(frame), label)) resumed_.reset();
    return;
  }
  if (!frame || !running()) {
    if (shared_.trace.textual()) shared_.trace.Say("lost " + told);
    return;
  }
  if (shared_.trace.textual()) TraceNode(shared_, id_, "<- " + told);
  shared_.Watch([&](Invariants& watch) { watch.OnFrameCame(id_, *frame, label); });
  Run([&] { process_->Receive(*std::move(frame)); });
}

void Machine::OnRequest(std::uint32_t slot) {
  std::optional<ClientCall> call = hardware_.wire.TakeCall(slot);
  if (!call) return;
  const auto* const transfer = std::get_if<TransferLeadership>(&call->items.front().what);
  if (running() && transfer != nullptr) return Order(*transfer);
  if (!serving()) {
    call->socket->is_reset = true;
    return;
  }
  adapter().Receive(*std::move(call));
  ScheduleService();
}

void Machine::ScheduleService() {
  if (running()) process_->ScheduleService();
}

Adapter& Machine::adapter() { return process_->adapter(); }
const Host* Machine::host() const { return running() ? &process_->host() : nullptr; }
bool Machine::Leads(GroupId group) const { return running() && IsLeader(*replica(), group); }

// The engine's word can only shorten this.
bool Machine::MayWait() const {
  const std::optional<MonoTime> linked_at = running() ? process_->first_linked_at() : std::nullopt;
  const auto waits = [](const auto& one) { return one.second.recovery().is_waiting(); };
  return linked_at && now().mono - *linked_at < replica()->options().start_wait &&
         std::ranges::any_of(replica()->groups(), waits);
}

bool Machine::LeadsAny() const {
  const auto leads = [](const auto& one) { return one.second.role() == Role::kLeader; };
  return serving() && std::ranges::any_of(replica()->groups(), leads);
}

std::optional<std::int64_t> Machine::syncing_since() const {
  if (!running() || !process_->log().syncing()) return std::nullopt;
  return process_->log().sync_begun_ns();
}

std::optional<std::int64_t> Machine::backlogged_since() const {
  return running() ? process_->backlogged_since() : std::nullopt;
}

const std::map<GroupId, Demand>& Machine::demands() const {
  static const std::map<GroupId, Demand> kNone;
  return running() ? process_->requests().demands() : kNone;
}

}  // namespace quorate::sim
