// The leader's side of the log. Source: Raft dissertation 3.5, 3.6, 10.2.
#include <algorithm>
#include <utility>

#include "engine/full_disk.h"
#include "engine/late/entry.h"
#include "engine/raft/raft.h"
#include "engine/raft/retention.h"

namespace quorate {

bool Raft::QuorumLacksSpace(const StepContext& context) const {
  const Leader* leader = leadership();
  // Old reports do not count. A node that hears no new ones would refuse writes long after the disks were emptied.
  if (leader == nullptr)
    return quorum_lacks_space_ &&
           (asleep_ || context.now.mono - leader_contact_ < context.options.election_timeout_min);
  const auto is_linked = [&](NodeId node) {
    return context.peers.SessionOf(node) != LinkSession();
  };
  const auto is_full = [&](const Progress& peer) {
    return peer.lacks_space && is_linked(peer.node) &&
           context.now.mono - peer.there_at() < context.options.election_timeout_min;
  };
  const bool has_space = context.space == Space::kEnough;
  if (has_space && std::none_of(leader->peers.begin(), leader->peers.end(), is_full)) return false;
  return !IsQuorum(configuration(), [&](NodeId voter) {
    const Progress* peer = progress(voter);
    return peer == nullptr ? has_space : is_linked(voter) && !is_full(*peer);
  });
}

ProposeResult Raft::Propose(StepContext& context, EntryKind kind, Payload payload,
                            Proposer proposer) {
  const auto refuse = [&](ProposeResult why) {
    context.out.RefuseProposal(ReasonOf(why));
    return why;
  };
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return refuse(ProposeResult::kNotLeader);
  if (leader->proposed.contains(proposer))
    return ProposeResult::kAppended;  // sent again, on its way
  if (kind == EntryKind::kLate)
    payload = WithMembers(std::move(payload), configuration().Members());
  Entry entry{.term = hard_.term, .kind = kind, .payload = std::move(payload)};
  const bool is_full = context.space != Space::kEnough || QuorumLacksSpace(context);
  if (is_full && !IsAllowedOnFullDisk(group_, entry)) return refuse(ProposeResult::kNoSpace);
  if (leader->transfer || needs_state_) return refuse(ProposeResult::kHandingOver);
  // What nobody could be sent would only be in doubt.
  const bool has_links = IsQuorum(configuration(), [&](NodeId voter) {
    return voter == self_ || context.peers.SessionOf(voter) != LinkSession();
  });
  if (!has_links) return refuse(ProposeResult::kOutOfContact);
  // Without cluster time the leader cannot expire the keys that are due, and the command would still find them.
  if (IsCommand(kind) && !context.clock.verified() && context.expiries.NextOf(group_) != 0)
    return refuse(ProposeResult::kOutOfContact);
  if (kind == EntryKind::kSwitchMode && !MaySwitchMode()) return refuse(ProposeResult::kBusy);
  // Until it is applied, not only until it is committed: a map that is slower than the network would be
  // left behind without bound. A single entry goes however large it is, or it never would.
  if (!leader->unapplied.empty() &&
      leader->unapplied_bytes + CostOf(entry) > context.options.max_unapplied_bytes) {
    return refuse(ProposeResult::kBusy);
  }
  SOMETIMES(is_full && IsCommand(kind), "disk.deleted_when_full");
  AppendOwn(context, std::move(entry));
  context.out.events.touched.push_back(group_);
  leader->proposals.emplace(log_.last().index, proposer);
  leader->proposed.emplace(proposer, log_.last().index);
  return ProposeResult::kAppended;
}

DropReason ReasonOf(ProposeResult refusal) {
  switch (refusal) {
    case ProposeResult::kAppended:
      return DropReason::kCount_;
    case ProposeResult::kNotLeader:
      return DropReason::kNotInThisRole;
    case ProposeResult::kHandingOver:
      return DropReason::kHandingOver;
    case ProposeResult::kOutOfContact:
      return DropReason::kOutOfContact;
    case ProposeResult::kBusy:
      return DropReason::kTooMuchUnapplied;
    case ProposeResult::kNoSpace:
      return DropReason::kNoSpace;
  }
  UNREACHABLE("propose result");
}

bool Raft::ProposeOwn(StepContext& context, EntryKind kind, Payload payload) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr || leader->transfer || needs_state_) return false;
  // Strip entries can follow each other without a pause, and would starve the others.
  const bool takes_turns = kind != EntryKind::kStrip;
  if (takes_turns && applied_.index < leader->own_entry) return false;
  AppendOwn(context, Entry{.term = hard_.term, .kind = kind, .payload = std::move(payload)});
  if (takes_turns) leader->own_entry = log_.last().index;
  context.out.events.touched.push_back(group_);
  return true;
}

void Raft::AppendOwn(StepContext& context, Entry entry) {
  Leader& leader = std::get<Leader>(role_);
  INVARIANT(entry.term == hard_.term);
  const Index index = Next(log_.last().index);
  if (entry.kind == EntryKind::kSwitchMode) maybe_switch_ = index;
  if (entry.kind == EntryKind::kSwitchStep) maybe_end_ = index;
  if (entry.kind == EntryKind::kLate) leader.late_entry = index;
  const PersistSeq seq = context.out.Record(AppendEntries{group_, index, {entry}});
  log_.Append(std::span(&entry, 1), seq);
  leader.unapplied.push_back({index, CostOf(entry)});
  leader.unapplied_bytes += CostOf(entry);
}

bool Raft::IsSameLife(const StepContext& context, NodeId node, BootNumber boot) const {
  return context.peers.BootOf(node) == boot;
}

void Raft::OnForward(StepContext& context, NodeId from, const Forward& forward) {
  ForwardReply reply{.term = hard_.term, .outcomes = {}};
  for (const ForwardedRequest& request : forward.requests) {
    // The others are a leader's own business, whatever a peer sends. What is of an era that is over is taken, too: the log
    // is where it is found out whether a copy of it was applied.
    if (!IsCommand(request.kind) && request.kind != EntryKind::kOpenSession &&
        request.kind != EntryKind::kSwitchMode && request.kind != EntryKind::kSetQuota &&
        request.kind != EntryKind::kLate) {
      context.out.Drop(DropReason::kMalformed);
      continue;
    }
    ForwardVerdict verdict = ForwardVerdict::kNotLeader;
    switch (Propose(context, request.kind, request.payload,
                    {from, context.peers.BootOf(from), request.id})) {
      case ProposeResult::kAppended:
        continue;
      case ProposeResult::kNotLeader:
        break;
      case ProposeResult::kHandingOver:
      case ProposeResult::kOutOfContact:
      case ProposeResult::kBusy:
        verdict = ForwardVerdict::kBusy;
        break;
      case ProposeResult::kNoSpace:
        verdict = ForwardVerdict::kNoSpace;
        break;
    }
    reply.outcomes.push_back({.id = request.id, .verdict = verdict, .index = {}, .result = {}});
  }
  if (!reply.outcomes.empty()) Send(context, from, std::move(reply));
}

// ---- answers of peers --------------------------------------------------------------------------------------

void Raft::OnAppendReply(StepContext& context, NodeId from, const AppendReply& reply) {
  Leader* leader = std::get_if<Leader>(&role_);
  Progress* peer = FindPeer(from);
  if (leader == nullptr || peer == nullptr) return context.out.Drop(DropReason::kNotInThisRole);
  peer->last_contact = context.now.mono;
  NoteRecovery(context, *peer, Untrusted::FlagsOf(reply));
  switch (reply.verdict) {
    case AppendVerdict::kAccepted:
      if (reply.match > log_.last().index) return context.out.Drop(DropReason::kMalformed);
      return OnAccepted(context, *leader, *peer, reply.match);
    case AppendVerdict::kMismatch:
      return OnMismatch(context, *leader, *peer, reply);
    case AppendVerdict::kStaleTerm:  // with my own term: it says nothing
      return context.out.Drop(DropReason::kMalformed);
    case AppendVerdict::kNoSpace:
      context.out.Drop(DropReason::kNoSpace);
      return Pause(context, *peer);
  }
}

void Raft::OnAccepted(StepContext& context, Leader& leader, Progress& peer, Index match) {
  const bool ends_snapshot = peer.state == ProgressState::kSnapshot;
  if (ends_snapshot) {
    // The peer got there by other means (etcd-io/raft's snapshot_succeed_via_app_resp).
    if (match < log_.start().entry.index) return;
    peer.ResendChunks();
    peer.state = ProgressState::kProbe;
  }
  const bool news = match > peer.match;
  if (match >= peer.match) peer.match_boot = context.peers.BootOf(peer.node);
  peer.match = std::max(peer.match, match);  // an old answer takes nothing back
  peer.next = std::max(peer.next, Next(peer.match));
  if (ends_snapshot) BeginCatchUp(peer, log_, context.options, context.now.mono);
  if (news && peer.catch_up)
    peer.catch_up->stalls_at = context.now.mono + context.options.TransferPatience();
  if (peer.state == ProgressState::kProbe) {
    peer.state = ProgressState::kReplicate;
    peer.probe_sent = false;
    peer.next = Next(peer.match);
  }
  while (!peer.in_flight.empty() && peer.in_flight.front().last <= peer.match) {
    peer.in_flight_bytes -= peer.in_flight.front().bytes;
    peer.in_flight.pop_front();
  }
  if (peer.in_flight.empty()) {
    peer.resend_at = kNever;
    peer.resend_after = context.options.resend;
  } else if (news) {
    peer.resend_after = context.options.resend;
    ArmResend(context, peer);
  }
  static_cast<void>(leader);
  if (news) MaybeCommit(context);
}

void Raft::OnMismatch(StepContext& context, Leader& leader, Progress& peer,
                      const AppendReply& reply) {
  // Within one boot a refusal of what was acknowledged is a late message. After a restart, the disk has lost those entries.
  if (reply.prev <= peer.match && peer.match_boot != context.peers.BootOf(peer.node) &&
      peer.state != ProgressState::kSnapshot) {
    peer.match = peer.commit_sent = Index();
  }
  // Whoever has not even the beginning is sent a state, however long the log is.
  if (reply.prev == Index() && peer.match == Index() && peer.state != ProgressState::kSnapshot)
    return BecomeSnapshotting(context, leader, peer);
  // A refusal of something that was settled since (etcd-io/raft 57b3274).
  if (reply.prev <= peer.match) return context.out.Drop(DropReason::kStaleReply);
  if (peer.state == ProgressState::kSnapshot) return context.out.Drop(DropReason::kStaleReply);
  if (peer.state == ProgressState::kProbe && reply.prev != Before(peer.next)) {
    return context.out.Drop(DropReason::kStaleReply);
  }
  const Index agreed = log_.Agreement(reply.hint).index;
  BecomeProbing(peer);
  peer.next = std::max(Next(peer.match), Next(std::min(agreed, Before(reply.prev))));
  // The hint lies below my log: a snapshot is what it needs, not another guess.
  if (reply.hint.index < log_.start().entry.index) BecomeSnapshotting(context, leader, peer);
}

// Only entries of the own term are committed by counting (dissertation 3.6.2, figure 8); a leader counts
// itself only as far as its own disk holds the log.
void Raft::MaybeCommit(StepContext& context) {
  Leader& leader = std::get<Leader>(role_);
  const auto held_by = [&](NodeId voter) {
    if (voter == self_) return log_.durable();
    const Progress* peer = FindPeer(voter);
    return peer != nullptr ? peer->match : Index();
  };
  Index counted = CommittedIndex(configuration(), held_by, leader.untrusted.all);
  // A later leader may have the entries before a configuration without that one. If it finds them damaged, it judges by
  // the former voters whether they were committed (engine/repair/log_repair.h).
  if (counted > commit_ && counted < configuration_index()) {
    const Configuration former = ConfigurationAt(Before(configuration_index())).configuration;
    counted = std::min(counted, CommittedIndex(former, held_by, leader.untrusted.all));
  }
  if (counted <= commit_ || counted > log_.last().index) return;
  if (log_.TermAt(counted) != hard_.term) return;
  const bool barrier_before = commit_ >= leader.barrier;
  AdvanceCommit(context, counted);
  if (!leads()) return;  // the configuration that was committed leaves this node out
  if (!barrier_before && commit_ >= leader.barrier) StartReadRound(context, leader);
}

// ---- sending -----------------------------------------------------------------------------------------------

void Raft::SendWhatIsDue(StepContext& context, Leader& leader, Progress& peer) {
  if (context.peers.SessionOf(peer.node) == LinkSession() || peer.paused_until) return;
  const bool by_log = peer.state != ProgressState::kSnapshot;
  const bool lacks_era = by_log && LacksAnEra(peer);
  const bool waits = lacks_era && applied_.index < maybe_end_;  // no state is past that end yet
  if (by_log && (Before(peer.next) < log_.start().entry.index || (lacks_era && !waits)))
    BecomeSnapshotting(context, leader, peer);
  if (peer.needs_state && peer.state != ProgressState::kSnapshot)
    RequestChunk(context, leader, peer);
  // A voter on an old disk may be needed to commit that end. It gets the log, and asks for a state if it cannot apply it.
  const bool may_be_needed = configuration().IsVoter(peer.node);
  if (waits && !may_be_needed && peer.state != ProgressState::kSnapshot) return;
  switch (peer.state) {
    case ProgressState::kSnapshot:
      return RequestChunk(context, leader, peer);
    case ProgressState::kProbe:
      if (!peer.probe_sent) SendProbe(context, peer);
      return;
    case ProgressState::kReplicate:
      break;
  }
  bool sent = false;
  while (peer.next <= log_.last().index && SendEntries(context, peer)) sent = true;
  const Index known = std::min(commit_, peer.match);
  if (sent || known <= peer.commit_sent) return;
  peer.commit_sent = known;
  const std::optional<Term> term = log_.TermAt(known);
  if (term) Send(context, peer.node, CommitNotice{hard_.term, {known, *term}});
}

// What was written in an eventual era stands in no entry of this log: who was no member then cannot come past its end by
// the log alone. Who was none at any time before the last end is sent a state, be it that it lacks nothing.
bool Raft::LacksAnEra(const Progress& peer) const {
  if (peer.next > maybe_end_ || maybe_end_ < log_.start().entry.index) return false;
  if (!ConfigurationAt(peer.next).configuration.IsMember(peer.node)) return true;
  return std::any_of(configurations_.begin(), configurations_.end(), [&](const auto& placed) {
    return placed.index > peer.next && placed.index <= maybe_end_ &&
           !placed.configuration.IsMember(peer.node);
  });
}

// A probe carries no entries: a wrong guess costs a header.
void Raft::SendProbe(StepContext& context, Progress& peer) {
  peer.probe_sent = true;
  SendAppend(context, peer, {});
  ArmResend(context, peer);
}

// One message of entries from peer.next on. false: the window is full, or they have to be read first.
bool Raft::SendEntries(StepContext& context, Progress& peer) {
  const Options& options = context.options;
  if (peer.in_flight.size() >= options.max_inflight_messages) return false;
  if (peer.in_flight_bytes >= options.max_inflight_bytes) return false;
  if (!log_.IsCached(peer.next)) {
    if (peer.log_read != PortRequest()) return false;
    peer.log_read = NewPortRequest(context);
    context.out.Emit(ReadLog{
        .id = peer.log_read,
        .group = group_,
        .first = peer.next,
        .last = std::min(log_.last().index, Before(peer.next) + Count(options.max_append_entries)),
        .max_bytes = options.max_append_bytes});
    return false;
  }
  EntryList entries;
  std::size_t bytes = 0;
  for (Index at = peer.next; at <= log_.last().index; at = Next(at)) {
    const Entry& entry = log_.At(at);
    if (entries.size() == options.max_append_entries) break;
    if (!entries.empty() && bytes + CostOf(entry) > options.max_append_bytes) break;
    bytes += CostOf(entry);
    entries.push_back(entry);
  }
  SendAppend(context, peer, std::move(entries));
  return true;
}

void Raft::SendAppend(StepContext& context, Progress& peer, EntryList entries) {
  const Index prev = Before(peer.next);
  const std::optional<Term> prev_term = log_.TermAt(prev);
  INVARIANT(prev_term.has_value());
  if (!entries.empty()) {
    std::size_t bytes = 0;
    for (const Entry& entry : entries) bytes += CostOf(entry);
    const Index first = peer.next;
    peer.next = first + Count(entries.size());
    peer.in_flight.push_back({first, Before(peer.next), bytes});
    peer.in_flight_bytes += bytes;
    if (peer.resend_at == kNever) ArmResend(context, peer);
    peer.commit_sent = std::max(peer.commit_sent, std::min(commit_, Before(peer.next)));
  }
  Send(context, peer.node,
       AppendRequest{.term = hard_.term,
                     .prev = {prev, *prev_term},
                     .commit = commit_,
                     .entries = std::move(entries)});
}

void Raft::OnLogRead(StepContext& context, const LogRead& read) {
  const bool held = read.first > log_.start().entry.index && read.first <= log_.last().index;
  // An unreadable entry is not the end of the log. The read stays pending until `RetryReads`.
  if (held && !read.ok) return;
  const bool known = read.id == apply_read_ || (leads() && [&] {
                       for (const Progress& peer : std::get<Leader>(role_).peers) {
                         if (peer.log_read == read.id) return true;
                       }
                       return false;
                     }());
  if (!known) return context.out.Drop(DropReason::kStaleReply);
  if (held && read.entries.empty()) {
    context.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  // A truncation, a compaction or an install may have overtaken the answer.
  bool current = held;
  for (std::size_t i = 0; i < read.entries.size(); ++i) {
    current = current && log_.TermAt(read.first + Count(i)) == read.entries[i].term;
  }
  if (!current) context.out.Drop(DropReason::kStaleReply);
  if (read.id == apply_read_) {
    apply_read_ = PortRequest();
    if (current && read.first == Next(applied_.index) && applying_ == applied_.index) {
      read_ahead_ = {read.first, read.entries};
      EmitApply(context);
    }
  }
  if (!leads()) return;
  for (Progress& peer : std::get<Leader>(role_).peers) {
    if (peer.log_read != read.id) continue;
    peer.log_read = PortRequest();
    if (!current || peer.state != ProgressState::kReplicate || peer.next != read.first) continue;
    SendAppend(context, peer, read.entries);
  }
}

void Raft::RetryReads() {
  apply_read_ = PortRequest();
  if (!leads()) return;
  for (Progress& peer : std::get<Leader>(role_).peers) peer.log_read = PortRequest();
}

// Asks anew from the oldest message without an answer, and never below what the log still holds: after an
// election `match` is 0 for everybody, and to go back to entry 1 would mean a snapshot for a peer whose log
// is as good as mine. A peer that does need one says so, by its hint.
void Raft::BecomeProbing(Progress& peer) {
  peer.state = ProgressState::kProbe;
  if (!peer.in_flight.empty()) peer.next = peer.in_flight.front().first;
  peer.next = std::max({peer.next, Next(peer.match), log_.first()});
  peer.in_flight.clear();
  peer.in_flight_bytes = 0;
  peer.probe_sent = false;
  peer.log_read = PortRequest();
  peer.commit_sent = std::min(peer.commit_sent, peer.match);
}

// It has no space. To ask again and again would keep its disk and this log busy for nothing, and its answers
// to heartbeats say nothing about space.
void Raft::Pause(const StepContext& context, Progress& peer) {
  // The resend timer stops, so appends in flight count as lost.
  if (peer.state == ProgressState::kReplicate) BecomeProbing(peer);
  peer.paused_until = context.now.mono + context.options.election_timeout_max;
  peer.probe_sent = false;
  peer.ResendChunks();
  peer.resend_at = kNever;
}

void Raft::ArmResend(const StepContext& context, Progress& peer) {
  if (peer.resend_after < context.options.resend) peer.resend_after = context.options.resend;
  // A large append takes longer to send and sync, and a second copy would only delay it further.
  const auto large = static_cast<std::int64_t>(peer.in_flight_bytes >> 21);
  peer.resend_at = context.now.mono + peer.resend_after + context.options.resend * large;
  if (peer.state == ProgressState::kSnapshot)
    peer.resend_at = peer.resend_at + context.options.TimeToSend(peer.chunks.bytes());
}

// What was out counts as lost; the pause doubles, so that a slow disk is not buried under repetitions.
void Raft::OnResendTimer(StepContext& context, Leader& leader, Progress& peer) {
  peer.resend_after = std::min(peer.resend_after * 2, context.options.election_timeout_max);
  switch (peer.state) {
    case ProgressState::kReplicate:
      if (peer.in_flight.empty()) {
        peer.resend_at = kNever;
        return;
      }
      // Much may still be waiting for a busy link, where a second copy would add to the delay.
      // An empty append follows the others on the link. It is refused if one of them was lost.
      if (peer.in_flight_bytes > context.options.cheap_to_resend_bytes &&
          peer.next >= log_.first()) {
        SendAppend(context, peer, {});
      } else {
        BecomeProbing(peer);
      }
      break;
    case ProgressState::kProbe:
      peer.probe_sent = false;
      break;
    case ProgressState::kSnapshot:
      peer.ResendChunks();
      static_cast<void>(leader);
      break;
  }
  ArmResend(context, peer);
}

// ---- applying ----------------------------------------------------------------------------------------------

// One Apply is out at a time: what is committed meanwhile makes the next one larger.
void Raft::EmitApply(StepContext& context) {
  if (applying_ != applied_.index || commit_ <= applied_.index) return;
  if (waits_ == Next(applied_.index) || needs_state_) return;
  if (incoming_ && incoming_->phase == InstallPhase::kSwitching) return;
  const Index first = Next(applied_.index);
  const Index last = std::min(commit_, applied_.index + Count(context.options.max_apply_entries));
  const bool is_cached = log_.IsCached(first);
  if (is_cached || !read_ahead_.Has(first)) read_ahead_ = {};
  if (!is_cached && read_ahead_.entries.empty()) {
    if (apply_read_ != PortRequest()) return;
    apply_read_ = NewPortRequest(context);
    context.out.Emit(ReadLog{.id = apply_read_,
                             .group = group_,
                             .first = first,
                             .last = std::min(last, Before(log_.cached_from())),
                             .max_bytes = context.options.max_apply_bytes});
    return;
  }
  std::size_t max_bytes =
      std::min(context.options.max_apply_bytes, context.options.max_apply_batch_bytes);
  // A returning node catches up, and each delete also writes a marker.
  if (late().is_open()) max_bytes = std::min(max_bytes, context.options.max_open_era_apply_bytes);
  EntryList entries;
  std::size_t bytes = 0;
  for (Index at = first; at <= last && (is_cached || read_ahead_.Has(at)); at = Next(at)) {
    const Entry& entry = is_cached ? log_.At(at) : read_ahead_.At(at);
    bytes += CostOf(entry);
    if (!entries.empty() && bytes > max_bytes) break;
    entries.push_back(entry);
  }
  EmitApplyOf(context, std::move(entries));
  if (!read_ahead_.Has(Next(applying_))) read_ahead_ = {};
}

void Raft::EmitApplyOf(StepContext& context, EntryList entries) {
  const Index first = Next(applied_.index);
  INVARIANT(applied_.index + Count(entries.size()) <= commit_);
  // Every replica ends a batch at these indexes, so all know their digest there.
  const std::uint64_t every = context.options.digest_checkpoint_every;
  const std::uint64_t to_checkpoint = every - applied_.index.value() % every;
  if (entries.size() > to_checkpoint) entries.resize(to_checkpoint);
  // Late writes are small for the work that they cause, so a batch has only one such entry.
  const auto late_entry = std::ranges::find(entries, EntryKind::kLate, &Entry::kind);
  if (late_entry != entries.end()) entries.erase(late_entry + 1, entries.end());
  HoldBack(context, first, entries);
  if (entries.empty()) return;
  applying_ = applied_.index + Count(entries.size());
  if (group_ == kSystemGroup) {
    context.out.events.catalogue_entries.push_back({first, std::move(entries)});
    return;
  }
  context.out.Emit(Apply{.group = group_,
                         .generation = log_.start().generation,
                         .after = log_.WriteOf(applying_),
                         .first = first,
                         .entries = std::move(entries)});
}

// What an eventual era has to be ready for is applied by itself, once the replica allows it.
void Raft::HoldBack(StepContext& context, Index first, EntryList& entries) {
  const auto due = std::find_if(entries.begin(), entries.end(), [](const Entry& entry) {
    return entry.kind == EntryKind::kCollect || entry.kind == EntryKind::kRelease ||
           entry.kind == EntryKind::kStrip || entry.kind == EntryKind::kSwitchStep;
  });
  if (due == entries.end()) return;
  if (due != entries.begin()) {
    entries.erase(due, entries.end());
  } else if (allowed_ == first) {
    entries.erase(entries.begin() + 1, entries.end());
  } else {
    waits_ = first;
    context.out.events.waiting.push_back({group_, first, due->kind, due->payload});
    entries.clear();
  }
}

void Raft::AllowApply(Index index) {
  REQUIRE(waits_ == index);
  waits_ = Index();
  allowed_ = index;
}

void Raft::OnApplied(StepContext& context, const Applied& applied) {
  if (!applied.ok) {
    context.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  if (applied.generation != log_.start().generation || applied.upto.index != applying_ ||
      (incoming_ && incoming_->phase == InstallPhase::kSwitching)) {
    return context.out.Drop(DropReason::kStaleReply);  // of a state that was replaced
  }
  // No result of a discarded state is used. Proposers retry with the next leader.
  if (state_fault_ != StateFault::kNone) return context.out.Drop(DropReason::kStaleReply);
  INVARIANT(log_.TermAt(applying_) == applied.upto.term);
  const bool replayed = replays();
  applied_ = applied.upto;
  late_ = applied.late;
  state_bytes_ = applied.state_bytes;
  const ModeState before = std::exchange(mode_, applied.mode);
  if (mode_.era != before.era) maybe_end_ = std::max(maybe_end_, applied_.index);
  const bool caught_up = replayed && !replays();
  if (mode_ != before || caught_up)
    context.out.events.mode_changed.push_back(
        {group_, caught_up || mode_.era != before.era, applied.rows});
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  for (const ApplyResult& result : applied.results) {
    const auto found = leader->proposals.find(result.index);
    if (found == leader->proposals.end()) continue;
    const Proposer proposer = found->second;
    if (proposer.node == self_) {
      context.out.events.resolved.push_back(
          {group_, proposer.request, result.took_effect, result.reply});
    } else if (IsSameLife(context, proposer.node, proposer.boot)) {
      ForwardReply reply{.term = hard_.term, .outcomes = {}};
      reply.outcomes.push_back({.id = proposer.request,
                                .verdict = ForwardVerdict::kApplied,
                                .index = result.took_effect,
                                .result = result.reply});
      // The usual notice waits for the peer's sync. An outage in between would hide the write from its fallback.
      if (late_.fallback.is_allowed)
        Send(context, proposer.node, CommitNotice{hard_.term, {result.index, hard_.term}});
      Send(context, proposer.node, std::move(reply));
    }
  }
  while (!leader->unapplied.empty() && leader->unapplied.front().index <= applied_.index) {
    leader->unapplied_bytes -= leader->unapplied.front().bytes;
    leader->unapplied.pop_front();
  }
  while (!leader->proposals.empty() && leader->proposals.begin()->first <= applied_.index) {
    leader->proposed.erase(leader->proposals.begin()->second);
    leader->proposals.erase(leader->proposals.begin());
  }
}

Progress* Raft::FindPeer(NodeId node) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return nullptr;
  for (Progress& peer : leader->peers) {
    if (peer.node == node) return &peer;
  }
  return nullptr;
}

const Progress* Raft::progress(NodeId peer) const {
  return const_cast<Raft*>(this)->FindPeer(peer);
}

}  // namespace quorate
