#include "engine/eventual/own_writes.h"

#include <algorithm>
#include <functional>

#include "absl/container/inlined_vector.h"
#include "engine/eventual/log_sealer.h"

namespace quorate {
namespace {

// Whether a write that is prepared now finds all of `seen`.
bool WriteFinds(const LogSet& logs, const VersionVector& seen) {
  if (seen.seal() > logs.have().seal()) return false;
  return std::all_of(seen.origins().begin(), seen.origins().end(), [&](const OriginAt& at) {
    // It finds this node's earlier writes even before they are merged.
    if (at.origin == logs.own()) return logs.have().Holds(at);
    const auto log = logs.all().find(at.origin);
    return (log != logs.all().end() && at.seq <= log->second.merged()) ||
           at.seq <= logs.have().SealedEndOf(at.origin).seq;
  });
}

// All that this node may have reported, which a refresh must see. It stays empty while a log has skipped entries: reports
// pass the floor on as a promise, and a crash may undo the skip.
void SetRefreshFloor(const LogSet& logs, std::optional<VersionVector>& floor) {
  if (floor != VersionVector() || logs.HasGap()) return;
  floor = VersionVector(logs.have().sealed());
  for (const auto& [origin, log] : logs.all()) floor->Raise(origin, log.durable());
  INVARIANT(logs.durable().Covers(*floor));
}

// Before a write with more than one copy is acknowledged. A peer may have been restored since it reported over an earlier link.
void AssertCopiesExist(const EraContext& context, const EraCore& core, OriginSeq seq,
                       Copies copies) {
  NodeSet holders;
  if (seq <= core.logs.own_log().durable()) Insert(holders, core.self);
  for (const PeerReport& peer : core.reports.peers()) {
    if (!peer.has_reported || !peer.have.Holds({core.logs.own(), seq})) continue;
    if (!context.has_stale_voters) Insert(holders, peer.node);
  }
  const auto voters = static_cast<std::size_t>(
      std::ranges::count_if(holders, [&](NodeId node) { return Contains(context.voters, node); }));
  if (copies == kAllCopies) {
    INVARIANT(holders.size() == core.reports.peers().size() + 1);
  } else {
    INVARIANT(voters >=
              (copies == kQuorumOfCopies ? context.voters.size() / 2 + 1 : copies.value()));
  }
}

// How much of the own log is durable on the replicas.
class OwnLogCopies {
 public:
  OwnLogCopies(const EraContext& context, const EraCore& core) {
    const OriginLog& log = core.logs.own_log();
    members_.push_back(log.durable());
    if (Contains(context.voters, core.self)) quorum_ = voters_ = members_;
    for (const PeerReport& peer : core.reports.peers()) {
      // A peer with a later configuration may be of no majority that counts any more, and may know of more members.
      const bool counts = peer.has_reported && peer.members_epoch <= context.members_epoch &&
                          !context.has_stale_voters && !core.forks.Has(peer.node, core.logs.own());
      members_.push_back(counts ? peer.have.Of(core.logs.own()) : OriginSeq());
      // A learner may be gone soon.
      if (!Contains(context.voters, peer.node)) continue;
      voters_.push_back(members_.back());
      // A peer that does not know its writer yet cannot mark its report.
      const bool is_unmarked = peer.last.writer == WriterId();
      quorum_.push_back(peer.last.is_provisional || is_unmarked ? OriginSeq() : members_.back());
    }
    std::sort(members_.begin(), members_.end(), std::greater<>());
    std::sort(voters_.begin(), voters_.end(), std::greater<>());
    std::sort(quorum_.begin(), quorum_.end(), std::greater<>());
  }

  OriginSeq HeldAnywhere() const { return members_.front(); }
  // The last entry that has this many copies.
  OriginSeq HeldBy(Copies copies) const {
    if (copies == kAllCopies) return members_.back();
    if (copies == kQuorumOfCopies)
      return quorum_.empty() ? OriginSeq() : quorum_[quorum_.size() / 2];
    const std::size_t others = copies.value() - 1U;
    return others < voters_.size() ? voters_[others] : OriginSeq();
  }

 private:
  absl::InlinedVector<OriginSeq, 8> members_;  // all descend
  absl::InlinedVector<OriginSeq, 8> voters_;
  absl::InlinedVector<OriginSeq, 8> quorum_;  // of the voters, without provisional reports
};

}  // namespace

EraRefusal OwnWrites::CheckAdmission(const EraContext& context, EraCore& core,
                                     const EraWrite& write, std::size_t pending) {
  if (!core.state.MayServe()) return EraRefusal::kNotReady;
  if (core.fence.is_fenced()) return EraRefusal::kSwitching;
  if (!Contains(context.voters, core.self)) return EraRefusal::kNoVoter;
  if (pending >= context.options.max_pending ||
      core.logs.own_log().unmerged_bytes() >= context.options.max_unmerged_bytes)
    return EraRefusal::kBusy;
  if (HasTooManyOwnLogs(context.options, core.logs)) return EraRefusal::kBusy;
  if (core.fence.phase() == SwitchFence::Phase::kPredrain &&
      core.fence.ThrottlesWrites(context, core.logs, core.reports))
    return EraRefusal::kBusy;
  const bool is_number = write.copies != kQuorumOfCopies && write.copies != kAllCopies;
  if (is_number && write.copies.value() > context.voters.size()) return EraRefusal::kTooFew;
  return EraRefusal::kNone;
}

void OwnWrites::Enqueue(EraContext& context, EraCore& core, EraWrite write) {
  REQUIRE(core.state.MayServe() && !core.fence.is_fenced());
  REQUIRE(write.copies >= kQuorumOfCopies || write.copies.value() <= context.voters.size());
  queued_.push_back(std::move(write));
  StartQueued(context, core);
  SOMETIMES(!queued_.empty() && stamp_at_ == kNever, "era.write_waited_for_token");
  SOMETIMES(stamp_at_ != kNever, "era.write_waited_for_date");
}

void OwnWrites::StartQueued(EraContext& context, EraCore& core) {
  if (queued_.empty()) return;
  stamp_at_ = kNever;
  if (!Contains(context.voters, core.self)) return RefuseQueued(context, EraRefusal::kNoVoter);
  if (core.fence.is_fenced()) return RefuseQueued(context, EraRefusal::kSwitching);
  if (context.may_have_forgotten) return RefuseQueued(context, EraRefusal::kNotReady);
  for (EraWrite& write : queued_) SetRefreshFloor(core.logs, write.refresh_floor);
  const Duration unverified = context.verified ? Duration() : verified_by_ - context.now;
  std::erase_if(queued_, [&](const EraWrite& write) {
    const bool is_ready =
        HasOwnLog(context, core) && WriteFinds(core.logs, write.seen) &&
        (!write.refresh_floor || MayRefresh(context, core.logs, *write.refresh_floor));
    const Duration ahead{core.clock.IssuesFrom(context.options.clock).ns - context.date.ns};
    const Duration wait = std::max(ahead, unverified);
    if (is_ready && wait <= Duration()) {
      INVARIANT(core.logs.have().Covers(write.seen));
      Prepare(context, core.clock, write);
      return true;
    }
    // Instead of a long or useless wait, another node may serve the client at once.
    const bool is_too_long =
        is_ready && (wait > context.options.clock.bound || context.now + wait >= write.deadline);
    if (is_too_long || write.deadline <= context.now) {
      Refuse(context, write.request, is_ready ? EraRefusal::kClock : EraRefusal::kBehind);
      return true;
    }
    if (is_ready) stamp_at_ = std::min(stamp_at_, context.now + wait);
    return false;
  });
}

// A snapshot that is being installed may be older than the state that it replaces. The size of a refresh is known only once it
// is prepared, so few are prepared at a time.
bool OwnWrites::MayRefresh(const EraContext& context, const LogSet& logs,
                           const VersionVector& floor) const {
  const std::ptrdiff_t refreshes =
      std::count_if(started_.end() - static_cast<std::ptrdiff_t>(preparing_), started_.end(),
                    [](const Write& write) { return write.refresh_floor.has_value(); });
  return context.may_skip &&
         refreshes < static_cast<std::ptrdiff_t>(context.options.max_preparing_refreshes) &&
         logs.own_log().unmerged_bytes() < context.options.max_unmerged_bytes &&
         (floor != VersionVector() || !logs.HasGap()) && logs.merged().Covers(floor);
}

void OwnWrites::Prepare(EraContext& context, HybridClock& clock, const EraWrite& write) {
  const std::optional<Stamp> stamp =
      clock.Issue(context.date, context.options.clock, context.date_lag);
  INVARIANT(stamp.has_value());
  INVARIANT(context.verified || context.now >= verified_by_);
  INVARIANT(!write.refresh_floor || context.may_skip);
  INVARIANT(started_.empty() || started_.back().stamp < *stamp);
  started_.push_back({.request = write.request,
                      .copies = write.copies,
                      .deadline = write.deadline,
                      .stamp = *stamp,
                      .is_time_verified = context.verified,
                      .seen = write.seen,
                      .refresh_floor = write.refresh_floor});
  ++preparing_;
  deadlines_.emplace(write.deadline, *stamp);
  context.out.prepares.push_back({*stamp, write.command});
}

// The state machine works in order.
std::deque<OwnWrites::Write>::iterator OwnWrites::EndPreparation(Stamp stamp) {
  REQUIRE(preparing_ > 0);
  const auto write = started_.end() - static_cast<std::ptrdiff_t>(preparing_);
  REQUIRE(write->stamp == stamp);
  INVARIANT(write->stage == Stage::kPreparing || write->stage == Stage::kTimedOut);
  --preparing_;
  return write;
}

void OwnWrites::OnPrepared(Stamp stamp, OriginSeq seq, Payload reply) {
  Write& write = *EndPreparation(stamp);
  write.stage = write.stage == Stage::kPreparing ? Stage::kLogged : Stage::kAnswered;
  write.seq = seq;
  write.reply = std::move(reply);
}

void OwnWrites::OnRefused(EraContext& context, Stamp stamp, EraRefusal refusal) {
  const auto write = EndPreparation(stamp);
  if (!write->has_reply()) {
    deadlines_.erase({write->deadline, stamp});
    Refuse(context, write->request, refusal);
  }
  started_.erase(write);
}

void OwnWrites::Acknowledge(EraContext& context, const EraCore& core) {
  if (!deadlines_.empty()) {
    const OwnLogCopies copies(context, core);
    for (Write& write : started_) {
      if (write.seq == OriginSeq() || write.seq > copies.HeldAnywhere()) break;
      if (write.stage != Stage::kLogged || write.seq > copies.HeldBy(write.copies)) continue;
      if (write.copies != kOneCopy) AssertCopiesExist(context, core, write.seq, write.copies);
      Reply(context, core, write, EraRefusal::kNone);
    }
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= context.now) {
    const Stamp stamp = deadlines_.begin()->second;
    const auto write = std::lower_bound(started_.begin(), started_.end(), stamp,
                                        [](const Write& one, Stamp of) { return one.stamp < of; });
    INVARIANT(write != started_.end() && write->stamp == stamp);
    Reply(context, core, *write, EraRefusal::kTimeout);
  }
  if (deadlines_.size() == started_.size()) return;
  const OriginSeq durable = core.logs.own_log().durable();
  std::erase_if(started_, [durable](const Write& write) {
    return write.stage == Stage::kAnswered && (!write.refresh_floor || write.seq <= durable);
  });
}

void OwnWrites::Reply(EraContext& context, const EraCore& core, Write& write, EraRefusal refusal) {
  const bool is_done = refusal == EraRefusal::kNone;
  REQUIRE(write.stage == Stage::kLogged || (write.stage == Stage::kPreparing && !is_done));
  write.stage = write.stage == Stage::kLogged ? Stage::kAnswered : Stage::kTimedOut;
  deadlines_.erase({write.deadline, write.stamp});
  EraOut::Answer answer{.request = write.request,
                        .after = is_done ? core.logs.own_log().WriteOf(write.seq) : PersistSeq(),
                        .refusal = refusal,
                        .unknown = !is_done,
                        .version = VersionOf(core.era, core.logs.own(), write.stamp),
                        .token = std::move(write.seen),
                        .verified = write.is_time_verified,
                        .reply = is_done ? std::move(write.reply) : Payload()};
  answer.token.Raise(core.logs.own(), write.seq);
  context.out.answers.push_back(std::move(answer));
}

void OwnWrites::OnStateOpened(const EraContext& context) {
  if (!context.verified) verified_by_ = context.now + context.options.clock.bound;
}

void OwnWrites::OnStateDiscarded(EraContext& context) {
  RefuseQueued(context, EraRefusal::kNotReady);
  for (; preparing_ > 0; --preparing_, started_.pop_back()) {
    const Write& write = started_.back();
    if (write.has_reply()) continue;
    deadlines_.erase({write.deadline, write.stamp});
    Refuse(context, write.request, EraRefusal::kNotReady);
  }
}

void OwnWrites::RefuseQueued(EraContext& context, EraRefusal refusal) {
  for (const EraWrite& write : queued_) Refuse(context, write.request, refusal);
  queued_.clear();
  stamp_at_ = kNever;
}

void OwnWrites::Abandon(EraContext& context, const EraCore& core, EraRefusal refusal) {
  RefuseQueued(context, refusal);
  for (Write& write : started_) {
    if (write.has_reply()) continue;
    if (write.stage == Stage::kPreparing) {  // it will never be appended
      Refuse(context, write.request, refusal);
    } else if (refusal == EraRefusal::kSwitched) {
      // All participants hold the cut. A snapshot that ends the era does not tell who they were.
      const bool is_cut_enough = core.fence.absent().empty() || write.copies == kQuorumOfCopies;
      const bool has_copies =
          write.copies == kOneCopy || (core.fence.is_complete() && is_cut_enough);
      Reply(context, core, write, has_copies ? EraRefusal::kNone : EraRefusal::kTimeout);
    } else {
      Reply(context, core, write, refusal);
    }
  }
  started_.clear();
  preparing_ = 0;
  deadlines_.clear();
}

bool OwnWrites::AwaitsPeers() const {
  return std::any_of(started_.begin(), started_.end(), [](const Write& write) {
    return !write.has_reply() && write.copies > kOneCopy;
  });
}

std::optional<VersionVector> OwnWrites::RefreshFloor(const LogSet& logs) const {
  std::optional<VersionVector> least;
  const auto add = [&least](const std::optional<VersionVector>& floor) {
    if (floor && least) least->Meet(*floor);
    if (floor && !least) least = floor;
  };
  for (const EraWrite& write : queued_) {
    if (write.refresh_floor != VersionVector()) add(write.refresh_floor);  // or it is set later
  }
  const OriginSeq durable = logs.own_log().durable();
  for (auto write = started_.rbegin(); write != started_.rend(); ++write) {
    if (write->seq != OriginSeq() && write->seq <= durable) break;
    add(write->refresh_floor);
  }
  return least;
}

MonoTime OwnWrites::NextWakeup() const {
  MonoTime at = stamp_at_;
  if (!deadlines_.empty()) at = std::min(at, deadlines_.begin()->first);
  for (const EraWrite& write : queued_) at = std::min(at, write.deadline);
  return at;
}

void OwnWrites::CheckInvariants(const EraCore& core) const {
  INVARIANT(queued_.empty() || core.state.MayServe());
  INVARIANT(!queued_.empty() || stamp_at_ == kNever);  // or the node would wake up without end
  INVARIANT(preparing_ == 0 || core.state.is_ready());
  if (started_.empty()) {
    INVARIANT(preparing_ == 0 && deadlines_.empty());
    return;
  }
  INVARIANT(preparing_ <= started_.size());
  INVARIANT(deadlines_.size() <= started_.size());
  INVARIANT((started_.back().seq == OriginSeq()) == (preparing_ > 0));
  INVARIANT(started_.back().stamp <= core.clock.last());
}

}  // namespace quorate
