// Who votes, and how that changes. Source: Raft dissertation 4.1, 4.3.
//
// A configuration is active from the moment its entry is appended; it is derived again from start and log
// after every truncation and install.
#include <algorithm>
#include <utility>

#include "engine/raft/raft.h"

namespace quorate {
namespace {

// Only a leader sends snapshots. If every voter of `next` waits for one, none of them could ever get it.
bool AllVotersNeedASnapshot(const Raft& leader, const Configuration& next) {
  return std::all_of(next.incoming.begin(), next.incoming.end(), [&](NodeId voter) {
    if (voter == leader.self()) return leader.needs_state();
    const Progress* peer = leader.progress(voter);
    return peer != nullptr && peer->needs_state;
  });
}

}  // namespace

const Configuration& Raft::configuration() const {
  return configurations_.empty() ? log_.start().configuration
                                 : configurations_.back().configuration;
}

Index Raft::configuration_index() const {
  return configurations_.empty() ? log_.start().configuration_index : configurations_.back().index;
}

PlacedConfiguration Raft::ConfigurationAt(Index index) const {
  for (auto placed = configurations_.rbegin(); placed != configurations_.rend(); ++placed) {
    if (placed->index <= index) return *placed;
  }
  return {log_.start().configuration_index, log_.start().configuration};
}

// Whether the last configuration takes this node's vote away and is not known to be committed. Then the node may
// still have to lead, for it may hold a longer log than all who vote from now on: of (1 2) node 2 appends (1),
// sends it to nobody and restarts. Node 1 needs its vote, and cannot have it. (Dissertation 4.2.2, figure 4.6.)
bool Raft::VotedUntilNow() const {
  return configuration_index() > commit_ && !configuration().IsVoter(self_) &&
         ConfigurationAt(Before(configuration_index())).configuration.IsVoter(self_);
}

// A refusal of a vote because the candidate's log is the shorter one. If this node only listens, it is the mirror of the
// above: no configuration here gives it a vote, but somebody has asked for it, so there is a later one that does. Of
// (1 2 3) and the learner 4, node 1 appends (1 2 3 4) and sends it to nobody; 2, elected by 3, sends its barrier to 4
// alone and dies. Now 1 needs 4, whose log is longer; 3 needs 1, whose log is longer; and nobody but 4 can lead. It
// campaigns by the configuration that it has, does not count itself, and makes way once its barrier is committed.
void Raft::NoteShorterLog() {
  if (Contains(configuration().learners, self_)) is_counted_on_ = true;
}

bool Raft::InContactWithQuorum(const StepContext& context, const Configuration& of) const {
  const auto is_in_contact = [&](NodeId voter) {
    if (voter == self_) return true;
    const Progress* peer = progress(voter);
    return peer != nullptr && IsInContact(context, *peer);
  };
  return IsQuorum(of, is_in_contact, leadership()->untrusted.all);
}

// Whether a majority of `voters` is known to acknowledge entries. A new leader assumes contact with every peer, so only a
// peer that has acknowledged an entry to it counts. If the present voters lack a majority of working disks too, contact
// is enough, because the change may be the remedy.
bool Raft::CanRelyOn(const StepContext& context, const NodeSet& voters) const {
  const auto replies = [&](NodeId voter) {
    const Progress* peer = progress(voter);
    return voter == self_ ||
           (peer != nullptr && peer->match != Index() && IsInContact(context, *peer) &&
            context.peers.SessionOf(voter) != LinkSession());
  };
  const auto works = [&](NodeId voter) {
    if (voter == self_) return context.space == Space::kEnough;
    const Progress* peer = progress(voter);
    return replies(voter) && !peer->lacks_space && peer->state != ProgressState::kSnapshot &&
           context.peers.DiskOf(voter) != DiskCondition::kStalled;
  };
  const Configuration next = ConfigurationOf(voters);
  const NodeSet& untrusted = leadership()->untrusted.all;
  return IsQuorum(next, works, untrusted) ||
         (IsQuorum(next, replies, untrusted) && !IsQuorum(configuration(), works));
}

// Of the system group at a node that was asked in and has no catalogue yet: not even the beginning is there, so that no entry
// follows on it. It takes a state.
bool Raft::IsUnborn() const {
  return group_ == kSystemGroup && log_.start().configuration == Configuration{};
}

// The leader's peers are the members of the active configuration, itself left out.
void Raft::SyncPeers(StepContext& context) {
  Leader& leader = std::get<Leader>(role_);
  std::vector<Progress> peers;
  for (const NodeId member : configuration().Members()) {
    if (member == self_) continue;
    if (Progress* known = FindPeer(member); known != nullptr) {
      peers.push_back(std::move(*known));
      continue;
    }
    Progress fresh;
    fresh.node = member;
    fresh.state =
        ProgressState::kProbe;  // it may hold nothing, and there may be nothing new to send it
    fresh.next = Next(log_.last().index);
    fresh.last_contact = context.now.mono;
    fresh.log_start = log_.start().entry.index;
    fresh.resend_after = context.options.resend;
    peers.push_back(std::move(fresh));
  }
  leader.peers = std::move(peers);
  CheckReadRound(context, leader);  // who was asked may be gone, and who is left may be enough
}

absl::Status Raft::WhyNotNow(const ChangeConfiguration& change, Replicas replicas,
                             DropReason& reason) const {
  const auto refuse = [&](DropReason why, const char* text) {
    reason = why;
    return absl::FailedPreconditionError(text);
  };
  const Leader* leader = leadership();
  if (leader == nullptr) return refuse(DropReason::kNotInThisRole, "not the leader");
  // What only one replica holds would leave with it.
  if (mode_.mode == Mode::kEventual && replicas == Replicas::kMayDiffer)
    return refuse(DropReason::kWrongMode, "the replicas of an eventual namespace may differ");
  if (replicas == Replicas::kMayDiffer && !change.changes.empty() &&
      (late().is_open() || applied_.index < leader->late_entry))
    return refuse(DropReason::kWrongMode, "a member may hold late writes");
  if (applied_.index < maybe_switch_ || mode_.phase != Phase::kSteady)
    return refuse(DropReason::kChangePending, "the namespace may be about to switch its mode");
  if (leader->transfer || needs_state_)
    return refuse(DropReason::kHandingOver, "leadership is being handed over");
  if (commit_ < leader->barrier)
    return refuse(DropReason::kChangePending, "the barrier is not committed yet");
  if (configuration_index() > commit_) {
    return refuse(DropReason::kChangePending, "another configuration change is pending");
  }
  if (change.expected_epoch != configuration().epoch) {
    reason = DropReason::kOtherEpoch;
    return absl::AbortedError("the configuration has changed: its epoch is another one");
  }
  for (const MemberChange& one : change.changes) {
    if (one.kind != ChangeKind::kAddVoter || configuration().IsVoter(one.node)) continue;
    const Progress* peer = progress(one.node);
    const bool may_lag = replicas == Replicas::kAreReady;  // it was looked at a while ago
    if (peer == nullptr || (!may_lag && peer->match < commit_)) {
      return refuse(DropReason::kLogBehind, "a node votes only once it has caught up as a learner");
    }
  }
  return absl::OkStatus();
}

// A fence asks all members, and has to know who they are. So neither of the two changes is begun while the
// other one is under way.
bool Raft::MaySwitchMode() const {
  const Leader* leader = leadership();
  return leader != nullptr && commit_ >= leader->barrier && configuration_index() <= commit_ &&
         !configuration().joint() && applied_.index >= maybe_switch_;
}

absl::Status Raft::ProposeConfiguration(StepContext& context, const ChangeConfiguration& change,
                                        Replicas replicas) {
  WakeUp(context);  // a quiesced leader's times of contact are old
  DropReason reason = DropReason::kCount_;
  if (absl::Status refused = WhyNotNow(change, replicas, reason); !refused.ok()) {
    context.out.RefuseProposal(reason);
    return refused;
  }
  absl::StatusOr<Configuration> next =
      change.changes.empty() ? Leave(configuration())
                             : Enter(configuration(), change.changes, change.transition);
  if (!next.ok()) {
    context.out.RefuseProposal(DropReason::kMalformed);
    return next.status();
  }
  next->ordered_at = std::max(next->ordered_at, change.ordered_at);
  if (AllVotersNeedASnapshot(*this, *next)) {
    context.out.RefuseProposal(DropReason::kLogBehind);
    return absl::FailedPreconditionError("every remaining voter is waiting for a snapshot");
  }
  // It is in force once it is appended, and nothing could take it back (etcd's strict reconfiguration check).
  if (!InContactWithQuorum(context, *next) ||
      (next->incoming != configuration().incoming && !CanRelyOn(context, next->incoming))) {
    context.out.RefuseProposal(DropReason::kOutOfContact);
    return absl::FailedPreconditionError("too few of those who are to vote are in contact");
  }
  std::string bytes;
  Encode(*next, bytes);
  AppendOwn(context, Entry{.term = hard_.term,
                           .kind = EntryKind::kConfiguration,
                           .payload = Payload(std::move(bytes))});
  configurations_.push_back({log_.last().index, *std::move(next)});
  SyncPeers(context);
  MaybeCommit(context);
  return absl::OkStatus();
}

// Called whenever a leader's commit index has risen. Any leader drives a joint state to its end
// (etcd #12136), once its barrier has committed.
void Raft::DriveConfiguration(StepContext& context) {
  const Leader& leader = std::get<Leader>(role_);
  if (commit_ < leader.barrier || configuration_index() > commit_) return;
  if (configuration().joint()) {
    if (!configuration().auto_leave || leader.transfer) return;
    absl::StatusOr<Configuration> next = Leave(configuration());
    INVARIANT(next.ok());
    if (AllVotersNeedASnapshot(*this, *next)) return;  // a snapshot or the timer tries again
    std::string bytes;
    Encode(*next, bytes);
    AppendOwn(context, Entry{.term = hard_.term,
                             .kind = EntryKind::kConfiguration,
                             .payload = Payload(std::move(bytes))});
    configurations_.push_back({log_.last().index, *std::move(next)});
    SyncPeers(context);
    return;
  }
  // The committed configuration leaves this node out: it has done its duty.
  if (!configuration().IsVoter(self_)) BecomeFollower(context, hard_.term, NodeId());
}

}  // namespace quorate
