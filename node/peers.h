// node/peers.h — connections to the other members, and the links over them.
//
// Model: of two members the one with the lower number dials. Who has just begun, or waits for that in vain, dials itself: the other one may not know where
//   it is, or that it is. One connection carries the frames of both ways; a link
//   (net/peer/link.h) lives over it and ends with it. An accepted connection belongs to nobody until its first frame, a hello of
//   this cluster, says whose it is; a newer one of the same member takes the older one's place.
// Limits: what waits to be sent to one member (net/peer/send_queue.h); connections that have not said whose they are, in number, bytes and time.
//   What does not fit is lost, as on any bad line: the protocol sends it again.
// Errors: a connection that breaks, or sends what is no frame, is closed, and dialled again after a pause that doubles.
//   Every address of a name is tried before the pause (dial_plan.h).
// Time: the node's, as of this turn. Threads: one.
#pragma once
#include <list>
#include <memory>
#include <vector>

#include <map>
#include "net/peer/frame.h"
#include "net/peer/link_table.h"
#include "node/dial_plan.h"
#include "node/journal.h"
#include "node/peer_inbox.h"
#include "node/poller.h"
#include "node/resolver.h"

namespace quorate {

struct PeerSettings {
  Identity self;
  BootNumber boot;
  std::map<NodeId, Endpoint> members;  // this node's own is not looked at
  std::map<NodeId, Endpoint> also;     // some may be here instead, if not there
  LinkOptions link;
  std::shared_ptr<const TlsContext> tls =
      nullptr;  // nullptr: whoever reaches this node may be a member
};

class Peers final : public WirePort, private Waiter {
 public:
  // `now` is read whenever something happens. What is handed in must outlive the object.
  Peers(Poller& poller, Journal& journal, const Now& now, PeerSettings settings,
        std::vector<Fd> listeners);
  ~Peers() override;

  // The boot record is durable: from now on others may hear of this node.
  void Enable();
  void OnTimer();
  // Names that have been looked up.
  void TakeAddresses();
  MonoTime NextTimer() const;

  // These are the members now; this node's own is not looked at.
  void SetMembers(const std::map<NodeId, Endpoint>& members);
  // No connection with these members from now on; those that are not named may be reached again.
  void Cut(std::vector<NodeId> members);

  // For connections from now on.
  void SetTls(std::shared_ptr<const TlsContext> tls) { settings_.tls = std::move(tls); }

  void SetCluster(ClusterVersion version, ClusterId id) { links_.SetCluster(version, id); }

  void SetDisk(PersistSeq synced, bool has_recorded_old_disk) {
    links_.SetDisk(synced, has_recorded_old_disk);
  }
  std::optional<Lives> TakeLives() { return links_.TakeLives(now_.mono); }

  void Send(Outgoing frame) override;
  // What the links have to tell the host: LinkUp, LinkDown, FrameReceived, OldDisk.
  PeerInbox& inbox() { return inbox_; }
  const PeerInbox& inbox() const { return inbox_; }
  // Sends what has come together in this turn.
  void Flush();

  const LinkTable& links() const { return links_; }
  // As the kernel measures it on the connection; 0: there is none.
  Duration RoundTripTo(NodeId peer) const;
  // The members that have refused the last connection: their host is reachable, and their process is not running.
  std::size_t CountStopped() const;
  // The nodes of a former cluster (`LinkTable::IsOfFormerCluster`) that have dialled this one lately.
  NodeSet FormerMembers() const;
  // The peers of which a second copy has kept dialling this node, while the first one stays linked.
  NodeSet DuplicateNodes() const;
  std::uint64_t lost_frames() const { return lost_frames_; }  // for lack of room

 private:
  class Carrier;
  struct Peer {
    Endpoint at;
    std::optional<Endpoint> other = {};  // tried in turn with `at`
    std::optional<Address> number = {};  // nullopt: a name, looked up each time
    bool dials = false;                  // this node does
    bool is_cut = false;
    Carrier* carrier = nullptr;
    MonoTime dial_at = kNever;
    Duration pause;
    DialPlan plan = {};
    bool is_resolving = false;
    bool has_refused = false;
    // When a second copy of it was refused first and last, during the present connection.
    MonoTime copy_refused_first = kNever;
    MonoTime copy_refused_last = {};
  };

  void OnReady(Readiness ready) override;  // somebody dials
  void Add(NodeId id, const Endpoint& at);
  std::unique_ptr<Tls> NewTls(NodeId dialled) const;  // 0: for an accepted connection
  void Dial(NodeId id, Peer& peer);
  void Connect(NodeId id, Peer& peer);
  // Schedules the next address at once, or the next round after a pause. true: it logged that the peer is unreachable.
  bool DialNext(NodeId id, Peer& peer);
  void DialLater(Peer& peer);
  void OnConnected(Carrier& carrier);
  void OnBytes(Carrier& carrier, std::string_view bytes);
  bool OnFrame(Carrier& carrier, Frame frame);
  bool Bind(Carrier& carrier, const Frame& frame);
  // The connection broke, or the other side does not follow the protocol.
  void Fail(Carrier& carrier, std::string_view why);
  void Drop(Carrier& carrier, std::string_view why);
  void SayEnded(const Carrier& carrier, std::string_view why);
  void SortOutputs();

  Poller& poller_;
  Journal& journal_;
  const Now& now_;
  PeerSettings settings_;
  std::vector<Fd> listeners_;
  LinkTable links_;
  std::map<NodeId, Peer> peers_;
  std::map<NodeId, MonoTime> former_members_;  // when each was last heard
  std::list<std::unique_ptr<Carrier>> carriers_;
  std::vector<std::unique_ptr<Carrier>> dropped_;  // one of them may be at work still
  LinkOutputs fresh_;
  PeerInbox inbox_;
  std::vector<char> room_;
  std::uint64_t lost_frames_ = 0;
  MonoTime strangers_told_at_;  // the last time that the journal heard of one
  std::uint64_t strangers_untold_ = 0;
  Resolver resolver_;
  std::size_t lookups_ = 0;
  bool enabled_ = false;
};

}  // namespace quorate
