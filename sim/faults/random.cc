#include "sim/faults/random.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "sim/scenario/zones.h"
#include "sim/shared/quiet.h"

namespace quorate::sim {

struct FaultSource {
  const RandomFault& kind;
  NodeId node;  // 0: the whole cluster
  NodeId peer;  // of a link
  Dist gap;
  Choice when, how_long, detail, wipe, old_image, all_nodes;
  std::uint32_t occurrences = 0;
  std::vector<NodeId> targets = {};  // of the last occurrence
};

// Draws the actions of one occurrence. Each is applied at once, so the next sees the budget that is left.
struct FaultOccurrence {
  static constexpr std::int64_t kShortestNs = 1'000;

  void Inject(const Action& action) {
    Inject(action, TraitsOf(action).ends == Ends::kAtOnce ? 0 : for_ns);
  }
  void Inject(const Action& action, std::int64_t duration_ns) {
    // First, because a crash adds to its entry what the disk has kept.
    if (shared.recording != nullptr) shared.recording->Add(shared.now(), action, duration_ns);
    const bool has_effect = injector.Begin(fault, action, duration_ns);
    if (shared.recording != nullptr && !has_effect) shared.recording->faults.pop_back();
  }

  // Targets all nodes by chance, whatever the budget; otherwise the source's node, if `is_allowed`.
  std::vector<NodeId>& DrawTargets(bool is_allowed = true) {
    const bool hits_all = source.all_nodes.Chance(source.kind.rate.all_nodes_parts);
    source.targets.clear();
    for (const auto& one : machines) {
      if (hits_all || (one->id() == node && is_allowed)) source.targets.push_back(one->id());
    }
    return source.targets;
  }

  std::int64_t DrawDuration(const Dist& dist, std::int64_t min_ns) {
    const std::int64_t max_ns = NextQuiet(config.time, shared.now()) - shared.now();
    return std::min(std::max(source.how_long.From(dist), min_ns), max_ns);
  }

  bool MayHurt(NodeId id) const { return shared.budget.MayHurt(shared.EndpointOf(id)); }
  bool MayCrash(NodeId id) const { return At(id).serving() && MayHurt(id); }
  // Whether budget.damaged_states has room for the state store of the source's node.
  bool MayHitStates() const {
    const auto is_hit = [this](const auto& one) {
      return one->id() == node || one->disk().map.HoldsCorruption() || one->disk().FailsReads({}) ||
             one->disk_faults().has_lost_states();
    };
    const std::int64_t minority = (std::ssize(FirstMembers(config)) - 1) / 2;
    const std::int64_t max_hit = config.budget.damaged_states;
    return std::ranges::count_if(machines, is_hit) <= (max_hit == 0 ? minority : max_hit);
  }
  Machine& At(NodeId id) const { return *machines[shared.EndpointOf(id)]; }
  std::int64_t Setting(const PerEntity& setting) const { return setting.At(NodeKey(node)); }

  Shared& shared;
  const Wire& wire;
  const Machines& machines;
  Injector& injector;
  FaultSource& source;
  ActiveFault fault;
  const RunConfig& config = shared.config;
  const NodeId node = source.node;
  Choice& detail = source.detail;
  std::int64_t for_ns = DrawDuration(source.kind.rate.for_ns, kShortestNs);
};

namespace {

LinkName NameOfPeerLink(NodeId from, NodeId to) {
  return {{false, from.value()}, {false, to.value()}};
}

Loss DrawLoss(FaultOccurrence& at, NodeId node) {
  // Mostly the whole disk; else one of its two stores.
  static constexpr Loss kLosses[] = {Loss::kAll, Loss::kAll, Loss::kLog, Loss::kMap};
  const Endpoint endpoint = at.shared.EndpointOf(node);
  if (at.source.wipe.Chance(at.config.process.wipe_parts.At(NodeKey(node))) &&
      at.shared.budget.MayWipe(endpoint) && at.shared.fault_model.Allows(risk::DiskLoss{node}))
    return kLosses[at.source.wipe.Below(4)];
  const std::int64_t parts = at.config.process.old_image_parts.At(NodeKey(node));
  const bool restores = parts > 0 && at.source.old_image.Chance(parts);
  if (!restores || !at.At(node).disk_faults().has_image()) return Loss::kNothing;
  return at.source.old_image.Below(3) == 0 ? Loss::kFiles : Loss::kImage;
}

void DrawCrashOf(FaultOccurrence& at, NodeId node, Loss loss) {
  const ProcessConfig& process = at.config.process;
  CrashAction crash{.node = node, .lose = loss};
  const bool mid_turn = at.detail.Chance(process.crash_mid_turn_parts.At(NodeKey(node)));
  // Most turns are short, and some are long.
  const std::uint64_t call = at.detail.Below(at.detail.Below(4) == 0 ? 32 : 3);
  if (mid_turn) crash.call = static_cast<std::uint32_t>(call);
  if (Recording* const recording = at.shared.recording)
    recording->crash_of[at.shared.EndpointOf(node)] = recording->faults.size();
  at.Inject(crash, at.DrawDuration(process.restart_after_ns, 1));
}

void DrawCrash(FaultOccurrence& at) {
  const bool hits_zone = at.detail.Chance(at.config.process.crash_zone_parts);
  if (!at.MayCrash(at.node)) return;
  DrawCrashOf(at, at.node, DrawLoss(at, at.node));
  const auto zones = static_cast<std::uint32_t>(at.config.cluster.zones);
  if (!hits_zone || zones == 0) return;
  const auto zone_of = [&](NodeId node) {
    return ZoneOf(at.config, {false, node.value()}).value_or((node.value() - 1) % zones);
  };
  for (const auto& machine : at.machines) {
    const NodeId other = machine->id();
    if (other == at.node || zone_of(other) != zone_of(at.node) || !at.MayCrash(other)) continue;
    DrawCrashOf(at, other, DrawLoss(at, other));
    at.shared.injected.Add("process.crash_zone");
  }
}

void DrawAimedCrash(FaultOccurrence& at) {
  if (!IsQuiet(at.config.time, at.shared.now())) DrawCrash(at);
}

// Cut off from its peers, a restored node writes without what it has forgotten.
void DrawFork(FaultOccurrence& at) {
  const std::size_t nodes = at.shared.nodes;
  if (nodes < 2 || !at.MayCrash(at.node) || !at.At(at.node).disk_faults().has_image()) return;
  const std::uint64_t spared = nodes > 2 ? 1 + at.detail.Below(4 * nodes) : 0;
  CutAction cut;
  for (const auto& peer : at.machines) {
    if (peer->id() == at.node || peer->id().value() == spared) continue;
    cut.links.push_back(NameOfPeerLink(at.node, peer->id()));
    cut.links.push_back(NameOfPeerLink(peer->id(), at.node));
  }
  DrawCrashOf(at, at.node, Loss::kImage);
  at.Inject(cut);
}

void DrawPause(FaultOccurrence& at, std::int64_t runs_every_ns) {
  std::vector<NodeId>& targets = at.DrawTargets(at.MayHurt(at.node));
  std::erase_if(targets,
                [&](NodeId node) { return !at.At(node).running() || at.At(node).paused(); });
  for (const NodeId node : targets) at.Inject(PauseAction{node, runs_every_ns});
}

// Completes `action` with each target, and with the same store for all.
template <class DiskAction>
void DrawStore(FaultOccurrence& at, const std::vector<NodeId>& targets, DiskAction action) {
  if (!targets.empty() && at.detail.Chance(at.Setting(at.config.disk.one_store_parts)))
    action.store = at.detail.Below(2) == 0 ? StorePart::kLog : StorePart::kMap;
  for (const NodeId node : targets) {
    action.node = node;
    at.Inject(action);
  }
}

void DrawFullDisk(FaultOccurrence& at) {
  for (const NodeId node : at.DrawTargets()) at.Inject(DiskFullAction{node});
}

void DrawSlowDisk(FaultOccurrence& at) {
  DrawStore(at, at.DrawTargets(), DiskSlowAction{{}, at.Setting(at.config.disk.slow_factor)});
}

void DrawReadErrors(FaultOccurrence& at) {
  DrawStore(at, at.DrawTargets(at.MayHurt(at.node) && at.MayHitStates()), ReadErrorsAction{});
}

void DrawWriteErrors(FaultOccurrence& at) {
  DrawStore(at, at.DrawTargets(at.MayHurt(at.node)), WriteErrorsAction{});
}

void DrawDamage(FaultOccurrence& at) {
  const StorePart store = at.detail.Below(3) == 0 ? StorePart::kMap : StorePart::kLog;
  const std::uint64_t salt = at.detail.Below(1'000'000);
  if (store == StorePart::kLog || at.MayHitStates())
    at.Inject(DamageAction{at.node, store, static_cast<std::int64_t>(salt)});
}

void DrawClockStep(FaultOccurrence& at) {
  const std::int64_t wanted_ns = at.detail.From(at.config.clocks.step_by_ns);
  SimClock copy = at.At(at.node).clock();
  // A frozen clock has another error once it runs again, and both would have to fit the budget.
  if (copy.budget().limited() && copy.frozen()) return;
  const std::int64_t by_ns = copy.StepWall(at.shared.now(), wanted_ns);
  at.Inject(ClockStepAction{at.node, by_ns});
  if (by_ns < 0) at.shared.injected.Add("clock.step_back");
}

void DrawClockFreeze(FaultOccurrence& at) {
  const SimClock& clock = at.At(at.node).clock();
  at.for_ns = std::min(at.for_ns, clock.budget().MayStand(clock.WallError(at.shared.now())));
  if (at.for_ns >= FaultOccurrence::kShortestNs) at.Inject(ClockFreezeAction{at.node});
}

void DrawPartition(FaultOccurrence& at) {
  const PartitionConfig& config = at.config.network.partition;
  if (!at.source.kind.rate.is_on) return;
  const std::vector<std::int64_t> shares = SharesOfShapes(config);
  const auto shape = static_cast<PartitionShape>(PickWeighted(shares, at.detail.Bits()));
  CutWay way = CutWay::kBoth;
  if (const std::uint64_t bits = at.detail.Bits(); Happens(config.one_way_parts, bits))
    way = Below(Mix(bits), 2) == 0 ? CutWay::kInto : CutWay::kOutOf;
  const bool with_clients = at.detail.Chance(config.clients_parts);
  CutAction cut{{}, at.detail.Chance(config.flap_parts) ? config.flap_every_ns : 0};
  const auto nodes = static_cast<Endpoint>(at.shared.nodes);
  auto target = static_cast<Endpoint>(at.detail.Below(nodes));
  for (Endpoint node = 0; node < nodes; ++node) {
    if (at.machines[node]->Leads(kDefaultNamespace)) target = node;
  }
  const auto clients = static_cast<Endpoint>(with_clients ? at.config.workload.clients : 0);
  const PartitionPlan plan = PlanPartition(shape, way, nodes, clients, target, at.detail);
  for (const auto& [from, to] : plan.cut) {
    if (from < nodes || to < nodes) cut.links.push_back(at.wire.NameOfLink(from, to));
  }
  if (cut.links.empty()) return;  // a ring of two nodes
  at.Inject(cut);
  at.shared.injected.Add(std::string("network.partition.") + NameOf(plan.shape) +
                         (plan.way == CutWay::kBoth ? "" : ".one_way"));
  if (cut.flap_ns > 0) at.shared.injected.Add("network.partition.flapping");
}

// Clogs nodes one after the other in the first third, and frees them in another order in the last.
void DrawSwizzle(FaultOccurrence& at) {
  at.for_ns = at.DrawDuration(at.source.kind.rate.for_ns, 1'000'000);
  std::vector<std::uint32_t> order(at.shared.nodes);
  std::iota(order.begin(), order.end(), 1u);
  for (std::size_t i = order.size(); i > 1; --i) std::swap(order[i - 1], order[at.detail.Below(i)]);
  order.resize(1 + at.detail.Below(order.size() - 1));
  const std::int64_t pace = at.for_ns / (3 * std::ssize(order));
  SwizzleAction swizzle;
  for (const std::uint32_t node : order) {
    const std::int64_t until_ns = at.for_ns - at.detail.Between(0, std::ssize(order) - 1) * pace;
    swizzle.steps.push_back({NodeId(node), std::ssize(swizzle.steps) * pace, until_ns});
  }
  at.Inject(swizzle);
}

RandomFault::Rate RateOf(const PerEntity& mtbf_ns, Dist for_ns = {}, std::int64_t all_nodes = 0) {
  return {mtbf_ns.Highest() > 0, std::bind_front(&PerEntity::At, &mtbf_ns), for_ns, all_nodes};
}
RandomFault::Rate RateOf(const Episode& episode) {
  return RateOf(episode.mtbf_ns, episode.for_ns, episode.all_nodes_parts);
}
RandomFault::Rate RateOf(std::int64_t mtbf_ns, Dist for_ns) {
  return {mtbf_ns > 0, [mtbf_ns](std::uint64_t) { return mtbf_ns; }, for_ns};
}
RandomFault::Rate RateOf(const PartitionConfig& config) {
  RandomFault::Rate rate = RateOf(config.mtbf_ns, config.mttr_ns);
  rate.is_on &= std::ranges::max(SharesOfShapes(config)) > 0;
  return rate;
}

RandomFault::Rate RateOfClockSteps(const PerEntity& rate) {
  return {rate.Highest() > 0, [&rate](std::uint64_t node) {
            return rate.At(node) > 0 ? 1'000'000'000'000'000 / rate.At(node) : 0;
          }};
}

// An image is taken only if a fault may restore it.
RandomFault::Rate RateOfImages(const ProcessConfig& config) {
  return {config.fork.mtbf_ns.Highest() > 0, [&config](std::uint64_t node) {
            const bool is_used = config.old_image_parts.At(node) + config.fork.mtbf_ns.At(node) > 0;
            return is_used ? config.image_mtbf_ns.At(node) : 0;
          }};
}

}  // namespace

// Faults that are due together occur in this order, so append new ones.
std::vector<RandomFault> RandomFaultsOf(const RunConfig& config) {
  using enum RandomFault::Scope;
  const ProcessConfig& process = config.process;
  const DiskConfig& disk = config.disk;
  const NetworkConfig& net = config.network;
  // clang-format off
  return {
      {"process.crash", 0, kNode, RateOf(process.crash_mtbf_ns), DrawCrash},
      {"process.aimed_crash", 11, kAimed, RateOf(process.aimed_crash_parts), DrawAimedCrash},
      {"process.pause", 1, kNode, RateOf(process.pause), [](auto& at) { DrawPause(at, 0); }},
      {"disk.full", 6, kNode, RateOf(disk.full), DrawFullDisk},
      {"disk.stall", 7, kNode, RateOf(disk.stall),
       [](auto& at) { DrawStore(at, at.DrawTargets(), DiskStallAction{}); }},
      {"disk.slow", 8, kNode, RateOf(disk.slow), DrawSlowDisk},
      {"disk.damage", 14, kNode, RateOf(disk.damage), DrawDamage},
      {"clock.step", 9, kNode, RateOfClockSteps(config.clocks.step_rate), DrawClockStep},
      {"clock.freeze", 10, kNode, RateOf(config.clocks.freeze), DrawClockFreeze},
      {"disk.read_errors", 15, kNode, RateOf(disk.read_errors), DrawReadErrors},
      {"disk.write_errors", 16, kNode, RateOf(disk.write_errors), DrawWriteErrors},
      {"process.starve", 17, kNode, RateOf(process.starve),
       [&](auto& at) { DrawPause(at, at.Setting(process.starve_runs_every_ns)); }},
      {"network.drop_large", 18, kNodeWithPeers, RateOf(net.drop_large),
       [&](auto& at) { at.Inject(DropLargeAction{at.node, at.Setting(net.drop_large_bytes)}); }},
      {"process.fork", 19, kNode, RateOf(process.fork), DrawFork},
      {"process.image", 12, kNode, RateOfImages(process),
       [](auto& at) { at.Inject(ImageAction{at.node}); }},
      {"network.foreign_hello", 13, kNode, RateOf(net.foreign_hello_mtbf_ns),
       [](auto& at) { at.Inject(ForeignHelloAction{at.node}); }},
      {"network.clog", 3, kLink, RateOf(net.clog),
       [](auto& at) { at.Inject(ClogAction{{NameOfPeerLink(at.node, at.source.peer)}}); }},
      {"network.disconnect", 5, kPair, RateOf(net.disconnect),
       [](auto& at) { at.Inject(DisconnectAction{at.node, at.source.peer}); }},
      {"network.partition", 2, kCluster, RateOf(net.partition), DrawPartition},
      {"network.swizzle", 4, kCluster, RateOf(net.swizzle_mtbf_ns, net.swizzle_for_ns),
       DrawSwizzle},
  };
  // clang-format on
}

RandomFaults::RandomFaults(Shared& shared, Wire& wire, Machines& machines, Injector& injector)
    : shared_(shared), wire_(wire), machines_(machines), injector_(injector) {
  using enum RandomFault::Scope;
  if (shared.config.script) return;  // its faults are all in the schedule
  for (std::uint32_t node = 1; node <= shared.nodes; ++node) {
    for (const RandomFault& kind : kinds_) {
      if (kind.scope == kNode || kind.scope == kAimed ||
          (kind.scope == kNodeWithPeers && shared.nodes > 1))
        AddSource(kind, NodeId(node), {});
    }
    for (std::uint32_t peer = 1; peer <= shared.nodes; ++peer) {
      for (const RandomFault& kind : kinds_) {
        if ((kind.scope == kLink && node != peer) || (kind.scope == kPair && node < peer))
          AddSource(kind, NodeId(node), NodeId(peer));
      }
    }
  }
  for (const RandomFault& kind : kinds_) {
    if (kind.scope == kCluster && shared.nodes > 1) AddSource(kind, {}, {});
  }
}

RandomFaults::~RandomFaults() = default;

void RandomFaults::AddSource(const RandomFault& kind, NodeId node, NodeId peer) {
  std::uint64_t entity = kWholeRun;
  if (node != NodeId()) entity = peer == NodeId() ? NodeKey(node) : LinkKey(node, peer);
  const std::int64_t mtbf_ns = kind.rate.mtbf_ns(entity);
  if (mtbf_ns <= 0) return;
  if (kind.is_aimed())
    shared_.aimed_crashes[shared_.EndpointOf(node)] = static_cast<FaultId>(sources_.size());
  const auto choice = [&](const char* of) { return Choice(shared_.seed, kind.key + of, entity); };
  sources_.push_back({kind, node, peer, Dist{DistKind::kExp, 0, mtbf_ns, mtbf_ns * 8},
                      choice(".when"), choice(".for"), choice(".detail"), choice(".wipe"),
                      choice(".old_image"), choice(".all_nodes")});
}

void RandomFaults::Start() {
  for (FaultId id = 0; id < sources_.size(); ++id) Wait(id, shared_.config.time.warm_up_ns);
}

void RandomFaults::Wait(FaultId id, std::int64_t from) {
  FaultSource& source = sources_[id];
  if (!source.kind.is_aimed()) WaitUntil(id, from + source.when.From(source.gap));
}

void RandomFaults::WaitUntil(FaultId id, std::int64_t at) {
  at = std::max(at, QuietUntil(shared_.config.time, at));
  const Event event{.slot = id, .life = branches_, .kind = EventKind::kFault};
  if (at < shared_.config.time.horizon_ns) shared_.queue.Push(std::max(at, shared_.now()), event);
}

void RandomFaults::OnBranch(const Branch& branch, NodeId focus) {
  ++branches_;
  const std::int64_t from = std::max(branch.at_ns + 1, shared_.config.time.warm_up_ns);
  std::vector<FaultId> waiting;
  for (FaultId id = 0; id < sources_.size(); ++id) {
    if (!injector_.IsActive(id) && !sources_[id].kind.is_aimed()) waiting.push_back(id);
  }
  Choice choice(branch.salt, "branch.fault", kWholeRun);
  const std::uint64_t faults = branch.kind == BranchKind::kFault ? 1 + choice.Below(3) : 0;
  std::int64_t at = from;
  for (std::uint64_t i = 0; i < faults && !waiting.empty(); ++i) {
    const FaultId id = PickSource(waiting, focus, choice);
    std::erase(waiting, id);
    at += choice.Between(0, std::int64_t{1} << choice.Between(16, 30));  // up to 65 µs … 1 s
    WaitUntil(id, at);
  }
  for (const FaultId id : waiting) Wait(id, from);
}

// Each kind of fault has the same chance.
FaultId RandomFaults::PickSource(const std::vector<FaultId>& waiting, NodeId focus,
                                 Choice& choice) const {
  std::map<int, std::vector<FaultId>> by_kind;
  for (const FaultId id : waiting) by_kind[sources_[id].kind.number].push_back(id);
  std::vector<FaultId>& candidates =
      std::next(by_kind.begin(), choice.Between(0, std::ssize(by_kind) - 1))->second;
  const auto is_elsewhere = [&](FaultId id) { return sources_[id].node != focus; };
  if (choice.Below(2) == 0 && !std::ranges::all_of(candidates, is_elsewhere))
    std::erase_if(candidates, is_elsewhere);
  return candidates[choice.Below(candidates.size())];
}

bool RandomFaults::OnEvent(const Event& event) {
  const FaultId id = event.slot;
  const bool is_cancelled = event.life != branches_ && !sources_[id].kind.is_aimed();
  // A long setup program defers faults past the horizon.
  const bool is_late = shared_.config.has_programs() && event.at >= shared_.config.time.horizon_ns;
  if (injector_.is_frozen() || is_cancelled || is_late) return false;
  const bool has_occurred = Occur(id);
  if (!injector_.IsActive(id)) Wait(id, shared_.now());
  return has_occurred;
}

bool RandomFaults::Occur(FaultId id) {
  FaultSource& source = sources_[id];
  source.targets = {source.node};
  const auto on_end = [this, id] {
    TraceTargets("over ", sources_[id], "");
    Wait(id, shared_.now());
  };
  FaultOccurrence at{shared_,   wire_,  machines_,
                     injector_, source, {id, ++source.occurrences, on_end}};
  source.kind.draw(at);
  if (at.fault.parts.empty()) return false;
  shared_.injected.Add(source.kind.key);
  const ActionTraits& traits = TraitsOf(at.fault.parts.back().action);
  const bool lasts = traits.lasts() || traits.ends == Ends::kAtScrub;
  if (shared_.trace.textual()) {
    const char* const between = source.kind.scope == RandomFault::Scope::kLink ? ">" : " ";
    std::string details = source.peer == NodeId() ? "" : between + NodeName(source.peer);
    if (lasts) details += " until " + RenderSeconds(at.fault.until_ns);
    TraceTargets("fault ", source, details);
    if (at.fault.are_links_cut && source.peer == NodeId()) injector_.TraceLinks(at.fault);
  }
  if (lasts) injector_.Keep(std::move(at.fault), at.for_ns);
  return true;
}

void RandomFaults::TraceTargets(const char* word, const FaultSource& source,
                                const std::string& details) {
  if (!shared_.trace.textual()) return;
  for (const NodeId node : source.targets) {
    const std::string target = node == NodeId() ? "" : " " + NodeName(node);
    shared_.trace.Say((word + source.kind.key).append(target).append(details));
  }
}

}  // namespace quorate::sim
