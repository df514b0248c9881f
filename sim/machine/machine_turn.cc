// One turn of a machine: what goes in, what comes out, and who is told of it.
#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "sim/check/upgrade.h"
#include "sim/history/reference_model.h"
#include "sim/machine/divergence.h"
#include "sim/machine/machine.h"
#include "sim/machine/machine_process.h"
#include "sim/machine/program_monitor.h"
#include "sim/machine/resp_adapter.h"
#include "sim/machine/tell_step.h"

namespace quorate::sim {
namespace {

constexpr Dist kSoonAfter{DistKind::kLog, 10'000, 0, 30'000'000};

void NoteCommitted(Shared& shared, const Apply& apply) {
  if (!shared.trace.textual()) return shared.committed.OnApply(apply, shared.now());
  const auto history = [&] {
    const ReferenceModel* const model = shared.serial.model(apply.group);
    return model == nullptr ? HistoryState() : model->history().now();
  };
  const HistoryState before = history();
  shared.committed.OnApply(apply, shared.now());
  TraceLeases(shared.trace, apply.group, before, history());
}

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

// Short pauses of the process cannot be told from slow syncs, so they may make a disk seem slow, but never stalled. After a
// pause, a false report lasts only until the step that brings the sync's result, so this runs after each step.
void CheckFastDisk(Verdicts& verdicts, NodeId node, const Replica& replica, const SimDisk& disk) {
  // The first sync begins before the disk is watched.
  if (disk.sync_streak().syncs == 0 || disk.troubled_until() >= 0 ||
      disk.StalledUntil(StorePart::kLog) > 0)
    return;
  verdicts.Expect(Check::kAlarmBlamesRightPart, !replica.disk_stalled(), [&] {
    return absl::StrCat(NodeName(node), " reports a stalled log, although its disk is fast");
  });
}

}  // namespace

void Machine::ClientDoor::Answer(RequestId request, const Outcome& outcome) {
  machine_.breaker_.Pass();
  shared_.edges.OnAnswered(machine_.id_, request);
  if (!IsOpen(request)) return;
  Asked& asked = asked_[static_cast<std::size_t>(request.value() - first_)];
  asked.open = false;
  shared_.Watch([&](Invariants& watch) {
    watch.OnReplyLeft(machine_.id_, request, outcome);
    watch.expiry().OnReply(machine_.id_, request, outcome, shared_.now());
    shared_.membership.OnOutcome(machine_.id_, asked.since, outcome);
  });
  if (outcome.kind == OutcomeKind::kDone && asked.kind != RequestKind::kStaleRead) {
    Demand& demand = demands_[asked.group];
    ++(asked.kind == RequestKind::kRead ? demand.reads_done : demand.writes_done);
  }
  if (outcome.kind == OutcomeKind::kNotApplied && outcome.refusal == Refusal::kNoLeader) {
    Demand& demand = demands_[asked.group];
    demand.sent_away_since = demand.sent_away_since.value_or(asked.since);
  }
  if (!shared_.promise_broken)
    shared_.catalogue.OnAnswer(machine_.id_, asked.group, asked.catalogue, outcome);
  if (asked.kind == RequestKind::kRead && outcome.kind == OutcomeKind::kDone &&
      !machine_.Leads(asked.group)) {
    Mark(shared_, "read.follower");
  }
  adapter_.service().Answer(request, outcome);
  while (!asked_.empty() && !asked_.front().open) {
    asked_.pop_front();
    ++first_;
  }
}

void Machine::Step(const Input& input) {
  if (shared_.trace.textual()) Say(TellInput(input));
  IntoHost([&] { process_->host.Handle(now(), input); }, [&] { AfterStep(&input); });
}

void Machine::StepRequests(std::vector<ClientRequest> requests) {
  for (const ClientRequest& request : requests) process_->clients.OnRequest(request);
  Step(ClientRequests{std::move(requests)});
}

void Machine::RunWork() {
  IntoHost([&] { process_->host.RunWork(now()); },
           [&] {
             const Input* answer = process_->host.last_answer();
             if (answer == nullptr) return;
             if (shared_.trace.textual()) Say(TellInput(*answer));
             const Applied* applied = std::get_if<Applied>(answer);
             if (applied != nullptr) NoteEraBegun(applied->group, applied->mode);
             if (applied != nullptr) {
               for (const ApplyResult& result : applied->results) {
                 shared_.serial.OnApplied(id_, applied->group, result);
               }
             }
             AfterStep(answer);
             if (const Merged* merged = std::get_if<Merged>(answer)) LookAtMerged(merged->group);
             if (applied != nullptr && process_ && applied->mode.mode == Mode::kEventual)
               LookAtMerged(applied->group);
           });
  LookAtMachines();
  if (disk_.FlushesItself() && !disk_.map.failed()) {
    shared_.injected.Add("disk.self_flush");
    if (disk_.SyncMap(disk_.map.written()).ok()) TellMapDurable(HeldByMap(), ReceivedStates());
  }
}

// Whoever comes first to an entry that began an eventual era shows with which rows: those that its log makes.
void Machine::NoteEraBegun(GroupId group, const ModeState& mode) {
  const EraId era{group, mode.era};
  if (mode.mode != Mode::kEventual || shared_.invariants.eras().IsKnown(era)) return;
  const std::optional<SerialChecker::Base> base = shared_.serial.BaseOf(group);
  const Raft* raft = process_->host.replica().group(group);
  if (!base || raft == nullptr) return;
  shared_.Watch([&](Invariants& watch) {
    watch.eras().OnBegun(era, raft->ConfigurationAt(base->at).configuration, base->at, base->rows,
                         base->date_ms);
  });
}

ExpiryCheck::Reading Machine::ReadClock() const {
  const ClusterClock& clock = process_->host.replica().clock();
  return {shared_.now(), now().wall, clock.DateAt(now()), clock.verified()};
}

void Machine::AfterStart() {
  for (const auto& one : process_->host.replica().groups())
    NoteEraBegun(one.first, one.second.mode());
  LookAtEffects(process_->host.last_effects());
  shared_.Watch([&](Invariants& watch) {
    watch.OnTime(shared_.now());
    watch.OnClock(id_, now().mono);
    watch.OnStart(id_, process_->host.replica(), process_->host.last_effects());
    watch.expiry().OnClock(id_, ReadClock(), Wakeup{});
  });
  if (!shared_.trace.textual()) return;
  const Replica& replica = process_->host.replica();
  for (const auto& one : replica.groups()) Say(TellGroup(replica, one.second));
  TraceEffects(shared_.trace, id_, replica, process_->host.last_effects());
}

void Machine::AfterStep(const Input* input) {
  const Replica& replica = process_->host.replica();
  const Effects& effects = process_->host.last_effects();
  LookAtEffects(effects);
  LookAtCatalogue();  // while the entries that were applied are still in the checkers' image of the log
  shared_.Watch([&](Invariants& watch) {
    watch.OnTime(shared_.now());
    watch.OnClock(id_, now().mono);
    watch.OnClocks(
        shared_.now(), now().wall,
        replica.clock().verified() ? std::optional(replica.clock().DateAt(now())) : std::nullopt);
    watch.eras().OnDate(id_, replica.clock().DateAt(now()), now().mono);
    watch.OnStep(id_, replica, input, effects);
    // A replay after a loss may restore a healthy state that a majority no longer has.
    if (!watch.eras().HasLostMap(id_)) CheckDiscarded(shared_.verdicts, replica, disk_.map);
    if (std::holds_alternative<ClientRequests>(*input)) CheckNotServed(shared_.verdicts, replica);
    if (replica.stopped()) return;
    CheckFastDisk(shared_.verdicts, id_, replica, disk_);
    watch.expiry().OnClock(id_, ReadClock(), *input);
    watch.expiry().OnEffects(id_, replica, effects);
    shared_.membership.OnStep(replica, *input, shared_.now());
    shared_.rebalancing.OnStep(replica, *input, now().mono);
    watch.upgrade().OnStep(replica, *input, effects, shared_.catalogue.model().version());
  });
  if (const char* const limit =
          shared_.has_restored_origins ? shared_.invariants.eras().exceeded_fork_limit() : nullptr)
    shared_.BreakPromise(limit);
  process_->adapter.OnStep();
  landmarks_.OnStep(id_, replica);
  shared_.trace.FoldAll(id_.value(), input->index(), effects.size());
  for (const GroupId group : replica.touched()) {
    const Raft* raft = replica.group(group);
    if (raft == nullptr) continue;
    shared_.trace.FoldAll(group.value(), raft->term().value(), static_cast<int>(raft->role()),
                          raft->commit().value(), raft->log().last().index.value(),
                          raft->applied().value());
    if (shared_.trace.textual()) Say(TellGroup(replica, *raft));
    CheckDiscard(*raft);
    if (group == kSystemGroup && shared_.config.checks.invariants) {
      bool known = false;
      for (auto& [told_group, applied] : process_->applied_told) {
        if (told_group != group) continue;
        known = true;
        if (applied == raft->applied_entry()) break;
        applied = raft->applied_entry();
        shared_.Watch([&](Invariants& watch) {
          watch.OnApplied(id_, kSystemGroup, raft->applied_entry(), replica.catalogue().digest());
        });
      }
      if (!known) process_->applied_told.emplace_back(group, raft->applied_entry());
    }
  }
  if (shared_.trace.textual()) TraceEffects(shared_.trace, id_, replica, effects);
}

void Machine::CheckDiscard(const Raft& raft) {
  const GroupId group = raft.group();
  if (raft.state_fault() != StateFault::kLost) {
    process_->discarded.erase(group);
    return;
  }
  if (!process_->discarded.insert(group).second) return;
  // While a snapshot is being switched in, two states are in use.
  const StateMachine* const former = process_->host.machine(group);
  const bool was_hit = shared_.data_loss.WasStateHit(id_, {group, raft.log().start().generation}) ||
                       (former != nullptr && shared_.data_loss.WasStateHit(id_, former->space()));
  shared_.edges.OnStateDiscarded(id_, group, was_hit);
}

void Machine::LookAtEffects(const Effects& effects) {
  process_->system_appended.clear();
  for (const Effect& effect : effects) {
    if (const Apply* apply = std::get_if<Apply>(&effect)) NoteCommitted(shared_, *apply);
    if (shared_.program_monitor != nullptr)
      shared_.program_monitor->OnEffect(process_->host.replica(), effect);
    // A flush covers what was written when it began, however much is written until it ends.
    if (const Persist* persist = std::get_if<Persist>(&effect)) {
      MaybeAimCrash(*persist);
      for (const LogRecord& record : persist->records) {
        const ResetLog* reset = std::get_if<ResetLog>(&record);
        if (reset != nullptr && reset->start.entry == EntryId{})
          shared_.serial.OnGroupBorn(reset->group, Index(), reset->start.mode);
        const AppendEntries* append = std::get_if<AppendEntries>(&record);
        if (append == nullptr || append->group != kSystemGroup || shared_.promise_broken) continue;
        shared_.catalogue.OnWritten(append->first, append->entries);
        Index at = append->first;
        for (const Entry& entry : append->entries) {
          process_->system_appended[at] = entry.term;
          at = Next(at);
        }
      }
    }
    if (!std::holds_alternative<FlushMap>(effect)) continue;
    process_->flushing = HeldByMap();
    process_->flushing_states = ReceivedStates();
  }
}

// What takes something away from a log is where an order of writes that is wrong shows.
void Machine::MaybeAimCrash(const Persist& persist) {
  std::int64_t eighths = 0;
  for (const LogRecord& record : persist.records) {
    const auto* reset = std::get_if<ResetLog>(&record);
    if ((reset != nullptr && reset->start.entry.index > Index()) ||
        std::holds_alternative<TruncateSuffix>(record) ||
        std::holds_alternative<DropGroup>(record) || std::holds_alternative<AdoptOrigin>(record)) {
      eighths = 8;
    } else if (std::holds_alternative<DropPrefix>(record)) {
      eighths = std::max<std::int64_t>(eighths, 1);  // compactions come by the dozen
    }
  }
  MaybeCrashSoon(eighths);
}

void Machine::MaybeCrashSoon(std::int64_t eighths) {
  const std::optional<std::uint32_t>& slot = shared_.aimed_crashes[shared_.EndpointOf(id_)];
  if (!slot || disk_.healed) return;
  const std::int64_t chance =
      shared_.config.process.aimed_crash_parts.At(NodeKey(id_)) * eighths / 8;
  if (chance == 0 || !aimed_.Chance(chance)) return;
  Event event;
  event.kind = EventKind::kFault;
  event.slot = *slot;
  shared_.queue.Push(shared_.now() + aimed_.From(kSoonAfter), event);
}

Index Machine::AppliedOfCatalogue() const {
  const Raft* system = process_->host.replica().group(kSystemGroup);
  return system == nullptr ? Index() : system->applied();
}

// The catalogue is applied inside the step.
void Machine::LookAtCatalogue() {
  const Index applied = AppliedOfCatalogue();
  if (shared_.promise_broken || !shared_.config.checks.invariants) return;
  if (applied == process_->catalogue_told) return;
  process_->catalogue_told = applied;
  const RunGuard guard(shared_.unheard);
  // What came and was committed in one frame is applied before the checkers have it in their image of the log.
  const auto term = [&](Index index) {
    const auto appended = process_->system_appended.find(index);
    return appended == process_->system_appended.end()
               ? shared_.invariants.term(id_, kSystemGroup, index)
               : appended->second;
  };
  shared_.catalogue.OnApplied(id_, applied, process_->host.replica().catalogue(), term);
  for (const NodeId lost : shared_.catalogue.model().lost())
    shared_.Watch([&](Invariants& watch) { watch.eras().OnLost(lost); });
}

void Machine::LookAtMerged(GroupId group) {
  // The last entries of a namespace may be applied after its drop; the node acts on none of them.
  if (process_->host.replica().group(group) == nullptr) return;
  const StateMachine* machine = process_->host.machine(group);
  if (machine == nullptr || !shared_.config.checks.invariants) return;
  shared_.Watch([&](Invariants& watch) {
    watch.eras().OnState(id_, {group, machine->mode().era}, machine->merged(),
                         machine->applied().index, machine->digest());
  });
}

// The state machines that the last piece of work may have moved.
void Machine::LookAtMachines() {
  if (!shared_.config.checks.invariants) return;
  for (const GroupId group : process_->host.replica().touched()) {
    const StateMachine* machine = process_->host.machine(group);
    if (machine == nullptr) continue;
    const EntryId applied = machine->applied();
    bool known = false;
    for (auto& [told_group, told] : process_->applied_told) {
      if (told_group != group) continue;
      known = true;
      if (told == applied) break;
      told = applied;
      shared_.Watch([&](Invariants& watch) {
        watch.OnApplied(id_, group, applied, DigestWithoutStrayRows(*machine));
      });
    }
    if (known) continue;
    process_->applied_told.emplace_back(group, applied);
    if (applied.index > Index()) {
      shared_.Watch([&](Invariants& watch) {
        watch.OnApplied(id_, group, applied, DigestWithoutStrayRows(*machine));
      });
    }
  }
}

std::vector<FlushedGroup> Machine::HeldByMap() const {
  std::vector<FlushedGroup> held;
  for (const auto& one : process_->host.replica().groups()) {
    const StateMachine* machine = process_->host.machine(one.first);
    if (machine == nullptr) continue;
    held.push_back({one.first, machine->space().generation, machine->applied().index});
  }
  return held;
}

// States that were sent in full and wait to become this node's. That all of it is there shows at the next boot.
std::vector<FlushedGroup> Machine::ReceivedStates() const {
  std::vector<FlushedGroup> states;
  for (const auto& [group, raft] : process_->host.replica().groups()) {
    const std::optional<Incoming>& incoming = raft.incoming();
    if (!incoming || incoming->phase != InstallPhase::kFlushing) continue;
    states.push_back({group, incoming->generation, incoming->name.entry.index});
  }
  return states;
}

void Machine::TellMapDurable(const std::vector<FlushedGroup>& held,
                             const std::vector<FlushedGroup>& states) {
  for (const FlushedGroup& one : states) {
    shared_.Watch([&](Invariants& watch) {
      watch.OnStateDurable(id_, one.group, one.generation, one.applied);
    });
  }
  for (const FlushedGroup& one : held) {
    shared_.Watch([&](Invariants& watch) {
      watch.OnMapDurable(id_, one.group, one.generation, one.applied);
    });
  }
}

void Machine::Carry(LinkOutputs& outputs) {
  // What a step leads to may add nothing here: links are moved by frames and timers only.
  for (LinkOutput& output : outputs) {
    std::visit(
        Match{[this](const LinkUp& up) { Step(up); }, [this](const LinkDown& down) { Step(down); },
              [this](FrameReceived& frame) {
                if (!TakeNotices(frame, process_->adapter.resp())) Step(Input(std::move(frame)));
              },
              [this](SayHello& hello) {
                breaker_.Pass();
                wire_.Send(Frame(std::move(hello.frame)));
              },
              [this](const FrameRejected& rejected) {
                if (shared_.trace.textual()) {
                  Say("  frame of " + NodeName(rejected.peer) +
                      " rejected: " + NameOf(rejected.reason));
                }
              }},
        output);
  }
  outputs.clear();
}

void Machine::UpdateLinks() {
  const Replica& replica = process_->host.replica();
  LinkTable& links = process_->links;
  links.SetCluster(replica.cluster_version(), replica.cluster_id());
  // A real node stops here. After a disk has forgotten something, the run goes on to show the harm.
  if (links.is_disk_outdated() && !shared_.promise_broken)
    shared_.edges.OnStopped(id_, /*failed=*/false, StopReason::kDataLoss);
  if (process_->linked || !replica.MayLink()) return;
  process_->linked = true;
  links.Enable(now().mono, process_->outputs);
  Carry(process_->outputs);
}

void Machine::EndTurn() {
  process_->turn_open = false;
  process_->host.EndTurn();
}

void Machine::AfterTurn() {
  if (process_->host.stopped()) {
    process_->adapter.ResetAll();
    if (!told_stopped_) OnStoppedByItself();
    return;
  }
  NoteRebuilt();
  const ClusterVersion version = process_->host.replica().cluster_version();
  if (shared_.config.network.bandwidth != 0 && version >= kClusterVersion3)
    process_->peers.uplink().AllowFragments();
  if (process_->host.HasWork() && !process_->work_scheduled) {
    process_->work_scheduled = true;
    Push(EventKind::kWork, disk_.WorkEnd());
  }
  ScheduleWakeups();
  ScheduleService();
}

void Machine::ScheduleService() {
  if (!serving()) return;
  Adapter& adapter = process_->adapter;
  std::int64_t due = adapter.NextRead().value_or(kNoTime);
  if (SimBackgroundReads* const reads = disk_.background_reads()) {
    reads->Advance();
    due = std::min(due, reads->NextDue());
    // A load that has finished may have released a write.
    if (process_->host.HasWork() && !std::exchange(process_->work_scheduled, true))
      Push(EventKind::kWork, disk_.WorkEnd());
  }
  if (const MonoTime wanted = adapter.NextWakeup(); wanted != kNever)
    due = std::min(due, clock_.Due(wanted, shared_.now()));
  if (adapter.HasWork())
    due = std::min(due, shared_.now() + shared_.config.cluster.service.iteration_ns);
  if (due >= process_->service_at) return;
  process_->service_at = due;
  Event event;
  event.kind = EventKind::kService;
  event.node = static_cast<std::uint16_t>(id_.value());
  event.life = life_;
  event.a = ++process_->service_plans;
  shared_.queue.Push(due, event);
}

void Machine::ScheduleWakeups() {
  if (process_->host.stopped()) return;
  const std::int64_t virtual_now = shared_.now();
  const MonoTime wanted = process_->host.NextWakeup();
  if (wanted != kNever) {
    const std::int64_t due = clock_.Due(wanted, virtual_now);
    if (due < process_->wakeup_at) {
      process_->wakeup_at = due;
      Push(EventKind::kWakeup, due);
    }
  }
  const MonoTime timer = process_->links.NextTimer();
  std::int64_t due = timer == kNever ? kNoTime : clock_.Due(timer, virtual_now);
  if (const std::optional<std::int64_t> sent = process_->peers.uplink().NextDue())
    due = std::min(due, std::max(*sent, virtual_now));
  if (due < process_->link_timer_at) {
    process_->link_timer_at = due;
    Push(EventKind::kLinkTimer, due);
  }
}

}  // namespace quorate::sim
