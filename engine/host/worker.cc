#include "engine/host/worker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/history/changes.h"
#include "engine/kv/own_query.h"

namespace quorate::host {
namespace {

// A batch of changes to a state machine, and what is needed to undo it unless it is written.
struct BatchAttempt {
  BatchAttempt(const StateMachine& machine, history::Feed* watched)
      : space(machine.space()),
        applied_before(machine.applied().index),
        feed(watched),
        feed_head_before(watched == nullptr ? 0 : watched->head()) {}

  MapSpace space;
  Index applied_before;
  history::Feed* feed;
  std::int64_t feed_head_before;
  bool is_written = false;
};

Applied AppliedAnswer(const StateMachine& machine, const BatchAttempt& batch,
                      std::vector<ApplyResult> results) {
  const history::State* const history = machine.history();
  return {.group = batch.space.group,
          .generation = batch.space.generation,
          .upto = machine.applied(),
          .results = std::move(results),
          .ok = batch.is_written,
          .mode = machine.mode(),
          .rows = machine.compared_digest(),
          .next_expiry_ms = machine.next_expiry_ms(),
          .has_history = history != nullptr,
          .late = machine.meta().late,
          .coverage = machine.meta().coverage,
          .state_bytes = machine.size().bytes + (history != nullptr ? history->bytes : 0)};
}

// Whether the replica would stop for data loss. It ignores a failed switch to a state that it has discarded.
bool ReportsDataLoss(const Input& answer, StateTable& states) {
  if (const auto* const applied = std::get_if<Applied>(&answer)) return !applied->ok;
  if (const auto* const answered = std::get_if<Answered>(&answer)) return !answered->ok;
  const auto* const switched = std::get_if<GenerationSwitched>(&answer);
  return switched != nullptr && !switched->ok &&
         !states.Find({switched->group, switched->generation})->is_discarded();
}

}  // namespace

struct Worker::Attempt {
  std::optional<Input> answer = {};
  std::optional<BatchAttempt> batch = {};     // of an apply or a merge
  std::unique_ptr<StagedApply> staged = {};   // of an apply that has stopped before its write
  std::unique_ptr<StateMachine> opened = {};  // of a switch, unless it has failed
  bool awaits_discard = false;                // it runs again once the damaged state is discarded
};

Worker::Worker(const Dependencies& uses)
    : options_(uses.options),
      store_(uses.store),
      states_(uses.states),
      queue_(uses.queue),
      loads_(uses.loads),
      clients_(uses.clients),
      loader_(uses.loader) {}

std::optional<Input> Worker::Run(Work work) {
  Attempt attempt = std::visit([&](auto& piece) { return Try(piece); }, work);
  if (!HasReadFailed() && !attempt.awaits_discard) {
    Finish(work, attempt);
    // A failure without damage, such as that of a write, leaves the stored data intact.
    if (attempt.answer && ReportsDataLoss(*attempt.answer, states_) && !store_.has_damage())
      return StopInput(StopReason::kStorageFailed);
    return std::move(attempt.answer);
  }
  if (attempt.batch && attempt.batch->is_written) {
    Finish(work, attempt);
    queue_.PushFront(
        Reload{attempt.batch->space, attempt.batch->applied_before, std::move(attempt.answer)});
  } else {
    Requeue(std::move(work), attempt);
  }
  return std::nullopt;
}

// A read of any other state, such as an incoming snapshot, is not repeated: its piece of work simply fails.
bool Worker::HasReadFailed() const {
  return std::ranges::any_of(store_.failed_reads(), [this](const auto& failed) {
    const State* const state = states_.Find(failed.first);
    return state != nullptr && state->is_in_use();
  });
}

void Worker::Requeue(Work&& work, const Attempt& attempt) {
  const bool has_changed_sessions = std::holds_alternative<Apply>(work);
  queue_.PushFront(std::move(work));
  if (!attempt.batch) return;
  const BatchAttempt& batch = *attempt.batch;
  if (batch.feed != nullptr) batch.feed->TruncateTo(batch.feed_head_before);
  if (has_changed_sessions) queue_.PushFront(Reload{batch.space, batch.applied_before});
}

void Worker::Finish(const Work& work, Attempt& attempt) {
  if (const auto* const to = std::get_if<SwitchGeneration>(&work)) {
    const MapSpace space{to->group, to->generation};
    attempt.answer = FinishSwitch(space, attempt.opened.get());
    // The namespace was dropped, so a failed read is neither repeated nor of any concern.
    const State& state = *states_.Find(space);
    if (!state.is_in_use() && !state.is_discarded()) attempt.answer.reset();
  }
  if (!attempt.batch) return;
  const GroupId group = attempt.batch->space.group;
  if (attempt.staged != nullptr) {
    SOMETIMES(true, "host.entry_staged");
    return queue_.PushAfterBreak(group, std::move(attempt.staged));
  }
  clients_.OnStateChanged(group);
  if (std::holds_alternative<MergeEntries>(work)) UnparkIfLive(group);
}

StateMachine* Worker::MachineOf(const MapSpace& space) {
  StateMachine* const machine = states_.UsableMachine(space.group);
  return machine != nullptr && machine->space() == space ? machine : nullptr;
}

// ---- entries of the Raft log -------------------------------------------------------------------------------

Worker::Attempt Worker::Try(const Apply& apply) {
  StateMachine* const machine = MachineOf({apply.group, apply.generation});
  if (machine == nullptr) return {};
  BatchAttempt batch(*machine, clients_.FeedOf(apply.group));
  auto staged = MayStage(*machine, apply) ? std::make_unique<StagedApply>() : nullptr;
  std::vector<ApplyResult> results;
  const absl::Status status = machine->Apply(apply.first, apply.entries, results, batch.feed,
                                             staged == nullptr ? nullptr : &staged->batch);
  if (status.ok() && staged != nullptr) {
    staged->apply = apply;
    staged->results = std::move(results);
    return {.batch = batch, .staged = std::move(staged)};
  }
  batch.is_written = store_.Check(batch.space, status);
  return {AppliedAnswer(*machine, batch, std::move(results)), batch};
}

// Such a feed would show a staged entry's changes before they are written, or miss them.
bool Worker::HasFeed(const StateMachine& machine) const {
  return machine.history() == nullptr && clients_.FeedOf(machine.space().group) != nullptr;
}

// Only queries may run between the two pieces.
bool Worker::MayStage(const StateMachine& machine, const Apply& apply) const {
  if (apply.entries.size() != 1 || CostOf(apply.entries.front()) <= options_.max_apply_bytes)
    return false;
  const EntryKind kind = apply.entries.front().kind;
  return (kind == EntryKind::kCommand || kind == EntryKind::kSizedCommand) &&
         machine.mode().mode == Mode::kStrong && !HasFeed(machine) && queue_.AreOnlyQueriesReady();
}

Worker::Attempt Worker::Try(const std::unique_ptr<StagedApply>& staged) {
  StateMachine* const machine = states_.UsableMachine(staged->apply.group);
  if (machine == nullptr) return {};
  INVARIANT(machine->space().generation == staged->apply.generation);
  BatchAttempt batch(*machine, nullptr);
  if (HasFeed(*machine)) {  // a watch has begun during the break
    Requeue(staged->apply, {.batch = batch});
    return {};
  }
  batch.is_written = store_.Check(batch.space, machine->Commit(staged->batch));
  return {AppliedAnswer(*machine, batch, std::move(staged->results)), batch};
}

Worker::Attempt Worker::Try(const Reload& reload) {
  StateMachine* const machine = MachineOf(reload.space);
  if (machine == nullptr) return {};
  if (!store_.Check(reload.space, machine->Reload()))
    return {StopInput(StopReason::kStorageFailed)};
  if (!reload.answer) return {};
  SOMETIMES(true, "repair.read_error_after_write");
  Input answer = *reload.answer;
  if (auto* const applied = std::get_if<Applied>(&answer))
    applied->next_expiry_ms = machine->next_expiry_ms();
  if (auto* const merged = std::get_if<Merged>(&answer))
    merged->next_expiry_ms = machine->next_expiry_ms();
  return {std::move(answer)};
}

// ---- queries -----------------------------------------------------------------------------------------------

Worker::Attempt Worker::Try(const RunQuery& query) {
  const StateMachine* const machine = states_.UsableMachine(query.group);
  if (machine == nullptr) return {};  // its requests were refused
  INVARIANT(machine->applied().index >= query.after_applied);
  Answered answered{.id = query.id,
                    .group = query.group,
                    .at = machine->applied(),
                    .answers = {},
                    .merged = machine->merged()};
  for (const QueryItem& item : query.items) {
    std::optional<absl::StatusOr<Payload>> evaluated = Evaluate(*machine, item, query.date_ms);
    if (!evaluated) {
      answered.answers.push_back({item.request, Payload()});
      continue;
    }
    absl::StatusOr<Payload>& reply = *evaluated;
    answered.ok = store_.Check(machine->space(), reply.status());
    if (!answered.ok) break;
    if (item.request != kOwnQuery) clients_.Expect(item.request, reply->size());
    answered.answers.push_back({item.request, *std::move(reply)});
  }
  return {std::move(answered)};
}

std::optional<absl::StatusOr<Payload>> Worker::Evaluate(const StateMachine& machine,
                                                        const QueryItem& item,
                                                        std::uint64_t date_ms) {
  if (item.request == kOwnQuery) return machine.AnswerOwn(item.query.bytes());
  if (!clients_.HasRoomFor(item.request)) return std::nullopt;
  if (loader_ == nullptr || !clients_.MayAwaitLoad(item.request))
    return machine.Answer(item.query.bytes(), date_ms);
  std::optional<absl::StatusOr<Payload>> reply;
  if (loader_->TryWithoutDisk([&] { reply.emplace(machine.Answer(item.query.bytes(), date_ms)); }))
    return reply;
  SOMETIMES(true, "host.query_needed_the_disk");
  clients_.AwaitLoad(item.request, loader_->LoadMissing());
  return std::nullopt;
}

// ---- eventual eras -----------------------------------------------------------------------------------------

Worker::Attempt Worker::Try(const Prepare& prepare) {
  StateMachine* const machine = states_.UsableMachine(prepare.group);
  if (machine == nullptr) return {};
  absl::StatusOr<StateMachine::PreparedWrites> writes =
      machine->Prepare(prepare.version, prepare.command.bytes());
  Prepared prepared{.group = prepare.group,
                    .era = prepare.version.era,
                    .stamp = Stamp(prepare.version.ord),
                    .writes = {},
                    .reply = {},
                    .ok = store_.Check(machine->space(), writes.status())};
  if (writes.ok()) {
    prepared.writes = std::move(writes->writes);
    prepared.reply = std::move(writes->reply);
    prepared.over_quota = writes->over_quota;
  }
  return {std::move(prepared)};
}

Worker::Attempt Worker::Try(const RefuseWrite& write) {
  if (states_.UsableMachine(write.group) == nullptr) return {};
  return {Prepared{write.group, write.version.era, Stamp(write.version.ord), {}, {}}};
}

Worker::Attempt Worker::Try(MergeEntries& merge) {
  StateMachine* const machine = MachineOf({merge.group, merge.generation});
  if (machine == nullptr) return {};
  if (queue_.HasParked(merge.group) && !ParkLaterEntries(merge)) return {};
  BatchAttempt batch(*machine, clients_.FeedOf(merge.group));
  const absl::Status status =
      machine->Merge(merge.era, merge.origin, merge.first, merge.entries, batch.feed);
  batch.is_written = store_.Check(batch.space, status);
  return {Merged{.group = merge.group,
                 .era = merge.era,
                 .origin = merge.origin,
                 .upto = machine->merged().Of(merge.origin),
                 .ok = batch.is_written,
                 .generation = merge.generation,
                 .rows = machine->row_digest(),
                 .next_expiry_ms = machine->next_expiry_ms(),
                 .redo = machine->meta().coverage.redo},
          batch};
}

// A parked write must not see entries that arrived after it got its timestamp. So `merge` keeps only those that the
// opening state needs to go live. Returns false if that leaves none.
bool Worker::ParkLaterEntries(MergeEntries& merge) {
  const State* const opening = states_.Opening(merge.group);
  INVARIANT(opening != nullptr);
  const std::uint64_t end = opening->must_merge().Of(merge.origin).value() + 1;
  const std::uint64_t needed = end - std::min(merge.first.value(), end);
  if (needed >= merge.entries.size()) return true;
  MergeEntries later = merge;
  later.first = OriginSeq(merge.first.value() + needed);
  later.entries.erase(later.entries.begin(),
                      later.entries.begin() + static_cast<std::ptrdiff_t>(needed));
  queue_.Park(merge.group, std::move(later));
  merge.entries.resize(needed);
  return needed > 0;
}

Worker::Attempt Worker::Try(const FindWaste& find) {
  StateMachine* const machine = states_.UsableMachine(find.group);
  if (machine == nullptr || machine->mode().era != find.era) return {};
  const absl::StatusOr<WasteEnd> waste =
      machine->FindWaste(find.upto, static_cast<std::size_t>(find.most));
  WasteFound found{.group = find.group, .era = find.era, .upto = find.upto, .end = {}};
  found.ok = store_.Check(machine->space(), waste.status());
  if (waste.ok()) found.end = *waste;
  return {std::move(found)};
}

// ---- opening and deleting states ---------------------------------------------------------------------------

Worker::Attempt Worker::Try(const SwitchGeneration& to) {
  const MapSpace space{to.group, to.generation};
  absl::StatusOr<StateMachine> machine = StateMachine::Open(store_, space, options_.kv, to.mode);
  if (!store_.Check(space, machine.status())) return {};
  const StateMachine* const former = states_.UsableMachine(to.group);
  State* const opening = states_.Opening(to.group);  // this state, or one that replaces it already
  if (former != nullptr && opening != nullptr) {
    const std::uint32_t era = machine->mode().era;
    opening->InheritFrom(*former, era);
    if (former->mode().era == era && !store_.Check(space, machine->Succeed(*former))) return {};
  }
  if (former != nullptr &&
      !store_.Check(space, ConflictLog::Copy(store_, former->space(), space, options_.kv)))
    return {.awaits_discard = store_.has_damage()};
  return {.opened = std::make_unique<StateMachine>(*std::move(machine))};
}

GenerationSwitched Worker::FinishSwitch(const MapSpace& space, StateMachine* opened) {
  State* const state = states_.Find(space);
  INVARIANT(state != nullptr);
  bool are_deleted = true;
  for (const MapSpace& former : states_.Predecessors(space)) {
    if (!DeleteState(former)) are_deleted = false;
  }
  if (opened == nullptr || !are_deleted)
    return {.group = space.group, .generation = space.generation, .applied = {}, .ok = false};
  GenerationSwitched switched{.group = space.group,
                              .generation = space.generation,
                              .applied = opened->applied(),
                              .mode = opened->mode(),
                              .rows = opened->compared_digest(),
                              .next_expiry_ms = opened->next_expiry_ms(),
                              .late = opened->meta().late,
                              .coverage = opened->meta().coverage};
  state->Open(std::move(*opened));
  loads_.Forget(space.group);
  clients_.OnStateChanged(space.group);
  UnparkIfLive(space.group);
  return switched;
}

void Worker::UnparkIfLive(GroupId group) {
  State* const opening = states_.Opening(group);
  if (opening != nullptr && opening->TryToGoLive()) queue_.Unpark(group);
}

Worker::Attempt Worker::Try(const DropGeneration& drop) {
  const MapSpace space{drop.group, drop.generation};
  const StateMachine* const machine = states_.Machine(drop.group);
  const bool was_open = machine != nullptr && machine->space() == space;
  if (was_open) snapshots_.Close(drop.group);
  if (was_open || machine == nullptr) loads_.Forget(drop.group);
  const bool is_deleted = DeleteState(space);
  if (was_open) clients_.OnStateChanged(drop.group);
  if (is_deleted) return {};
  return {StopInput(StopReason::kDataLoss, drop.group)};
}

bool Worker::DeleteState(const MapSpace& space) {
  states_.Erase(space);
  return store_.Check(space, store_.Drop(space));
}

Worker::Attempt Worker::Try(const DeferredAnswer& deferred) { return {deferred.answer}; }

// ---- snapshots and rebuilds --------------------------------------------------------------------------------

Worker::Attempt Worker::Try(const OpenSnapshot& open) {
  return {snapshots_.Open(open, states_.UsableMachine(open.group))};
}

Worker::Attempt Worker::Try(ReadChunk& read) { return {snapshots_.Read(read)}; }

Worker::Attempt Worker::Try(const CloseSnapshot& close) {
  snapshots_.Close(close.group);
  return {};
}

Worker::Attempt Worker::Try(const InstallChunk& install) { return {snapshots_.Install(install)}; }

Worker::Attempt Worker::Try(const CheckSnapshot& snapshot) { return {snapshots_.Check(snapshot)}; }

// After a failed write, the store refuses all writes until a restart. That shows when the failed round deletes its state.
Worker::Attempt Worker::Try(const RebuildStep& step) {
  std::optional<RebuildStepDone> done = builder_.Run(step, states_.Machine(step.group));
  if (done && !done->ok && std::holds_alternative<rebuild::Discard>(step.operation))
    return {StopInput(StopReason::kStorageFailed)};
  return {std::move(done)};
}

}  // namespace quorate::host
