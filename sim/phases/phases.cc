#include "sim/phases/phases.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/phases/repair_progress.h"

namespace quorate::sim {
namespace {

enum class PhaseStep : std::uint8_t { kHeal, kPoll };

}  // namespace

Phases::Phases(Shared& shared, Wire& wire, Machines& machines, Clients& clients, Injector& injector,
               std::int64_t max_wait_ns)
    : shared_(shared),
      machines_(machines),
      clients_(clients),
      injector_(injector),
      bounds_(shared.config.script ? BoundsOf(*shared.config.script) : BoundsOf(shared.config)),
      poll_ns_(std::max<std::int64_t>(shared.config.cluster.options.heartbeat.ns / 2, 1'000'000)),
      core_(shared, machines),
      meter_(shared),
      progress_(shared, wire, machines, injector),
      healer_(shared, wire, machines, core_, bounds_),
      liveness_(shared, wire, machines, clients, core_, bounds_, max_wait_ns),
      terms_(shared, machines, core_),
      scan_(shared, machines, core_) {}

void Phases::Start() {
  if (!shared_.config.has_programs())
    HealAt(std::max<std::int64_t>(shared_.config.time.horizon_ns, 1));
  progress_.Start();
  PollAgain(progress_.interval_ns());
}

void Phases::EndChaos() { HealAt(shared_.now()); }

void Phases::OnEvent(const Event& event) {
  if (event.a == static_cast<std::uint64_t>(PhaseStep::kHeal)) {
    Heal();
  } else if (event.life == static_cast<std::uint32_t>(phase_)) {
    Poll();
    if (shared_.verdicts.found() && shared_.trace.textual()) TraceReplicas();
  }
}

void Phases::HealAt(std::int64_t at) {
  Event event;
  event.kind = EventKind::kPhase;
  event.a = static_cast<std::uint64_t>(PhaseStep::kHeal);
  shared_.queue.Push(at, event);
}

// The event names the current phase, and is ignored if that phase has ended by then.
void Phases::PollAgain(std::int64_t after) {
  Event event;
  event.kind = EventKind::kPhase;
  event.a = static_cast<std::uint64_t>(PhaseStep::kPoll);
  event.life = static_cast<std::uint32_t>(phase_);
  shared_.queue.Push(shared_.now() + after, event);
}

void Phases::Poll() {
  using Goal = LivenessChecks::Goal;
  switch (phase_) {
    case Phase::kChaos:
      return PollChaos();
    case Phase::kRepair:
      if (liveness_.PollRepair()) return EnterHealed(Phase::kElect);
      break;
    case Phase::kElect:
      if (liveness_.PollLeaders()) return EnterConverge(Phase::kConverge);
      break;
    case Phase::kConverge:
      if (liveness_.PollConvergence(Goal::kConverged)) return EnterServe();
      break;
    case Phase::kServe:
      terms_.RecordSplitVotes();
      if (clients_.programs() != nullptr ? clients_.programs()->has_ended()
                                         : shared_.now() >= serve_until_) {
        terms_.CheckTerms();
        return EnterConverge(Phase::kSettle);
      }
      break;
    case Phase::kSettle:
      terms_.RecordSplitVotes();
      if (liveness_.PollConvergence(Goal::kConvergedAndReady)) return EnterFinal();
      break;
    case Phase::kFinal:
      if (final_checks_ && !final_checks_->Poll()) return PollAgain(poll_ns_ / 2);
      phase_ = Phase::kDone;
      return;
    case Phase::kAftermath:
      if (PollAftermath()) return FinishAftermath();
      break;
    case Phase::kDone:
      return;
  }
  PollAgain(poll_ns_);
}

void Phases::PollChaos() {
  had_leader_ = had_leader_ || std::ranges::any_of(machines_, [](const auto& machine) {
                  return machine->Leads(kDefaultNamespace);
                });
  meter_.Measure(machines_);
  if (shared_.has_repairable_damage) CheckStatesAreKept(machines_);
  progress_.Poll();
  PollAgain(progress_.interval_ns());
}

// Returns whether the phase is over. Programs still get to run their check.
bool Phases::PollAftermath() {
  if (!liveness_.PollSilentDivergence()) return false;
  if (clients_.programs() == nullptr) return true;
  if (!std::exchange(serves_in_aftermath_, true)) clients_.Serve(bounds_.operation_ns);
  return clients_.programs()->has_ended();
}

void Phases::Heal() {
  injector_.Freeze();
  healer_.FreeSpace();
  if (shared_.config.has_weaker_promise()) return EnterAftermath();
  if (!healer_.HealCore()) {
    shared_.verdicts.Report(Check::kLeaderInTime, "every node has lost its disk");
    phase_ = Phase::kDone;
    return;
  }
  clients_.Hold(core_.nodes());
  EnterHealed(is_in_chaos() && liveness_.IsRepairDue() ? Phase::kRepair : Phase::kElect);
}

void Phases::EnterAftermath() {
  const std::int64_t idle_at = healer_.HealAll();
  clients_.Hold(core_.nodes());
  liveness_.ExpectNoSilentDivergence(idle_at);
  phase_ = Phase::kAftermath;
  PollAgain(idle_at - shared_.now() + bounds_.leader_ns);
}

void Phases::EnterHealed(Phase phase) {
  phase_ = phase;
  if (phase == Phase::kRepair) {
    liveness_.ExpectRepair();
  } else {
    liveness_.ExpectLeaders();
  }
  if (shared_.trace.textual()) {
    std::string names;
    for (const NodeId node : core_.nodes()) absl::StrAppend(&names, " ", NodeName(node));
    shared_.trace.Say("the core is healed:" + names);
  }
  PollAgain(poll_ns_);
}

void Phases::EnterConverge(Phase phase) {
  phase_ = phase;
  liveness_.ExpectConvergence();
  PollAgain(poll_ns_);
}

void Phases::EnterServe() {
  phase_ = Phase::kServe;
  serve_until_ = shared_.now() + shared_.config.time.serve_ns;
  terms_.Start();
  for (const GroupId group : core_.Groups()) clients_.AskOnly(group, core_.ServingMembers(group));
  clients_.Serve(bounds_.operation_ns);
  PollAgain(poll_ns_);
}

void Phases::EnterFinal() {
  scan_.ScanCore();
  phase_ = Phase::kDone;
  if (shared_.verdicts.found() || shared_.config.has_programs()) return;
  std::vector<FinalChecks::Namespace> namespaces = scan_.Namespaces();
  if (shared_.trace.textual()) shared_.trace.Say("the final checks begin");
  scenario_marks_ = shared_.marks.ByName();
  final_checks_.emplace(shared_, std::move(namespaces), liveness_.final_step_ns());
  phase_ = Phase::kFinal;
  PollAgain(0);
}

void Phases::FinishAftermath() {
  const auto has_leader = [this](GroupId group) { return FindLeader(machines_, group) != nullptr; };
  if (core_.HasRestoredNode() && std::ranges::all_of(core_.Groups(), has_leader))
    Mark(shared_, "old_disk.cluster_served_again");
  scan_.ScanDigests();
  phase_ = Phase::kDone;
}

// A liveness failure has no last event that explains it, so the trace ends with the state of every node.
void Phases::TraceReplicas() const {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->serving()) continue;
    const Replica& replica = *machine->replica();
    for (const auto& [group, raft] : replica.groups()) {
      const ModeState& mode = raft.mode();
      std::string line = absl::StrCat("state of ", NodeName(machine->id()), ": ", raft.Render());
      if (group != kSystemGroup) {
        absl::StrAppend(&line, " ", NameOf(mode.mode), " era=", mode.era, " ", NameOf(mode.phase),
                        raft.replays() ? " replays" : "", raft.needs_state() ? " needs-state" : "");
      }
      if (const Era* era = replica.era(group); era != nullptr)
        absl::StrAppend(&line, " holds=", Render(era->logs().have()),
                        " shows=", Render(era->logs().merged()));
      shared_.trace.Say(line);
    }
  }
}

}  // namespace quorate::sim
