#include "engine/raft/raft.h"

#include <algorithm>
#include <utility>

#include "engine/base/match.h"
#include "engine/base/prf.h"
#include "engine/raft/retention.h"
#include "engine/raft/version_entry.h"
#include "engine/rows/history_state.h"

namespace quorate {
namespace {

// A lost state may be older than the log's start, which was applied once.
EntryId AppliedAtBoot(const RecoveredGroup& group) {
  return std::max(group.applied, group.start.entry);
}

// After a restore that nobody has noticed, a term could get a second leader, and the members would take two different entries for
// the same. So each campaign picks its term at random from the next stride. The key is the time, because a restore also repeats
// boot numbers. It is the monotonic time, so that a simulated run does not depend on its date.
Term TermOfCampaign(const StepContext& context, const Raft& raft) {
  const std::uint64_t stride = context.options.term_stride;
  const std::uint64_t bits = Prf(context.options.seed, NameKey("election.term"),
                                 Mix(raft.self().value(), raft.group().value()),
                                 static_cast<std::uint64_t>(context.now.mono.ns));
  return Term((raft.term().value() / stride + 1) * stride + Below(bits, stride));
}

void FlagAsUntrusted(const StepContext& context, const Recovery& recovery, Message& message) {
  const auto flag = [&](auto* reply) {
    if (reply == nullptr) return;
    reply->is_recovering = recovery.is_recovering();
    reply->is_waiting = recovery.is_waiting() && context.version >= kClusterVersion8;
  };
  flag(std::get_if<VoteReply>(&message));
  flag(std::get_if<AppendReply>(&message));
  flag(std::get_if<SnapshotReply>(&message));
}

}  // namespace

void RaftEvents::Clear() {
  confirmed.clear();
  not_confirmed.clear();
  resolved.clear();
  answered.clear();
  touched.clear();
  leader_changed.clear();
  heartbeat_wanted.clear();
  flush_wanted.clear();
  failed_leaders.clear();
  heartbeat_answers.clear();
  catalogue_entries.clear();
  waiting.clear();
  eventual.clear();
  mode_changed.clear();
  installed.clear();
  inspected.clear();
  catalogue_installed.reset();
  fatal.reset();
}

Raft::Raft(NodeId self, BootNumber boot, const RecoveredGroup& recovered)
    : self_(self),
      group_(recovered.group),
      boot_(boot),
      hard_(recovered.hard),
      log_(recovered.start, recovered.last, recovered.terms),
      configurations_(recovered.configurations),
      // What was applied, or acted on, was committed; what else is, a leader will tell.
      commit_(std::max(AppliedAtBoot(recovered).index, recovered.acted)),
      applied_(AppliedAtBoot(recovered)),
      applying_(applied_.index),
      mode_(recovered.mode),
      late_(recovered.late),
      acted_(recovered.acted),
      maybe_end_(recovered.group == kSystemGroup ? Index() : recovered.last),
      maybe_switch_(recovered.last),
      needs_state_(IsStateLost(recovered)),
      state_fault_(needs_state_ ? StateFault::kLost : StateFault::kNone),
      recovery_(recovered),
      rows_of_(recovered.start.rows_of) {
  REQUIRE(commit_ <= log_.last().index);
  is_mode_stale_ = needs_state_;
}

void Raft::Start(StepContext& context) {
  leader_changed_at_ = context.now.mono;
  ResetElectionTimer(context);
  // A crash can keep the state store and lose the record of a switch, or of an era's new members. The node now acts on
  // them, so the log must say so in case the state store is lost later. Nothing leaves before this step's write.
  const bool has_changed =
      mode_.epoch > 0 || (mode_.mode == Mode::kEventual && configuration_index() > Index());
  if (has_changed && !needs_state_ && acted_ < applied_.index)
    context.out.Record(ActInMode{group_, applied_.index});
}

Role Raft::role() const {
  return std::visit(Match{
                        [](const Follower&) { return Role::kFollower; },
                        [](const Candidacy& candidacy) {
                          return candidacy.kind == VoteKind::kPreVote ? Role::kPreCandidate
                                                                      : Role::kCandidate;
                        },
                        [](const Leader&) { return Role::kLeader; },
                    },
                    role_);
}

MonoTime Raft::next_wakeup() const {
  const Leader* leader = leadership();
  if (leader == nullptr) return election_deadline_;
  if (asleep_) return kNever;  // whoever is away waits for a link
  MonoTime at = leader->transfer ? leader->transfer->give_up_at : kNever;
  for (const Progress& peer : leader->peers) {
    at = std::min({at, peer.resend_at, peer.paused_until.value_or(kNever)});
  }
  return at;
}

bool Raft::Promotable() const {
  if (!configuration().IsVoter(self_) && !VotedUntilNow() && !is_counted_on_) return false;
  // A campaign abandons an incoming state, and no leader would send a rebuilt one again.
  if (incoming_ && incoming_->from == self_ && incoming_->phase == InstallPhase::kFlushing)
    return false;
  return !incoming_ || incoming_->phase != InstallPhase::kSwitching;
}

void Raft::OnMessage(StepContext& context, NodeId from, const Message& message) {
  // A member looks for a leader, or has not heard that there is one. Who is none any more may go on looking for ever.
  if (leads() && FindPeer(from) != nullptr) WakeUp(context);
  const Term term = std::visit(
      Match{
          [&](const Heartbeat&) { return hard_.term; },  // judged per group by the replica
          [&](const HeartbeatReply&) { return hard_.term; },
          [&](const EraGossip&) { return hard_.term; },  // of no term, and no business of Raft's
          [&](const ClockNotice&) { return hard_.term; },
          [&](const VersionNotice&) { return hard_.term; },
          [&](const ConflictsRequest&) { return hard_.term; },
          [&](const ConflictsReply&) { return hard_.term; },
          [&](const InspectRequest&) { return hard_.term; },
          [&](const InspectReply&) { return hard_.term; },
          [&](const TransferRequest&) { return hard_.term; },
          [&](const AdapterNotice&) { return hard_.term; },
          [&](const DigestReport&) { return hard_.term; },
          [&](const DiskNotice&) { return hard_.term; },
          [&](const RemovalNotice&) { return hard_.term; },
          [&](const RepairRequest&) { return hard_.term; },
          [&](const RepairReply&) { return hard_.term; },
          [&](const OriginRequest&) { return hard_.term; },
          [&](const RowsRequest&) { return hard_.term; },
          [&](const RowsReply&) { return hard_.term; },
          [](const auto& any) { return any.term; },
      },
      message);
  // A vote request's term obeys its own rules (stickiness; a proposed term is never adopted).
  if (term > hard_.term && !std::holds_alternative<VoteRequest>(message)) {
    BecomeFollower(context, term, NodeId());
  }
  const auto stale = [&] {
    if (term == hard_.term) return false;
    context.out.Drop(DropReason::kStaleTerm);
    return true;
  };
  std::visit(
      Match{
          [&](const VoteRequest& m) { OnVoteRequest(context, from, m); },
          // A grant of a pre-vote rightly carries a lower term: the campaign tells whether it counts.
          [&](const VoteReply& m) { OnVoteReply(context, from, m); },
          [&](const AppendRequest& m) {
            // Not acted on but answered: else a node that took a term from an aborted transfer stays
            // out for as long as the old leader leads.
            if (stale()) {
              return Send(context, from,
                          AppendReply{.term = hard_.term,
                                      .verdict = AppendVerdict::kStaleTerm,
                                      .match = {},
                                      .prev = m.prev.index,
                                      .hint = {}});
            }
            OnAppendRequest(context, from, m);
          },
          [&](const AppendReply& m) {
            if (!stale()) OnAppendReply(context, from, m);
          },
          [&](const CommitNotice& m) {
            if (!stale()) OnCommitNotice(context, from, m);
          },
          [&](const Heartbeat&) { context.out.Drop(DropReason::kMalformed); },
          [&](const HeartbeatReply&) { context.out.Drop(DropReason::kMalformed); },
          [&](const EraGossip&) { context.out.Drop(DropReason::kMalformed); },
          [&](const ClockNotice&) { context.out.Drop(DropReason::kMalformed); },
          [&](const VersionNotice&) { context.out.Drop(DropReason::kMalformed); },
          [&](const ConflictsRequest&) { context.out.Drop(DropReason::kMalformed); },
          [&](const ConflictsReply&) { context.out.Drop(DropReason::kMalformed); },
          [&](const InspectRequest&) { context.out.Drop(DropReason::kMalformed); },
          [&](const InspectReply&) { context.out.Drop(DropReason::kMalformed); },
          [&](const AdapterNotice&) { context.out.Drop(DropReason::kMalformed); },
          [&](const DigestReport&) { context.out.Drop(DropReason::kMalformed); },
          [&](const DiskNotice&) { context.out.Drop(DropReason::kMalformed); },
          [&](const RemovalNotice&) { context.out.Drop(DropReason::kMalformed); },
          [&](const RepairRequest&) { context.out.Drop(DropReason::kMalformed); },
          [&](const RepairReply&) { context.out.Drop(DropReason::kMalformed); },
          [&](const OriginRequest&) { context.out.Drop(DropReason::kMalformed); },
          [&](const RowsRequest&) { context.out.Drop(DropReason::kMalformed); },
          [&](const RowsReply&) { context.out.Drop(DropReason::kMalformed); },
          [&](const TransferRequest& m) {
            if (m.target == self_ && from == leader_) {
              pinned_term_ = hard_.term;  // the campaign takes it along
            } else if (!StartPinnedTransfer(context, m.target)) {
              context.out.Drop(DropReason::kNotInThisRole);
            }
          },
          [&](const SnapshotChunk& m) {
            if (stale()) {
              return Send(context, from,
                          SnapshotReply{.term = hard_.term,
                                        .name = m.name,
                                        .verdict = SnapshotVerdict::kStaleTerm,
                                        .next = 0,
                                        .match = {}});
            }
            OnSnapshotChunk(context, from, m);
          },
          [&](const SnapshotReply& m) {
            if (!stale()) OnSnapshotReply(context, from, m);
          },
          [&](const TimeoutNow&) {
            if (!stale()) OnTimeoutNow(context, from);
          },
          // Whoever leads may answer an asker that does not know the term yet.
          [&](const ReadIndexRequest& m) {
            if (AskReadIndex(context, {from, context.peers.BootOf(from), m.id})) return;
            Send(context, from,
                 ReadIndexReply{.term = hard_.term, .id = m.id, .confirmed = false, .index = {}});
          },
          // The confirmation was made after the question came in: a later term takes nothing from it.
          [&](const ReadIndexReply& m) {
            if (m.confirmed) {
              context.out.events.confirmed.push_back({group_, m.id, m.index});
            } else {
              context.out.events.not_confirmed.push_back({group_, m.id});
            }
          },
          [&](const Forward& m) { OnForward(context, from, m); },
          // What was applied stays applied, whatever the term is now.
          [&](const ForwardReply& m) {
            for (const ForwardedOutcome& outcome : m.outcomes) {
              context.out.events.answered.push_back({group_, outcome});
            }
          },
      },
      message);
}

void Raft::OnLinkUp(StepContext& context, NodeId peer) {
  Progress* progress = FindPeer(peer);
  if (progress == nullptr) return;
  WakeUp(context);
  // What was in flight may be gone with the old link.
  if (progress->state == ProgressState::kReplicate) BecomeProbing(*progress);
  progress->probe_sent = false;
  progress->recovery_entry = Index();  // it may have been restored again
  // A restarted peer takes heartbeats without an append to mean that it lacks nothing.
  progress->paused_until.reset();
  if (IsSentState(*progress)) progress->ResendChunks();
  if (progress->state == ProgressState::kSnapshot) ArmResend(context, *progress);
}

void Raft::OnTimer(StepContext& context) {
  if (leads()) return OnLeaderTimer(context);
  if (context.now.mono < election_deadline_) return;
  // A disk that does not answer can make no vote durable, and a leader without a disk is none.
  if (context.disk_stalled) context.out.Drop(DropReason::kDiskStalled);
  if (!Promotable()) context.out.Drop(DropReason::kNotPromotable);
  if (context.disk_stalled || !Promotable() || DefersCampaign(context) ||
      (recovery_.is_restored() && group_ != kSystemGroup && context.is_version_stale)) {
    SetLeader(context, NodeId());
    return ResetElectionTimer(context);
  }
  if (!AwaitsSlowVotes(context)) return BecomePreCandidate(context);
  SOMETIMES(true, "candidate.waited_for_slow_disks");
  if (asks_since_ == kNever) context.out.events.leader_changed.push_back(group_);
  asks_since_ = std::min(asks_since_, context.now.mono);
  ResetElectionTimer(context);
  // A request or a reply may be lost. Until the own vote is durable, the first requests have not left.
  if (hard_state_durable()) AskForVotes(context, std::get<Candidacy>(role_).kind, hard_.term);
}

void Raft::OnPersisted(StepContext& context, PersistSeq upto) {
  log_.OnPersisted(upto);
  if (hard_write_ <= upto) hard_write_ = PersistSeq();
  // The end of a recovery may have written the hard state again since the vote.
  Candidacy* const candidacy = std::get_if<Candidacy>(&role_);
  if (candidacy != nullptr && candidacy->vote_write != PersistSeq() &&
      candidacy->vote_write <= upto) {
    candidacy->vote_write = PersistSeq();
    Insert(candidacy->granted, self_);  // only now does the own vote count
    CountVotes(context);
  }
  if (leads()) MaybeCommit(context);
}

// ---- roles ----------------------------------------------------------------------------------------------------

// The role changes before anything else can be proposed, so no entry is ever stamped with a term that the
// node does not lead (NuRaft dd65d03). `voted_for` falls only with a rise of the term, never by stepping
// down within it: etcd-io/raft 9d2a465 and many after it elected two leaders that way.
void Raft::BecomeFollower(StepContext& context, Term term, NodeId leader) {
  REQUIRE(term >= hard_.term);
  LeaveLeadership(context);
  role_ = Follower{};
  if (term > hard_.term) {
    hard_ = {.term = term, .vote = NodeId(), .is_recovering = hard_.is_recovering};
    SaveHardState(context);
    // The same node in its next term is another leader: it has forgotten what it was asked.
    if (leader != NodeId() && leader == leader_)
      context.out.events.leader_changed.push_back(group_);
  }
  SetLeader(context, leader);
  ResetElectionTimer(context);
}

void Raft::BecomePreCandidate(StepContext& context) {
  REQUIRE(!leads());
  // Requests that wait will soon know whether anybody is there, though there was no leader to lose.
  if (leader_ == NodeId() && asks_since_ == kNever)
    context.out.events.leader_changed.push_back(group_);
  SetLeader(context, NodeId());
  last_campaign_ = Next(last_campaign_);
  role_ = Candidacy{
      .kind = VoteKind::kPreVote, .campaign = last_campaign_, .granted = {self_}, .refused = {}};
  asks_since_ = std::min(asks_since_, context.now.mono);
  ResetElectionTimer(context);
  AskForVotes(context, VoteKind::kPreVote, Next(hard_.term));
  CountVotes(context);
}

void Raft::BecomeCandidate(StepContext& context, VoteKind kind) {
  REQUIRE(!leads());
  if (incoming_) AbandonIncoming(context);
  const Term term = TermOfCampaign(context, *this);
  if (kind == VoteKind::kTransferVote && pinned_term_ == hard_.term) pinned_term_ = term;
  NoteElection(context, kind, self_);
  SetLeader(context, NodeId());
  hard_ = {.term = term, .vote = self_, .is_recovering = hard_.is_recovering};
  SaveHardState(context);
  last_campaign_ = Next(last_campaign_);
  role_ = Candidacy{.kind = kind,
                    .campaign = last_campaign_,
                    .granted = {},
                    .refused = {},
                    .began_at = context.now.mono,
                    .vote_write = hard_write_};
  ResetElectionTimer(context);
  AskForVotes(context, kind, hard_.term);
}

// The version entry precedes all catalogue commands of this term, which a lower version would judge by other rules.
// The first leader after a restore, of all disks or of a majority, restarts the history before anything is read or written.
Entry Raft::Barrier(const StepContext& context) const {
  if (group_ == kSystemGroup && context.lacks_version_entry) {
    const bool is_new_cluster = log_.last().index == Index();
    const ClusterVersion version =
        is_new_cluster ? VersionOfFounders(context, self_, configuration()) : context.version;
    return {hard_.term, EntryKind::kClusterVersion, VersionPayload(context, version)};
  }
  const bool may_lack_writes =
      recovery_.is_restored() || HasMajorityIn(configuration(), leadership()->untrusted.recovering);
  if (!may_lack_writes || group_ == kSystemGroup) return {hard_.term, EntryKind::kBarrier, {}};
  const Revision restored = recovery_.restored_revision().value_or(Revision());
  const std::int64_t time =
      history::RevisionTime(history::Signed(restored), context.now.wall.ns / 1000);
  return {hard_.term, EntryKind::kRestartHistory,
          Payload(history::EncodeRestartTime(time, context.version >= kClusterVersion8))};
}

void Raft::BecomeLeader(StepContext& context) {
  REQUIRE(role() == Role::kCandidate);
  INVARIANT(hard_.vote == self_ && std::get<Candidacy>(role_).vote_write == PersistSeq());
  is_counted_on_ = false;
  Leader leader;
  leader.barrier = Next(log_.last().index);
  leader.untrusted = std::get<Candidacy>(role_).untrusted;
  leader.untrusted.Note(self_, {recovery_.is_recovering(), recovery_.is_waiting()});
  if (HasMajorityIn(configuration(), leader.untrusted.recovering))
    recovery_.DoubtWrites(context.now.mono);
  if (context.space != Space::kEnough)
    leader.offer_at = context.now.mono + PauseBetweenOffers(context);
  if (!tried_successors_.empty()) {
    leader.failed_target = tried_successors_.back();
    leader.failed_until = context.now.mono + PauseBetweenOffers(context);
  }
  role_ = std::move(leader);
  SetLeader(context, self_);
  election_deadline_ = kNever;
  SyncPeers(context);
  // The barrier goes out at once, in the hope that the logs agree: a mismatch turns a peer to probing.
  for (Progress& peer : std::get<Leader>(role_).peers) {
    peer.state = ProgressState::kReplicate;
    if (Contains(leadership()->untrusted.all, peer.node)) peer.recovery_entry = peer.next;
  }
  AppendOwn(context, Barrier(context));
  context.out.events.heartbeat_wanted.push_back(group_);
}

void Raft::LeaveLeadership(StepContext& context) {
  Leader* leader = std::get_if<Leader>(&role_);
  if (leader == nullptr) return;
  if (leader->view) context.out.Emit(CloseSnapshot{group_});
  if (!leader->transfer || !leader->transfer->ordered) return;
  const NodeId target = leader->transfer->target;
  std::erase_if(tried_successors_,
                [&](NodeId node) { return node == target || !configuration().IsMember(node); });
  tried_successors_.push_back(target);
}

void Raft::SetLeader(StepContext& context, NodeId leader) {
  if (leader_ == leader) return;
  if (leader != NodeId()) {
    asks_since_ = kNever;
    last_leader_ = leader;
  }
  if (leader != NodeId() && leader != self_) tried_successors_.clear();
  leader_ = leader;
  quorum_lacks_space_ = false;
  leader_changed_at_ = context.now.mono;
  context.out.events.leader_changed.push_back(group_);
}

void Raft::SaveHardState(StepContext& context) {
  hard_write_ = context.out.Record(SetHardState{group_, hard_});
}

// Anything valid from the current leader counts: heartbeats, appends, commit notices, snapshot chunks.
void Raft::HeardFromLeader(StepContext& context, NodeId leader) {
  REQUIRE(!leads());
  if (!std::holds_alternative<Follower>(role_)) role_ = Follower{};
  is_counted_on_ = false;
  // A leader without a vote steps down before it has sent a snapshot.
  if (configuration().IsVoter(leader)) deferred_campaigns_ = 0;
  asleep_ = false;
  SetLeader(context, leader);
  leader_contact_ = context.now.mono;
  election_deadline_ = context.now.mono + election_timeout_;
}

void Raft::ResetElectionTimer(StepContext& context) {
  asleep_ = false;
  const Options& options = context.options;
  const std::int64_t spread = options.election_timeout_max.ns - options.election_timeout_min.ns + 1;
  const std::uint64_t bits =
      Prf(options.seed, NameKey("election.timeout"), Mix(self_.value(), group_.value()),
          Mix(boot_.value(), timeouts_drawn_++));
  election_timeout_ =
      options.election_timeout_min +
      Duration{static_cast<std::int64_t>(Below(bits, static_cast<std::uint64_t>(spread)))};
  election_deadline_ = context.now.mono + election_timeout_;
}

// Every message of a term waits for the term itself (and the vote in it) to be durable: a promise of a
// term that a crash takes back would be given twice.
void Raft::Send(StepContext& context, NodeId to, Message message, PersistSeq after) {
  const LinkSession session = context.peers.SessionOf(to);
  if (session == LinkSession()) return;  // the peer will be spoken to when the link is up
  after = std::max({after, hard_write_, context.boot_write});
  if (!recovery_.is_trusted()) FlagAsUntrusted(context, recovery_, message);
  context.out.Emit(quorate::Send{
      .to = to, .session = session, .after = after, .message = {group_, std::move(message)}});
}

PortRequest Raft::NewPortRequest(StepContext& context) {
  return context.last_port_request = Next(context.last_port_request);
}

bool Raft::HasLiveLeader(const StepContext& context) const {
  if (leads()) return true;
  if (leader_ == NodeId()) return false;
  const MonoTime heard =
      asleep_ ? std::max(leader_contact_, context.sleepers.LedBy(leader_).heard) : leader_contact_;
  return context.now.mono - heard < context.options.election_timeout_min;
}

void Raft::Finish(StepContext& context) {
  if (asleep_ && (leads() ? !IsIdle(context) : needs_state_)) WakeUp(context);
  DriveRecovery(context);
  if (leads()) {
    Leader& leader = std::get<Leader>(role_);
    for (Progress& peer : leader.peers) {
      SendWhatIsDue(context, leader, peer);
      EndCatchUpIfOver(peer, log_, context.now.mono);
    }
    CloseUnusedView(context, leader);
    if (needs_state_) OfferLeadership(context);
    DriveTransfer(context);
  }
  // The log got past what was coming in: what is left of it would keep the log from being compacted.
  if (incoming_ && incoming_->phase <= InstallPhase::kWaiting && !needs_state_ &&
      incoming_->name.entry.index <= commit_) {
    AbandonIncoming(context);
  }
  EmitApply(context);
  MaybeCompact(context);
  log_.TrimCache(context.options.log_cache_entries, context.options.log_cache_bytes);
  CheckInvariants();
}

}  // namespace quorate
