#include "engine/eventual/branch_tracker.h"

#include <algorithm>

#include "engine/eventual/unproven_tip.h"

namespace quorate {

void BranchTracker::OnFork(EraContext& context, const LogSet& logs, ReportSchedule& schedule,
                           NodeId peer, OriginId origin) {
  if (origin == logs.own()) {
    OnOwnEntriesLost(context, origin);
  } else {
    context.out.forked.push_back(origin);
  }
  if (!forks_.Add(peer, origin, context.now)) return;
  schedule.IncludeTips(peer);
  schedule.Request(peer);
}

void BranchTracker::CompareTip(EraContext& context, const LogSet& logs, ReportSchedule& schedule,
                               NodeId peer, const OriginTip& tip) {
  const Forks::Relation relation = Forks::Compare(logs.at(tip.origin), tip.last);
  if (relation == Forks::Relation::kForked) OnFork(context, logs, schedule, peer, tip.origin);
  if (relation == Forks::Relation::kSame) forks_.Remove(peer, tip.origin);
  forks_.SetTip(peer, tip);
}

void BranchTracker::OnOwnEntriesLost(EraContext& context, OriginId own) {
  context.out.forked.push_back(own);
  has_lost_own_entries_ = true;
  restored_origin_ = own;
}

void BranchTracker::OnRepublished(const LogSet& logs) {
  republished_ = {logs.own(), logs.own_log().last().seq};
}

void BranchTracker::OnAdopted(const LogSet& logs, OriginId origin) {
  adopted_.insert(origin);
  forks_.RemoveOrigin(origin);
  ++adoptions_;
  if (origin == restored_origin_) OnRepublished(logs);
}

bool BranchTracker::AllowsWrites(const EraContext& context, const LogSet& logs) const {
  // Republished entries are not prepared, so a write finds them only in the state.
  if (republished_.origin == logs.own() && logs.own_log().merged() < republished_.seq) return false;
  return !holds_writes_ && !has_lost_own_entries_ &&
         (context.own == logs.own() || context.own == OriginId());
}

bool BranchTracker::HoldsOwnBranch(const LogSet& logs, const PeerReport& peer,
                                   const VersionVector& seen) const {
  if (!peer.has_reported || EndsAtUnprovenTip(peer.tips, peer.have, logs.own(), logs.own_log()))
    return false;
  if (restored_origin_ == OriginId() || seen.Of(restored_origin_) == OriginSeq()) return true;
  return IsAdopted(restored_origin_)
             ? peer.have.Holds(republished_)
             : peer.EndsAt(restored_origin_, logs.at(restored_origin_).last());
}

// The tip of a busy origin is often ahead of this node's log, where it cannot be compared. So only an adopted branch, which no
// longer grows, needs proof. After a skip, it is enough that a tip past the skipped entries shows no fork.
bool BranchTracker::AcceptsStateOf(const LogSet& logs, const PeerReports& reports, NodeId node,
                                   const SnapshotCheck& check) const {
  const PeerReport* const peer = reports.Find(node);
  return std::ranges::all_of(logs.all(), [&](const auto& one) {
    const auto& [origin, log] = one;
    const bool needs_proof = log.lacks() && IsAdopted(origin);
    if (peer == nullptr || (!check.expects_tips && !needs_proof)) return !needs_proof;
    if (!peer->tips.contains(origin)) return !log.lacks() && !forks_.Has(node, origin);
    const OriginTip& tip = peer->tips.at(origin);
    // A peer that has adopted a branch reports it only once its state is of that branch.
    if (tip.is_adopted && peer->last.have.Of(origin) < tip.last.seq) return false;
    const Forks::Relation relation = Forks::Compare(log, tip.last);
    if (needs_proof) return relation == Forks::Relation::kSame;
    // A restart forgets forks. A former origin of this node no longer grows, so the peer either catches up or finds the fork.
    if (relation == Forks::Relation::kUnknown && origin != logs.own() && check.is_own(origin) &&
        tip.last.seq < log.last().seq)
      return false;
    // A state of another branch would hide entries of this node's log until the node yields.
    if (relation == Forks::Relation::kForked || forks_.Has(node, origin)) {
      // A learner serves no client, and cannot republish its newer branch before it has a state and a vote.
      return !check.is_voter && !IsAdopted(origin) && !check.is_own(origin) &&
             tip.last.stamp < log.last().stamp;
    }
    return !log.lacks() || tip.last.seq >= log.dropped().seq;
  });
}

bool HasTipsUpTo(const LogSet& logs, const PeerReports& reports, NodeId node,
                 const VersionVector& state) {
  const PeerReport* const peer = reports.Find(node);
  if (peer == nullptr) return true;
  return std::ranges::all_of(state.origins(), [&](const OriginAt& at) {
    const auto tip = peer->tips.find(at.origin);
    const OriginSeq shown = tip == peer->tips.end() ? OriginSeq() : tip->second.last.seq;
    if (shown < std::min(at.seq, logs.have().Of(at.origin))) return false;
    // The peer's log may end where this node's is not cached. It then fetches the next entry, or finds the fork.
    const auto log = logs.all().find(at.origin);
    return log == logs.all().end() || shown <= log->second.dropped().seq ||
           shown > log->second.last().seq || shown < peer->have.Of(at.origin) ||
           log->second.PlaceAt(shown).has_value();
  });
}

}  // namespace quorate
