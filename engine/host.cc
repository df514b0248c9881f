#include "engine/host.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "engine/base/match.h"
#include "engine/history/changes.h"

namespace quorate {
namespace {

constexpr std::size_t kChunksCheckedAtOnce = 16;  // of a state that was received in full
constexpr std::size_t kMaxBytesCheckedAtOnce = std::size_t{512} << 10;
constexpr int kChunksReadAtOnce = 8;  // in one piece of work, to find where a chunk begins
constexpr std::size_t kQueriesBetweenTrims = 64;

// While work is paused, clients time out and retry without end. A read whose query is dropped ends at its deadline.
template <class Work>
void DropOldQueries(std::deque<Work>& work, std::size_t max_reads) {
  std::size_t reads = 0;
  for (const Work& piece : work) {
    if (const auto* const query = std::get_if<RunQuery>(&piece)) reads += query->items.size();
  }
  std::erase_if(work, [&](const Work& piece) {
    const auto* const query = std::get_if<RunQuery>(&piece);
    if (query == nullptr || reads - query->items.size() < max_reads) return false;
    reads -= query->items.size();
    return true;
  });
}

}  // namespace

Host::Host(const Recovered& recovered, const Options& options, HostPorts ports)
    : options_(options), ports_(ports), replica_(recovered, options) {
  for (const RecoveredGroup& group : recovered.groups) {
    if (group.group == kSystemGroup) continue;
    absl::StatusOr<StateMachine> machine = StateMachine::Open(
        map_, {group.group, group.start.generation}, options_.kv, group.start.mode);
    if (absl::IsDataLoss(machine.status()) && IsStateLost(group)) {
      discarded_.insert({group.group, group.start.generation});
      continue;
    }
    if (absl::IsDataLoss(machine.status()) && group.applied == EntryId()) {
      map_.Report({group.group, group.start.generation});
      continue;
    }
    needs_restart_ = IsReadError(machine.status());
    if (needs_restart_) return;
    const bool as_found =
        machine.ok() && machine->applied() == group.applied && machine->mode() == group.mode &&
        std::all_of(group.origins.begin(), group.origins.end(), [&](const RecoveredOrigin& one) {
          return one.era != group.mode.era || (one.is_adopted && one.skipped) ||
                 machine->merged().Of(one.origin) == one.merged;
        });
    if (!as_found) {
      data_lost_ = true;
      return;
    }
    machines_.emplace(group.group, *std::move(machine));
  }
}

Host::~Host() = default;

void Host::Start(Now now) {
  if (ports_.watch != nullptr) ports_.watch->OnStart(now);
  health_.OnStart(now.mono);
  CarryStep(replica_.Start(now));
  if (needs_restart_) Feed(now, StorageFailure());
  if (data_lost_) Feed(now, Answered{.id = {}, .group = {}, .at = {}, .answers = {}, .ok = false});
  waiting_.Release(now.mono);
}

void Host::Handle(Now now, const Input& input) {
  if (const auto* damaged = std::get_if<StateDamaged>(&input)) {
    retries_.Forget({damaged->group, damaged->generation});
    return map_.Report({damaged->group, damaged->generation});
  }
  if (const auto* persisted = std::get_if<Persisted>(&input)) {
    durable_ = std::max(durable_, persisted->upto);
  }
  if (retries_.NextRetry() <= now.mono) is_retry_due_ = true;
  if (const auto* backlog = std::get_if<StateBacklog>(&input)) {
    is_backlogged_ = backlog->is_full;
    is_paused_ = MustPause();
    Feed(now, StateBacklog{is_paused_});
  } else {
    Feed(now, input);
  }
  Release();
  waiting_.Release(now.mono);
}

void Host::Feed(Now now, const Input& input) {
  if (ports_.watch != nullptr) ports_.watch->OnInput(now, input);
  health_.OnInput(input, now.mono);
  CarryStep(replica_.Step(now, input));
}

void Host::CarryStep(const Effects& effects) {
  if (ports_.watch != nullptr) ports_.watch->OnStepped(replica_);
  health_.OnStepped(replica_);
  Carry(effects);
}

void Host::OnMapFlushed(Now now, PortRequest id, bool ok) {
  last_answer_.reset();
  if (!flush_ || flush_->id != id) return;
  PendingFlush flush = *std::exchange(flush_, std::nullopt);
  // The store may have left out the unreadable rows of a state that was discarded meanwhile. Its log must stay.
  std::erase_if(flush.groups, [this](const FlushedGroup& one) {
    return discarded_.contains({one.group, one.generation});
  });
  last_answer_ = MapFlushed{.id = id, .groups = std::move(flush.groups), .ok = ok};
  Handle(now, *last_answer_);
}

void Host::EndTurn() {
  outbox_.Flush(ports_.wire);
  if (stopped()) return;
  ports_.log.Sync();
  health_.store().unreadable_since = retries_.Groups();
  health_.Update(replica_);
}

void Host::RunWork(Now now) {
  REQUIRE(HasWork());
  last_answer_.reset();
  if (HasFaultToHandle()) {
    last_answer_ = HandleReadErrors(now.mono);
  } else {
    waiting_.Release(now.mono);
    if (work_.empty()) return;  // a break has begun
    const Work work = std::move(work_.front());
    work_.pop_front();
    if (const auto* const chunk = std::get_if<InstallChunk>(&work))
      retries_.OnSnapshotChunk(chunk->group, now.mono);
    if (const auto* const check = std::get_if<CheckState>(&work))
      retries_.OnSnapshotChunk(check->space.group, now.mono);
    last_answer_ = std::visit([&](const auto& piece) { return Do(piece); }, work);
  }
  if (const std::optional<StateDamaged> damaged = DiscardDamagedState()) {
    // It takes the place of the failed answer. Only a switch is still waited for.
    if (const auto* switched =
            last_answer_ ? std::get_if<GenerationSwitched>(&*last_answer_) : nullptr)
      work_.emplace_front(*switched);
    last_answer_ = *damaged;
  }
  if (!last_answer_) return;
  Feed(now, *last_answer_);
  Release();
  waiting_.Release(now.mono);
}

// During a switch two states are in use. Both are discarded, because the new one would have to continue the work of the old.
std::optional<StateDamaged> Host::DiscardDamagedState() {
  while (const std::optional<MapSpace> space = map_.Take()) {
    const GroupId group = space->group;
    const StateMachine* const former = machine(group);
    const Raft* const raft = replica_.group(group);
    const MapSpace chosen{group, raft == nullptr ? Generation() : raft->log().start().generation};
    if (!IsInUse(*space) || stopped() || !discarded_.insert(*space).second) continue;
    retries_.OnDiscarded(group);
    if (raft != nullptr) discarded_.insert(chosen);
    if (former != nullptr) discarded_.insert(former->space());
    if (const auto opening = opening_.find(group); opening != opening_.end())
      opening->second = {opening->second.generation, {}, {}};
    ports_.clients.OnStateChanged(group);
    return StateDamaged{group, space->generation};
  }
  return std::nullopt;
}

StateMachine* Host::Usable(GroupId group) {
  const auto found = machines_.find(group);
  if (found == machines_.end() || discarded_.contains(found->second.space())) return nullptr;
  return &found->second;
}

const StateMachine* Host::machine(GroupId group) const {
  const auto found = machines_.find(group);
  return found == machines_.end() ? nullptr : &found->second;
}

Host::HeldSize Host::held() const {
  return {.sends = outbox_.held(),
          .applies = held_work_.size() + waiting_.size(),
          .replies = held_replies_.size()};
}

// ---- carrying out ------------------------------------------------------------------------------------------

void Host::Carry(const Effects& effects) {
  for (const Effect& effect : effects) {
    std::visit(
        Match{
            [&](const Persist& e) {
              ports_.log.Append(e.seq, e.records);
              StartLoads(e);
            },
            [&](const Send& e) { outbox_.Add(e, durable_); },
            [&](const Reply& e) {
              // What a node says of a namespace never falls: an older answer goes first.
              if (e.after <= durable_ && held_replies_.empty())
                return ports_.clients.Answer(e.request, e.outcome);
              held_replies_.push_back(e);
            },
            [&](const Apply& e) { Queue(e.group, e.after, e); },
            [&](const RunQuery& e) {
              QueueNow(e.group, e);
              if (is_paused_ && work_.size() % kQueriesBetweenTrims == 0)
                DropOldQueries(work_, std::max(options_.max_requests, options_.era.max_pending));
            },
            [&](const ReadLog& e) { ports_.log.Read(e); },
            [&](const OpenSnapshot& e) { work_.push_back(e); },
            [&](const ReadChunk& e) { work_.push_back(e); },
            [&](const CloseSnapshot& e) { work_.push_back(e); },
            [&](const InstallChunk& e) { work_.push_back(e); },
            [&](const FlushMap& e) { StartFlush(e.id); },
            [&](const SwitchGeneration& e) {
              // Reads wait for the new state. The former may be of another era, or older than
              // what this node has shown before a restart.
              const Opening opening{e.generation, {}, {}};
              opening_.try_emplace(e.group, opening).first->second.generation = e.generation;
              Queue(e.group, e.after, e);
            },
            [&](const DropGeneration& e) {
              const auto opening = opening_.find(e.group);
              if (opening != opening_.end() && opening->second.generation == e.generation)
                opening_.erase(opening);
              Queue(e.group, e.after, e);
            },
            // It waits for no sync: what came in after the write was stamped is not to be found by it.
            [&](const Prepare& e) { QueuePrepare(e); },
            [&](const MergeEntries& e) { Queue(e.group, e.after, e); },
            [&](const ReadOrigin& e) { ports_.log.Read(e); },
            [&](const FindWaste& e) { QueueNow(e.group, e); },
            [&](const RebuildStep& e) { Queue(e.group, PersistSeq(), e); },
            [&](const Stop&) { Stopped(); },
        },
        effect);
  }
  Release();
}

void Host::StartLoads(const Persist& persist) {
  for (const LogRecord& record : persist.records) {
    if (const auto* const append = std::get_if<AppendEntries>(&record))
      loads_.OnAppended(Usable(append->group), *append);
    if (const auto* const append = std::get_if<AppendOrigin>(&record))
      loads_.OnAppended(Usable(append->group), *append);
  }
}

void Host::StartFlush(PortRequest id) {
  const Reload* const reload = work_.empty() ? nullptr : std::get_if<Reload>(&work_.front());
  PendingFlush flush{.id = id, .groups = {}};
  for (const auto& [group, machine] : machines_) {
    if (discarded_.contains(machine.space())) continue;
    const bool is_ahead = reload != nullptr && reload->space == machine.space();
    flush.groups.push_back({group, machine.space().generation,
                            is_ahead ? reload->known_applied : machine.applied().index});
  }
  flush_ = std::move(flush);
  map_.StartFlush(id);
}

// Nothing that was held may ever leave: what it rests on will not be durable.
void Host::Stopped() {
  outbox_.Clear();
  held_work_.clear();
  opening_.clear();
  work_.clear();
  waiting_.Clear();
  // The reason for a refusal and the namespace status rest on the lost write as much as a result does.
  for (const Reply& reply : held_replies_) {
    const bool refused = reply.outcome.kind == OutcomeKind::kNotApplied;
    const Outcome stopped{.kind = refused ? OutcomeKind::kNotApplied : OutcomeKind::kUnknown,
                          .refusal = Refusal::kStopped,
                          .serial = {},
                          .result = {}};
    ports_.clients.Answer(reply.request, stopped);
  }
  held_replies_.clear();
}

void Host::Queue(GroupId group, PersistSeq after, Work work) {
  std::uint64_t load = RowLoader::kNoLoad;
  if (const auto* const apply = std::get_if<Apply>(&work))
    load = loads_.LoadFor(Usable(group), *apply);
  if (const auto* const merge = std::get_if<MergeEntries>(&work))
    load = loads_.LoadFor(Usable(group), *merge);
  if (after <= durable_ && held_work_.empty()) {
    waiting_.Add(group, load, std::move(work));
  } else {
    held_work_.push_back({group, after, load, std::move(work)});
  }
}

void Host::QueueNow(GroupId group, Work work) {
  const auto opening = opening_.find(group);
  if (opening == opening_.end()) {
    work_.push_back(std::move(work));
  } else {
    opening->second.waits.push_back(std::move(work));
  }
}

void Host::QueuePrepare(const Prepare& prepare) {
  if (opening_.contains(prepare.group)) return QueueNow(prepare.group, prepare);
  waiting_.Add(prepare.group, loads_.LoadFor(Usable(prepare.group), prepare), prepare);
}

void Host::OpenedFully(GroupId group) {
  const auto opening = opening_.find(group);
  if (opening == opening_.end()) return;
  const StateMachine& machine = machines_.at(group);
  if (machine.space().generation != opening->second.generation) return;
  // The former state may have shown a branch of a forked log that is longer than the adopted one.
  const Era* const era = replica_.era(group);
  for (const OriginAt& at : opening->second.owed.origins()) {
    const bool is_adopted = era != nullptr && era->IsAdopted(at.origin);
    const OriginSeq owed = is_adopted ? std::min(at.seq, era->have().Of(at.origin)) : at.seq;
    if (machine.merged().Of(at.origin) < owed) return;
  }
  std::vector<Work>& first = opening->second.waits;
  work_.insert(work_.begin(), std::make_move_iterator(first.begin()),
               std::make_move_iterator(first.end()));
  opening_.erase(opening);
}

// Lets go of what has become durable. Work that still waits holds back only the later work of its group.
void Host::Release() {
  outbox_.Release(durable_);
  if (!held_work_.empty()) {
    absl::InlinedVector<GroupId, 8> blocked;
    std::erase_if(held_work_, [&](HeldWork& held) {
      const bool behind = std::find(blocked.begin(), blocked.end(), held.group) != blocked.end();
      if (!behind && held.after <= durable_) {
        waiting_.Add(held.group, held.load, std::move(held.work));
        return true;
      }
      if (!behind) blocked.push_back(held.group);
      return false;
    });
  }
  std::erase_if(held_replies_, [&](const Reply& reply) {
    if (reply.after > durable_) return false;
    ports_.clients.Answer(reply.request, reply.outcome);
    return true;
  });
}

// ---- the work of state machines ----------------------------------------------------------------------------

std::optional<Input> Host::Do(const Apply& apply) {
  StateMachine* const found = Usable(apply.group);
  Applied applied{.group = apply.group, .generation = apply.generation, .upto = {}, .results = {}};
  if (found == nullptr || found->space().generation != apply.generation) {
    return std::nullopt;  // of a state that was replaced meanwhile
  }
  StateMachine& machine = *found;
  history::Feed* const feed = ports_.clients.FeedOf(apply.group);
  const std::int64_t feed_head = feed == nullptr ? 0 : feed->head();
  const Reload reload{machine.space(), machine.applied().index};
  const auto staged = MayStage(machine, apply) ? std::make_shared<StagedApply>() : nullptr;
  applied.ok =
      map_.Check(machine.space(), machine.Apply(apply.first, apply.entries, applied.results, feed,
                                                staged == nullptr ? nullptr : &staged->batch));
  if (!applied.ok && IsInterrupted(machine.space())) {
    if (feed != nullptr) feed->TruncateTo(feed_head);
    Postpone(apply);
    return Postpone(reload);
  }
  if (!applied.ok || staged == nullptr) return Conclude(machine, std::move(applied), reload);
  SOMETIMES(true, "host.entry_staged");
  staged->apply = apply;
  staged->results = std::move(applied.results);
  waiting_.AddAfterBreak(apply.group, staged);
  return std::nullopt;
}

bool Host::HasFeed(const StateMachine& machine) const {
  return machine.history() == nullptr && ports_.clients.FeedOf(machine.space().group) != nullptr;
}

// Only queries may run between the two pieces.
bool Host::MayStage(const StateMachine& machine, const Apply& apply) const {
  if (apply.entries.size() != 1 || CostOf(apply.entries.front()) <= options_.max_apply_bytes)
    return false;
  const EntryKind kind = apply.entries.front().kind;
  return (kind == EntryKind::kCommand || kind == EntryKind::kSizedCommand) &&
         machine.mode().mode == Mode::kStrong && !HasFeed(machine) &&
         std::ranges::all_of(
             work_, [](const Work& piece) { return std::holds_alternative<RunQuery>(piece); });
}

std::optional<Input> Host::Do(const std::shared_ptr<StagedApply>& staged) {
  const Apply& apply = staged->apply;
  StateMachine* const machine = Usable(apply.group);
  if (machine == nullptr) return std::nullopt;
  INVARIANT(machine->space().generation == apply.generation);
  const Reload reload{machine->space(), machine->applied().index};
  if (HasFeed(*machine)) {  // a watch has begun during the break
    Postpone(apply);
    return Postpone(reload);
  }
  Applied applied{.group = apply.group,
                  .generation = apply.generation,
                  .upto = {},
                  .results = std::move(staged->results)};
  applied.ok = map_.Check(machine->space(), machine->Commit(staged->batch));
  return Conclude(*machine, std::move(applied), reload);
}

std::optional<Input> Host::Conclude(const StateMachine& machine, Applied applied,
                                    const Reload& reload) {
  ports_.clients.OnStateChanged(applied.group);
  applied.upto = machine.applied();
  applied.mode = machine.mode();
  applied.rows = machine.compared_digest();
  applied.next_expiry_ms = machine.next_expiry_ms();
  applied.has_history = machine.history() != nullptr;
  if (!IsInterrupted(machine.space())) return applied;
  return Postpone(Reload{reload.space, reload.known_applied, std::move(applied)});
}

std::optional<absl::StatusOr<Payload>> Host::Evaluate(const StateMachine& machine,
                                                      const QueryItem& item,
                                                      std::uint64_t date_ms) {
  if (!ports_.clients.HasRoomFor(item.request)) return std::nullopt;
  if (ports_.loader == nullptr || !ports_.clients.MayAwaitLoad(item.request))
    return machine.Answer(item.query.bytes(), date_ms);
  std::optional<absl::StatusOr<Payload>> reply;
  if (ports_.loader->TryWithoutDisk(
          [&] { reply.emplace(machine.Answer(item.query.bytes(), date_ms)); }))
    return reply;
  SOMETIMES(true, "host.query_needed_the_disk");
  ports_.clients.AwaitLoad(item.request, ports_.loader->LoadMissing());
  return std::nullopt;
}

std::optional<Input> Host::Do(const RunQuery& query) {
  const StateMachine* const found = Usable(query.group);
  if (found == nullptr)
    return std::nullopt;  // the group was dropped, and its requests were refused
  const StateMachine& machine = *found;
  INVARIANT(machine.applied().index >= query.after_applied);
  Answered answered{.id = query.id,
                    .group = query.group,
                    .at = machine.applied(),
                    .answers = {},
                    .merged = machine.merged()};
  for (const QueryItem& item : query.items) {
    std::optional<absl::StatusOr<Payload>> evaluated = Evaluate(machine, item, query.date_ms);
    if (!evaluated) {
      answered.answers.push_back({item.request, Payload()});
      continue;
    }
    absl::StatusOr<Payload>& reply = *evaluated;
    if (IsInterrupted(machine.space())) return Postpone(query);
    if (!map_.Check(machine.space(), reply.status())) {
      answered.ok = false;
      break;
    }
    ports_.clients.Expect(item.request, reply->size());
    answered.answers.push_back({item.request, *std::move(reply)});
  }
  return answered;
}

std::optional<Input> Host::Do(const OpenSnapshot& open) {
  SnapshotOpened opened{
      .id = open.id, .group = open.group, .entry = {}, .generation = {}, .ok = false};
  const StateMachine* const found = Usable(open.group);
  if (found == nullptr) return opened;
  absl::StatusOr<std::unique_ptr<MapReader>> reader = map_.PinForSnapshot(found->space());
  if (!reader.ok()) return opened;
  opened.entry = found->applied();
  opened.generation = found->space().generation;
  opened.ok = opened.entry.index > Index();  // an empty state is no snapshot
  opened.mode = found->mode();
  opened.merged = found->merged();
  View view{.space = found->space(), .reader = *std::move(reader), .starts = {std::string()}};
  views_.insert_or_assign(open.group, std::move(view));
  return opened;
}

std::optional<Input> Host::Do(const ReadChunk& read) {
  const auto found = views_.find(read.group);
  if (found == views_.end()) return std::nullopt;  // closed meanwhile
  View& view = found->second;
  ChunkRead answer{.id = read.id, .group = read.group, .number = read.number, .rows = {}};
  // A view that was opened anew at the same entry has the same chunks: a transfer goes on where it was, once
  // it is known where that is.
  std::uint64_t at = std::min<std::uint64_t>(read.number, view.starts.size() - 1);
  for (int done = 0; done < kChunksReadAtOnce; ++done) {
    absl::StatusOr<StateMachine::Chunk> chunk =
        StateMachine::ReadChunk(*view.reader, view.starts[at], options_.snapshot_chunk_bytes);
    if (IsInterrupted(view.space)) return Postpone(read);
    answer.ok = map_.Check(view.space, chunk.status());
    if (!chunk.ok()) return answer;
    if (!chunk->last && at + 1 == view.starts.size()) view.starts.push_back(chunk->next);
    answer.number = at;
    answer.rows = chunk->rows;
    answer.last = chunk->last;
    if (at == read.number) return answer;
    if (chunk->last) return Do(ReadChunk{read.id, read.group, 0});
    ++at;
  }
  work_.push_back(read);  // others have their turn before it goes on
  return std::nullopt;
}

std::optional<Input> Host::Do(const CloseSnapshot& close) {
  views_.erase(close.group);
  return std::nullopt;
}

std::optional<Input> Host::Do(const InstallChunk& install) {
  const MapSpace space{install.group, install.generation};
  ChunkInstalled installed{.id = install.id, .group = install.group, .number = install.number};
  installed.ok = false;
  if (install.number == 0 && !map_.Drop(space).ok()) return installed;
  const absl::StatusOr<std::optional<StateCheck>> check =
      StateMachine::WriteChunk(map_, space, install.entry, install.rows.bytes(), install.last);
  if (!check.ok()) return installed;
  if (*check) return Do(CheckState{installed, space, **check});
  installed.ok = true;
  return installed;
}

std::optional<Input> Host::Do(const CheckState& state) {
  CheckState rest = state;
  const absl::StatusOr<bool> finished = rest.check.GoOn(
      map_, std::min(kChunksCheckedAtOnce * options_.snapshot_chunk_bytes, kMaxBytesCheckedAtOnce));
  if (!finished.ok()) return rest.answer;
  if (!*finished) {
    work_.push_back(std::move(rest));  // others have their turn before it goes on
    return std::nullopt;
  }
  // Opening it looks at what digests do not tell: replies without a session, or outside its window.
  rest.answer.ok = StateMachine::Open(map_, rest.space, options_.kv).ok();
  return rest.answer;
}

std::optional<Input> Host::Do(const SwitchGeneration& to) {
  GenerationSwitched switched{
      .group = to.group, .generation = to.generation, .applied = {}, .ok = false};
  absl::StatusOr<StateMachine> machine =
      StateMachine::Open(map_, {to.group, to.generation}, options_.kv, to.mode);
  const MapSpace space{to.group, to.generation};
  switched.ok = map_.Check(space, machine.status());
  const auto opening = opening_.find(to.group);
  const StateMachine* const former = Usable(to.group);
  if (switched.ok && former != nullptr && former->space() != space && opening != opening_.end()) {
    if (former->mode().era == machine->mode().era) {
      opening->second.owed.Join(former->merged());
      switched.ok = map_.Check(space, machine->Succeed(*former));
    } else {
      opening->second.owed = {};  // all of an era that is over is part of the next one
    }
  }
  if (IsInterrupted(space)) return Postpone(to);
  switched.ok = DropFormerStates(space) && switched.ok;
  if (!switched.ok) return switched;
  switched.applied = machine->applied();
  switched.mode = machine->mode();
  switched.rows = machine->compared_digest();
  switched.next_expiry_ms = machine->next_expiry_ms();
  machines_.insert_or_assign(to.group, *std::move(machine));
  loads_.Forget(to.group);
  ports_.clients.OnStateChanged(to.group);
  OpenedFully(to.group);
  return switched;
}

bool Host::DropFormerStates(const MapSpace& current) {
  if (const StateMachine* const former = machine(current.group)) {
    if (former->space() != current) discarded_.insert(former->space());
    machines_.erase(current.group);
  }
  bool ok = true;
  for (auto at = discarded_.lower_bound({current.group, Generation()});
       at != discarded_.end() && *at < current; at = discarded_.erase(at))
    ok = DropState(*at).ok() && ok;
  return ok;
}

absl::Status Host::DropState(const MapSpace& space) {
  retries_.Forget(space);
  return map_.Drop(space);
}

std::optional<Input> Host::Do(const Prepare& prepare) {
  StateMachine* const found = Usable(prepare.group);
  if (found == nullptr) return std::nullopt;
  Prepared prepared{.group = prepare.group,
                    .era = prepare.version.era,
                    .stamp = Stamp(prepare.version.ord),
                    .writes = {},
                    .reply = {}};
  absl::StatusOr<StateMachine::PreparedWrites> writes =
      found->Prepare(prepare.version, prepare.command.bytes());
  if (IsInterrupted(found->space())) return Postpone(prepare);
  prepared.ok = map_.Check(found->space(), writes.status());
  if (!writes.ok()) return prepared;
  prepared.writes = std::move(writes->writes);
  prepared.reply = std::move(writes->reply);
  prepared.over_quota = writes->over_quota;
  return prepared;
}

std::optional<Input> Host::Do(const FindWaste& find) {
  StateMachine* const found = Usable(find.group);
  if (found == nullptr || found->mode().era != find.era) return std::nullopt;
  const absl::StatusOr<WasteEnd> waste =
      found->FindWaste(find.upto, static_cast<std::size_t>(find.most));
  if (IsInterrupted(found->space())) return Postpone(find);
  WasteFound answer{.group = find.group, .era = find.era, .upto = find.upto, .end = {}};
  answer.ok = map_.Check(found->space(), waste.status());
  if (!waste.ok()) return answer;
  answer.end = *waste;
  return answer;
}

std::optional<Input> Host::Do(const RebuildStep& step) {
  return builder_.Run(step, machine(step.group));
}

std::optional<Input> Host::Do(const MergeEntries& merge) {
  StateMachine* const found = Usable(merge.group);
  if (found == nullptr || found->space().generation != merge.generation)
    return std::nullopt;  // of a state that was replaced meanwhile
  // What was stamped before these came in is not to find them.
  if (const auto opening = opening_.find(merge.group);
      opening != opening_.end() && !opening->second.waits.empty()) {
    const std::uint64_t owed = opening->second.owed.Of(merge.origin).value();
    const std::uint64_t due = owed + 1 - std::min(merge.first.value(), owed + 1);
    if (due < merge.entries.size()) {
      MergeEntries rest = merge;
      rest.first = OriginSeq(merge.first.value() + due);
      rest.entries.erase(rest.entries.begin(),
                         rest.entries.begin() + static_cast<std::ptrdiff_t>(due));
      opening->second.waits.push_back(std::move(rest));
      MergeEntries first = merge;
      first.entries.resize(due);
      return due == 0 ? std::nullopt : Do(first);
    }
  }
  Merged merged{.group = merge.group,
                .era = merge.era,
                .origin = merge.origin,
                .upto = {},
                .generation = merge.generation};
  history::Feed* const feed = ports_.clients.FeedOf(merge.group);
  const std::int64_t feed_head = feed == nullptr ? 0 : feed->head();
  merged.ok = map_.Check(found->space(),
                         found->Merge(merge.era, merge.origin, merge.first, merge.entries, feed));
  if (!merged.ok && IsInterrupted(found->space())) {
    if (feed != nullptr) feed->TruncateTo(feed_head);
    return Postpone(merge);
  }
  ports_.clients.OnStateChanged(merge.group);
  merged.upto = found->merged().Of(merge.origin);
  merged.rows = found->row_digest();
  merged.next_expiry_ms = found->next_expiry_ms();
  OpenedFully(merge.group);
  if (!IsInterrupted(found->space())) return merged;
  return Postpone(Reload{found->space(), found->applied().index, {}, merged});
}

std::optional<Input> Host::Do(const DropGeneration& drop) {
  const auto found = machines_.find(drop.group);
  if (found != machines_.end() && found->second.space().generation == drop.generation) {
    machines_.erase(found);
    views_.erase(drop.group);
    ports_.clients.OnStateChanged(drop.group);
  }
  discarded_.erase({drop.group, drop.generation});
  if (machine(drop.group) == nullptr) loads_.Forget(drop.group);
  if (DropState({drop.group, drop.generation}).ok()) return std::nullopt;
  return Answered{
      .id = {}, .group = drop.group, .at = {}, .answers = {}, .ok = false};  // the map failed
}

std::optional<Input> Host::Do(const GenerationSwitched& deferred) { return deferred; }

}  // namespace quorate
