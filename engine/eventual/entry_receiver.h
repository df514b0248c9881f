// engine/eventual/entry_receiver.h — decides which entries from peers are appended, and pulls the missing ones.
//
// Model: entries are accepted from any peer, if they continue their log. They are refused without disk space, too far ahead
//   of cluster time, or beyond a fence; the sender offers them again. A node that still lacks entries which a peer has
//   reported pulls them. If they have been compacted, its log skips them, and a snapshot must cover the gap. Until then the
//   node serves from the state that it has, and reports nothing of that origin.
// Changes in the core: appends to the logs of other origins, records what the sender holds, requests reports, notes forks.
// Errors: what a peer sends is never asserted on.
#pragma once
#include <cstddef>
#include <vector>

#include "engine/eventual/era_core.h"

namespace quorate {

class EntryReceiver {
 public:
  void SetPeers(const NodeSet& peers) { KeepPeers(peers_, peers); }
  void OnLinkUp(NodeId node) { RecordOfPeer(peers_, node).is_pull_in_flight = false; }
  void OnEntries(EraContext& context, EraCore& core, NodeId from, const EraEntries& message);
  // Entries that were refused may be acceptable now, so the peer is to send them again.
  void Refetch(EraCore& core, const PeerReport& report);
  // The peer may have restarted. It pushes only its new log, so the rest of its former ones is pulled at once.
  void OnFirstReport(const EraCore& core, const PeerReport& report);
  // Plans pulls for the origins that have made no progress since the last call.
  void OnTimer(const EraContext& context, const EraCore& core);

  // At the end of each step. Requires: the link is up.
  void SendPull(EraContext& context, const EraCore& core, NodeId node);
  void ArmTimer(const EraContext& context, const EraCore& core);
  MonoTime NextWakeup() const { return check_at_; }
  friend bool operator==(const EntryReceiver&, const EntryReceiver&) = default;

 private:
  struct Peer {
    NodeId node;
    bool is_pull_due = false;
    bool is_pull_in_flight = false;
    friend bool operator==(const Peer&, const Peer&) = default;
  };

  // Returns whether nothing speaks against pulling more at once.
  static bool AppendNew(EraContext& context, EraCore& core, Peer& peer, const EraEntries& message);

  std::vector<Peer> peers_;
  MonoTime check_at_ = kNever;
  VersionVector held_at_last_check_;
  std::size_t rotation_ = 0;  // selects the peer to pull from
};

}  // namespace quorate
