// engine/raft/raft.h — one Raft group at one node.
//
// Model: a value that steps on inputs and writes what it wants done into an `Outbox`. What exists only in
//   one role lives in that role's type. Group, sender and link session were judged by the replica before.
// Invariants: `CheckInvariants`, after every step, on the state and on the step from the state before.
// Time: `Now` comes with each call; `NextWakeup` says when to call again. Errors: what a peer sends is never
//   asserted on: it is a counted drop.
// Source: Raft dissertation; every rule that was paid for by somebody stands in docs/internals/raft.md.
//
// The code by protocol concern: raft.cc (terms, roles, dispatch), election.cc, replication.cc (leader),
// follower.cc, reads.cc, membership.cc, snapshot.cc, transfer in election.cc, sleep.cc, recovery.cc, invariants.cc.
#pragma once
#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "engine/base/time.h"
#include "engine/input.h"
#include "engine/options.h"
#include "engine/raft/log.h"
#include "engine/raft/message.h"
#include "engine/raft/outbox.h"
#include "engine/raft/progress.h"
#include "engine/raft/quorum.h"
#include "engine/raft/recovery.h"
#include "engine/raft/stall_probe.h"

namespace quorate {

// Whom to tell what became of a proposal.
struct Proposer {
  NodeId node;
  BootNumber boot;  // of the node when it asked: request numbers begin anew with each boot
  RequestId request;
  friend constexpr auto operator<=>(const Proposer&, const Proposer&) = default;
};
struct ReadAsker {
  NodeId node;           // self: a read of this node
  BootNumber boot;       // of the node when it asked
  std::uint64_t id = 0;  // the asker's name for the question
  friend constexpr auto operator<=>(const ReadAsker&, const ReadAsker&) = default;
};

struct Follower {
  friend bool operator==(const Follower&, const Follower&) = default;
};

struct Candidacy {  // of a pre-candidate or a candidate
  VoteKind kind = VoteKind::kPreVote;
  Campaign campaign;
  NodeSet granted;
  NodeSet refused;
  MonoTime began_at = {};
  Untrusted untrusted = {};    // as they replied
  PersistSeq vote_write = {};  // that holds a candidate's own vote; 0: it is durable
  friend bool operator==(const Candidacy&, const Candidacy&) = default;
};

struct Transfer {
  NodeId target;
  MonoTime give_up_at;
  bool ordered = false;  // TimeoutNow was sent
  bool pins = false;     // an operator has asked for it
  friend bool operator==(const Transfer&, const Transfer&) = default;
};

struct ReadRound {
  ReadCounter counter;  // 0: no round under way
  Index index;          // commit when it began
  std::vector<ReadAsker> askers;
  friend bool operator==(const ReadRound&, const ReadRound&) = default;
};

struct Unapplied {  // an entry of this leadership
  Index index;
  std::size_t bytes = 0;
  friend bool operator==(const Unapplied&, const Unapplied&) = default;
};

struct OpenView {       // the pinned state that peers are sent
  PortRequest opening;  // being opened; 0 once open
  SnapshotName name;    // once open
  Index configuration_index;
  Configuration configuration;  // as of name.entry
  Payload catalogue;            // of the system group: the one chunk there is
  ModeState mode = {};          // as of name.entry
  MonoTime opened_at{};
  MonoTime stalls_at{};  // unless a transfer makes progress before
  friend bool operator==(const OpenView&, const OpenView&) = default;
};

struct Leader {
  Index barrier;                        // this leadership's first entry
  std::vector<Progress> peers;          // every other member, by node
  std::map<Index, Proposer> proposals;  // whom to tell, by entry
  std::map<Proposer, Index>
      proposed;                     // the same, by whom: a request sent again is not appended again
  std::deque<Unapplied> unapplied;  // own entries that count as unapplied bytes, ascending
  std::size_t unapplied_bytes = 0;
  std::vector<ReadAsker> waiting_reads;
  ReadRound round;
  ReadCounter last_counter;
  std::optional<Transfer> transfer;
  std::optional<OpenView> view;
  NodeId failed_target;   // did not take over in time
  MonoTime failed_until;  // and is not chosen again before
  MonoTime offer_at;      // without space: when leadership is offered next
  Index own_entry;        // its last one that nobody asked for
  Index late_entry = {};  // the last of EntryKind::kLate that it has appended
  std::pair<Index, ReadCounter> last_work =
      {};                   // its last entry and read round, as of an idle heartbeat
  MonoTime worked_at = {};  // when that last changed
  StallProbe stall_probe;
  Untrusted untrusted;        // this node too, if it is
  bool counts_again = false;  // one of them is trusted now, so its earlier replies count
  friend bool operator==(const Leader&, const Leader&) = default;
};

using RoleState = std::variant<Follower, Candidacy, Leader>;

// A snapshot coming in, or having come in and not yet switched to. In an eventual era it *waits* until the logs of the
// origins hold what the state does: a state never stands for entries that its node could not pass on.
enum class InstallPhase : std::uint8_t { kReceiving, kWaiting, kFlushing, kSwitching };
struct Incoming {
  InstallPhase phase = InstallPhase::kReceiving;
  NodeId from;
  SnapshotName name;
  Generation generation;  // being filled
  std::uint64_t next_chunk = 0;
  PortRequest installing{};  // a chunk is being written; 0 = none
  bool complete = false;     // the chunk being written, or the last written, is the last one
  Index configuration_index;
  Configuration configuration;
  Payload catalogue{};  // of the system group
  PortRequest flush{};  // kFlushing
  PersistSeq write{};   // kSwitching
  ModeState mode = {};
  NodeId rows_of = {};
  ChunkBuffer early = {};
  bool is_discarded = false;  // kSwitching: damage was found meanwhile, and another one is needed
  friend bool operator==(const Incoming&, const Incoming&) = default;
};

enum class ProposeResult : std::uint8_t {
  kAppended,
  kNotLeader,
  kHandingOver,
  kOutOfContact,
  kBusy,
  kNoSpace
};
DropReason ReasonOf(ProposeResult refusal);

// Why a replica's state must not be used until a snapshot has replaced it.
enum class StateFault : std::uint8_t {
  kNone,
  kLost,      // the state store is damaged, lost or an old copy, and the logs cannot rebuild it
  kDiverged,  // a majority has a different state at the same index
};

// Consecutive committed entries from the disk.
struct ReadEntries {
  Index first = {};
  EntryList entries = {};

  bool Has(Index at) const { return first <= at && at < first + Count(entries.size()); }
  const Entry& At(Index at) const { return entries[at.value() - first.value()]; }
  friend bool operator==(const ReadEntries&, const ReadEntries&) = default;
};

class Raft {
 public:
  Raft(NodeId self, BootNumber boot, const RecoveredGroup& recovered);

  // Sets timers. Once, before anything else.
  void Start(StepContext& context);

  // ---- inputs ------------------------------------------------------------------------------------------
  void OnMessage(StepContext& context, NodeId from, const Message& message);
  void OnHeartbeat(StepContext& context, NodeId from, const HeartbeatItem& item);
  void OnHeartbeatReply(StepContext& context, NodeId from, const HeartbeatReplyItem& item);
  void OnLinkUp(StepContext& context, NodeId peer);
  // Requires: it follows a leader.
  void OnLeaderLinkDown(const StepContext& context);
  void OnTimer(StepContext& context);
  void OnPersisted(StepContext& context, PersistSeq upto);
  void OnLogRead(StepContext& context, const LogRead& read);
  void OnApplied(StepContext& context, const Applied& applied);
  void OnSnapshotOpened(StepContext& context, const SnapshotOpened& opened);
  void OnChunkRead(StepContext& context, const ChunkRead& read);
  void OnChunkInstalled(StepContext& context, const ChunkInstalled& installed);
  // A flush that covers everything asked for so far begins.
  void OnFlushStarted(PortRequest id);
  void OnMapFlushed(StepContext& context, const MapFlushed& flushed);
  void OnGenerationSwitched(StepContext& context, const GenerationSwitched& switched);

  // Appends a proposal, or counts why not; `proposer` is told when it has been applied, as long as this leadership lasts.
  // kBusy: what this leadership appended and its map has not applied yet is as much as there may be.
  ProposeResult Propose(StepContext& context, EntryKind kind, Payload payload, Proposer proposer);
  // Asks at which index reads that are waiting now may be answered; told through the outbox.
  // false: does not lead, or too many are waiting.
  bool AskReadIndex(StepContext& context, ReadAsker asker);
  // A leader hands over if it lacks space, needs a snapshot, has a slow disk or has a stalled state store.
  void OfferLeadership(StepContext& context);
  // `target` 0: of the voters that were heard from lately the one with most of the log, but not at once the one
  // that did not take over the last time. false: does not lead, another transfer is under way, or the target
  // could not take over.
  bool StartTransfer(StepContext& context, NodeId target);
  // The same for an operator: the leadership that results is pinned, also if `target` is this node and leads already.
  bool StartPinnedTransfer(StepContext& context, NodeId target);
  // Orders the targets of a transfer: 0 unless `node` has failed to take over, and the higher the more recently it has.
  std::ptrdiff_t FailureRankOf(NodeId node) const;
  // Appends a configuration, or counts why not. kAreReady: who comes has caught up, and the replicas of an eventual era are ready
  // for the change, as whoever asks has found out.
  enum class Replicas : std::uint8_t { kMayDiffer, kAreReady };
  absl::Status ProposeConfiguration(StepContext& context, const ChangeConfiguration& change,
                                    Replicas replicas = Replicas::kMayDiffer);
  // Whether a switch of the namespace's mode may be asked for: leads, and no change of members is under way, nor another switch.
  bool MaySwitchMode() const;
  // Appends an entry that no client asked for. false: does not lead, hands over, or something waits to be applied: of
  // kExpire only another such entry is in the way, since clients may never pause.
  bool ProposeOwn(StepContext& context, EntryKind kind, Payload payload);
  // What the state machine holds is not what its log says: nothing more is applied to it, and it is replaced by the state of
  // whoever leads. A leader hands over first. Forgotten by a restart: then it is found again.
  void NeedState() {
    needs_state_ = true;
    needs_state_only_for_hole_ = false;
  }
  // `NeedState` for a sound state that an unreadable entry keeps from advancing. `OnHolesRepaired` withdraws the request, since
  // this node may be the last one with a usable state. It stands if the node was replaying: it then accepts eventual writes that
  // it may have promised to refuse.
  void NeedStateForHole() {
    if (!needs_state_) needs_state_only_for_hole_ = !replays();
    needs_state_ = true;
  }
  // false: no request was withdrawn.
  bool OnHolesRepaired() {
    if (!needs_state_ || !needs_state_only_for_hole_ || replays()) return false;
    needs_state_ = false;
    return true;
  }
  // The disk is an old copy (recovery.h). kLasts: the next boot would find that again, so it is not stored.
  enum class Evidence : std::uint8_t { kLasts, kPasses };
  void BeginRecovery(StepContext& context, Evidence evidence);
  void EndWait(StepContext& context);
  // The leader's log or state lacks what is committed here. Requires: this node does not lead.
  void OnContradiction(StepContext& context);
  void ClearContradiction() { recovery_.ClearContradiction(); }
  const Recovery& recovery() const { return recovery_; }
  // Whether a heartbeat may end the peer's recovery or wait.
  bool HasRecovered(const Progress& peer) const;
  // Its state is discarded, may be old, or may not be the cluster's.
  bool refuses_clients() const;
  bool needs_state() const { return needs_state_; }
  // `NeedState`, and clients are refused until the snapshot is in use. Requires: `fault` is not kNone.
  void DiscardState(StepContext& context, StateFault fault);
  StateFault state_fault() const { return state_fault_; }
  // For rebuilding a lost state (engine/repair/state_rebuild.h). A generation that no state has had yet:
  Generation NewGeneration();
  // The index that a state must have applied to replace a lost one.
  Index LeastUsableState() const { return std::max({applied_.index, acted_, Index(1)}); }
  // Installs the complete state in `generation` like a snapshot; a leader steps down. false: it cannot be used now.
  bool InstallRebuilt(StepContext& context, Generation generation, const StatePosition& state,
                      NodeId rows_of);
  // For a disk that is nearly full. false: no snapshot is partly received.
  bool DropPartialSnapshot(StepContext& context);
  // Repeats the reads of the log that have failed (engine/repair/log_repair.h).
  void RetryReads();
  // Steps down, and truncates the log. Requires: it leads, and the entry at `from` can never be committed.
  void DiscardUncommitted(StepContext& context, Index from);
  // Whose witness this node is for its rows: a copy proves nothing about what it was copied from. 0: its own.
  NodeId rows_of() const { return rows_of_; }
  // Most members have them, too: that holds after a restart as well.
  void ConfirmRows(StepContext& context);
  // Everything that a state coming in stands for is here besides: it may become this node's. false: none waits for that.
  bool TakeWaitingState();
  // It is older than what this node has let go of: another one is asked for.
  void RefuseWaitingState(StepContext& context);
  // The state machine may take this entry now; the outbox had told that it waits (`RaftEvents::Waiting`).
  void AllowApply(Index index);
  // Says something in the group's name: not before its term and vote are durable, nor before `after`.
  void Send(StepContext& context, NodeId to, Message message, PersistSeq after = PersistSeq());
  // Sends what the step made possible: entries, commit notices, applies. Once at the end of each step.
  void Finish(StepContext& context);
  // No heartbeats from now on, if nothing happens in the group: true, once. Its followers have to be told.
  bool FallAsleep(const StepContext& context);
  // Heartbeats, and timers that wait for them, again.
  void WakeUp(const StepContext& context);

  // The node's byte budgets (engine/replica/log_budget.h).
  void SetLogSizes(LogSizes sizes) { log_.SetSizes(std::move(sizes)); }
  void TrimCache(std::uint64_t bytes) { log_.TrimMemory(bytes); }
  // Compacts the log once, as far towards `limit` as snapshot transfers allow.
  void TrimLog(LogLimit limit) { limit_ = limit; }

  // ---- state, for the replica, checkers and traces -----------------------------------------------------
  GroupId group() const { return group_; }
  NodeId self() const { return self_; }
  Term term() const { return hard_.term; }
  const HardState& hard_state() const { return hard_; }
  Role role() const;
  Campaign last_campaign() const { return last_campaign_; }
  NodeId leader() const { return leader_; }                          // as far as known; 0 = nobody
  MonoTime leader_changed_at() const { return leader_changed_at_; }  // or the start
  // Since when it asks everybody for a leader, or has asked in vain as one; kNever: it does not.
  MonoTime asks_since() const { return asks_since_; }
  const RaftLog& log() const { return log_; }
  Index commit() const { return commit_; }
  Index applied() const { return applied_.index; }
  EntryId applied_entry() const { return applied_; }
  std::uint64_t state_bytes() const { return state_bytes_; }
  // Of the namespace, as of `applied`.
  const ModeState& mode() const { return mode_; }
  // As of `applied`. While a snapshot replaces the state, `mode` is already the snapshot's.
  const LateState& late() const { return late_; }
  // What this node had acted on before it was restarted is not applied again yet: it answers no client and takes no write.
  // A discarded state counts as not applied.
  bool replays() const { return applied_.index < acted_ || state_fault_ != StateFault::kNone; }
  // nullopt: it may have told its clients of a later one.
  std::optional<Standing> standing() const {
    if (applied_.index < acted_ || is_mode_stale_) return std::nullopt;
    return StandingOf(mode_);
  }
  // What the node says of the namespace rests on that write: it says that the log had come to this mode. 0 = none has to.
  PersistSeq acts_since() const { return acts_since_; }
  void ActSince(PersistSeq write) { acts_since_ = write; }
  const Configuration& configuration() const;
  Index configuration_index() const;
  const std::vector<PlacedConfiguration>& configurations() const { return configurations_; }
  // What was in force at `index`, which is not before the log's start.
  PlacedConfiguration ConfigurationAt(Index index) const;
  const RoleState& role_state() const { return role_; }
  const Leader* leadership() const { return std::get_if<Leader>(&role_); }
  const Progress* progress(NodeId peer) const;  // nullptr unless leading and a member
  const std::optional<Incoming>& incoming() const { return incoming_; }
  bool hard_state_durable() const { return hard_write_ == PersistSeq(); }
  MonoTime next_wakeup() const;
  // Whether it takes proposals and reads: leads and is not handing over.
  bool leads() const { return std::holds_alternative<Leader>(role_); }
  bool Promotable() const;
  bool asleep() const { return asleep_; }
  // An operator has chosen this node as the leader of this term.
  bool is_pinned() const { return leads() && pinned_term_ == hard_.term; }
  // Too few voters have disk space for writes to commit. A follower knows it from the last heartbeat.
  bool QuorumLacksSpace(const StepContext& context) const;

  Digest StateDigest() const;
  std::string Render() const;
  friend bool operator==(const Raft&, const Raft&) = default;

 private:
  // ---- raft.cc: terms, roles, dispatch --------------------------------------------------------------------
  void BecomeFollower(StepContext& context, Term term, NodeId leader);
  void BecomePreCandidate(StepContext& context);
  void BecomeCandidate(StepContext& context, VoteKind kind);
  void BecomeLeader(StepContext& context);
  void LeaveLeadership(StepContext& context);
  void SetLeader(StepContext& context, NodeId leader);
  void SaveHardState(StepContext& context);
  void HeardFromLeader(StepContext& context, NodeId leader);
  void ResetElectionTimer(StepContext& context);
  PortRequest NewPortRequest(StepContext& context);
  bool HasLiveLeader(const StepContext& context) const;

  // ---- election.cc ----------------------------------------------------------------------------------------
  void OnVoteRequest(StepContext& context, NodeId from, const VoteRequest& request);
  void OnVoteReply(StepContext& context, NodeId from, const VoteReply& reply);
  void OnTimeoutNow(StepContext& context, NodeId from);
  void AskForVotes(StepContext& context, VoteKind kind, Term proposed);
  void CountVotes(StepContext& context);
  bool DefersCampaign(const StepContext& context);
  bool AwaitsSlowVotes(const StepContext& context) const;
  void NoteElection(StepContext& context, VoteKind kind, NodeId candidate);
  void OnLeaderTimer(StepContext& context);
  static Duration PauseBetweenOffers(const StepContext& context);
  NodeId BestTarget(const StepContext& context, const Leader& leader) const;
  void DriveTransfer(StepContext& context);

  // ---- follower.cc ----------------------------------------------------------------------------------------
  void OnAppendRequest(StepContext& context, NodeId from, const AppendRequest& request);
  void OnCommitNotice(StepContext& context, NodeId from, const CommitNotice& notice);
  // false: one of them is no entry.
  bool AppendFromLeader(StepContext& context, Index first, std::span<const Entry> entries);
  void TruncateFrom(StepContext& context, Index first);
  void SetCommit(Index to);
  Entry Barrier(const StepContext& context) const;
  void AdvanceCommit(StepContext& context, Index to);

  // ---- replication.cc: the leader -------------------------------------------------------------------------
  void AppendOwn(StepContext& context, Entry entry);
  void OnAppendReply(StepContext& context, NodeId from, const AppendReply& reply);
  void OnAccepted(StepContext& context, Leader& leader, Progress& peer, Index match);
  void OnMismatch(StepContext& context, Leader& leader, Progress& peer, const AppendReply& reply);
  void MaybeCommit(StepContext& context);
  void SendWhatIsDue(StepContext& context, Leader& leader, Progress& peer);
  void SendProbe(StepContext& context, Progress& peer);
  bool SendEntries(StepContext& context, Progress& peer);
  void SendAppend(StepContext& context, Progress& peer, EntryList entries);
  void BecomeProbing(Progress& peer);
  void Pause(const StepContext& context, Progress& peer);
  void OnResendTimer(StepContext& context, Leader& leader, Progress& peer);
  void ArmResend(const StepContext& context, Progress& peer);
  // Whether an answer for `node` would reach the life of it that asked.
  bool IsSameLife(const StepContext& context, NodeId node, BootNumber boot) const;
  void OnForward(StepContext& context, NodeId from, const Forward& forward);
  void EmitApply(StepContext& context);
  void EmitApplyOf(StepContext& context, EntryList entries);
  void HoldBack(StepContext& context, Index first, EntryList& entries);
  Progress* FindPeer(NodeId node);

  // ---- reads.cc -------------------------------------------------------------------------------------------
  void StartReadRound(StepContext& context, Leader& leader);
  void CheckReadRound(StepContext& context, Leader& leader);

  // ---- membership.cc --------------------------------------------------------------------------------------
  void SyncPeers(StepContext& context);
  absl::Status WhyNotNow(const ChangeConfiguration& change, Replicas replicas,
                         DropReason& reason) const;
  bool IsUnborn() const;
  void DriveConfiguration(StepContext& context);
  bool VotedUntilNow() const;
  void NoteShorterLog();
  bool InContactWithQuorum(const StepContext& context, const Configuration& of) const;
  bool CanRelyOn(const StepContext& context, const NodeSet& voters) const;
  bool LacksAnEra(const Progress& peer) const;

  // ---- snapshot.cc ----------------------------------------------------------------------------------------
  void OnSnapshotChunk(StepContext& context, NodeId from, const SnapshotChunk& chunk);
  void OnSnapshotReply(StepContext& context, NodeId from, const SnapshotReply& reply);
  void BecomeSnapshotting(StepContext& context, Leader& leader, Progress& peer);
  void OpenViewFor(StepContext& context, Leader& leader);
  void RequestChunk(StepContext& context, Leader& leader, Progress& peer);
  void SendChunk(StepContext& context, const OpenView& view, Progress& peer, Payload rows,
                 bool last);
  bool IsInContact(const StepContext& context, const Progress& peer) const;
  static bool IsSentState(const Progress& peer);
  void CloseUnusedView(StepContext& context, Leader& leader);
  bool IsTooOld(const StepContext& context, const OpenView& view) const;
  void StartInstall(StepContext& context, ChunkBuffer::Chunk chunk);
  void WantChunk(StepContext& context);
  void OnStateComplete(StepContext& context);
  void AbandonIncoming(StepContext& context);
  void InstallState(StepContext& context);
  void ReplyHolds(StepContext& context, NodeId to, const SnapshotName& name);
  void Answer(StepContext& context, NodeId to, const SnapshotName& name, SnapshotVerdict verdict);
  // Nothing that was applied is taken back.
  bool IsTooOldForMe(EntryId state, const ModeState& mode) const;
  Index CompactionBound() const;
  Index LaggingBound(const StepContext& context) const;
  Index CompactionTarget(const StepContext& context, Index applied) const;
  void MaybeCompact(StepContext& context);
  void CompactTo(StepContext& context, Index upto);

  // ---- sleep.cc -------------------------------------------------------------------------------------------
  bool IsIdle(const StepContext& context) const;
  bool HasPaused(const StepContext& context);

  // ---- recovery.cc ----------------------------------------------------------------------------------------
  void DriveRecovery(StepContext& context);
  // A reply of this term has come from the peer.
  void NoteRecovery(StepContext& context, Progress& peer, Untrusted::Flags flags);
  // Whether to act on a message from the leader of this term, whose log has the entry `theirs`.
  bool MayFollow(StepContext& context, EntryId theirs);

  // ---- invariants.cc --------------------------------------------------------------------------------------
  void CheckInvariants() const;

  NodeId self_;
  GroupId group_;
  BootNumber boot_;

  HardState hard_;
  PersistSeq hard_write_;  // the write that holds `hard_`; 0 = durable
  RaftLog log_;
  std::vector<PlacedConfiguration> configurations_;  // entries of the log, ascending
  Index commit_;
  EntryId applied_;
  Index applying_;  // the last index handed out to be applied; = applied if none is out

  ModeState mode_;
  LateState late_;
  std::uint64_t state_bytes_ = 0;  // as of the last entry that this boot applied
  Index acted_;                    // known to be committed when the node was started
  PersistSeq acts_since_;
  // No entry behind it ended an eventual era. After a start nobody knows more than where the log ended.
  Index maybe_end_;
  Index maybe_switch_;  // no entry behind it asks for another mode
  Index waits_;    // the next one to be applied, and not before the replica allows it; 0 = none
  Index allowed_;  // the last one that it allowed

  NodeId leader_;
  NodeId last_leader_;  // until this node takes part in an election
  MonoTime leader_changed_at_;
  MonoTime asks_since_ = kNever;
  MonoTime leader_contact_;  // when leader_ was last heard from
  bool asleep_ = false;
  MonoTime woken_at_{};         // last
  bool is_counted_on_ = false;  // no voter, but a node with a shorter log has requested its vote
  MonoTime election_deadline_ = kNever;
  std::uint64_t timeouts_drawn_ = 0;
  Duration election_timeout_;
  Campaign last_campaign_;
  RoleState role_;

  std::optional<Incoming> incoming_;
  std::uint64_t generations_made_ = 0;  // in this boot
  bool needs_state_ = false;
  bool needs_state_only_for_hole_ = false;  // meaningful while `needs_state_`
  StateFault state_fault_ = StateFault::kNone;
  bool is_mode_stale_ = false;  // `mode_` is from a state that was found lost at boot
  Recovery recovery_;
  std::size_t deferred_campaigns_ = 0;  // since a leader was last heard
  NodeId rows_of_;
  PortRequest apply_read_;           // entries to be applied are being read; 0 = none
  ReadEntries read_ahead_;           // of that read, which is applied in several batches
  bool compacting_ = false;          // a flush was asked for, to drop the log's prefix behind it
  std::optional<LogLimit> limit_;    // for the next compaction
  bool quorum_lacks_space_ = false;  // as the leader has said
  Term pinned_term_;
  // Told to campaign since another node was last seen to lead, the latest last. One that cannot win still ends this node's
  // term, so the list outlasts the leadership.
  std::vector<NodeId> tried_successors_;
};

// By number. One is some kilobytes: it stays where it is when others come and go.
using GroupMap = std::map<GroupId, Raft>;

}  // namespace quorate
