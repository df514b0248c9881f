// engine/eventual/peer_reports.h — what each peer of an era has reported, and whether its link is up.
//
// Model: a *report* is an `EraHave`. Reports can be lost, repeated and reordered, so most fields only rise. They fall
//   only when a peer turns out to hold less than it has reported: its disk is an old copy.
// Errors: what a peer sends is never asserted on.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "engine/eventual/era_context.h"
#include "engine/eventual/log_set.h"

namespace quorate {

struct PeerReport {
  NodeId node;
  bool is_up = false;
  bool has_reported = false;  // since its link last came up

  VersionVector have;               // durable there
  Index applied;                    // of the Raft log
  std::uint64_t members_epoch = 0;  // the latest that it has reported
  EraHave last;                     // the report that arrived last
  EraHave last_settled;             // the last one that carried a digest of its rows
  WriterList unsealed;  // that `last` lists, although they are sealed here (log_sealer.h)
  Stamp ahead;          // of its last entry that was refused as too far ahead of cluster time

  Index fence;                              // the latest at which it has stopped writing
  std::optional<VersionVector> drained_at;  // under that fence, its state was exactly this
  Digest drained_rows;                      // and had these rows,
  NodeId drained_rows_of;                   // copied from this member

  std::map<WriterId, OriginTip> tips;  // the last ones on the current link
  friend bool operator==(const PeerReport&, const PeerReport&) = default;
};

class PeerReports {
 public:
  void SetPeers(const NodeSet& peers) { KeepPeers(peers_, peers); }
  void OnLinkUp(NodeId node);
  void OnLinkDown(NodeId node);

  // A report is recorded in three steps: this one, `RecordTip` for each tip, and `Record`. Returns whether the earlier reports
  // were forgotten, because the first one over a new link holds less.
  bool ForgetIfHoldsLess(NodeId from, const EraHave& report);
  void RecordTip(NodeId from, const OriginTip& tip);
  void Record(NodeId from, const EraHave& report);
  // The peer has sent these entries, so it holds them.
  void RecordEntries(NodeId from, const EraEntries& entries);
  void RecordUnsealed(NodeId from, WriterList writers);
  void RecordAhead(NodeId from, Stamp stamp);
  // More logs are sealed in this vector.
  void OnSealed(const VersionVector& known);

  // In ascending order.
  const std::vector<PeerReport>& peers() const { return peers_; }
  // nullptr: the node is no peer.
  const PeerReport* Find(NodeId node) const { return FindPeer(peers_, node); }

  // Each has also reported on its current link.
  bool AreAllUp() const;
  // Of the writers that the members last reported, in any order.
  Digest DigestOfWriters(WriterId own) const;
  std::vector<OriginPlace> TipsOf(WriterId origin) const;

  void CheckInvariants() const;
  friend bool operator==(const PeerReports&, const PeerReports&) = default;

 private:
  std::vector<PeerReport> peers_;
};

}  // namespace quorate
