// engine/eventual/peer_list.h — helpers for the parts of an era that keep a record for each peer.
//
// Model: a vector of records with a field `node`, one for each member except this node, in ascending order.
#pragma once
#include <utility>
#include <vector>

#include "engine/base/check.h"
#include "engine/raft/configuration.h"

namespace quorate {

// nullptr: the node is no peer.
template <class Records>
inline auto* FindPeer(Records& records, NodeId node) {
  for (auto& record : records) {
    if (record.node == node) return &record;
  }
  return decltype(records.data())();
}

// Requires: the node is a peer.
template <class Records>
inline auto& RecordOfPeer(Records& records, NodeId node) {
  auto* const record = FindPeer(records, node);
  REQUIRE(record != nullptr);
  return *record;
}

// Keeps the records of the peers that remain, and adds empty ones for the new.
template <class Record>
void KeepPeers(std::vector<Record>& records, const NodeSet& peers) {
  std::vector<Record> kept;
  for (const NodeId node : peers) {
    if (Record* const known = FindPeer(records, node)) {
      kept.push_back(std::move(*known));
    } else {
      kept.emplace_back().node = node;
    }
  }
  records = std::move(kept);
}

}  // namespace quorate
