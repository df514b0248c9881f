#include "sim/world/world.h"

#include <string>
#include <utility>

#include "sim/faults/configured_faults.h"
#include "sim/report/text.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
const char* NameOf(EventKind kind) {
  switch (kind) {
    case EventKind::kFrame:
      return "frame";
    case EventKind::kWakeup:
      return "wakeup";
    case EventKind::kScrub:
      return "scrub";
    case EventKind::kLinkTimer:
      return "link timer";
    case EventKind::kSyncDone:
      return "sync done";
    case EventKind::kLogRead:
      return "log read";
    case EventKind::kFlushDone:
      return "flush done";
    case EventKind::kWork:
      return "work";
    case EventKind::kEndTurn:
      return "end of turn";
    case EventKind::kResume:
      return "resume";
    case EventKind::kRestart:
      return "restart";
    case EventKind::kCrash:
      return "crash";
    case EventKind::kRequest:
      return "request";
    case EventKind::kAnswer:
      return "answer";
    case EventKind::kClientTurn:
      return "client turn";
    case EventKind::kClientTimeout:
      return "client timeout";
    case EventKind::kFault:
      return "fault";
    case EventKind::kFaultEnd:
      return "end of fault";
    case EventKind::kAdministrator:
      return "administrator";
    case EventKind::kPhase:
      return "phase";
    case EventKind::kService:
      return "service";
  }
  return "?";
}

namespace {

// Whether an event becomes a step input, a disk completion or a client's action.
bool Counts(EventKind kind) {
  return kind != EventKind::kFault && kind != EventKind::kFaultEnd &&
         kind != EventKind::kAdministrator && kind != EventKind::kPhase;
}

// Writes a line for each mark that was reached since the last call.
class MarkTracer {
 public:
  void Update(Shared& shared) {
    if (std::exchange(total_, shared.marks.total()) == shared.marks.total()) return;
    for (const auto& [name, count] : shared.marks.ByName()) {
      if (std::exchange(counts_[name], count) != count) shared.trace.Say("mark " + name);
    }
  }

 private:
  std::uint64_t total_ = 0;
  Counters counts_;
};

}  // namespace

World::World(const RunConfig& config, std::uint64_t seed, const RunSettings& settings)
    : shared_(config, seed, settings),
      most_events_(settings.most_events),
      wire_(shared_, Clients::EndpointsOf(config)),
      landmarks_(shared_, wire_.net()),
      clients_(shared_, wire_, machines_, settings.programs),
      bursts_(shared_, wire_.net(), machines_, clients_),
      administrator_(shared_, machines_, clients_),
      phases_(shared_, wire_, machines_, clients_, injector_, settings.max_healing_wait_ns),
      coverage_(shared_, landmarks_, machines_) {
  if (settings.resolve) {
    recording_.emplace(shared_.nodes);
    shared_.recording = &*recording_;
    wire_.net().Record();
  }
  if (config.has_programs()) shared_.program_monitor = &program_monitor_.emplace(shared_);
  if (config.workload.lock_clients > 0) shared_.lock_clients = &lock_clients_.emplace(shared_);
  if (settings.record_sightings) {
    sightings_.emplace(config.cluster.options.election_timeout_max.ns);
    shared_.marks.LogTo(sightings_->new_marks());
    coverage_.LogTo(sightings_->new_node_states());
  }
  const NodeSet first = FirstMembers(config);
  for (std::uint32_t node = 1; node <= shared_.nodes; ++node) {
    machines_.push_back(std::make_unique<Machine>(shared_, wire_, landmarks_, NodeId(node)));
    machines_.back()->Format(Contains(first, NodeId(node)) ? ConfigurationOf(first)
                                                           : Configuration{});
  }
}

void World::RunUntil(absl::FunctionRef<void()> after_event) {
  shared_.trace.Begin(0, 0);
  if (shared_.trace.textual()) {
    const std::vector<std::string> zones = ZonesOfNodes(shared_.config);
    if (!zones.empty()) shared_.trace.Say("zones " + JoinTexts(zones, " "));
  }
  for (const std::unique_ptr<Machine>& machine : machines_) machine->Boot();
  clients_.Start();
  random_faults_.Start();
  scheduled_faults_.Start();
  aimed_faults_.Start();
  administrator_.Start();
  phases_.Start();
  MarkTracer marks;
  Event event;
  Programs* const programs = clients_.programs();
  while (!shared_.verdicts.found() && !phases_.done() && !shared_.queue.empty() && !given_up() &&
         (programs == nullptr || programs->error().ok())) {
    PassBranches(event);
    outages_.BeforeEvent();
    event = shared_.queue.Pop();
    const std::uint64_t number = shared_.events + 1;
    shared_.verdicts.set_event(number);
    shared_.trace.Begin(number, event.at);
    if (!Hand(event)) continue;
    // Faults and phases show in what they do: a run and its script differ only in who ordered it.
    if (Counts(event.kind)) {
      ++shared_.events;
      shared_.trace.FoldAll(event.at, static_cast<int>(event.kind), event.node);
    }
    // What only the replay of the committed log tells.
    if (shared_.serial.counts().retries > retries_seen_) {
      retries_seen_ = shared_.serial.counts().retries;
      Mark(shared_, "session.retry_answered_from_table");
    }
    if (shared_.trace.textual()) marks.Update(shared_);
    if (programs != nullptr && programs->AfterEvent()) phases_.EndChaos();
    bursts_.OnEvent(event);
    clients_.AfterEvent();
    scheduled_faults_.AfterEvent();
    FollowScenario();
    aimed_faults_.AfterEvent(event);
    coverage_.OnEvent(event);
    if (sightings_) sightings_->EndEvent(event.at, phases_.is_in_chaos());
    after_event();
    shared_.edges.OnEvents(shared_.events);
  }
  if (!switches_ && !shared_.verdicts.found()) outcomes_.Conclude();
}

void World::FollowScenario() {
  if (switches_) return;
  if (!chaos_net_ && injector_.is_frozen()) chaos_net_ = wire_.net().counts();
  if (!phases_.have_final_checks_begun()) return outcomes_.AfterEvent();
  switches_ = landmarks_.switches();
  outcomes_.Conclude();
}

void World::PassBranches(const Event& last) {
  const std::vector<Branch>& branches = shared_.config.branches;
  while (next_branch_ < branches.size() && branches[next_branch_].at_ns < shared_.queue.next_at()) {
    const Branch& branch = branches[next_branch_++];
    shared_.branch = {Mix(branch.salt), branch.kind == BranchKind::kThinned};
    const bool is_of_client = last.kind == EventKind::kAnswer ||
                              last.kind == EventKind::kClientTurn ||
                              last.kind == EventKind::kClientTimeout;
    random_faults_.OnBranch(branch, NodeId(is_of_client ? 0 : last.node));
  }
}

bool World::DeferDuringSetup(const Event& fault) {
  const Programs* const programs = clients_.programs();
  const bool awaits_programs = programs != nullptr && !programs->have_clients_started() &&
                               fault.at >= shared_.config.time.warm_up_ns;
  // The schedule holds its own entries back.
  const bool is_scheduled = fault.slot >= kFirstScheduledFault && fault.slot < kFirstAimedFault;
  const bool awaits_namespaces =
      clients_.awaits_namespaces() && !is_scheduled && !injector_.is_frozen();
  if (!awaits_programs && !awaits_namespaces) return false;
  shared_.queue.Push(fault.at + Milliseconds(100).ns, fault);
  return true;
}

bool World::Hand(const Event& event) {
  switch (event.kind) {
    case EventKind::kFrame:
    case EventKind::kWakeup:
    case EventKind::kScrub:
    case EventKind::kLinkTimer:
    case EventKind::kSyncDone:
    case EventKind::kLogRead:
    case EventKind::kFlushDone:
    case EventKind::kWork:
    case EventKind::kEndTurn:
    case EventKind::kRestart:
    case EventKind::kRequest:
    case EventKind::kService:
      return machines_[event.node - 1u]->OnEvent(event);
    case EventKind::kAnswer:
    case EventKind::kClientTurn:
    case EventKind::kClientTimeout:
      return clients_.OnEvent(event);
    case EventKind::kFault:
      if (DeferDuringSetup(event)) return false;
      if (event.slot < kFirstScheduledFault) return random_faults_.OnEvent(event);
      event.slot < kFirstAimedFault ? scheduled_faults_.Inject(event.slot)
                                    : aimed_faults_.Inject(event.slot);
      return true;
    case EventKind::kFaultEnd:
      return injector_.OnEvent(event);
    case EventKind::kAdministrator:
      administrator_.OnEvent();
      return true;
    case EventKind::kPhase:
      phases_.OnEvent(event);
      return true;
    case EventKind::kResume:
    case EventKind::kCrash:
      break;
  }
  UNREACHABLE("nobody pushes this");
}

Counters World::Injected() const {
  Tally tally = shared_.injected;
  const SimNet::Counts net = chaos_net_.value_or(wire_.net().counts());
  tally.Add("network.drop", net.lost);
  tally.Add("network.duplicate", net.doubled);
  tally.Add("network.reorder", net.reordered);
  tally.Add("network.delay", net.delayed);
  tally.Add("network.corrupt", net.spoiled);
  tally.Add("network.cut", net.cut);
  tally.Add("network.overflow", net.overflowed);
  tally.Add("network.held", net.held);
  // Zeros, too: a fault that could have come and did not.
  Counters injected = tally.counts();
  for (std::string& name : ConfiguredFaults(shared_.config)) injected.try_emplace(std::move(name));
  return injected;
}

Counters World::Operations() const {
  Tally tally = shared_.operations;
  tally.Add("mode_switched", switches_.value_or(landmarks_.switches()));
  return tally.counts();
}

// Zeros, too: what nothing came by was not checked.
Counters World::Checked() {
  const CheckCounts& counts = shared_.verdicts.counts();
  Counters checked;
  for (std::size_t i = 0; i < kChecks; ++i) {
    const auto check = static_cast<Check>(i);
    checked[IdOf(check)] = counts.of(check);
  }
  return checked;
}

}  // namespace quorate::sim
