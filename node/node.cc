#include "node/node.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "node/birth_file.h"
#include "node/clocks.h"
#include "node/descriptors.h"
#include "node/lives.h"
#include "node/monitor/audit_log.h"
#include "node/monitor/monitor_metrics.h"
#include "node/random.h"
#include "node/version1_limits.h"
#include "storage/log/segment_files.h"

namespace quorate {
namespace {

constexpr Duration kWorkAtOnce = Milliseconds(5);  // then others have their turn
constexpr Duration kTimeToRead = Seconds(2);       // for clients, their last replies
constexpr Duration kLongestEnd = Seconds(8);       // handing over, and answering what is under way
constexpr Duration kRebalanceEvery = Seconds(1);
constexpr int kStorageFailed = 74;
constexpr int kDataLost = 65;

Options EngineOptions(const Settings& settings) {
  Options options = settings.engine;
  options.max_cluster_version =
      ClusterVersion(static_cast<std::uint32_t>(settings.max_cluster_version));
  options.log_budget_bytes = settings.log_budget_mb << 20;
  options.max_fallback_bytes = settings.fallback_memory_mb << 20;
  options.log_cache_budget_bytes = settings.log_cache_mb << 20;
  if (settings.balance_leaders) options.rebalance_every = kRebalanceEvery;
  // Nodes must not stand for election at the same moment.
  options.seed = DigestOf(settings.cluster, settings.node.value()).value;
  return options;
}

// Boots are numbered by the date, so that a disk that was put back does not give out a number again that its members know.
// After a clock that was ahead, a random step does the same.
Recovered NumberedByDate(Recovered recovered, Now now, BootNumber after) {
  const std::uint64_t date =
      static_cast<std::uint64_t>(std::max<std::int64_t>(now.wall.ns, 0) / 1'000'000);
  const std::uint64_t last = std::max(recovered.last_boot, after).value();
  recovered.last_boot = BootNumber(last <= date ? date : last + DrawRandom<std::uint16_t>());
  recovered.boot_nonce = DrawRandom<std::uint32_t>();
  return recovered;
}

PeerSettings PeersOf(const MemberPlaces& members, const Settings& settings, const Trust& trust,
                     const Stores& stores, BootNumber boot) {
  const Recovered& recovered = stores.node->recovered;
  PeerSettings peers;
  peers.self = recovered.identity;
  peers.boot = boot;
  peers.link.last_boot = recovered.last_boot;
  peers.link.met = ReadLives(settings.data);
  peers.link.past_boots = recovered.past_boots;
  peers.link.restores = stores.restored.restores;
  peers.link.is_newcomer = !recovered.groups.back().start.configuration.IsValid();
  peers.members = members;
  peers.also = settings.members;
  peers.tls = trust.peers;
  return peers;
}

// 0 unless the node serves etcd's API.
Revision EtcdRevisionOf(const Settings& settings, const NodeView& view) {
  if (settings.etcd_namespace.empty()) return {};
  const std::optional<GroupId> group = view.FindNamespace(settings.etcd_namespace);
  const std::optional<StateSummary> state = group ? view.StateOf(*group) : std::nullopt;
  return state && state->history() != nullptr ? state->revision : Revision();
}

std::optional<ProcessFacts::StateDisk> StateDiskOf(const Settings& settings, const DiskWatch& watch,
                                                   const Host& host) {
  constexpr std::uint64_t kBytesPerRow = 40;  // its prefix, its version and RocksDB's header
  const DiskUsage& usage = watch.usage();
  if (!usage.disks.state_free || !usage.stores.state) return std::nullopt;
  ProcessFacts::StateDisk disk{*usage.disks.state_free, settings.disk_reserve_mb << 20,
                               *usage.stores.state + watch.unsized_state_bytes()};
  for (const auto& one : host.replica().groups()) {
    const StateMachine* const machine = host.machine(one.first);
    if (machine == nullptr) continue;
    const history::State* const history = machine->history();
    disk.live_bytes[one.first] = machine->size().bytes + machine->size().rows * kBytesPerRow +
                                 (history != nullptr ? history->bytes : 0);
  }
  return disk;
}

absl::Status PinLimits(const Settings& settings, Damage damage, Journal& journal, Stores& stores) {
  absl::StatusOr<SizeLimits> pinned = PinVersion1Limits(settings.data, settings.engine.kv.sizes());
  if (absl::IsDataLoss(pinned.status()) && damage == Damage::kProven &&
      !NeedsVersion1Limits(*stores.node)) {
    journal.Say("limits.replaced", {{"file", settings.data + "/limits"}});
    pinned = ReplaceVersion1Limits(settings.data, settings.engine.kv.sizes());
  }
  if (pinned.ok()) stores.version1_sizes = *pinned;
  return pinned.status();
}

absl::StatusOr<Stores> OpenUntilProven(const Settings& settings, Journal& journal,
                                       const ShutdownTimer& shutdown) {
  const auto wait = [&](const absl::Status& error) {
    journal.Say("storage.unreadable", {{"why", std::string(error.message())}});
    sleep(1);
    return shutdown.signal() == 0;
  };
  for (DamageProof proof(settings);;) {
    proof.BeginAttempt();
    const Damage damage = proof.verdict();
    if (absl::Status own = CheckDataDirectory(settings); !own.ok()) return own;
    absl::StatusOr<Stores> stores = OpenStores(settings, damage, wait);
    absl::Status status = stores.status();
    if (status.ok()) status = PinLimits(settings, damage, journal, *stores);
    if (status.ok()) return stores;
    if (damage == Damage::kProven || !absl::IsDataLoss(status)) return status;
    proof.Suspect();
    if (!wait(status)) return absl::InternalError(status.message());
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<Node>> Node::Start(const Settings& settings, Journal& journal,
                                                  Supervisor& supervisor,
                                                  const ShutdownTimer& shutdown, BootNumber after) {
  // Before any thread: each would take the signals.
  absl::StatusOr<Poller> poller = Poller::Make({SIGHUP});
  if (!poller.ok()) return poller.status();
  // With a low limit of open files, the threads must not take the clients' descriptors.
  constexpr std::size_t kLeastClientsPerThread = 64;
  const std::size_t io_threads = std::min<std::size_t>(
      settings.io_threads, BudgetDescriptors().clients / kLeastClientsPerThread);
  absl::StatusOr<std::vector<Poller>> io_pollers = ClientSockets::MakePollers(io_threads);
  if (!io_pollers.ok()) return io_pollers.status();
  absl::StatusOr<std::vector<Fd>> peers = ListenOnAll(PeerListenOf(settings));
  if (!peers.ok()) return peers.status();
  absl::StatusOr<std::vector<RespListener>> clients = ListenForResp(settings);
  if (!clients.ok()) return clients.status();
  absl::StatusOr<std::vector<Fd>> operators = ListenOnAll(settings.admin_listen);
  if (!operators.ok()) return operators.status();
  absl::StatusOr<std::vector<Fd>> grpc = std::vector<Fd>();
  if (!settings.grpc_listen.empty())
    grpc = ListenOnAll(ParseEndpoint(settings.grpc_listen).value());
  if (!grpc.ok()) return grpc.status();
  absl::StatusOr<Trust> trust = LoadTrust(settings);
  if (!trust.ok()) return trust.status();
  absl::StatusOr<Stores> stores = OpenUntilProven(settings, journal, shutdown);
  if (!stores.ok()) return stores.status();
  Settings effective = settings;
  const std::size_t extra_descriptors = (settings.sentinel_listen.empty() ? 0 : clients->size()) +
                                        io_threads * ClientSockets::kDescriptorsPerThread;
  effective.max_clients = FitMaxClients(settings.max_clients, extra_descriptors, journal);
  effective.engine.kv.version1_sizes = stores->version1_sizes;
  Ports ports{*std::move(peers), *std::move(clients), *std::move(operators), *std::move(grpc),
              *std::move(io_pollers)};
  std::unique_ptr<Node> node(new Node(effective, journal, supervisor, *std::move(poller),
                                      *std::move(stores), *std::move(trust), ports, after));
  absl::StatusOr<std::unique_ptr<Admin>> admin = Admin::Open(
      node->poller_, node->client_memory_, node->context_,
      [self = node.get()] { return self->Metrics(); }, node->trust_.admin, std::move(ports.admin));
  if (!admin.ok()) return admin.status();
  node->admin_ = *std::move(admin);
  return node;
}

Node::Node(const Settings& settings, Journal& journal, Supervisor& supervisor, Poller poller,
           Stores stores, Trust trust, Ports& ports, BootNumber after)
    : settings_(settings),
      journal_(journal),
      supervisor_(supervisor),
      now_(ReadClocks()),
      poller_(std::move(poller)),
      stores_(std::move(stores)),
      boot_from_(NumberedByDate(stores_.node->recovered, now_, after)),
      trust_(std::move(trust)),
      users_(trust_.users),
      members_(settings_, stores_.restored.restores > 0, journal_, file_worker_),
      disk_(settings_.data, settings_.disk_reserve_mb << 20, poller_.wake_fd()),
      log_(std::move(stores_.node->log), poller_.wake_fd()),
      flusher_(*stores_.map, settings_.map_buffer_mb << 20, poller_.wake_fd()),
      peers_(poller_, journal_, now_,
             PeersOf(members_.places(), settings_, trust_, stores_, Next(boot_from_.last_boot)),
             std::move(ports.peers)),
      service_(EngineOptions(settings_), {}, &counters_),
      host_(boot_from_, EngineOptions(settings_),
            HostPorts{log_, *stores_.map, peers_, service_, &monitor_, &reads_.loader()}),
      context_{settings_, members_.places(), now_, service_, *view_, users_ ? &*users_ : nullptr},
      sockets_(poller_, std::move(ports.io_pollers)),
      clients_(poller_, sockets_, client_memory_, context_, counters_, std::move(ports.clients)),
      grpc_(poller_, sockets_, client_memory_, context_, std::move(ports.grpc), trust_.token_secret,
            trust_.alternate_token_secret) {
  context_.backups = &backups_;
  context_.metrics = [this] { return Metrics(); };
  context_.find_alarms = [this] { return alarm_log_.Track(view_->Alarms(ReadFacts()), now_.mono); };
  context_.on_etcd_call = [this](const FinishedCall& call) { etcd_metrics_.OnCall(call); };
  context_.on_audit = [this](const api::AuditRecord& record) { LogAudit(journal_, record); };
  context_.process = &process_;
  if (!stores_.log_damage.ok()) scrubber_.NoteLogDamage(stores_.log_damage);
  context_.run_in_background = [this, jobs = std::uint64_t{0}](BackgroundJob job) mutable {
    client_worker_.Post(std::to_string(++jobs), std::move(job));
  };
  service_.Attach(host_);
  service_.SetLoader(reads_.loader());
  clients_.SetTls(trust_.clients);
  grpc_.SetTls(trust_.clients);
  clients_.caches().send = [this](NodeId to, std::string bytes) {
    return SendNotice(to, std::move(bytes));
  };
  context_.recent.announce = [this](std::string bytes) {
    if (host_.replica().cluster_version() >= kClusterVersion8) SendNotice({}, std::move(bytes));
  };
}

int Node::Run(ShutdownTimer& shutdown, DamageProof& proof) {
  shutdown.Attach(poller_);
  journal_.Say("node.started", {{"node", settings_.node.value()},
                                {"boot", host_.replica().boot().value()},
                                {"clients", Render(settings_.client_listen)},
                                {"peers", Render(PeerListenOf(settings_))}});
  if (settings_.is_open_to_anybody)
    journal_.Say("node.insecure", {{"why",
                                    "insecure_listen is set: a port of this node is reachable from "
                                    "other machines without authentication"}});
  for (const absl::Status& defect : trust_.defects)
    journal_.Say("tls.invalid", {{"why", std::string(defect.message())}});
  if (host_.replica().boot_history().is_copy())
    journal_.Say("node.copied", {{"file", settings_.data + "/log/birth"}});
  credentials_.Refresh(now_);
  host_.Start(now_);
  LookAtStateStore();
  host_.EndTurn();
  clients_.Open();
  grpc_.Open();
  FollowMembers();
  while (shutdown.signal() == 0 && !host_.stopped() && !set_aside_.needs_restart()) {
    if (proof.is_pending()) FollowSuspicion(proof);
    Turn();
    if (const std::optional<int> code = ReportOtherBoot(shutdown)) return *code;
  }
  if (host_.needs_restart() || set_aside_.needs_restart()) {
    journal_.Say("node.restarts", {{"why", "to take back a state that it could not read"}});
    return kRestart;
  }
  if (!host_.stopped()) HandOver(shutdown.signal());
  state_damage_.LogEvents();
  if (host_.stopped()) return ReportStop(proof);
  if (is_original_) {
    file_worker_.Post("birth", [data = settings_.data] {
      RenewBirthFile(data);
      return BackgroundWorker::Completion();
    });
  }
  return 0;
}

// Only a node that has found its own memory or disk to be behind refuses its directory for good.
std::optional<int> Node::ReportOtherBoot(ShutdownTimer& shutdown) {
  const LinkTable& links = peers_.links();
  if (links.is_disk_outdated()) {
    shutdown.Start(kDataLost);
    RefuseFromNowOn(settings_);
    journal_.Say("node.stopped", {{"why",
                                   "the data directory is an old copy: a peer has seen a later "
                                   "boot of this node, or this machine was resumed from a snapshot "
                                   "of its memory; keep the directory, and see \"A forked log\" in "
                                   "the manual before you replace this member"}});
    return kDataLost;
  }
  if (links.is_displaced()) {
    journal_.Say("node.stopped", {{"why",
                                   "another copy of this node is running, and its peers stay "
                                   "linked with that one; stop it before you start this one again. "
                                   "To rehearse a restore, mark the copies with RESTORED"}});
    return kDataLost;
  }
  if (links.later_boot() == BootNumber()) return std::nullopt;
  journal_.Say("node.restarts", {{"why", "to follow a later boot that a peer has seen"}});
  return kRestart;
}

int Node::ReportStop(DamageProof& proof) {
  StopReason reason = *host_.replica().stop_reason();
  if (reason == StopReason::kForked) {
    journal_.Say(
        "node.stopped",
        {{"why",
          "origin-forked: this node runs on an old copy of its disk or memory, and has written "
          "eventual entries whose numbers its peers hold with other content. Its data is "
          "unchanged. Keep the data directory, and see \"A forked log\" in the manual"}});
    return kDataLost;
  }
  absl::Status failure = log_.failure();
  failure.Update(flusher_.failure());
  failure.Update(stores_.map_kv->Write({}));  // a flush that has only just failed
  // A store whose write has failed may refuse reads too.
  if (!failure.ok() && !absl::IsDataLoss(failure)) reason = StopReason::kStorageFailed;
  failure.Update(stores_.map_kv->read_failure());
  failure.Update(stores_.log_faults->last());
  const std::string why = failure.ok()
                              ? NameOf(reason)
                              : absl::StrCat(NameOf(reason), ": ", std::string(failure.message()));
  // Otherwise the protocol has found that this node has forgotten a promise, and it must not vote again.
  const bool may_be_misread = !failure.ok() || state_damage_.damage_count() > 0 ||
                              host_.replica().log_repair().is_active() || proof.is_pending();
  if (reason == StopReason::kDataLoss && proof.verdict() != Damage::kProven && may_be_misread) {
    proof.Suspect();
    journal_.Say("node.restarts", {{"why", "to see whether this lasts: " + why}});
    return kRestart;
  }
  journal_.Say("node.stopped", {{"why", why}});
  return reason == StopReason::kDataLoss ? kDataLost : kStorageFailed;
}

// A suspicion ends with a scrub of both stores that finds nothing.
void Node::FollowSuspicion(DamageProof& proof) {
  const ScrubReport& log = scrubber_.log_report();
  const ScrubReport& state = scrubber_.state_report();
  if (log.is_running || state.is_running || host_.replica().log_repair().is_active()) return;
  if (scrub_again_at_ && log.errors + state.errors == 0) return proof.Clear();
  if (scrub_again_at_ && now_.mono < *scrub_again_at_) return;
  scrub_again_at_ = now_.mono + settings_.damage_confirm;
  scrubber_.RequestPass();
}

MonoTime Node::NextTimer() const {
  if (host_.HasWork() || service_.HasWork() || !peers_.inbox().empty() || context_.partition ||
      !context_.transfers.empty())
    return MonoTime{};
  return std::min({host_.NextWakeup(), service_.NextWakeup(), clients_.NextTimer(),
                   supervisor_.NextTimer(), disk_.NextTimer(), flush_trigger_.NextTimer(),
                   peers_.NextTimer(), admin_->NextTimer(now_.mono), authenticator_.NextTimer(),
                   grpc_.NextTimer(), clients_.caches().NextTimer(), scrubber_.NextTimer(),
                   history_flush_trigger_.NextTimer()});
}

void Node::Turn() {
  const MonoTime due = NextTimer();
  poller_.Wait(due);
  now_ = ReadClocks();
  monitor_.BeginIteration(due, now_.mono);
  peers_.inbox().OnPoll(now_.mono);
  poller_.Dispatch();
  sockets_.Dispatch();
  // A peer's cluster time must be paired with a clock reading from after its frame was read. With an earlier one, a stall
  // in between would move cluster time forward, and keys would expire early.
  now_ = ReadClocks();
  if (poller_.TakeHangup()) Reload();
  authenticator_.Turn();
  TakeFromStores();
  peers_.TakeAddresses();
  if (disk_.FollowWriteBuffer(stores_.map_gaps->unsynced_bytes(),
                              monitor_.transfers().received().active > 0) ||
      disk_.NextTimer() <= now_.mono) {
    const bool was_low = disk_.is_low();
    if (const std::optional<DiskSpace> space = disk_.Look(now_.mono)) Feed(*space);
    flusher_.SetFreeBytes(disk_.usage().disks.state_free);
    if (disk_.is_low() != was_low) journal_.Say(was_low ? "disk.enough" : "disk.low");
  }
  if (peers_.NextTimer() <= now_.mono) peers_.OnTimer();
  context_.stopped_peers = peers_.CountStopped();
  if (clients_.NextTimer() <= now_.mono) clients_.OnTimer();
  if (clients_.caches().NextTimer() <= now_.mono) clients_.caches().OnTimer(now_.mono);
  if (supervisor_.NextTimer() <= now_.mono) supervisor_.OnTimer(now_.mono);
  TakeFromPeers();
  TakeFromClients();
  reads_.Advance();
  if (host_.NextWakeup() <= now_.mono &&
      peers_.inbox().AdmitsTimers(now_.mono, settings_.engine.heartbeat))
    Feed(Wakeup{});
  // The log syncs and the followers begin while this node's state machines work.
  host_.EndTurn();
  peers_.Flush();
  Work();
  host_.EndTurn();
  if (history_flush_trigger_.IsDue(now_.mono, EtcdRevisionOf(settings_, *view_)))
    flusher_.Request();
  if (flusher_.StartIfDue()) {
    history_flush_trigger_.OnFlush();
    flush_trigger_.OnFlush(AppliedSoFar());
  }
  peers_.Flush();
  AnswerClients();
  reads_.Advance();
  if (std::exchange(has_sent_notice_, false)) peers_.Flush();
  UpdateLinks();
  LogClusterChanges();
  UpdateMarks();
  credentials_.Look(now_);
  alarm_log_.Look(context_, host_.replica());
  if (etcd_metrics_.IsSampleDue(now_.mono)) etcd_metrics_.SamplePeers(ReadPeerGauges(), now_.mono);
  monitor_.EndIteration(host_.replica(), ReadClocks().mono);
}

void Node::Feed(const Input& input) {
  host_.Handle(now_, input);
  peers_.SetDisk(host_.replica().synced_writes(), host_.replica().has_recorded_old_disk());
  const std::vector<GroupId>& touched = host_.replica().touched();
  if (std::find(touched.begin(), touched.end(), kSystemGroup) != touched.end()) FollowMembers();
}

void Node::LogClusterChanges() {
  const Replica& replica = host_.replica();
  if (std::exchange(logged_version_, replica.cluster_version()) != replica.cluster_version())
    journal_.Say("cluster.version", {{"version", logged_version_.value()}});
  const bool is_skewed = replica.clock().IsSkewed(now_);
  if (std::exchange(logged_skew_, is_skewed) == is_skewed) return;
  journal_.Say(
      is_skewed ? "clock.skewed" : "clock.in_sync",
      {{"wall_minus_cluster_ms", std::to_string(replica.clock().OwnError(now_).ns / 1'000'000)}});
}

// Until the recovery is durable, a crash has to find the marks of a copy or a restore again.
void Node::UpdateMarks() {
  const Replica& replica = host_.replica();
  if (contradictions_.Follow(replica, now_.mono)) Feed(ClearContradictions{});
  if (is_original_ || host_.stopped()) return;
  if (!recovered_by_ && replica.has_recovered()) recovered_by_ = replica.last_write();
  if (!recovered_by_ || replica.durable_write() < *recovered_by_) return;
  is_original_ = true;
  if (stores_.restored.is_set) journal_.Say("node.restored", {});
  file_worker_.Post("marks", [data = settings_.data, restored = stores_.restored] {
    RenewBirthFile(data);
    if (restored.is_set) UnmarkRestored(data, restored.restores);
    return BackgroundWorker::Completion();
  });
}

void Node::FollowMembers() {
  if (!members_.Follow(host_.replica(), peers_.links().restores() > 0)) return;
  std::string now;
  for (const auto& [node, at] : members_.places())
    absl::StrAppend(&now, now.empty() ? "" : ",", node.value(), "=", Render(at));
  journal_.Say("members.changed", {{"members", now}});
  peers_.SetMembers(members_.places());
}

void Node::Reload() {
  const bool has_certificates = ReloadCertificates(settings_, journal_, trust_);
  credentials_.Refresh(now_);
  peers_.SetTls(trust_.peers);
  clients_.SetTls(trust_.clients);
  grpc_.SetTls(trust_.clients);
  admin_->SetTls(trust_.admin);
  if (!settings_.users_file.empty()) return ReadUsersAgain();
  if (!has_certificates)
    journal_.Say("users.none",
                 {{"why", "nothing to reload: this node was started without users_file"}});
}

// A file that is wrong changes nothing.
void Node::ReadUsersAgain() {
  absl::StatusOr<Users> users = Users::Load(settings_.users_file);
  if (!users.ok())
    return journal_.Say("users.refused", {{"why", std::string(users.status().message())}});
  users_ = *std::move(users);
  context_.users = &*users_;
  authenticator_.OnUsersChanged(*users_);
  clients_.OnUsersChanged();
  grpc_.OnUsersChanged();
  journal_.Say("users.read", {{"file", settings_.users_file}});
}

std::string Node::Metrics() {
  const Gauges gauges = ReadGauges();
  return MetricsText(context_, host_, monitor_, counters_, gauges) + authenticator_.Metrics() +
         grpc_.Metrics() + scrubber_.Metrics(state_damage_.damage_count()) +
         ProcessMetricsText(monitor_, gauges.process) +
         etcd_metrics_.Text(context_, monitor_, gauges);
}

ProcessFacts Node::ReadFacts() const {
  const FileSystemSpace& space = disk_.usage().disks.fullest;
  const IndexMemory indexes = stores_.map_disk->health().indexes;
  return {.is_open_to_anybody = settings_.is_open_to_anybody,
          .free_bytes = space.free,
          .fullest_directory = disk_.usage().disks.fullest_directory,
          .state_disk = StateDiskOf(settings_, disk_, host_),
          .free_inodes = space.free_inodes.value_or(0),
          .has_few_inodes = disk_.levels().has_few_inodes,
          .lacks_inodes = disk_.levels().inodes != Space::kEnough,
          .certificates = credentials_.certificates(),
          .credentials_error = credentials_.error(),
          .is_cpu_starved = monitor_.loop().cpu().IsStarved(now_.mono),
          .index_bytes = indexes.unpartitioned_bytes,
          .cached_index_bytes = indexes.cached_bytes,
          .former_members = peers_.FormerMembers(),
          .duplicate_nodes = peers_.DuplicateNodes()};
}

Gauges Node::ReadGauges() {
  const ThreadedLog::SyncFigures syncs = log_.sync_figures();
  return {.clients = clients_.client_count(),
          .questions = service_.requests_in_flight(),
          .lost_frames = peers_.lost_frames(),
          .log_syncs = syncs.syncs,
          .log_sync_time = syncs.time,
          .peers = ReadPeerGauges(),
          .process = ReadResourceUsage(),
          .disk = disk_.usage(),
          .disk_reserve_bytes = settings_.disk_reserve_mb << 20,
          .disk_reserve_inodes = disk_.inode_reserve(),
          .state_indexes = stores_.map_disk->health().indexes,
          .fallback_limit_bytes = settings_.fallback_memory_mb << 20,
          .certificates = credentials_.certificates()};
}

std::map<NodeId, PeerGauges> Node::ReadPeerGauges() const {
  std::map<NodeId, PeerGauges> gauges;
  for (const auto& [peer, link] : peers_.links().links()) {
    if (members_.places().contains(peer)) gauges[peer] = {link.up(), peers_.RoundTripTo(peer)};
  }
  return gauges;
}

void Node::TakeFromStores() {
  backups_.CloseIdle(now_.mono);
  file_worker_.RunCompletions();
  if (client_worker_.has_completions()) client_worker_.RunCompletions();
  reads_.Advance();
  if (flush_trigger_.NextTimer() <= now_.mono) {
    if (flush_trigger_.OnTimer(now_.mono, stores_.map_gaps->counts(), LiveBytesOf(host_)) ||
        flush_trigger_.IsReplayLong(AppliedSoFar(), stores_.map_gaps->unsynced_bytes()))
      flusher_.Request();
    LookAtStateStore();
  }
  if (scrubber_.Turn()) Feed(LogDamaged{});
  FollowLogRepair();
  for (const Input& input : log_.Poll()) Feed(input);
  ReportFlushes();
}

AppliedWork Node::AppliedSoFar() const {
  const GapCache::Counts& written = stores_.map_gaps->counts();
  return {
      .rows = written.rows, .row_bytes = written.bytes, .entry_bytes = monitor_.applied_bytes()};
}

void Node::ReportFlushes() {
  for (const MapStore::FinishedFlush& flush : flusher_.Poll()) unreported_flushes_.push_back(flush);
  // The host hears only of the flushes that it has asked for, and not of those by size or timer.
  if (!flusher_.failure().ok() && !host_.stopped()) Feed(PersistFailed{});
  // A flush lets the engine compact its logs. If it has rebuilt the store, the host must first discard the states that lost
  // rows: their copies in the old files are of use only with those logs.
  if (unreported_flushes_.empty() || state_damage_.HasLostRowsOf(host_.LiveSpaces())) return;
  for (const MapStore::FinishedFlush& flush : std::exchange(unreported_flushes_, {}))
    host_.OnMapFlushed(now_, flush.id, flush.ok);
}

// The engine restores the entries, and the scrub replaces the files that held them. Those are deleted when both are done.
void Node::FollowLogRepair() {
  const bool is_repairing = host_.replica().log_repair().is_active();
  if (!std::exchange(is_repairing_log_, is_repairing) && is_repairing) {
    scrubber_.RequestPass();
    may_have_damaged_segments_ = true;
  }
  if (is_repairing || !is_known_ || host_.stopped() || scrubber_.log_report().is_running) return;
  if (!std::exchange(may_have_damaged_segments_, false)) return;
  file_worker_.Post("damaged segments", [log = settings_.data + "/log"] {
    RemoveSetAsideSegments(log);
    return BackgroundWorker::Completion();
  });
}

void Node::LookAtStateStore() {
  const StateDamageWatch::Findings findings = state_damage_.Look();
  if (findings.needs_flush) flusher_.Request();
  for (const MapSpace& space : findings.damaged) Feed(StateDamaged{space.group, space.generation});
  StateReadWatch::Findings reads = state_reads_.Look(host_, now_.mono);
  if (reads.needs_flush) flusher_.Request();
  set_aside_.Look(host_, now_.mono);
  ShareCacheWithIndexes(settings_, stores_);
  if (reads.faults.read_error.empty())
    reads.faults.read_error = std::string(set_aside_.obstacle().message());
  host_.OnStoreFaults(now_, std::move(reads.faults));
}

void Node::UpdateLinks() {
  const Replica& replica = host_.replica();
  peers_.SetCluster(replica.cluster_version(), replica.cluster_id());
  if (const std::optional<Lives> lives = peers_.TakeLives())
    StoreLives(file_worker_, settings_.data, *lives);
  if (is_known_ || !replica.MayLink()) return;
  is_known_ = true;
  supervisor_.Ready(now_.mono);
  peers_.Enable();
}

void Node::TakeFromPeers() {
  // Once, when it joins a restored cluster. With the cluster's ID and without the count, it could never link again.
  const std::uint32_t restores = peers_.links().restores();
  if (std::exchange(stored_restores_, restores) != restores &&
      !StoreRestores(settings_.data, restores))
    Feed(PersistFailed{});
  const MonoTime until = now_.mono + kWorkAtOnce;
  while (!peers_.inbox().empty()) {
    LinkOutput output = peers_.inbox().Pop();
    std::visit(
        Match{[this](const LinkUp& up) {
                journal_.Say("peer.up", {{"peer", up.peer.value()}, {"boot", up.boot.value()}});
                Feed(up);
              },
              [this](const LinkDown& down) {
                journal_.Say("peer.down", {{"peer", down.peer.value()}});
                Feed(down);
              },
              [this](const OldDisk& old) {
                if (!host_.replica().boot_history().claim_write())
                  journal_.Say("node.old_disk", {{"peer", old.peer.value()},
                                                 {"boot", old.heard.boot.value()},
                                                 {"writes", old.heard.writes.value()}});
                Feed(old);
              },
              [this](FrameReceived& frame) { OnFrame(std::move(frame)); },
              [](const SayHello&) { UNREACHABLE("hellos go out by themselves"); },
              [](const FrameRejected&) { UNREACHABLE("told to the journal"); }},
        output);
    if (!peers_.inbox().empty() && ReadClocks().mono >= until) return;
  }
}

void Node::OnFrame(FrameReceived frame) {
  const std::size_t notices = std::erase_if(frame.messages, [&](const PeerMessage& message) {
    const auto* const notice = std::get_if<AdapterNotice>(&message.message);
    if (notice == nullptr) return false;
    clients_.caches().OnNotice(frame.from, notice->bytes.bytes());
    context_.recent.OnNotice(notice->bytes.bytes(), now_.mono);
    return true;
  });
  if (notices == 0 || !frame.messages.empty()) Feed(Input(std::move(frame)));
}

std::size_t Node::SendNotice(NodeId to, std::string bytes) {
  const PeerMessage notice{kEveryGroup, AdapterNotice{Payload(std::move(bytes))}};
  std::size_t sent = 0;
  for (const auto& [peer, link] : peers_.links().links()) {
    if (!link.up() || (to == NodeId() ? !members_.places().contains(peer) : to != peer)) continue;
    peers_.Send({peer, link.session(), {notice}});
    ++sent;
  }
  has_sent_notice_ = true;
  return sent;
}

void Node::TakeFromClients() {
  if (context_.partition) peers_.Cut(*std::exchange(context_.partition, std::nullopt));
  for (const auto& [group, target] : std::exchange(context_.transfers, {}))
    Feed(TransferLeadership{group, target});
  now_ = ReadClocks();  // TTLs, and how old an answer may be, count from here
  std::vector<ClientRequest> requests = service_.TakeRequests(now_);
  if (const auto round = round_runner_.Serve(service_.TakeRound(now_))) {
    service_.OnRoundRun(*round, now_.mono);
    for (ClientRequest& request : service_.TakeRequests(now_))
      requests.push_back(std::move(request));
  }
  if (!requests.empty()) Feed(Input(ClientRequests{std::move(requests)}));
}

void Node::AnswerClients() {
  service_.Advance(now_);
  const std::vector<service::ConnectionId> results = service_.TakeReady();
  const std::vector<service::StreamId> watches = service_.watches().TakeReady();
  clients_.OnWatchesReady(watches);
  clients_.Flush(results);
  grpc_.Flush(results, watches);
  sockets_.EndTurn();
  admin_->Turn();
  sockets_.EndTurn();  // an admin request may have evicted a client
}

void Node::Work() {
  const MonoTime until = now_.mono + kWorkAtOnce;
  ReportBacklog();
  while (host_.HasWork() && now_.mono < until) {
    host_.RunWork(now_);
    now_ = ReadClocks();
    ReportBacklog();
  }
}

void Node::ReportBacklog() {
  if (flusher_.IsBehind() != host_.is_backlogged()) Feed(StateBacklog{!host_.is_backlogged()});
}

// An idle eventual namespace needs no leader, and its other voters may wait for seconds after their start.
bool Node::LeadsAnything() const {
  return std::ranges::any_of(host_.replica().groups(), [](const auto& one) {
    const Raft& raft = one.second;
    const auto is_successor = [&raft](NodeId voter) {
      return voter != raft.self() && (raft.mode().mode == Mode::kStrong ||
                                      !Contains(raft.leadership()->untrusted.all, voter));
    };
    return raft.leads() && std::ranges::any_of(raft.configuration().incoming, is_successor);
  });
}

bool Node::KnowsAllLeaders() const {
  const GroupMap& groups = host_.replica().groups();
  return std::none_of(groups.begin(), groups.end(),
                      [](const auto& one) { return one.second.leader() == NodeId(); });
}

// A successor that is chosen now spares the others an election timeout. He may need this node's vote, which leaves later than
// its lead ends.
void Node::HandOver(int signal) {
  supervisor_.Ending();
  journal_.Say("node.ends", {{"signal", signal}});
  clients_.Shut();
  grpc_.Shut();
  AnswerClients();
  const MonoTime until = now_.mono + kLongestEnd;
  MonoTime readers_until = now_.mono + kTimeToRead;
  MonoTime ask_at = now_.mono;
  MonoTime votes_until = now_.mono;
  while (now_.mono < until && !host_.stopped()) {
    const bool leads = LeadsAnything();
    if (leads) votes_until = now_.mono + settings_.engine.election_timeout_min;
    const bool is_needed = leads || (now_.mono < votes_until && !KnowsAllLeaders());
    if (service_.requests_in_flight() > 0) readers_until = now_.mono + kTimeToRead;
    const bool is_read =
        now_.mono < readers_until && clients_.client_count() + grpc_.client_count() > 0;
    if (!is_needed && !is_read && service_.requests_in_flight() == 0) return;
    if (ask_at <= now_.mono) {
      ask_at = now_.mono + settings_.engine.heartbeat * 5;
      context_.transfers.push_back({kEveryGroup, NodeId()});
    }
    Turn();
  }
}

}  // namespace quorate
