#include "engine/eventual/peer_reports.h"

#include <algorithm>
#include <utility>

namespace quorate {

void PeerReports::OnLinkUp(NodeId node) {
  PeerReport& peer = RecordOfPeer(peers_, node);
  peer.is_up = true;
  peer.has_reported = false;
  peer.tips.clear();
}

void PeerReports::OnLinkDown(NodeId node) { RecordOfPeer(peers_, node).is_up = false; }

bool PeerReports::ForgetIfHoldsLess(NodeId from, const EraHave& report) {
  PeerReport& peer = RecordOfPeer(peers_, from);
  if (std::exchange(peer.has_reported, true) || report.have.Covers(peer.have)) return false;
  SOMETIMES(true, "era.peer_holds_less");
  peer.have = {};
  peer.drained_at.reset();
  peer.last_settled = {};
  peer.fence = peer.applied = Index();
  peer.members_epoch = 0;
  return true;
}

void PeerReports::RecordTip(NodeId from, const OriginTip& tip) {
  RecordOfPeer(peers_, from).tips[tip.origin] = tip;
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
    peer.drained_at.reset();
  }
  // A peer that has learned of an aborted switch reports no fence, and accepts entries again.
  if (report.fence == Index() || report.fence != peer.fence) return;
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

void PeerReports::RecordUnsealed(NodeId from, WriterList writers) {
  RecordOfPeer(peers_, from).unsealed = std::move(writers);
}

void PeerReports::OnSealed(const VersionVector& known) {
  for (PeerReport& peer : peers_) {
    peer.unsealed.clear();
    peer.have.Resolve(known);
    peer.last.have.Resolve(known);
    std::erase_if(peer.tips, [&](const auto& one) {
      return one.second.last.seq <= known.SealedEndOf(one.first).seq;
    });
  }
}

bool PeerReports::AreAllUp() const {
  return std::ranges::all_of(
      peers_, [](const PeerReport& peer) { return peer.is_up && peer.has_reported; });
}

Digest PeerReports::DigestOfWriters(WriterId own) const {
  const auto hash = [](WriterId writer) {
    return Chain(Digest{writer.origin.value()}, writer.boot.value()).value;
  };
  Digest sum{hash(own)};
  for (const PeerReport& peer : peers_) sum.value += hash(peer.last.writer);
  return sum;
}

std::vector<OriginPlace> PeerReports::TipsOf(WriterId origin) const {
  std::vector<OriginPlace> places;
  for (const PeerReport& peer : peers_) {
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end()) places.push_back(tip->second.last);
  }
  return places;
}

void PeerReports::CheckInvariants() const {
  for (const PeerReport& peer : peers_) INVARIANT(peer.fence != Index() || !peer.drained_at);
}

}  // namespace quorate
