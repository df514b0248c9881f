// engine/eventual/report_schedule.h — when this node sends its next report (`EraHave`) to each peer.
//
// Model: a report is due when another part requests one, when entries from the peer have become durable, and at an
//   interval that doubles while the vector stays the same. report_builder.h fills it in.
// Time: monotonic.
#pragma once
#include <cstdint>
#include <utility>
#include <vector>

#include "engine/eventual/era_context.h"

namespace quorate {

class ReportSchedule {
 public:
  void SetPeers(const NodeSet& peers) { KeepPeers(peers_, peers); }
  void OnLinkUp(const EraContext& context, NodeId node);

  void Request(NodeId node);
  void RequestAll();
  // Quorum writes may be waiting for the first report that is not provisional.
  void SetProvisional(bool is_provisional) {
    if (std::exchange(is_provisional_, is_provisional) && !is_provisional) RequestAll();
  }
  // The report also asks the peer to send its unacknowledged entries again.
  void RequestResend(NodeId node);
  // The peer has asked for a report, for a quorum read.
  void OnAsk(NodeId node, const EraAsk& ask);
  // This step appends entries from the peer. They are acknowledged once they are durable.
  void OnEntriesAccepted(const EraContext& context, NodeId from, WriterId origin);
  // More entries have become durable.
  void OnPersisted(PersistSeq upto);

  // From now on every report carries tips: a vector does not show a fork (forks.h).
  void IncludeTips(NodeId node);

  bool IsDue(NodeId node, MonoTime now) const {
    const Peer& peer = RecordOfPeer(peers_, node);
    return peer.due != Due::kAtInterval || now >= peer.next_at;
  }
  MonoTime NextAt(NodeId node) const { return RecordOfPeer(peers_, node).next_at; }
  bool AreTipsDue(NodeId node, MonoTime now) const;
  // The latest round of quorum reads that the peer has asked in.
  std::uint64_t RoundOf(NodeId node) const { return RecordOfPeer(peers_, node).round; }
  void OnTipsSent(const EraContext& context, NodeId node);
  // Sets the report's `gap`, sends it, and starts the next interval. Requires: IsDue.
  void Send(EraContext& context, NodeId node, EraHave report);

  friend bool operator==(const ReportSchedule&, const ReportSchedule&) = default;

 private:
  enum class Due : std::uint8_t { kAtInterval, kNow, kNowWithGap };
  struct Peer {
    NodeId node;
    Due due = Due::kAtInterval;
    PersistSeq unacknowledged;  // the write that holds its last entries; 0: none
    std::uint64_t round = 0;
    VersionVector reported;  // in the last report
    MonoTime next_at{};
    Duration interval{};
    MonoTime tips_at{};
    friend bool operator==(const Peer&, const Peer&) = default;
  };

  std::vector<Peer> peers_;
  bool is_provisional_ = false;
};

}  // namespace quorate
