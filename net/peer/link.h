// net/peer/link.h — how two nodes agree that they are linked, and when that is over.
//
// Model: one side of the link to one peer, over a carrier that may lose, duplicate, delay and reorder whole
//   frames. Each side counts its attempts (`ConnNumber`). A hello says "this is my attempt; I have accepted
//   that one of yours". A side is *up* when it knows that the peer has accepted its current attempt: it got
//   a hello that repeats it. A link's life, the *session*, is one pair of
//   attempts. Every batch names both and is taken only if both are the current ones.
//       down ── hello that repeats my attempt ──▶ up (next session)
//       up ── the peer's next attempt, or Reset ──▶ down
//   A peer's hello that shows a new attempt *and* repeats mine ends one session and begins the next.
//   Why both numbers: (1) A and B are linked, A sends m. (2) A restarts and links again. (3) m arrives: with
//   B's number alone it would be taken for a message of the new life.
// Invariants: at most one session at a time; sessions rise; if both sides are up, it is in the same pair;
//   what a session delivers was packed by the peer in the one session that is the same pair. Within a
//   session frames may be lost, doubled and reordered: Raft bears that.
// Two copies of one node: a side that is up refuses every other boot of its peer while the present one still answers. A node
//   that stays refused in favour of another boot reports that (`displaced_by`). If the peer has seen a later boot and is not linked
//   with it any more, the node needs a greater boot number (`later_boot`), and then recovers like an old disk. Until a node
//   knows the cluster's ID it cannot recover, so a life whose disk has forgotten an earlier one that a peer knows is refused for good (kOwnPast).
// Old disks: each batch carries its sender's watermark (engine/peer/watermark.h), and hellos return the greatest
//   one. A node that lacks it reports `OldDisk`, and ignores such hellos until its recovery is durable. The peer accepts
//   it meanwhile, but keeps that watermark until a batch of the new boot arrives. A greater count of *this* boot than was sent
//   means that the machine was resumed from a snapshot of its memory, which no recovery covers (kOwnPast). Only hellos show
//   these, so a batch brings no link up.
// Other clusters: once a node knows its cluster's ID, it accepts only hellos that carry the same ID, or none from a peer
//   that has never shown one. A cluster that was restored as a whole has the ID of the one that it was copied
//   from, so hellos must also agree on the number of such restores.
// Liveness: a side that is not up says hello again and again, doubling its pause up to a limit; one that is
//   up answers. So both come up once enough frames get through. Silence ends no session: the driver calls
//   Reset when it learns that the carrier broke.
// Time: an argument; `NextTimer` says when `OnTimer` is due. Errors: none; bad frames are `FrameRejected`.
// Threads: none. A link is a value: it can be copied and compared.
// Source: the three-way handshake of RFC 9293, 3.5, with attempts that are never given twice.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/base/time.h"
#include "engine/input.h"
#include "engine/record.h"
#include "net/peer/frame.h"

namespace quorate {

// One life of a node, and the one before it as its disk knows it.
struct Life {
  Incarnation incarnation;
  BootNumber boot;
  BootNumber after;
  Watermark heard = {boot, {}};  // the greatest that its batches have shown
  friend bool operator==(const Life&, const Life&) = default;
};
using Lives = std::map<NodeId, Life>;

struct LinkOptions {
  Duration hello_first = Milliseconds(20);  // pause after the first hello; > 0
  Duration hello_max = Seconds(1);          // longest pause; >= hello_first
  // The life before this one, as this disk knows it; 0: this is the first. nullopt: boots are numbered without gaps.
  std::optional<BootNumber> last_boot = {};
  Lives met = {};  // the latest of each peer that earlier lives of this node were linked with
  std::vector<Watermark> past_boots = {};  // `Recovered::past_boots`
  std::uint32_t restores = 0;              // how often the whole cluster was restored
  bool is_newcomer = false;       // it has no catalogue yet, and takes `restores` from its peers
  Duration silence = Seconds(3);  // after which a linked boot no longer counts as running
};

enum class RejectReason : std::uint8_t {
  kOtherCluster,
  kOtherNode,         // not from this peer, or not to this node
  kOtherProtocol,     // the peer speaks a version that this release does not know
  kOlderIncarnation,  // of a data directory that was replaced
  kOlderBoot,         // of a life that is over; or the peer's disk went back in time
  kOtherDisk,  // the peer's disk has forgotten the life that is known here; or the peer has seen a stranger's
  kOlderAttempt,  // hello of an attempt that is over
  kOtherSession,  // batch of a session that is over, or not agreed on yet
  kOwnPast,  // the peer has seen a later state of *this* node: its disk or memory went back in time
  kOtherRestore,  // one of the two clusters was restored from a copy of the other
  kSecondCopy,    // another boot of the peer is linked, and still answers
  kLaterBoot,     // the peer has accepted a later boot of *this* node
};
inline constexpr std::size_t kRejectReasons = 12;
const char* NameOf(RejectReason reason);

struct SayHello {
  HelloFrame frame;  // to be sent to frame.to; may be lost
  friend bool operator==(const SayHello&, const SayHello&) = default;
};
struct FrameRejected {
  NodeId peer;
  RejectReason reason;
  friend bool operator==(const FrameRejected&, const FrameRejected&) = default;
};
// What a link asks for, in order. The first four are inputs of the engine as they are.
using LinkOutput = std::variant<LinkUp, LinkDown, FrameReceived, OldDisk, SayHello, FrameRejected>;
using LinkOutputs = std::vector<LinkOutput>;

class Link {
 public:
  // Nothing leaves before `Enable`. Requires: peer is another node; self.node and boot are not 0.
  Link(const Identity& self, BootNumber boot, NodeId peer, const LinkOptions& options);

  // The boot record is durable: hellos may leave from now on. No effect if already enabled.
  void Enable(MonoTime now, LinkOutputs& out);
  // The carrier below broke or was made anew: ends the session, begins the next attempt, says hello.
  void Reset(MonoTime now, LinkOutputs& out);
  // Takes one frame that arrived. A batch's messages are moved on. Appends to `out`.
  void OnFrame(MonoTime now, Frame frame, LinkOutputs& out);
  // Says hello again if that is due; harmless if not.
  void OnTimer(MonoTime now, LinkOutputs& out);
  // When OnTimer is due; kNever while up or not enabled.
  MonoTime NextTimer() const { return next_hello_; }

  // The messages as a frame of the current session, or nullopt if `session` is over. `synced`: the count of this boot's watermark.
  std::optional<BatchFrame> Pack(LinkSession session, std::vector<PeerMessage> messages,
                                 PersistSeq synced = {});

  // For its hellos from now on.
  void SetCluster(ClusterVersion version, ClusterId id);
  void SetRestores(std::uint32_t restores);
  // The recovery from an old disk is durable, so no claim about earlier boots matters any more.
  void OnOldDiskRecorded() { has_recorded_old_disk_ = true; }

  NodeId peer() const { return peer_; }
  bool up() const { return up_; }
  LinkSession session() const { return up_ ? last_session_ : LinkSession{}; }
  const ConnNumber& conn() const { return conn_; }
  const std::optional<ConnNumber>& peer_conn() const { return peer_conn_; }
  // Of the latest session, or as `LinkOptions::met` had it; nullopt: there was none.
  const std::optional<Life>& peer_life() const { return peer_life_; }
  // Another boot of this node that the peer has stayed linked with for a long time; 0: none.
  BootNumber displaced_by() const { return displaced_by_; }
  // A later boot of this node that the peer has accepted, and is no longer linked with; 0: none.
  BootNumber later_boot() const { return later_boot_; }
  // Whether the hello is of another boot than the one that is linked, and still answers.
  bool IsOfSecondCopy(MonoTime now, const HelloFrame& hello) const;
  // Why the sender may belong to another cluster. Such a hello changes nothing here.
  std::optional<RejectReason> WhyForeign(const HelloFrame& hello) const;
  // It says nothing new: the life or attempt is over, or of another disk than the one that is known.
  std::optional<RejectReason> IsPast(const HelloFrame& hello) const;
  // What tells the peer how things stand.
  HelloFrame Hello() const;
  std::string Render() const;

  friend bool operator==(const Link&, const Link&) = default;

 private:
  void OnHello(MonoTime now, const HelloFrame& hello, LinkOutputs& out);
  void OnBatch(MonoTime now, BatchFrame&& batch, LinkOutputs& out);
  std::optional<RejectReason> Judge(MonoTime now, const HelloFrame& hello) const;
  bool AllowsRecovery(const HelloFrame& hello) const;
  std::optional<Watermark> FindLostWatermark(const HelloFrame& hello) const;
  void WatchForOtherBoot(MonoTime now, const HelloFrame& hello);
  void Accept(MonoTime now, const HelloFrame& hello, LinkOutputs& out);
  void GoUp(MonoTime now, LinkOutputs& out);
  void GoDown(MonoTime now, LinkOutputs& out);
  void Say(MonoTime now, LinkOutputs& out);
  void SayUnlessJustSaid(MonoTime now, LinkOutputs& out);

  NodeId self_;
  NodeId peer_;
  std::uint64_t cluster_ = 0;
  ClusterId cluster_id_;
  bool peer_has_cluster_id_ = false;
  std::uint32_t restores_ = 0;
  bool is_newcomer_;
  std::uint32_t protocol_ = kProtocolVersion;
  Duration hello_first_;
  Duration hello_max_;
  Duration silence_;
  MonoTime heard_at_;  // in the current session
  BootNumber after_;   // of this side's life, and of the peer's: the one before it
  BootNumber peer_after_;
  ConnNumber conn_;
  std::optional<ConnNumber> peer_conn_;
  std::optional<Life> peer_life_;
  std::vector<Watermark> past_boots_;
  PersistSeq announced_;  // the greatest count that a batch to the peer has carried
  bool has_recorded_old_disk_ = false;
  int hellos_for_other_boot_ = 0;  // in a row
  MonoTime first_hello_for_other_boot_;
  BootNumber displaced_by_;
  BootNumber later_boot_;
  LinkSession last_session_;
  bool enabled_ = false;
  bool up_ = false;
  Duration pause_;                // after the next hello
  MonoTime next_hello_ = kNever;  // by the timer
  std::optional<MonoTime> last_hello_;
};

}  // namespace quorate
