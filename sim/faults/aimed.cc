#include "sim/faults/aimed.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sim/faults/aimed_action.h"
#include "sim/scenario/aim_commands.h"
#include "sim/scenario/protocol_steps.h"
#include "sim/scenario/schedule_table.h"
#include "sim/scenario/text.h"
#include "storage/keys.h"

namespace quorate::sim {

struct AimedFaults::Trigger {
  bool has_fired() const { return occurrences > plan.skipped; }
  bool awaits_new_mark() const { return plan.timing == AimedStep::Timing::kAtNewMark; }

  const AimedStep& plan;
  const ProtocolStep& step;
  std::uint64_t occurrences = 0;
  std::optional<std::int64_t> last_fault_ns = {};
  // At the last look:
  std::map<std::pair<NodeId, GroupId>, bool> is_in_state = {};
  std::uint64_t all_marks = 0;
  std::uint64_t own_marks = 0;
};

struct AimedFaults::Fault {
  const AimedStep& plan;
  std::string_view name;
  ActionTarget target;
  std::uint64_t seed;
  bool is_for_good = false;
  const OperatorCommand* command = nullptr;  // if it is no fault; it is sent to the target's peer
  std::optional<Action> injected = {};
};

namespace {

constexpr int kMaxAimedDraws = 4;  // to find parameters that the fault model allows

// Whether the node's disk permanently loses or changes data, in a way that no scrub repairs.
bool DestroysData(const Action& action) {
  const auto* const crash = std::get_if<CrashAction>(&action);
  return std::holds_alternative<WipeAction>(action) ||
         std::holds_alternative<CorruptAction>(action) ||
         std::holds_alternative<OldImageAction>(action) ||
         (crash != nullptr && crash->lose != Loss::kNothing);
}

// Only a recipe can make sure that the cluster recovers from these.
bool NeedsRecipe(const Action& action) {
  const auto* const crash = std::get_if<CrashAction>(&action);
  return crash != nullptr && (crash->lose == Loss::kRow || crash->lose == Loss::kStrongRow ||
                              crash->lose == Loss::kOrigins);
}

// 0: the event was not a node's.
NodeId NodeOfEvent(const Event& event) {
  const bool is_of_client = event.kind == EventKind::kAnswer ||
                            event.kind == EventKind::kClientTurn ||
                            event.kind == EventKind::kClientTimeout;
  return NodeId(is_of_client ? 0 : event.node);
}

// The messages that a step waits for.
std::vector<MessageType> MessagesOfProtocol(std::string_view protocol) {
  using enum MessageType;
  if (protocol == "election" || protocol == "transfer" || protocol == "handover" ||
      protocol == "old_disk")
    return {kVoteRequest, kVoteReply, kAppendRequest, kAppendReply};
  if (protocol == "snapshot" || protocol == "release" || protocol == "divergence")
    return {kSnapshotChunk, kSnapshotReply, kEraEntries};
  if (protocol == "rebuild") return {kRowsReply, kSnapshotChunk};
  if (protocol == "log_repair") return {kRepairReply};
  if (protocol == "fork_repair" || protocol == "seal")
    return {kEraEntries, kAppendRequest, kSnapshotChunk, kEraHave};
  if (protocol == "to_strong" || protocol == "collection" || protocol == "member_change")
    return {kAppendRequest, kEraEntries, kEraHave};
  return {kAppendRequest, kAppendReply};
}

// Whether no later entry of its log follows this row.
bool EndsItsLog(const KvImage& log, const std::string& key) {
  const auto next = log.upper_bound(key);
  const std::optional<LogKey> own = ParseLogKey(key);
  const std::optional<LogKey> other = next == log.end() ? std::nullopt : ParseLogKey(next->first);
  return own && own->group != kSystemGroup &&
         (!other || other->tag != own->tag || other->group != own->group ||
          other->origin != own->origin);
}

}  // namespace

AimedFaults::AimedFaults(Shared& shared, Wire& wire, Machines& machines, Clients& clients,
                         Injector& injector, ScheduledFaults& schedule)
    : shared_(shared),
      machines_(machines),
      clients_(clients),
      injector_(injector),
      schedule_(schedule) {
  for (const AimedStep& plan : shared.config.aim.plan)
    triggers_.push_back({plan, FindProtocolStep(plan.step)});
  if (!triggers_.empty()) wire.ObserveFrames([this](const Frame& frame) { OnSend(frame); });
}

AimedFaults::~AimedFaults() = default;

void AimedFaults::Start() {
  FaultId id = kFirstAimedFault;
  for (const PlannedDamage& damage : shared_.config.aim.damage)
    shared_.queue.Push(damage.at_ns, {.slot = id++, .kind = EventKind::kFault});
}

bool AimedFaults::Concerns(const Trigger& trigger, GroupId group) const {
  return trigger.plan.is_in_any_group || clients_.GroupOf(trigger.plan.name_space) == group;
}

void AimedFaults::OnSend(const Frame& frame) {
  const auto* const batch = std::get_if<BatchFrame>(&frame);
  if (batch == nullptr) return;
  for (Trigger& trigger : triggers_) {
    const auto* const sends = std::get_if<ProtocolStep::Sends>(&trigger.step.sign);
    if (sends == nullptr || trigger.has_fired() || trigger.awaits_new_mark()) continue;
    for (const auto& [group, message] : batch->messages) {
      if ((*sends)(message) && Concerns(trigger, group))
        OnStep(trigger, batch->from, batch->to, MessageTypeOf(message));
    }
  }
}

void AimedFaults::AfterEvent(const Event& event) {
  for (Trigger& trigger : triggers_) {
    if (trigger.has_fired() || injector_.is_frozen()) continue;
    LookAtMarks(trigger, NodeOfEvent(event));
    LookAtStates(trigger, event);
  }
}

void AimedFaults::LookAtMarks(Trigger& trigger, NodeId node) {
  const MarkCounter& marks = shared_.marks;
  const auto* const mark = std::get_if<ProtocolStep::ReachesMark>(&trigger.step.sign);
  if (mark == nullptr && !trigger.awaits_new_mark()) return;
  if (std::exchange(trigger.all_marks, marks.total()) == marks.total()) return;
  const std::uint64_t count =
      trigger.awaits_new_mark() ? marks.reached().size() : marks.CountOf(*mark);
  if (std::exchange(trigger.own_marks, count) != count)
    OnStep(trigger, node == NodeId() ? trigger.plan.subject : node, {});
}

void AimedFaults::LookAtStates(Trigger& trigger, const Event& event) {
  const auto* const enters = std::get_if<ProtocolStep::Enters>(&trigger.step.sign);
  if (enters == nullptr || trigger.awaits_new_mark()) return;
  // An action of the schedule may have changed any node.
  for (const auto& machine : machines_) {
    if ((machine->id() != NodeOfEvent(event) && event.kind != EventKind::kFault) ||
        !machine->serving())
      continue;
    for (const auto& [group, raft] : machine->replica()->groups()) {
      if (!Concerns(trigger, group)) continue;
      const bool is_in = (*enters)(raft);
      bool& was_in = trigger.is_in_state.try_emplace({machine->id(), group}, is_in).first->second;
      if (!std::exchange(was_in, is_in) && is_in) OnStep(trigger, machine->id(), {});
    }
  }
}

void AimedFaults::OnStep(Trigger& trigger, NodeId node, NodeId receiver,
                         std::optional<MessageType> sent) {
  const AimedStep& plan = trigger.plan;
  if (shared_.now() < plan.from_ns || injector_.is_frozen() || clients_.awaits_namespaces()) return;
  if (plan.timing != AimedStep::Timing::kAtStep &&
      shared_.now() <= std::prev(&trigger)->last_fault_ns.value_or(shared_.now()))
    return;
  if (trigger.occurrences++ != plan.skipped) return;
  if (shared_.trace.textual()) {
    const std::string at = trigger.awaits_new_mark() ? shared_.marks.reached().back() : plan.step;
    shared_.trace.Say(Cat("aimed at ", at, " ", NodeName(node)));
  }
  AimDice dice(Mix(plan.seed, shared_.branch.salt));
  const auto nodes = static_cast<std::uint32_t>(shared_.nodes);
  const auto any_node = [&] { return NodeId(static_cast<std::uint32_t>(1 + dice.Below(nodes))); };
  const NodeId leader =
      injector_.Resolve(LeaderOf{shared_.config.namespaces[plan.name_space].name}).value_or(node);
  if (receiver == NodeId()) receiver = dice.OneIn(2) ? node : leader;
  const std::vector<NodeId> involved = {node,   node,         node,         receiver,  receiver,
                                        leader, plan.subject, plan.subject, any_node()};
  const std::int64_t timeout_ns = shared_.config.cluster.options.election_timeout_max.ns;
  std::int64_t at_ns = shared_.now();
  const std::size_t first_fault = faults_.size();
  for (const std::string& name : plan.faults) {
    const bool is_first = at_ns == shared_.now();
    const bool holds = plan.length == AimedStep::Length::kMaximum;
    if (holds && !is_first) at_ns += dice.Between(0, plan.max_duration_ns);
    if (!holds && dice.OneIn(2)) at_ns += timeout_ns / dice.LogBetween(is_first ? 30 : 1, 1'000);
    ActionTarget target{dice.Pick(involved), dice.Pick(involved), nodes,
                        plan.max_duration_ns / dice.LogBetween(1, dice.OneIn(2) ? 4 : 200)};
    if (holds && is_first) target.duration_ns = plan.max_duration_ns;
    if (!dice.OneIn(6))
      target.message =
          sent && !dice.OneIn(3) ? *sent : dice.Pick(MessagesOfProtocol(ProtocolOf(plan.step)));
    const bool is_for_good = is_first && plan.length == AimedStep::Length::kForGood;
    if (is_for_good && dice.OneIn(3)) target.node = leader;
    const bool hits_all = !is_for_good && dice.OneIn(16);
    for (std::uint32_t i = 0; i < (hits_all ? nodes : 1); ++i) {
      while (target.peer == target.node) target.peer = any_node();
      // Apart from all other events, because a replay may order simultaneous ones differently.
      at_ns += dice.Between(100, 900);
      Schedule(at_ns, {plan, name, target, dice.Bits(), is_for_good});
      target.node = NodeId(target.node.value() % nodes + 1);
    }
  }
  trigger.last_fault_ns = at_ns;
  // The commands concern one member, often the one that the first fault hits.
  const bool follows_fault = faults_.size() > first_fault && dice.OneIn(2);
  const NodeId member = follows_fault ? faults_[first_fault].target.node : dice.Pick(involved);
  const std::uint64_t seed = dice.Bits();
  at_ns = shared_.now();
  if (plan.length == AimedStep::Length::kMaximum && dice.OneIn(2))
    at_ns += dice.Between(0, plan.max_duration_ns);
  for (const std::string& name : plan.commands) {
    const bool is_first = &name == &plan.commands.front();
    at_ns += 50 + (is_first ? timeout_ns / dice.LogBetween(2, 1'000)
                            : 2 * timeout_ns / dice.LogBetween(1, 100));
    const NodeId asked = dice.OneIn(2) ? leader : dice.OneIn(2) ? dice.Pick(involved) : any_node();
    Schedule(at_ns, {plan,
                     name,
                     {member, asked, nodes, 0},
                     Mix(seed, faults_.size()),
                     false,
                     &FindOperatorCommand(name)});
  }
}

void AimedFaults::Schedule(std::int64_t at_ns, const Fault& fault) {
  const auto id =
      static_cast<FaultId>(kFirstAimedFault + shared_.config.aim.damage.size() + faults_.size());
  shared_.queue.Push(at_ns, {.slot = id, .kind = EventKind::kFault});
  faults_.push_back(fault);
}

// Most of a log is on every node and in every state. So half of the damage looks for the newest entries, or for ones that
// another node has lost too.
void AimedFaults::AimDamage(DamageAction& damage) const {
  constexpr int kMaxPlaces = 16;
  if (damage.store != StorePart::kLog || damage.salt % 2 == 0) return;
  Machine& victim = *machines_[shared_.EndpointOf(std::get<NodeId>(damage.node))];
  std::set<std::string> lost_elsewhere;
  for (const auto& machine : machines_) {
    if (machine.get() != &victim)
      lost_elsewhere.merge(machine->disk_faults().damage().BadLogKeys());
  }
  const auto is_scarce = [&](const std::string& key) {
    return lost_elsewhere.contains(key) || EndsItsLog(victim.disk().log.rows(), key);
  };
  for (int i = 0; i < kMaxPlaces; ++i, damage.salt += kMaxAimedDraws) {
    const risk::Damage risk = RiskOf(damage);
    if (std::ranges::any_of(risk.log_keys, is_scarce) && shared_.fault_model.Allows(risk)) return;
  }
}

risk::Damage AimedFaults::RiskOf(const DamageAction& damage) const {
  Machine& victim = *machines_[shared_.EndpointOf(std::get<NodeId>(damage.node))];
  return victim.disk_faults().RiskOf(damage.store, static_cast<std::uint64_t>(damage.salt));
}

bool AimedFaults::IsWorthTrying(const Action& action, NodeId node) const {
  if (const auto* damage = std::get_if<DamageAction>(&action))
    return shared_.fault_model.Allows(RiskOf(*damage));
  if (!DestroysData(action) || shared_.config.budget.over_budget) return true;
  // The fragile nodes are few, and a recipe's loss comes first.
  const auto will_destroy = [this](const ScheduleEntry& entry) {
    const AtTime* const at = std::get_if<AtTime>(&entry.when);
    return at != nullptr && at->at_ns > shared_.now() && DestroysData(entry.action);
  };
  return !NeedsRecipe(action) && std::ranges::none_of(shared_.config.schedule, will_destroy) &&
         shared_.fault_model.Allows(risk::DiskLoss{node});
}

void AimedFaults::Inject(FaultId id) {
  if (injector_.is_frozen() || shared_.now() >= shared_.config.time.horizon_ns) return;
  const std::vector<PlannedDamage>& damage = shared_.config.aim.damage;
  if (id - kFirstAimedFault < damage.size()) return InjectDamage(id, damage[id - kFirstAimedFault]);
  const std::size_t index = id - kFirstAimedFault - damage.size();
  // A copy, because an action may cause another step, which adds faults.
  const Fault fault = faults_[index];
  if (fault.command != nullptr) {
    const Action action = DrawCommand(fault);
    if (Apply(id, action, 0)) faults_[index].injected = action;
    return;
  }
  AimDice dice(fault.seed);
  if (dice.OneIn(3)) clients_.Burst(fault.target.node, fault.plan.name_space);
  for (int draw = 0; draw < kMaxAimedDraws; ++draw) {
    Action action = DrawAimedAction(fault.name, fault.target, dice);
    if (auto* const damages = std::get_if<DamageAction>(&action)) AimDamage(*damages);
    // A node that has lost data takes no further part in the protocol.
    if (DestroysData(action) && draw == 0) continue;
    if (!IsWorthTrying(action, fault.target.node)) continue;
    if (Apply(id, action, fault.is_for_good ? 0 : fault.target.duration_ns))
      faults_[index].injected = action;
    return;
  }
}

Action AimedFaults::DrawCommand(const Fault& fault) const {
  const RunConfig& config = shared_.config;
  std::size_t name_space = fault.plan.name_space;
  if (fault.command->needs == CommandNeeds::kOtherNamespace && name_space == 0) name_space = 1;
  const auto voters = std::max<std::int64_t>(config.cluster.nodes - config.cluster.spares, 1);
  CommandTarget target{config.namespaces[name_space].name, fault.target.peer, fault.target.node,
                       NodeId(static_cast<std::uint32_t>(voters + 1))};
  if (fault.command->needs == CommandNeeds::kSpare && target.member == target.spare)
    target.member = fault.plan.subject;
  AimDice dice(fault.seed);
  return fault.command->draw(target, dice);
}

void AimedFaults::InjectDamage(FaultId id, const PlannedDamage& planned) {
  constexpr int kMaxDraws = 12;  // few rows have an identical copy while writes go on
  for (int draw = 0; draw < kMaxDraws; ++draw) {
    DamageAction damage{planned.node, planned.store, planned.salt + draw};
    AimDamage(damage);
    if (!shared_.fault_model.Allows(RiskOf(damage))) continue;
    Apply(id, damage, planned.scrub_after_ns);
    return;
  }
}

bool AimedFaults::Apply(FaultId id, const Action& action, std::int64_t for_ns) {
  const ScheduleEntry entry{AtTime{shared_.now()}, action,
                            TraitsOf(action).ends == Ends::kAtOnce ? 0 : for_ns};
  if (shared_.recording != nullptr) shared_.recording->faults.push_back(entry);
  return schedule_.Apply(id, entry);
}

Counters AimedFaults::Pairs() const {
  Counters pairs;
  const Aim& aim = shared_.config.aim;
  for (const std::string& step : aim.steps) {
    const auto is_related = [&](const AimedStep& plan) {
      return ProtocolOf(plan.step) == ProtocolOf(step);
    };
    if (std::ranges::none_of(aim.plan, is_related)) continue;
    for (const std::string& fault : aim.faults) pairs[Cat(step, " ", fault)] = 0;
    for (const std::string& command : aim.commands) pairs[Cat(step, " ", command)] = 0;
  }
  for (const Fault& fault : faults_) {
    if (fault.injected && fault.plan.timing != AimedStep::Timing::kAtNewMark)
      ++pairs[Cat(fault.plan.step, " ", fault.name)];
  }
  return pairs;
}

}  // namespace quorate::sim
