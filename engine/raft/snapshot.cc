// State transfer and compaction. Source: Raft dissertation 5.1–5.3.
//
// A snapshot is logical: rows in key order from a pinned view of the state machine. It is named (entry,
// generation, sender's boot) and resumes under the same name, else starts over. Received chunks fill a
// generation that nobody reads; when all of it is durable one log record switches generation, log start and
// configuration at once, so a crash leaves either the old state or the new one.
//
// Mostly it is sent to who lacks entries that the log has no more. Who asks for one, since its own state is spoiled, lacks
// none: its log goes on meanwhile, and behind the state afterwards.
#include <algorithm>
#include <utility>

#include "engine/catalogue.h"
#include "engine/raft/raft.h"
#include "engine/raft/retention.h"

namespace quorate {
namespace {

constexpr unsigned kGenerationsPerBootBits = 20;

// The node's transfers share one window.
WindowLimit SendingLimit(const StepContext& context) {
  return {.chunks = context.options.max_inflight_messages,
          .bytes = context.options.max_inflight_bytes /
                   std::max<std::size_t>(context.snapshots_open, 1)};
}

// After its last chunk the receiver verifies and flushes the whole state without a word, which takes longer for a large one.
void NoteProgress(const StepContext& context, OpenView& view) {
  const MonoTime now = context.now.mono;
  view.stalls_at = now + std::max(context.options.TransferPatience(), now - view.opened_at);
}

}  // namespace

// ---- the sender --------------------------------------------------------------------------------------------

void Raft::BecomeSnapshotting(StepContext& context, Leader& leader, Progress& peer) {
  // A view from which the log no longer goes on, or the peer cannot follow it, would lead straight into the next snapshot.
  const bool past_era = LacksAnEra(peer) && applied_.index >= maybe_end_;
  const Index least = past_era ? maybe_end_ : log_.start().entry.index;
  BecomeProbing(peer);
  peer.state = ProgressState::kSnapshot;
  peer.snapshot = SnapshotName{};
  peer.catch_up.reset();
  peer.chunks = {};
  peer.chunk_read = PortRequest();
  if (leader.view && leader.view->opening == PortRequest() &&
      leader.view->name.entry.index < least) {
    context.out.Emit(CloseSnapshot{group_});
    leader.view.reset();
  }
  ArmResend(context, peer);
}

void Raft::OpenViewFor(StepContext& context, Leader& leader) {
  leader.view.emplace();
  leader.view->opened_at = context.now.mono;
  NoteProgress(context, *leader.view);
  if (group_ == kSystemGroup) {
    PlacedConfiguration placed = ConfigurationAt(applied_.index);
    leader.view->name = {applied_, log_.start().generation, boot_};
    leader.view->configuration_index = placed.index;
    leader.view->configuration = std::move(placed.configuration);
    leader.view->catalogue = context.catalogue;
    return;
  }
  leader.view->opening = NewPortRequest(context);
  context.out.Emit(OpenSnapshot{leader.view->opening, group_});
}

void Raft::OnSnapshotOpened(StepContext& context, const SnapshotOpened& opened) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || !leader->view || leader->view->opening != opened.id) {
    if (leader == nullptr) context.out.Emit(CloseSnapshot{group_});
    return context.out.Drop(DropReason::kStaleReply);
  }
  if (!opened.ok || opened.generation != log_.start().generation ||
      opened.entry.index < log_.start().entry.index) {
    leader->view.reset();
    return context.out.Emit(CloseSnapshot{group_});
  }
  PlacedConfiguration placed = ConfigurationAt(opened.entry.index);
  leader->view->opening = PortRequest();
  leader->view->name = {opened.entry, opened.generation, boot_, opened.merged};
  leader->view->mode = opened.mode;
  leader->view->configuration_index = placed.index;
  leader->view->configuration = std::move(placed.configuration);
  // What was being read of a view before it is not answered any more.
  for (Progress& peer : leader->peers) peer.ResendChunks();
}

bool Raft::IsInContact(const StepContext& context, const Progress& peer) const {
  return context.now.mono - peer.there_at() < context.options.election_timeout_max;
}

// Called at the end of each step for a peer that needs a snapshot: asks for the chunk that is its turn.
void Raft::RequestChunk(StepContext& context, Leader& leader, Progress& peer) {
  if (!IsInContact(context, peer)) return;  // nothing is kept open for a peer that is away
  if (needs_state_) return;                 // nobody is to have the same
  // The order by which a newcomer was asked in may stand in an entry that was not applied again yet.
  if (group_ == kSystemGroup && applied_.index < leader.barrier &&
      !configuration().IsVoter(peer.node))
    return;
  if (group_ != kSystemGroup && applied_.index == Index()) return;
  // A peer may refuse every snapshot. It asks again at each heartbeat.
  if (!leader.view && peer.needs_state && peer.chunk_at <= context.now.mono &&
      context.now.mono - peer.chunk_at < context.options.resend)
    return;
  if (!leader.view) OpenViewFor(context, leader);
  OpenView& view = *leader.view;
  if (view.opening != PortRequest()) return;
  if (peer.snapshot != view.name) {
    peer.snapshot = view.name;
    peer.chunks = {};
  } else if (peer.chunk_read != PortRequest() || !peer.chunks.HasRoom(SendingLimit(context))) {
    return;
  }
  peer.chunk_read = NewPortRequest(context);
  peer.chunk_at = kNever;
  if (peer.state == ProgressState::kSnapshot) ArmResend(context, peer);
  if (group_ == kSystemGroup) return SendChunk(context, view, peer, view.catalogue, true);
  context.out.Emit(ReadChunk{peer.chunk_read, group_, peer.chunks.next()});
}

void Raft::OnChunkRead(StepContext& context, const ChunkRead& read) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || !leader->view) return context.out.Drop(DropReason::kStaleReply);
  for (Progress& peer : leader->peers) {
    if (!IsSentState(peer) || peer.chunk_read != read.id) continue;
    if (peer.snapshot != leader->view->name) {
      peer.chunk_read = PortRequest();  // of a view that was closed; another is being opened
      break;
    }
    if (!read.ok) {  // the store has invalidated the view
      context.out.Emit(CloseSnapshot{group_});
      leader->view.reset();
      return Pause(context, peer);
    }
    // What there is: a peer may have asked for more.
    if (read.number != peer.chunks.next()) peer.chunks.RestartAt(read.number);
    return SendChunk(context, *leader->view, peer, read.rows, read.last);
  }
  context.out.Drop(DropReason::kStaleReply);
}

void Raft::SendChunk(StepContext& context, const OpenView& view, Progress& peer, Payload rows,
                     bool last) {
  const std::uint64_t number = peer.chunks.next();
  peer.chunks.OnSent(rows.size(), last);
  peer.chunk_read = PortRequest();
  peer.chunk_at = context.now.mono;
  if (peer.state == ProgressState::kSnapshot) ArmResend(context, peer);
  Send(context, peer.node,
       SnapshotChunk{.term = hard_.term,
                     .name = view.name,
                     .number = number,
                     .last = last,
                     .rows = std::move(rows),
                     .configuration_index = view.configuration_index,
                     .configuration = view.configuration,
                     .mode = view.mode,
                     .rows_of = rows_of_ == NodeId() ? self_ : rows_of_});
}

bool Raft::IsSentState(const Progress& peer) {
  return peer.state == ProgressState::kSnapshot || peer.needs_state;
}

void Raft::OnSnapshotReply(StepContext& context, NodeId from, const SnapshotReply& reply) {
  Leader* leader = std::get_if<Leader>(&role_);
  Progress* peer = FindPeer(from);
  if (leader == nullptr || peer == nullptr) return context.out.Drop(DropReason::kNotInThisRole);
  peer->last_contact = context.now.mono;
  NoteRecovery(context, *peer, Untrusted::FlagsOf(reply));
  switch (reply.verdict) {
    case SnapshotVerdict::kStaleTerm:
      return context.out.Drop(DropReason::kMalformed);
    case SnapshotVerdict::kNoSpace:
      context.out.Drop(DropReason::kNoSpace);
      return Pause(context, *peer);
    case SnapshotVerdict::kHolds:
      if (reply.match > log_.last().index) return context.out.Drop(DropReason::kMalformed);
      peer->needs_state = false;
      OnAccepted(context, *leader, *peer, reply.match);
      if (leads() && configuration().joint()) DriveConfiguration(context);
      return;
    case SnapshotVerdict::kTooOld:
      if (leader->view && leader->view->opening == PortRequest() &&
          leader->view->name == reply.name) {
        if (group_ != kSystemGroup) context.out.Emit(CloseSnapshot{group_});
        leader->view.reset();
      }
      peer->ResendChunks();
      return;
    case SnapshotVerdict::kNeeds:
    case SnapshotVerdict::kNeedsAfterLoss:
      // It says so at every heartbeat. What is being read for it, or was sent to it lately, is on its way.
      if (!peer->needs_state ||
          context.now.mono - peer->chunk_at >=
              context.options.resend + context.options.TimeToSend(peer->chunks.bytes()))
        peer->ResendChunks();
      peer->needs_state = true;
      return;
    case SnapshotVerdict::kWants:
      break;
  }
  if (!IsSentState(*peer) || reply.name != peer->snapshot) {
    return context.out.Drop(DropReason::kOtherSnapshot);
  }
  // The receiver says where it stands: further on, or back at the beginning after a restart.
  if (reply.next == peer->chunks.acknowledged()) {
    return context.out.Drop(DropReason::kStaleReply);  // asks for what is on its way already
  }
  const std::uint64_t being_read = peer->chunks.next();
  if (peer->chunks.OnWanted(reply.next) && leader->view) NoteProgress(context, *leader->view);
  if (peer->chunks.next() != being_read) peer->chunk_read = PortRequest();
  if (peer->chunk_read == PortRequest()) peer->chunk_at = context.now.mono;
  peer->resend_after = context.options.resend;
  if (peer->state == ProgressState::kSnapshot) ArmResend(context, *peer);
}

void Raft::CloseUnusedView(StepContext& context, Leader& leader) {
  if (!leader.view || leader.view->opening != PortRequest()) return;
  const bool used =
      std::any_of(leader.peers.begin(), leader.peers.end(), [&](const Progress& peer) {
        return IsSentState(peer) && !peer.paused_until && IsInContact(context, peer);
      });
  if (used && !IsTooOld(context, *leader.view)) return;
  if (group_ != kSystemGroup) context.out.Emit(CloseSnapshot{group_});
  leader.view.reset();
}

// The log behind a view is kept for as long as the view is open: a transfer that has stalled starts over once that is much.
bool Raft::IsTooOld(const StepContext& context, const OpenView& view) const {
  if (context.now.mono < view.stalls_at) return false;
  const Count age(context.options.snapshot_every * context.options.max_view_age);
  return applied_.index > view.name.entry.index + age ||
         log_.BytesAfter(view.name.entry.index) > context.options.log_budget_bytes / 2;
}

// ---- the receiver ------------------------------------------------------------------------------------------

void Raft::DiscardState(StepContext& context, StateFault fault) {
  REQUIRE(fault != StateFault::kNone);
  NeedState();
  state_fault_ = fault;
  if (incoming_ && incoming_->phase == InstallPhase::kSwitching) incoming_->is_discarded = true;
  context.out.events.touched.push_back(group_);
  context.out.events.leader_changed.push_back(group_);  // pending requests are routed again
}

// After a loss, the origin logs of the eras that ended before `acted_` may be gone: the log cannot be replayed across them.
bool Raft::IsTooOldForMe(EntryId state, const ModeState& mode) const {
  if (mode.era < mode_.era) return true;  // a mode switch cannot be undone
  if (state_fault_ == StateFault::kLost && state.index < acted_) return true;
  return needs_state_ && state.index < applied_.index;
}

Generation Raft::NewGeneration() {
  return Generation((boot_.value() << kGenerationsPerBootBits) + ++generations_made_ + 1);
}

bool Raft::InstallRebuilt(StepContext& context, Generation generation, const StatePosition& state,
                          NodeId rows_of) {
  if (recovery_.is_contradicted()) return false;
  if (incoming_ && incoming_->phase > InstallPhase::kWaiting) return false;
  if (!log_.Holds(state.applied) || state.applied.index > log_.durable()) return false;
  if (incoming_) AbandonIncoming(context);
  if (!std::holds_alternative<Follower>(role_)) BecomeFollower(context, hard_.term, NodeId());
  PlacedConfiguration placed = ConfigurationAt(state.applied.index);
  incoming_ = Incoming{.from = self_,
                       .name = {state.applied, generation, boot_, state.merged},
                       .generation = generation,
                       .complete = true,
                       .configuration_index = placed.index,
                       .configuration = std::move(placed.configuration),
                       .mode = state.mode,
                       .rows_of = rows_of == self_ ? NodeId() : rows_of};
  OnStateComplete(context);
  return true;
}

void Raft::OnSnapshotChunk(StepContext& context, NodeId from, const SnapshotChunk& chunk) {
  if (leads()) return context.out.Drop(DropReason::kNotInThisRole);
  if (!MayFollow(context, chunk.name.entry)) return;
  const bool lacks_era = chunk.name.entry.index > commit_ && chunk.mode.era < mode_.era;
  const bool is_needed =
      needs_state_ || (chunk.name.entry.index > commit_ && !log_.Holds(chunk.name.entry));
  if (lacks_era || (is_needed && recovery_.is_contradicted())) return OnContradiction(context);
  HeardFromLeader(context, from);
  // Nothing of it is needed: it is committed here, or the log holds that entry and goes on from it
  // (etcd 80615be threw a longer log away).
  if (!needs_state_ && chunk.name.entry.index <= commit_)
    return ReplyHolds(context, from, chunk.name);
  if (incoming_ && incoming_->phase != InstallPhase::kReceiving) {
    // What a state waits for may be gone with its sender: another one takes its place.
    const bool other = incoming_->name != chunk.name || incoming_->from != from;
    if (incoming_->phase != InstallPhase::kWaiting || !other)
      return context.out.Drop(DropReason::kOtherSnapshot);
  }
  if (log_.Holds(chunk.name.entry)) {
    AdvanceCommit(context, chunk.name.entry.index);
    if (!needs_state_) return ReplyHolds(context, from, chunk.name);
  }
  if (IsTooOldForMe(chunk.name.entry, chunk.mode))
    return Answer(context, from, chunk.name, SnapshotVerdict::kTooOld);
  if (!chunk.configuration.IsValid() || chunk.name.entry.term > hard_.term ||
      chunk.configuration_index > chunk.name.entry.index) {
    return context.out.Drop(DropReason::kMalformed);
  }
  const bool is_admitted = context.space != Space::kLow &&
                           (group_ == kSystemGroup ||
                            context.snapshots_in.Admit(group_, context.now.mono, context.options));
  if (!is_admitted) {
    context.out.Drop(DropReason::kNoSpace);
    return Answer(context, from, chunk.name, SnapshotVerdict::kNoSpace);
  }
  if (!incoming_ || incoming_->name != chunk.name || incoming_->from != from) {
    if (incoming_) AbandonIncoming(context);
    incoming_ = Incoming{.from = from,
                         .name = chunk.name,
                         .generation = NewGeneration(),
                         .configuration_index = chunk.configuration_index,
                         .configuration = chunk.configuration,
                         .mode = chunk.mode,
                         .rows_of = chunk.rows_of};
  }
  Incoming& incoming = *incoming_;
  const WindowLimit room{context.options.max_inflight_messages, context.options.max_inflight_bytes};
  const bool is_buffered = chunk.number > incoming.next_chunk &&
                           incoming.early.Add(chunk.number, {chunk.rows, chunk.last}, room);
  if (incoming.installing != PortRequest()) {
    if (!is_buffered) context.out.Drop(DropReason::kStaleReply);
    return;
  }
  if (chunk.number != incoming.next_chunk) return WantChunk(context);
  if (group_ == kSystemGroup) {
    if (!chunk.last || !Catalogue::Decode(chunk.rows.bytes()).ok()) {
      AbandonIncoming(context);
      return context.out.Drop(DropReason::kMalformed);
    }
    incoming.complete = true;
    incoming.catalogue = chunk.rows;
    return InstallState(context);
  }
  StartInstall(context, {chunk.rows, chunk.last});
}

void Raft::StartInstall(StepContext& context, ChunkBuffer::Chunk chunk) {
  Incoming& incoming = *incoming_;
  incoming.complete = chunk.is_last;
  incoming.installing = NewPortRequest(context);
  context.out.Emit(InstallChunk{.id = incoming.installing,
                                .group = group_,
                                .generation = incoming.generation,
                                .entry = incoming.name.entry,
                                .number = incoming.next_chunk,
                                .last = chunk.is_last,
                                .rows = std::move(chunk.rows)});
}

void Raft::Answer(StepContext& context, NodeId to, const SnapshotName& name,
                  SnapshotVerdict verdict) {
  Send(context, to,
       SnapshotReply{.term = hard_.term, .name = name, .verdict = verdict, .next = 0, .match = {}});
}

void Raft::WantChunk(StepContext& context) {
  Send(context, incoming_->from,
       SnapshotReply{.term = hard_.term,
                     .name = incoming_->name,
                     .verdict = SnapshotVerdict::kWants,
                     .next = incoming_->next_chunk,
                     .match = {}});
}

void Raft::ReplyHolds(StepContext& context, NodeId to, const SnapshotName& name) {
  const PersistSeq after = log_.WriteOf(name.entry.index);
  Send(context, to,
       SnapshotReply{.term = hard_.term,
                     .name = name,
                     .verdict = SnapshotVerdict::kHolds,
                     .next = 0,
                     .match = name.entry.index},
       after);
}

void Raft::OnChunkInstalled(StepContext& context, const ChunkInstalled& installed) {
  if (!incoming_ || incoming_->installing != installed.id) {
    return context.out.Drop(DropReason::kStaleReply);
  }
  Incoming& incoming = *incoming_;
  incoming.installing = PortRequest();
  if (!installed.ok) {  // no chunk of ours, or the whole is not what it claims: from the beginning
    context.out.Drop(DropReason::kMalformed);
    incoming.next_chunk = 0;
    WantChunk(context);
    return AbandonIncoming(context);
  }
  ++incoming.next_chunk;
  if (!incoming.complete) {
    std::optional<ChunkBuffer::Chunk> next = incoming.early.Take(incoming.next_chunk);
    SOMETIMES(next.has_value(), "snapshot.chunk_buffered");
    if (next) StartInstall(context, *std::move(next));
    return WantChunk(context);
  }
  incoming.name.merged.Resolve(installed.merged);
  OnStateComplete(context);
}

void Raft::OnStateComplete(StepContext& context) {
  incoming_->phase = InstallPhase::kWaiting;
  if (incoming_->mode.mode == Mode::kStrong && TakeWaitingState())
    context.out.events.flush_wanted.push_back(group_);
}

void Raft::RefuseWaitingState(StepContext& context) {
  Answer(context, incoming_->from, incoming_->name, SnapshotVerdict::kTooOld);
  AbandonIncoming(context);
  context.out.events.touched.push_back(group_);  // compaction has waited for that state
}

bool Raft::TakeWaitingState() {
  if (!incoming_ || incoming_->phase != InstallPhase::kWaiting) return false;
  incoming_->phase = InstallPhase::kFlushing;  // the map first, then the record that points to it
  return true;
}

void Raft::AbandonIncoming(StepContext& context) {
  if (incoming_->phase == InstallPhase::kSwitching) return;  // the record is written: it will be so
  if (group_ != kSystemGroup)
    context.out.Emit(DropGeneration{group_, incoming_->generation, PersistSeq()});
  incoming_.reset();
}

// The leader closes its view while it is refused, so the transfer could not resume anyway.
bool Raft::DropPartialSnapshot(StepContext& context) {
  if (!incoming_ || incoming_->complete) return false;
  SOMETIMES(true, "snapshot.dropped_for_space");
  context.snapshots_in.OnCopyDropped(group_, context.now.mono, context.options);
  AbandonIncoming(context);
  return true;
}

// The one record that makes the received state this node's state.
void Raft::InstallState(StepContext& context) {
  Incoming& incoming = *incoming_;
  const EntryId entry = incoming.name.entry;
  // The log goes on behind the state: from what a crash does not take.
  const bool is_sure = !log_.Holds(entry) || entry.index <= log_.durable();
  if (IsTooOldForMe(entry, incoming.mode) || (needs_state_ && !is_sure))
    return RefuseWaitingState(context);
  if (!needs_state_ && (entry.index <= commit_ || log_.Holds(entry))) {  // the log got there
    const NodeId from = incoming.from;
    const SnapshotName name = incoming.name;
    if (entry.index > commit_) AdvanceCommit(context, entry.index);
    AbandonIncoming(context);
    if (!Promotable()) role_ = Follower{};  // what was committed may have taken its vote away
    return ReplyHolds(context, from, name);
  }
  const LogStart start{.generation = incoming.generation,
                       .entry = entry,
                       .configuration_index = incoming.configuration_index,
                       .configuration = incoming.configuration,
                       .catalogue = incoming.catalogue,
                       .mode = log_.start().mode,
                       .rows_of = incoming.rows_of};
  if (!std::holds_alternative<Follower>(role_))
    role_ = Follower{};  // it campaigned with the old log
  incoming.phase = InstallPhase::kSwitching;
  if (log_.Holds(entry)) {  // needs_state_
    incoming.write = context.out.Record(DropPrefix{group_, start});
    log_.DropPrefix(start);
  } else {
    incoming.write = context.out.Record(ResetLog{group_, start});
    log_.Reset(start, incoming.write);
  }
  const auto stands_for = [&](Index& at) {
    if (at <= entry.index || at > log_.last().index) at = Index();
  };
  std::erase_if(configurations_, [&](const auto& one) {
    return one.index <= entry.index || one.index > log_.last().index;
  });
  SetCommit(std::max(commit_, entry.index));
  apply_read_ = PortRequest();
  read_ahead_ = {};
  const bool replayed = replays();
  waits_ = allowed_ = Index();
  stands_for(maybe_switch_);
  stands_for(maybe_end_);
  stands_for(acted_);
  rows_of_ = incoming.rows_of;
  SOMETIMES(needs_state_, "era.rows_replaced");
  needs_state_ = false;
  if (group_ == kSystemGroup) {
    context.out.events.catalogue_installed = incoming.catalogue;
    if (replayed) context.out.events.leader_changed.push_back(group_);  // requests wait for that
    return OnGenerationSwitched(context, {group_, start.generation, entry, true});
  }
  const ModeState before = std::exchange(mode_, incoming.mode);
  if (replayed || mode_ != before || mode_.mode == Mode::kEventual)
    context.out.events.installed.push_back({group_, incoming.name.merged, mode_.era == before.era});
  context.out.Emit(SwitchGeneration{group_, start.generation, incoming.write, mode_});
}

void Raft::OnGenerationSwitched(StepContext& context, const GenerationSwitched& switched) {
  // A group that was just born opens its state machine this way, too. A snapshot may be arriving meanwhile.
  if (!incoming_ || incoming_->generation != switched.generation) {
    if (!switched.ok && state_fault_ != StateFault::kLost)
      context.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  if (incoming_->is_discarded) {
    applied_ = std::exchange(incoming_, std::nullopt)->name.entry;
    applying_ = applied_.index;
    return;
  }
  if (!switched.ok || switched.applied != incoming_->name.entry ||
      switched.mode != incoming_->mode) {
    context.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  applied_ = switched.applied;
  applying_ = applied_.index;
  late_ = switched.late;
  compacting_ = false;
  // Only now: until the switch, the host answers queries from the old state.
  SOMETIMES(state_fault_ == StateFault::kLost, "state.rebuilt_after_loss");
  state_fault_ = StateFault::kNone;
  is_mode_stale_ = false;
  const Incoming done = *std::exchange(incoming_, std::nullopt);
  ReplyHolds(context, done.from, done.name);
}

void Raft::ConfirmRows(StepContext& context) {
  REQUIRE(rows_of_ != NodeId());
  rows_of_ = NodeId();
  LogStart start = log_.start();
  start.rows_of = rows_of_;
  context.out.Record(DropPrefix{group_, start});
  log_.DropPrefix(std::move(start));
}

// ---- compaction --------------------------------------------------------------------------------------------

// What lies behind this entry stays in the log, whatever is applied: a peer that is being sent a state goes
// on from there.
Index Raft::CompactionBound() const {
  // A fenced participant cannot use an absentee's state, nor one that goes beyond its own before there is a cut. It needs the
  // entries instead.
  const bool is_left_out = mode().fence != Index() && Contains(mode().absent, self_);
  const bool keeps_entries = is_left_out || mode().phase == Phase::kFenced;
  const Index bound = keeps_entries ? std::min(applied_.index, mode().fence) : applied_.index;
  const Leader* leader = leadership();
  if (leader == nullptr || !leader->view) return bound;
  // Not known yet; and the catalogue is only there as it is applied now.
  if (leader->view->opening != PortRequest() || group_ == kSystemGroup) {
    return log_.start().entry.index;
  }
  return std::min(bound, leader->view->name.entry.index);
}

// The same for followers that can catch up from the log. The catalogue is cheap to send.
Index Raft::LaggingBound(const StepContext& context) const {
  const Leader* leader = leadership();
  if (leader == nullptr || group_ == kSystemGroup) return log_.last().index;
  return NeededByFollowers(leader->peers, log_, context.options, context.now.mono,
                           limit_ ? limit_->lagging_bytes : kNoByteLimit, state_bytes_);
}

// Where the log should start, given a state store that holds everything up to `applied`.
Index Raft::CompactionTarget(const StepContext& context, Index applied) const {
  Index upto(applied.value() - std::min(context.options.log_keep, applied.value()));
  if (limit_) upto = std::max(upto, std::min(applied, log_.StartWithin(limit_->bytes)));
  return std::min(upto, LaggingBound(context));
}

void Raft::MaybeCompact(StepContext& context) {
  if (compacting_ || incoming_) return;
  const Index start = log_.start().entry.index;
  if (limit_ && std::min(CompactionBound(), CompactionTarget(context, applied_.index)) <= start)
    limit_.reset();
  // Only when it would drop something: what is kept behind for slow followers does not count.
  const std::uint64_t keep = group_ == kSystemGroup ? 0 : context.options.log_keep;
  const bool is_large = log_.appended_bytes() >= context.options.snapshot_bytes;
  const Index due = start + Count(is_large ? 1 : context.options.snapshot_every);
  const bool is_long = CompactionBound() >= due + Count(keep);
  const bool is_due = is_long && LaggingBound(context) >= due;
  SOMETIMES(is_long && !is_due, "log.kept_for_lagging");
  if (!is_due && !limit_) return;
  SOMETIMES(!is_due, "log.trimmed_for_budget");
  if (group_ == kSystemGroup) {
    if (applied_.index <= log_.durable()) CompactTo(context, applied_.index);
    return;
  }
  compacting_ = true;
  context.out.events.flush_wanted.push_back(group_);
}

void Raft::OnFlushStarted(PortRequest id) {
  if (incoming_ && incoming_->phase == InstallPhase::kFlushing &&
      incoming_->flush == PortRequest()) {
    incoming_->flush = id;
  }
}

void Raft::OnMapFlushed(StepContext& context, const MapFlushed& flushed) {
  if (!flushed.ok) {
    context.out.events.fatal = StopReason::kStorageFailed;
    return;
  }
  if (compacting_) {
    for (const FlushedGroup& one : flushed.groups) {
      if (one.group != group_ || one.generation != log_.start().generation) continue;
      compacting_ = false;
      CompactTo(context, CompactionTarget(context, one.applied));
    }
  }
  if (incoming_ && incoming_->phase == InstallPhase::kFlushing && incoming_->flush == flushed.id) {
    InstallState(context);
  }
}

// Requires: the map holds everything up to `upto` durably.
void Raft::CompactTo(StepContext& context, Index upto) {
  limit_.reset();
  upto = std::min({upto, CompactionBound(), log_.durable()});
  if (upto <= log_.start().entry.index) return;
  PlacedConfiguration placed = ConfigurationAt(upto);
  LogStart start{.generation = log_.start().generation,
                 .entry = {upto, *log_.TermAt(upto)},
                 .configuration_index = placed.index,
                 .configuration = std::move(placed.configuration),
                 .catalogue = group_ == kSystemGroup ? context.catalogue : Payload(),
                 .mode = log_.start().mode,
                 .rows_of = rows_of_};
  context.out.Record(DropPrefix{group_, start});
  log_.DropPrefix(std::move(start));
  std::erase_if(configurations_, [&](const PlacedConfiguration& one) { return one.index <= upto; });
}

}  // namespace quorate
