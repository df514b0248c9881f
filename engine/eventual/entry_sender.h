// engine/eventual/entry_sender.h — sends origin entries to peers.
//
// Model: the node *pushes* its own log to every peer, within a window (push_window.h), until the peer acknowledges it. A
//   peer may *pull* any log, and gets one message for each, oldest first. If it asks for compacted entries, it gets the oldest
//   that remain, and skips the others.
// Invariants: a message waits for the write that holds its entries, so no sequence number leaves before it is synced.
// Changes in the core: starts reads of the logs, and notes forks.
#pragma once
#include <cstddef>
#include <map>
#include <vector>

#include "engine/eventual/era_core.h"
#include "engine/eventual/push_window.h"

namespace quorate {

class EntrySender {
 public:
  void SetPeers(const NodeSet& peers) { KeepPeers(peers_, peers); }
  void OnLinkDown(NodeId node);
  void OnPull(const EraOptions& options, const EraCore& core, NodeId from, const EraPull& pull);
  // These entries follow `before`, and were read from the log store. Requires: there are some.
  void OnLogRead(EraContext& context, EraCore& core, WriterId origin, const OriginPlace& before,
                 const std::vector<OriginEntry>& entries);
  // At the end of each step: pushes, and then replies to pulls. Requires: the link is up.
  void Send(EraContext& context, EraCore& core, const PeerReport& report);

  PushWindow& window(NodeId node) { return RecordOfPeer(peers_, node).window; }
  const PushWindow& window(NodeId node) const { return RecordOfPeer(peers_, node).window; }
  friend bool operator==(const EntrySender&, const EntrySender&) = default;

 private:
  struct Peer {
    NodeId node;
    PushWindow window;
    std::map<WriterId, OriginSeq> pulls;  // it has asked for the entries after these
    friend bool operator==(const Peer&, const Peer&) = default;
  };

  static void Push(EraContext& context, EraCore& core, const PeerReport& report, Peer& peer);
  static void ServePulls(EraContext& context, EraCore& core, const PeerReport& report, Peer& peer);

  std::vector<Peer> peers_;
};

}  // namespace quorate
