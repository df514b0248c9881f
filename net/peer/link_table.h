// net/peer/link_table.h — all links of one node, by peer.
//
// Model: hands each frame to the link of its sender and knows which timer is due first. A node and the
//   simulator drive this object the same way:
//     * boot: construct; `Enable` once the boot record is durable;
//     * a frame arrived: `OnFrame`; a timer is due: `OnTimer`; a carrier broke or was made: `Reset`;
//     * the host's WirePort::Send(outgoing): `Pack`, and what comes back goes on the wire;
//     * after the host's steps, before anything is packed: `SetDisk`; once a turn: `TakeLives`;
//     * every output: LinkUp, LinkDown, FrameReceived, OldDisk go into the host; SayHello goes on the wire;
//       FrameRejected is counted.
// Invariants: those of each link. Limits: one link a peer; frames of strangers are rejected.
// Time: an argument. Errors: none. Threads: none.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "engine/ports.h"
#include "engine/version.h"
#include "net/peer/link.h"

namespace quorate {

class LinkTable {
 public:
  LinkTable(const Identity& self, BootNumber boot, const LinkOptions& options);

  // A link to `peer` from now on. No effect if there is one, or if `peer` is this node.
  void AddPeer(MonoTime now, NodeId peer, LinkOutputs& out);
  // Whether a node that is not a known member may have a link. It may be a member that this node has not heard of yet, or
  // one that has to be told of its removal.
  bool AdmitsGuest(const HelloFrame& hello) const;
  // Whether one of the two clusters was forced from the other, which changes the name and keeps the ID, or this one was restored
  // from a copy of the sender's.
  bool IsOfFormerCluster(const HelloFrame& hello) const;
  // As `AddPeer`, but the guest's claims about this node's disk do not count. `AddPeer` makes it a member.
  void AddGuest(MonoTime now, NodeId peer, LinkOutputs& out);
  // Ends the session with `peer`, if any; its frames are rejected from now on. No effect if there is none.
  // Added again later, its attempts and sessions go on rising.
  void RemovePeer(MonoTime now, NodeId peer, LinkOutputs& out);

  void SetCluster(ClusterVersion version, ClusterId id);

  // As `Replica::synced_writes` and `Replica::has_recorded_old_disk`.
  void SetDisk(PersistSeq synced, bool has_recorded_old_disk);
  // What to store for the next boot's `LinkOptions::met`, if it has changed: at once after a link has come up or gone down,
  // and otherwise at most once a second.
  std::optional<Lives> TakeLives(MonoTime now);

  void Enable(MonoTime now, LinkOutputs& out);
  // No effect if `peer` is unknown.
  void Reset(MonoTime now, NodeId peer, LinkOutputs& out);
  // Takes one frame; its messages are moved on.
  void OnFrame(MonoTime now, Frame frame, LinkOutputs& out);
  void OnTimer(MonoTime now, LinkOutputs& out);
  // When OnTimer is due; kNever while every link is up. Costs nothing.
  MonoTime NextTimer() const { return next_timer_; }

  // What the host wants to send, as a frame; nullopt if its session is over or its receiver unknown.
  std::optional<BatchFrame> Pack(Outgoing outgoing);

  // Whether this node must stop: a member with this cluster's ID has seen a later state of it, and a recovery cannot help
  // (link.h). Without an ID, the sender of such a claim may belong to another cluster. It is then believed only if so many
  // members make it that the rest are no majority.
  bool is_disk_outdated() const { return is_disk_outdated_; }
  // Whether this node must yield to another copy of it that is running: one that started earlier, or that has all the links.
  bool is_displaced() const { return is_displaced_; }
  // Not 0: this node can link again only with a greater boot number. That boot was a copy's, or had a clock that was ahead.
  BootNumber later_boot() const { return later_boot_; }
  // `LinkOptions::restores`, or what a new member has learned. That has to be durable before the cluster's ID is.
  std::uint32_t restores() const { return options_.restores; }

  // nullptr: unknown.
  const Link* link(NodeId peer) const;
  const std::map<NodeId, Link>& links() const { return links_; }
  std::uint64_t rejected(RejectReason reason) const;

 private:
  Link* Find(NodeId peer);
  void CountRejects(std::span<const LinkOutput> fresh);
  void LearnRestores(const HelloFrame& hello);
  void FollowOtherBoots(const Link& link);
  void OnLaterBootClaimed(NodeId peer, ClusterId peers_id);
  void FindNextTimer();

  Identity self_;
  BootNumber boot_;
  LinkOptions options_;
  bool enabled_ = false;
  ClusterVersion version_ = kBaseClusterVersion;
  ClusterId cluster_id_;
  NodeSet guests_;
  NodeSet
      witnesses_;  // members that have claimed a later boot of this node, and have not linked since
  bool is_disk_outdated_ = false;
  bool is_displaced_ = false;
  BootNumber later_boot_;
  PersistSeq synced_;
  bool has_recorded_old_disk_ = false;
  MonoTime lives_due_at_;  // `options_.met` has those that were taken last
  std::map<NodeId, Link> links_;
  std::map<NodeId, Link> removed_;  // kept for their numbers
  MonoTime next_timer_ = kNever;
  std::array<std::uint64_t, kRejectReasons> rejected_{};
};

}  // namespace quorate
