#include "engine/eventual/report_schedule.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace quorate {
namespace {

constexpr MonoTime kTipsInEveryReport{};  // as `Peer::tips_at`

// 0: it is no voter's latest origin.
NodeId VoterWithOrigin(const EraContext& context, OriginId origin) {
  for (std::size_t i = 0; i < std::min(context.voters.size(), context.writers.size()); ++i) {
    if (context.writers[i] == origin) return context.voters[i];
  }
  return {};
}

}  // namespace

void ReportSchedule::OnLinkUp(const EraContext& context, NodeId node) {
  Peer& peer = RecordOfPeer(peers_, node);
  peer.due = std::max(peer.due, Due::kNow);
  peer.tips_at = kTipsInEveryReport;
  peer.round = 0;  // after a restart, the peer numbers its rounds from 1 again
  peer.interval = context.options.notice;
}

void ReportSchedule::Request(NodeId node) {
  Peer& peer = RecordOfPeer(peers_, node);
  peer.due = std::max(peer.due, Due::kNow);
}

void ReportSchedule::RequestAll() {
  for (Peer& peer : peers_) peer.due = std::max(peer.due, Due::kNow);
}

void ReportSchedule::RequestResend(NodeId node) {
  RecordOfPeer(peers_, node).due = Due::kNowWithGap;
}

void ReportSchedule::OnAsk(NodeId node, const EraAsk& ask) {
  Peer& peer = RecordOfPeer(peers_, node);
  peer.round = std::max(peer.round, ask.round);
  peer.due = std::max(peer.due, Due::kNow);
}

// An entry from the origin's own node proves to that node that the log has not forked. One from a third node does not.
void ReportSchedule::OnEntriesAccepted(const EraContext& context, NodeId from, WriterId origin) {
  Peer& sender = RecordOfPeer(peers_, from);
  sender.unacknowledged = context.write;
  const NodeId owner = VoterWithOrigin(context, origin.origin);
  if (owner == from) {
    if (sender.tips_at == kTipsInEveryReport) sender.tips_at = context.now;
    return;
  }
  for (Peer& peer : peers_) {
    if (peer.node == owner || owner == NodeId()) peer.tips_at = kTipsInEveryReport;
  }
}

void ReportSchedule::OnPersisted(PersistSeq upto) {
  for (Peer& peer : peers_) {
    if (peer.unacknowledged == PersistSeq()) continue;
    peer.due = std::max(peer.due, Due::kNow);
    if (peer.unacknowledged <= upto) peer.unacknowledged = PersistSeq();
  }
}

void ReportSchedule::IncludeTips(NodeId node) {
  RecordOfPeer(peers_, node).tips_at = kTipsInEveryReport;
}

bool ReportSchedule::AreTipsDue(NodeId node, MonoTime now) const {
  return now >= RecordOfPeer(peers_, node).tips_at;
}

void ReportSchedule::OnTipsSent(const EraContext& context, NodeId node) {
  Peer& peer = RecordOfPeer(peers_, node);
  if (peer.tips_at != kTipsInEveryReport)
    peer.tips_at =
        context.now + context.options.notice *
                          (static_cast<std::int64_t>(context.options.max_report_interval) / 2);
}

void ReportSchedule::Send(EraContext& context, NodeId node, EraHave report) {
  REQUIRE(IsDue(node, context.now));
  Peer& peer = RecordOfPeer(peers_, node);
  report.gap = std::exchange(peer.due, Due::kAtInterval) == Due::kNowWithGap;
  const Duration shortest = context.options.notice;
  const bool has_changed = report.have != peer.reported;
  peer.reported = report.have;
  peer.interval =
      has_changed
          ? shortest
          : std::min(peer.interval * 2,
                     shortest * static_cast<std::int64_t>(context.options.max_report_interval));
  peer.next_at = context.now + peer.interval;
  context.out.tells.push_back({.to = node, .after = PersistSeq(), .message = std::move(report)});
}

}  // namespace quorate
