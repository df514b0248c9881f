#include "engine/host.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "engine/base/match.h"

namespace quorate {
namespace {

constexpr std::size_t kChunksCheckedAtOnce = 16;  // of a state that was received in full
constexpr int kChunksReadAtOnce = 8;  // in one piece of work, to find where a chunk begins

}  // namespace

Host::Host(const Recovered& recovered, const Options& options, HostPorts ports)
    : options_(options), ports_(ports), replica_(recovered, options) {
  for (const RecoveredGroup& group : recovered.groups) {
    if (group.group == kSystemGroup) continue;
    absl::StatusOr<StateMachine> machine = StateMachine::Open(
        ports_.map, {group.group, group.start.generation}, options_.kv, group.start.mode);
    const bool as_found =
        machine.ok() && machine->applied() == group.applied && machine->mode() == group.mode &&
        std::all_of(group.origins.begin(), group.origins.end(), [&](const RecoveredOrigin& one) {
          return one.era != group.mode.era || machine->merged().Of(one.origin) == one.merged;
        });
    if (!as_found) {
      data_lost_ = true;
      return;
    }
    machines_.emplace(group.group, *std::move(machine));
  }
}

void Host::Start(Now now) {
  if (ports_.watch != nullptr) ports_.watch->OnStart(now);
  health_.OnStart(now.mono);
  CarryStep(replica_.Start(now));
  if (data_lost_) Feed(now, Answered{.id = {}, .group = {}, .at = {}, .answers = {}, .ok = false});
}

void Host::Handle(Now now, const Input& input) {
  if (const auto* persisted = std::get_if<Persisted>(&input)) {
    durable_ = std::max(durable_, persisted->upto);
  }
  if (const auto* backlog = std::get_if<StateBacklog>(&input)) is_backlogged_ = backlog->is_full;
  Feed(now, input);
  Release();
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
  last_answer_ = MapFlushed{.id = id, .groups = std::move(flush.groups), .ok = ok};
  Handle(now, *last_answer_);
}

void Host::EndTurn() {
  for (PendingFrame& pending : frames_) ports_.wire.Send(std::move(pending.frame));
  frames_.clear();
  if (stopped()) return;
  ports_.log.Sync();
  health_.Update(replica_);
}

void Host::RunWork(Now now) {
  REQUIRE(HasWork());
  const Work work = std::move(work_.front());
  work_.pop_front();
  last_answer_ = std::visit([&](const auto& piece) { return Do(piece); }, work);
  if (last_answer_) Handle(now, *last_answer_);
}

const StateMachine* Host::machine(GroupId group) const {
  const auto found = machines_.find(group);
  return found == machines_.end() ? nullptr : &found->second;
}

Host::HeldSize Host::held() const {
  return {
      .sends = held_sends_.size(), .applies = held_work_.size(), .replies = held_replies_.size()};
}

// ---- carrying out ------------------------------------------------------------------------------------------

void Host::Carry(const Effects& effects) {
  for (const Effect& effect : effects) {
    std::visit(
        Match{
            [&](const Persist& e) { ports_.log.Append(e.seq, e.records); },
            [&](const Send& e) {
              if (e.after <= durable_ && held_sends_.empty()) return AddToFrame(e);
              held_sends_.push_back(e);
            },
            [&](const Reply& e) {
              // What a node says of a namespace never falls: an older answer goes first.
              if (e.after <= durable_ && held_replies_.empty())
                return ports_.clients.Answer(e.request, e.outcome);
              held_replies_.push_back(e);
            },
            [&](const Apply& e) { Queue(e.group, e.after, e); },
            [&](const RunQuery& e) { QueueNow(e.group, e); },
            [&](const ReadLog& e) { ports_.log.Read(e); },
            [&](const OpenSnapshot& e) { work_.push_back(e); },
            [&](const ReadChunk& e) { work_.push_back(e); },
            [&](const CloseSnapshot& e) { work_.push_back(e); },
            [&](const InstallChunk& e) { work_.push_back(e); },
            [&](const FlushMap& e) {
              PendingFlush flush{.id = e.id, .groups = {}};
              for (const auto& [group, machine] : machines_) {
                flush.groups.push_back(
                    {group, machine.space().generation, machine.applied().index});
              }
              flush_ = std::move(flush);
              ports_.map.StartFlush(e.id);
            },
            [&](const SwitchGeneration& e) {
              // Nobody is shown the rows of one era as those of another.
              const StateMachine* former = machine(e.group);
              if (former == nullptr || e.mode.mode == Mode::kEventual ||
                  e.mode.era != former->mode().era) {
                const Opening opening{e.generation, {}, {}};
                opening_.try_emplace(e.group, opening).first->second.generation = e.generation;
              }
              Queue(e.group, e.after, e);
            },
            [&](const DropGeneration& e) {
              const auto opening = opening_.find(e.group);
              if (opening != opening_.end() && opening->second.generation == e.generation)
                opening_.erase(opening);
              Queue(e.group, e.after, e);
            },
            // Never held back: what came in after the write was stamped is not to be found by it.
            [&](const Prepare& e) { QueueNow(e.group, e); },
            [&](const MergeEntries& e) { Queue(e.group, e.after, e); },
            [&](const ReadOrigin& e) { ports_.log.Read(e); },
            [&](const FindWaste& e) { QueueNow(e.group, e); },
            [&](const Stop&) { Stopped(); },
        },
        effect);
  }
  Release();
}

// Nothing that was held may ever leave: what it rests on will not be durable.
void Host::Stopped() {
  held_sends_.clear();
  held_work_.clear();
  opening_.clear();
  work_.clear();
  frames_.clear();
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
  if (after <= durable_ && held_work_.empty()) {
    work_.push_back(std::move(work));
  } else {
    held_work_.push_back({group, after, std::move(work)});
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

void Host::OpenedFully(GroupId group) {
  const auto opening = opening_.find(group);
  if (opening == opening_.end()) return;
  const StateMachine& machine = machines_.at(group);
  if (machine.space().generation != opening->second.generation ||
      !machine.merged().Covers(opening->second.owed))
    return;
  std::vector<Work>& first = opening->second.waits;
  work_.insert(work_.begin(), std::make_move_iterator(first.begin()),
               std::make_move_iterator(first.end()));
  opening_.erase(opening);
}

// Lets go of what has become durable. Something that still waits holds back only what follows it to the same
// receiver in the same group. Heartbeats and their answers are of every group and hold back nothing: each of
// their items stands for itself, and what a group says in them never rests on less than what it said before.
void Host::Release() {
  if (!held_sends_.empty()) {
    absl::InlinedVector<std::tuple<NodeId, GroupId, bool>, 8> blocked;
    std::erase_if(held_sends_, [&](const Send& send) {
      // What replicas of an era tell each other is no business of the group's log, and takes none of its time.
      const bool of_the_log = !std::holds_alternative<EraGossip>(send.message.message);
      const std::tuple key{send.to, send.message.group, of_the_log};
      const bool ordered = send.message.group != kEveryGroup;
      const bool behind =
          ordered && std::find(blocked.begin(), blocked.end(), key) != blocked.end();
      if (!behind && send.after <= durable_) {
        AddToFrame(send);
        return true;
      }
      if (ordered && !behind) blocked.push_back(key);
      return false;
    });
  }
  if (!held_work_.empty()) {
    absl::InlinedVector<GroupId, 8> blocked;
    std::erase_if(held_work_, [&](HeldWork& held) {
      const bool behind = std::find(blocked.begin(), blocked.end(), held.group) != blocked.end();
      if (!behind && held.after <= durable_) {
        work_.push_back(std::move(held.work));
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

// What leaves for one peer in a turn is one frame per distinct write that it rests on.
void Host::AddToFrame(const Send& send) {
  for (PendingFrame& pending : frames_) {
    if (pending.frame.to != send.to || pending.after != send.after ||
        pending.frame.session != send.session) {
      continue;
    }
    pending.frame.messages.push_back(send.message);
    return;
  }
  frames_.push_back(
      {.after = send.after,
       .frame = {.to = send.to, .session = send.session, .messages = {send.message}}});
}

// ---- the work of state machines ----------------------------------------------------------------------------

std::optional<Input> Host::Do(const Apply& apply) {
  const auto found = machines_.find(apply.group);
  Applied applied{.group = apply.group, .generation = apply.generation, .upto = {}, .results = {}};
  if (found == machines_.end() || found->second.space().generation != apply.generation) {
    return std::nullopt;  // of a state that was replaced meanwhile
  }
  StateMachine& machine = found->second;
  applied.ok =
      machine.Apply(apply.first, apply.entries, applied.results, ports_.clients.FeedOf(apply.group))
          .ok();
  ports_.clients.OnStateChanged(apply.group);
  applied.upto = machine.applied();
  applied.mode = machine.mode();
  applied.rows = machine.compared_digest();
  applied.next_expiry_ms = machine.next_expiry_ms();
  applied.has_history = machine.history() != nullptr;
  return applied;
}

std::optional<Input> Host::Do(const RunQuery& query) {
  const auto found = machines_.find(query.group);
  if (found == machines_.end()) return std::nullopt;  // it is gone, and whoever asked was told
  const StateMachine& machine = found->second;
  INVARIANT(machine.applied().index >= query.after_applied);
  Answered answered{.id = query.id,
                    .group = query.group,
                    .at = machine.applied(),
                    .answers = {},
                    .merged = machine.merged()};
  for (const QueryItem& item : query.items) {
    if (!ports_.clients.HasRoomFor(item.request)) {
      answered.answers.push_back({item.request, Payload()});
      continue;
    }
    absl::StatusOr<Payload> reply = machine.Answer(item.query.bytes(), query.date_ms);
    if (!reply.ok()) {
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
  const auto found = machines_.find(open.group);
  if (found == machines_.end()) return opened;
  absl::StatusOr<std::unique_ptr<MapReader>> reader = ports_.map.Pin(found->second.space());
  if (!reader.ok()) return opened;
  opened.entry = found->second.applied();
  opened.generation = found->second.space().generation;
  opened.ok = opened.entry.index > Index();  // an empty state is no snapshot
  opened.mode = found->second.mode();
  opened.merged = found->second.merged();
  View view{.reader = *std::move(reader), .starts = {std::string()}};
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
    answer.ok = chunk.ok();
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
  if (install.number == 0 && !ports_.map.Drop(space).ok()) return installed;
  const absl::StatusOr<std::optional<StateCheck>> check = StateMachine::WriteChunk(
      ports_.map, space, install.entry, install.rows.bytes(), install.last);
  if (!check.ok()) return installed;
  if (*check) return Do(CheckState{installed, space, **check});
  installed.ok = true;
  return installed;
}

std::optional<Input> Host::Do(const CheckState& state) {
  CheckState rest = state;
  const absl::StatusOr<bool> finished =
      rest.check.GoOn(ports_.map, kChunksCheckedAtOnce * options_.snapshot_chunk_bytes);
  if (!finished.ok()) return rest.answer;
  if (!*finished) {
    work_.push_back(std::move(rest));  // others have their turn before it goes on
    return std::nullopt;
  }
  // Opening it looks at what digests do not tell: replies without a session, or outside its window.
  rest.answer.ok = StateMachine::Open(ports_.map, rest.space, options_.kv).ok();
  return rest.answer;
}

std::optional<Input> Host::Do(const SwitchGeneration& to) {
  GenerationSwitched switched{
      .group = to.group, .generation = to.generation, .applied = {}, .ok = false};
  absl::StatusOr<StateMachine> machine =
      StateMachine::Open(ports_.map, {to.group, to.generation}, options_.kv, to.mode);
  if (!machine.ok()) return switched;
  const auto before = machines_.find(to.group);
  if (before != machines_.end() && before->second.space().generation != to.generation) {
    StateMachine& former = before->second;
    const auto opening = opening_.find(to.group);
    if (opening != opening_.end() && former.mode().era != machine->mode().era)
      opening->second.owed = {};  // all of an era that is over is part of the next one
    if (opening != opening_.end() && former.mode().era == machine->mode().era) {
      opening->second.owed.Join(former.merged());
      if (!machine->Succeed(former).ok()) return switched;
    }
    if (!ports_.map.Drop(former.space()).ok()) return switched;
  }
  switched.applied = machine->applied();
  switched.mode = machine->mode();
  switched.rows = machine->compared_digest();
  switched.next_expiry_ms = machine->next_expiry_ms();
  switched.ok = true;
  machines_.insert_or_assign(to.group, *std::move(machine));
  ports_.clients.OnStateChanged(to.group);
  OpenedFully(to.group);
  return switched;
}

std::optional<Input> Host::Do(const Prepare& prepare) {
  const auto found = machines_.find(prepare.group);
  if (found == machines_.end()) return std::nullopt;
  Prepared prepared{.group = prepare.group,
                    .era = prepare.version.era,
                    .stamp = Stamp(prepare.version.ord),
                    .writes = {},
                    .reply = {}};
  absl::StatusOr<StateMachine::PreparedWrites> writes =
      found->second.Prepare(prepare.version, prepare.command.bytes());
  prepared.ok = writes.ok();
  if (!writes.ok()) return prepared;
  prepared.writes = std::move(writes->writes);
  prepared.reply = std::move(writes->reply);
  prepared.over_quota = writes->over_quota;
  return prepared;
}

std::optional<Input> Host::Do(const FindWaste& find) {
  const auto found = machines_.find(find.group);
  if (found == machines_.end() || found->second.mode().era != find.era) return std::nullopt;
  const absl::StatusOr<WasteEnd> waste =
      found->second.FindWaste(find.upto, static_cast<std::size_t>(find.most));
  WasteFound answer{.group = find.group, .era = find.era, .upto = find.upto, .end = {}};
  answer.ok = waste.ok();
  if (!waste.ok()) return answer;
  answer.end = *waste;
  return answer;
}

std::optional<Input> Host::Do(const MergeEntries& merge) {
  const auto found = machines_.find(merge.group);
  if (found == machines_.end() || found->second.space().generation != merge.generation)
    return std::nullopt;  // of a state that was replaced meanwhile
  std::span<const OriginEntry> entries = merge.entries;
  // What was stamped before these came in is not to find them.
  if (const auto opening = opening_.find(merge.group);
      opening != opening_.end() && !opening->second.waits.empty()) {
    const std::uint64_t owed = opening->second.owed.Of(merge.origin).value();
    const std::uint64_t due = owed + 1 - std::min(merge.first.value(), owed + 1);
    if (due < entries.size()) {
      MergeEntries rest = merge;
      rest.first = OriginSeq(merge.first.value() + due);
      rest.entries.erase(rest.entries.begin(),
                         rest.entries.begin() + static_cast<std::ptrdiff_t>(due));
      opening->second.waits.push_back(std::move(rest));
      entries = entries.first(due);
    }
    if (entries.empty()) return std::nullopt;
  }
  Merged merged{.group = merge.group,
                .era = merge.era,
                .origin = merge.origin,
                .upto = {},
                .generation = merge.generation};
  history::Feed* const feed = ports_.clients.FeedOf(merge.group);
  merged.ok = found->second.Merge(merge.era, merge.origin, merge.first, entries, feed).ok();
  ports_.clients.OnStateChanged(merge.group);
  merged.upto = found->second.merged().Of(merge.origin);
  merged.rows = found->second.row_digest();
  merged.next_expiry_ms = found->second.next_expiry_ms();
  OpenedFully(merge.group);
  return merged;
}

std::optional<Input> Host::Do(const DropGeneration& drop) {
  const auto found = machines_.find(drop.group);
  if (found != machines_.end() && found->second.space().generation == drop.generation) {
    machines_.erase(found);
    views_.erase(drop.group);
    ports_.clients.OnStateChanged(drop.group);
  }
  if (ports_.map.Drop({drop.group, drop.generation}).ok()) return std::nullopt;
  return Answered{
      .id = {}, .group = drop.group, .at = {}, .answers = {}, .ok = false};  // the map failed
}

}  // namespace quorate
