#include "sim/faults/injector.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "sim/faults/administrator.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kEndStep = ~std::uint64_t{0};
constexpr std::int64_t kWithoutEndNs = 3'600'000'000'000;

// Whether the fault suspends LIVE-4. A node that is down does so by itself, and a lying disk delays nothing. Damage does
// so only if it is random.
bool Disrupts(const ActiveFault& fault) {
  const Action& action = fault.parts.back().action;
  return fault.is_random() ||
         (TraitsOf(action).lasts() && !std::holds_alternative<LyingSyncAction>(action));
}

}  // namespace

// What each action does. Its `Begin` is required, and may return false if there was nothing to affect. Its `Step` runs
// for each `PushStep`, and returns the time until the next step, if any. It needs no `End` if its device knows `until_`.
class Injector::Handlers {
 public:
  using NextStep = std::optional<std::int64_t>;

  Handlers(Injector& injector, ActiveFault& fault, NodeId node, std::int64_t for_ns = 0)
      : injector_(injector), fault_(fault), node_(node) {
    if (for_ns > 0) restart_after_ = for_ns;
  }

  static NextStep Step(const auto& /*action*/, std::uint64_t /*step*/) { return std::nullopt; }
  static void End(const auto& /*action*/) {}

  // ---- the network
  bool Begin(const PartitionAction& action) {
    std::vector<std::vector<NodeId>> groups = action.groups;
    std::vector<NodeId>& rest = groups.emplace_back();
    for (const auto& one : injector_.machines_) rest.push_back(one->id());
    for (const std::vector<NodeId>& group : action.groups) {
      for (const NodeId node : group) std::erase(rest, node);
    }
    std::vector<DirectedLink> links;
    for (std::size_t a = 0; a < groups.size(); ++a) {
      for (std::size_t b = 0; b < groups.size(); ++b) {
        if (a == b || (action.one_way && b > a)) continue;
        for (const NodeId from : groups[a]) {
          for (const NodeId to : groups[b]) links.push_back(LinkOf(from, to));
        }
      }
    }
    return Cut(std::move(links));
  }
  bool Begin(const IsolateAction& action) { return Cut(LinksToPeers(node_, action.direction)); }
  bool Begin(const CutAction& action) {
    if (action.flap_ns > 0) injector_.PushStep(fault_, 0, action.flap_ns);
    return Cut(wire_.EndpointsOf(action.links));
  }
  NextStep Step(const CutAction& action, std::uint64_t /*step*/) {
    fault_.are_links_cut = !fault_.are_links_cut;
    fault_.are_links_cut ? wire_.net().Cut(fault_.links) : wire_.net().Join(fault_.links);
    return action.flap_ns;
  }
  void Begin(const DisconnectAction& action) {
    Cut({LinkOf(action.node, action.peer), LinkOf(action.peer, action.node)});
    At(action.node).Disconnect(action.peer);
    At(action.peer).Disconnect(action.node);
  }
  bool Begin(const HealAction&) { return injector_.Heal(); }
  bool Begin(const ClogAction& action) { return Clog(wire_.EndpointsOf(action.links), until_); }
  bool Begin(const SwizzleAction& action) {
    for (std::size_t step = 0; step < action.steps.size(); ++step)
      injector_.PushStep(fault_, step, action.steps[step].after_ns);
    return !action.steps.empty();
  }
  NextStep Step(const SwizzleAction& action, std::uint64_t step) {
    Clog(LinksToPeers(action.steps[step].node), fault_.begin_ns + action.steps[step].until_ns);
    return std::nullopt;
  }
  void Begin(const DropLargeAction& action) {
    const auto bytes = static_cast<std::size_t>(action.bytes);
    wire_.net().DropLarge(shared_.EndpointOf(node_), shared_.nodes, bytes, until_);
  }
  void Begin(const DropMessagesAction& action) {
    wire_.AddFilter({LinksToPeers(node_, action.direction), action.type, action.delay_ns, until_});
  }
  bool Begin(const ForeignHelloAction&) { return machine().ReceiveForeignHello(); }

  // ---- processes
  bool Begin(const CrashAction& action) {
    if (action.lose != Loss::kNothing) machine().LoseInCrash(action.lose);
    if (!machine().running()) {
      const bool needs_image = RestoresImage(action.lose) || action.lose == Loss::kOrigins;
      return needs_image ? disk_faults().has_image() : action.lose != Loss::kNothing;
    }
    if (action.keep) machine().KeepInCrash(*action.keep);
    shared_.budget.Set(shared_.EndpointOf(node_), Hurt::kDown);
    action.call ? machine().CrashInTurn(*action.call, restart_after_)
                : machine().Crash(restart_after_);
    return true;
  }
  void Begin(const WipeAction&) { CrashAndLose(Loss::kAll); }
  bool Begin(const OldImageAction&) {
    const bool has_effect = machine().running() || disk_faults().has_image();
    CrashAndLose(Loss::kImage);
    return has_effect;
  }
  bool Begin(const RestartAction&) {
    if (machine().running() || machine().damaged()) return false;
    machine().Boot();
    return true;
  }
  bool Begin(const PauseAction& action) {
    machine().Pause(fault_.id);
    // The nodes of one fault share their steps.
    if (action.runs_every_ns > 0 && fault_.parts.empty())
      injector_.PushStep(fault_, 0, action.runs_every_ns);
    return machine().paused();
  }
  NextStep Step(const PauseAction& action, std::uint64_t step) {
    const bool runs = step % 2 == 0;
    runs ? machine().Resume(fault_.id) : machine().Pause(fault_.id);
    const std::int64_t slice_ns = action.runs_every_ns / 20;
    return runs ? slice_ns : action.runs_every_ns - slice_ns;
  }
  void End(const PauseAction&) { machine().Resume(fault_.id); }

  // ---- clocks
  bool Begin(const ClockStepAction& action) {
    const std::int64_t by_ns = machine().clock().StepWall(shared_.now(), action.by_ns);
    if (by_ns < 0) Mark(shared_, "clock.stepped_back");
    return by_ns != 0;
  }
  void Begin(const ClockFreezeAction&) { machine().FreezeClock(fault_.id); }
  void End(const ClockFreezeAction&) { machine().ThawClock(fault_.id); }

  // ---- disks
  void Begin(const DiskSlowAction& action) { disk().Slow(until_, action.factor, action.store); }
  void Begin(const DiskStallAction& action) {
    disk().Stall(until_, action.store);
    if (machine().LeadsAny()) Mark(shared_, "disk.stalled_on_leader");
  }
  void Begin(const DiskFullAction&) { machine().FillDisk(fault_.id); }
  void End(const DiskFullAction&) { machine().EmptyDisk(fault_.id); }
  void Begin(const ReadErrorsAction& action) { disk().FailReads(until_, action.store); }
  void Begin(const WriteErrorsAction& action) { disk().FailWrites(until_, action.store); }
  bool Begin(const LyingSyncAction&) {
    if (!shared_.fault_model.Admit(risk::LyingSync{})) return false;
    disk().Lie(until_);
    return true;
  }
  bool Begin(const SyncErrorAction&) { return FailNext(disk().fail_next_sync); }
  bool Begin(const WriteErrorAction&) { return FailNext(disk().fail_next_write); }
  bool Begin(const MapErrorAction&) { return FailNext(disk().fail_next_map_write); }
  bool Begin(const CorruptAction& row) { return disk_faults().Corrupt(row.store, row.nth); }
  bool Begin(const DamageAction& action) {
    const auto salt = static_cast<std::uint64_t>(action.salt);
    return disk_faults().Damage(action.store, salt, machine().replica());
  }
  void End(const DamageAction&) { machine().StartScrub(); }
  void Begin(const ImageAction&) { machine().TakeImage(); }

  // ---- requests
  bool Begin(const TransferAction& action) {
    const std::optional<NodeId> leader = injector_.Resolve(LeaderOf{action.name_space});
    if (!leader) return false;
    At(*leader).Order(TransferLeadership{*clients_.GroupOf(action.name_space), action.target});
    return true;
  }
  bool Begin(const ChangeMembersAction& action) {
    const std::optional<GroupId> group = clients_.GroupOf(action.name_space);
    return group && shared_.fault_model.Admit(risk::VoterChange{*group, action}) &&
           AskToChange(machine(), *group, action);
  }
  bool Begin(const OperationAction& action) {
    const RunConfig& config = shared_.config;
    // Each operation has its own client. Aimed ones follow the schedule's, as in the resolved scenario.
    const std::size_t index = fault_.id - kFirstScheduledFault;
    std::size_t client = index < config.schedule.size() ? 0 : injector_.aimed_operations_++;
    for (std::size_t entry = 0; entry < std::min(index, config.schedule.size()); ++entry)
      client += std::holds_alternative<OperationAction>(config.schedule[entry].action) ? 1 : 0;
    // A change that is still unknown when the cluster is healed could take the core's majority away.
    if (action.changes_members() &&
        shared_.now() + config.workload.timeout_ns >= config.time.horizon_ns) {
      fault_.no_effect = "no change of members is sent within workload.timeout of time.horizon";
      return false;
    }
    fault_.client = client;
    fault_.no_effect = clients_.Issue(client, action, node_);
    return true;
  }

 private:
  Machine& At(NodeId node) { return *injector_.machines_[shared_.EndpointOf(node)]; }
  Machine& machine() { return At(node_); }
  SimDisk& disk() { return machine().disk(); }
  DiskFaults& disk_faults() { return machine().disk_faults(); }

  DirectedLink LinkOf(NodeId from, NodeId to) const {
    return {shared_.EndpointOf(from), shared_.EndpointOf(to)};
  }

  std::vector<DirectedLink> LinksToPeers(NodeId node,
                                         Direction direction = Direction::kBoth) const {
    CutWay way = CutWay::kBoth;
    if (direction == Direction::kInto) way = CutWay::kInto;
    if (direction == Direction::kOutOf) way = CutWay::kOutOf;
    std::vector<std::vector<Endpoint>> sides(2);
    for (Endpoint one = 0; one < static_cast<Endpoint>(shared_.nodes); ++one)
      sides[one == shared_.EndpointOf(node) ? 0 : 1].push_back(one);
    return CutBetween(sides, way);
  }

  bool Clog(const std::vector<DirectedLink>& links, std::int64_t until) {
    for (const auto& [from, to] : links) wire_.net().Clog(from, to, until);
    return !links.empty();
  }

  bool Cut(std::vector<DirectedLink> links) {
    if (links.empty()) return false;
    MarkIsolatedLeader(links);
    wire_.net().Cut(links);
    fault_.links = std::move(links);
    fault_.are_links_cut = true;
    if (!fault_.is_random()) injector_.TraceLinks(fault_);
    return true;
  }

  // The cut separates a leader from all its peers, and affects no other link between nodes.
  void MarkIsolatedLeader(const std::vector<DirectedLink>& links) {
    const std::size_t peers = shared_.nodes - 1;
    for (Endpoint node = 0; node < static_cast<Endpoint>(shared_.nodes); ++node) {
      if (!injector_.machines_[node]->LeadsAny()) continue;
      std::size_t out = 0, in = 0, elsewhere = 0;
      for (const auto& [from, to] : links) {
        if (std::max(from, to) < shared_.nodes)
          ++(from == node ? out : to == node ? in : elsewhere);
      }
      if (peers == 0 || elsewhere > 0 || (out < peers && in < peers)) continue;
      Mark(shared_, "partition.leader");
      if (out < peers || in < peers) Mark(shared_, "partition.one_way_leader");
      return;
    }
  }

  void CrashAndLose(Loss loss) {
    machine().LoseInCrash(loss);
    machine().Crash(restart_after_);
  }

  bool FailNext(bool& fails_next) {
    if (machine().damaged()) return false;
    fails_next = true;
    shared_.budget.Set(shared_.EndpointOf(node_), Hurt::kFailed);
    return true;
  }

  Injector& injector_;
  ActiveFault& fault_;
  const NodeId node_;
  const std::int64_t until_ = fault_.until_ns;
  std::optional<std::int64_t> restart_after_;
  Shared& shared_ = injector_.shared_;
  Wire& wire_ = injector_.wire_;
  Clients& clients_ = injector_.clients_;
};

bool Injector::Begin(ActiveFault& fault, const Action& action, std::int64_t for_ns) {
  fault.begin_ns = shared_.now();
  fault.until_ns = shared_.now() + (for_ns > 0 ? for_ns : kWithoutEndNs);
  std::optional<NodeId> node = NodeId();
  const auto begin = [&](const auto& one) {
    if constexpr (requires { std::get<LeaderOf>(one.node); }) node = Resolve(one.node);
    if (!node) return false;
    Handlers handlers(*this, fault, *node, for_ns);
    if constexpr (std::is_void_v<decltype(handlers.Begin(one))>) {
      handlers.Begin(one);
      return true;
    } else {
      return handlers.Begin(one);
    }
  };
  const std::uint64_t withheld = shared_.fault_model.withheld();
  const bool has_begun = std::visit(begin, action);
  if (shared_.fault_model.withheld() != withheld) fault.no_effect = kWithheld;
  if (!has_begun) return false;
  fault.parts.push_back({action, *node});
  return true;
}

void Injector::Keep(ActiveFault fault, std::int64_t for_ns) {
  if (for_ns > 0) PushStep(fault, kEndStep, for_ns);
  if (Disrupts(fault)) ++disrupting_;
  const FaultId id = fault.id;
  active_.emplace(id, std::move(fault));
}

void Injector::PushStep(const ActiveFault& fault, std::uint64_t step, std::int64_t after_ns) {
  Event event{.a = step, .slot = fault.id, .life = fault.occurrence, .kind = EventKind::kFaultEnd};
  shared_.queue.Push(shared_.now() + after_ns, event);
}

bool Injector::OnEvent(const Event& event) {
  const auto found = active_.find(event.slot);
  if (is_frozen_ || found == active_.end() || found->second.occurrence != event.life)
    return event.slot >= kFirstScheduledFault;
  ActiveFault& fault = found->second;
  if (event.a == kEndStep) {
    End(fault.id);
    return true;
  }
  if (fault.is_random() && shared_.now() >= fault.until_ns) return false;
  Handlers::NextStep next;
  for (const ActiveFault::Part& part : fault.parts) {
    Handlers handlers(*this, fault, part.node);
    next = std::visit([&](const auto& one) { return handlers.Step(one, event.a); }, part.action);
  }
  if (next) PushStep(fault, event.a + 1, *next);
  return true;
}

void Injector::End(FaultId id) {
  ActiveFault fault = std::move(active_.extract(id).mapped());
  if (Disrupts(fault) && --disrupting_ == 0) calm_since_ = shared_.now();
  if (fault.are_links_cut) wire_.net().Join(fault.links);
  for (const ActiveFault::Part& part : fault.parts) {
    if (shared_.trace.textual() && !fault.is_random() && Disrupts(fault))
      shared_.trace.Say(std::string("over scheduled ") + NameOf(part.action) +
                        (part.node == NodeId() ? "" : " " + NodeName(part.node)));
    std::visit([&](const auto& one) { Handlers(*this, fault, part.node).End(one); }, part.action);
  }
  if (fault.on_end) fault.on_end();
}

bool Injector::Heal() {
  std::vector<FaultId> ending;
  for (const auto& [id, fault] : active_) {
    if (TraitsOf(fault.parts.back().action).ends == Ends::kAtDeadlineOrHeal) ending.push_back(id);
  }
  for (const FaultId id : ending) End(id);
  return !ending.empty();
}

std::optional<NodeId> Injector::Resolve(const NodeRef& ref) const {
  if (const NodeId* node = std::get_if<NodeId>(&ref)) return *node;
  const std::optional<GroupId> group = clients_.GroupOf(std::get<LeaderOf>(ref).name_space);
  std::map<Term, NodeId> leaders;
  for (const auto& machine : machines_) {
    if (group && machine->Leads(*group))
      leaders.emplace(machine->replica()->group(*group)->term(), machine->id());
  }
  return leaders.empty() ? std::nullopt : std::optional(leaders.rbegin()->second);
}

void Injector::TraceLinks(const ActiveFault& fault) {
  if (!shared_.trace.textual()) return;
  std::string text = "cut";
  for (const auto& [from, to] : fault.links) text += " " + NameOf(wire_.NameOfLink(from, to));
  shared_.trace.Say(text);
}

}  // namespace quorate::sim
