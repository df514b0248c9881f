#include "engine/eventual/peer_reports.h"

#include <algorithm>
#include <utility>

namespace quorate {

bool PeerReport::EndsAt(OriginId origin, const OriginPlace& place) const {
  const auto tip = tips.find(origin);
  return place.seq == OriginSeq() || (tip != tips.end() && tip->second.last == place);
}

std::ptrdiff_t PeerReport::CountAdopted() const {
  return std::ranges::count_if(tips, [](const auto& one) { return one.second.is_adopted; });
}

void PeerReports::OnLinkUp(NodeId node) {
  PeerReport& peer = RecordOfPeer(peers_, node);
  peer.is_up = true;
  peer.has_reported = false;
  peer.adoptions = 0;
  peer.tips.clear();
}

void PeerReports::OnLinkDown(NodeId node) { RecordOfPeer(peers_, node).is_up = false; }

PeerReports::Screening PeerReports::Screen(const EraContext& context, const LogSet& logs,
                                           OriginSeq own_at_boot, NodeId from,
                                           const EraHave& report) {
  PeerReport& peer = RecordOfPeer(peers_, from);
  if (report.adoptions < peer.adoptions) return Screening::kIgnored;
  // The first report on a link has tips. If it was lost, the entries that a later one counts may be of another branch.
  if (context.sends_tips && !peer.has_reported && report.tips.empty()) {
    const OriginSeq claimed = report.have.Of(logs.own());
    if (claimed > std::max(peer.have.Of(logs.own()), own_at_boot) &&
        claimed <= logs.have().Of(logs.own()))
      return Screening::kIgnored;
  }
  const bool has_adopted = std::exchange(peer.adoptions, report.adoptions) < report.adoptions;
  const bool may_hold_less = !std::exchange(peer.has_reported, true) || has_adopted;
  if (!may_hold_less || !context.sends_tips || report.have.Covers(peer.have))
    return Screening::kAccepted;
  Forget(from);
  return Screening::kHoldsLess;
}

void PeerReports::RecordTip(NodeId from, const OriginTip& tip, OriginId own) {
  // A report that was overtaken must not vouch for the entries of a later one.
  OriginTip& known = RecordOfPeer(peers_, from).tips[tip.origin];
  if (tip.origin != own || tip.is_adopted || tip.last.seq >= known.last.seq) known = tip;
}

void PeerReports::Record(NodeId from, const EraHave& report) {
  PeerReport& peer = RecordOfPeer(peers_, from);
  peer.have.Join(report.have);
  peer.applied = std::max(peer.applied, report.applied);
  peer.members_epoch = std::max(peer.members_epoch, report.members);
  peer.last = report;
  if (report.still) peer.last_settled = report;
  if (report.fence > peer.fence) {  // reports from an earlier attempt to switch mean nothing
    peer.fence = report.fence;
    peer.held_at_fence = {};
    peer.drained_at.reset();
  }
  // A peer that has learned of an aborted switch reports no fence, and accepts entries again.
  if (report.fence == Index() || report.fence != peer.fence) return;
  peer.held_at_fence.Join(report.have);
  if (report.still && (!peer.drained_at || report.have.Covers(*peer.drained_at))) {
    peer.drained_at = report.have;
    peer.drained_rows = report.rows;
    peer.drained_rows_of = report.rows_of;
  }
}

// It need not hold the entries before them: its log may have skipped some.
void PeerReports::RecordEntries(NodeId from, const EraEntries& entries) {
  VersionVector& have = RecordOfPeer(peers_, from).have;
  if (have.Of(entries.origin) < entries.before.seq) return;
  have.Raise(entries.origin, OriginSeq(entries.before.seq.value() + entries.entries.size()));
}

void PeerReports::RecordAhead(NodeId from, Stamp stamp) {
  RecordOfPeer(peers_, from).ahead = stamp;
}

void PeerReports::Forget(NodeId node) {
  SOMETIMES(true, "era.peer_holds_less");
  PeerReport& peer = RecordOfPeer(peers_, node);
  peer.have = peer.held_at_fence = {};
  peer.drained_at.reset();
  peer.last_settled = {};
  peer.fence = peer.applied = Index();
  peer.members_epoch = 0;
}

void PeerReports::ForgetTips(OriginId origin) {
  for (PeerReport& peer : peers_) peer.tips.erase(origin);
}

bool PeerReports::HasTip(NodeId node, OriginId origin) const {
  const PeerReport* const peer = Find(node);
  return peer != nullptr && peer->tips.contains(origin);
}

std::vector<OriginPlace> PeerReports::TipsOf(OriginId origin) const {
  std::vector<OriginPlace> places;
  for (const PeerReport& peer : peers_) {
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end()) places.push_back(tip->second.last);
  }
  return places;
}

std::ptrdiff_t PeerReports::CountAdoptedBy(NodeId node) const {
  const PeerReport* const peer = Find(node);
  return peer == nullptr ? 0 : peer->CountAdopted();
}

std::optional<OriginPlace> PeerReports::BranchAdoptedByPeer(OriginId origin) const {
  for (const PeerReport& peer : peers_) {
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end() && tip->second.is_adopted) return tip->second.last;
  }
  return std::nullopt;
}

void PeerReports::CheckInvariants(const LogSet& logs) const {
  const OriginSeq own_end = logs.own_log().last().seq;
  for (const PeerReport& peer : peers_) {
    INVARIANT(peer.have.Of(logs.own()) <= own_end);
    INVARIANT(peer.fence != Index() || (peer.held_at_fence.empty() && !peer.drained_at));
  }
}

}  // namespace quorate
