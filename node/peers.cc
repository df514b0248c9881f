#include "node/peers.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include <map>
#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "net/peer/codec.h"
#include "net/peer/send_queue.h"
#include "node/descriptors.h"

namespace quorate {
namespace {

constexpr std::size_t kPeerReadBytes = 256 << 10;
constexpr std::size_t kHelloBytes = 4096;
constexpr Duration kHelloTime = Seconds(5);
constexpr Duration kConnectTimeBeforeNextAddress = Seconds(1);
constexpr Duration kBetweenStrangersLines = Milliseconds(200);
constexpr Duration kFirstPause = Milliseconds(50);
constexpr Duration kLongestPause = Seconds(1);
constexpr Duration kWaitsToBeDialled = Seconds(3);
constexpr Duration kFormerMemberTimeout = kWaitsToBeDialled * 4;
constexpr std::size_t kMostPeers = 64;
constexpr int kPeerSilenceSeconds = 3;

// The member's address in the settings, if that differs from `at`.
std::optional<Endpoint> OtherAddress(const PeerSettings& settings, NodeId id, const Endpoint& at) {
  const auto also = settings.also.find(id);
  if (also == settings.also.end() || Render(also->second) == Render(at)) return std::nullopt;
  return also->second;
}

const char* TextOfForeignHello(RejectReason reason, const HelloFrame& hello) {
  if (reason == RejectReason::kOtherCluster) {
    return "handshake rejected: the node has this cluster's name but not its ID, so it may belong "
           "to another cluster";
  }
  if (hello.protocol < kProtocolVersion) {
    return "handshake rejected: the node uses an old peer protocol; if this repeats, it runs "
           "release 0.5.0 or earlier, which cannot link with this one: stop all nodes, copy their "
           "data directories, and start this release on each";
  }
  return "handshake rejected: the node has not shown this cluster's ID";
}

}  // namespace

class Peers::Carrier final : public Waiter {
 public:
  Carrier(Peers& peers, Fd fd, NodeId peer, bool connecting)
      : peer_(peer),
        connecting_(connecting),
        is_attempt_(connecting),
        deadline_(peers.now_.mono + kHelloTime),
        peers_(peers),
        stream_(std::move(fd), peers.NewTls(peer)) {
    EndWhenSilent(stream_.fd(), kPeerSilenceSeconds);
    LimitUnsent(stream_.fd(), queue_.limits().piece_bytes);
    peers_.poller_.Add(stream_.fd().get(), *this, Wants());
  }
  ~Carrier() override { Close(); }

  void Close() {
    if (!std::exchange(open_, false)) return;
    peers_.poller_.Remove(stream_.fd().get(), *this);
    stream_.Close();
    stream_ = Stream(Fd());
  }
  // Messages wait in the queue, where they can still be overtaken, unless the stream has room for them now.
  void Send(Outgoing outgoing) {
    std::size_t bytes = stream_.queued();
    for (const PeerMessage& message : outgoing.messages) bytes += ApproximateBytes(message);
    if (queue_.empty() && bytes <= queue_.limits().piece_bytes)
      return Encode(std::move(outgoing), stream_.out());
    peers_.lost_frames_ += queue_.Push(outgoing.session, std::move(outgoing.messages));
  }
  // false: it broke.
  bool Flush() {
    if (connecting_) return true;
    if (!stream_.Flush()) return false;
    while (!queue_.empty() && stream_.queued() == 0) {
      while (!queue_.empty() && stream_.queued() < queue_.limits().piece_bytes / 2) WritePiece();
      if (!stream_.Flush()) return false;
    }
    if (stream_.is_blocked() == blocked_) return true;
    blocked_ = !blocked_;
    peers_.poller_.Change(stream_.fd().get(), *this, Wants());
    return true;
  }

  void OnReady(Readiness ready) override {
    if (connecting_) {
      if (!ready.to_write) return;
      const absl::Status made = EndConnect(stream_.fd());
      if (!made.ok()) return peers_.Fail(*this, std::string(made.message()));
      connecting_ = false;
      deadline_ = peers_.now_.mono + kHelloTime;
      peers_.poller_.Change(stream_.fd().get(), *this, Wants());
      return peers_.OnConnected(*this);
    }
    if (ready.to_write && !Flush()) return peers_.Fail(*this, "write to the connection failed");
    if (!ready.to_read || peers_.inbox_.is_behind()) return;
    const std::size_t most = peer_ == NodeId() ? kHelloBytes : peers_.room_.size();
    const std::optional<std::string_view> got = stream_.Read(std::span(peers_.room_).first(most));
    if (!got)
      return peers_.Fail(*this, stream_.error().empty() ? "connection closed" : stream_.error());
    if (!got->empty()) peers_.OnBytes(*this, *got);
    if (stream_.has_ended()) peers_.Fail(*this, "connection closed");
  }

  const Stream& stream() const { return stream_; }
  std::string& out() { return stream_.out(); }
  bool is_open() const { return open_; }

  NodeId peer_;  // 0: it has not said
  FrameParser parser_;
  bool connecting_;
  bool is_attempt_;    // dialled, and the peer has not answered yet
  MonoTime deadline_;  // for the handshake; kNever: it is complete
  std::size_t received_ = 0;

 private:
  Readiness Wants() const { return {.to_read = !connecting_, .to_write = connecting_ || blocked_}; }

  void Encode(Outgoing outgoing, std::string& out) {
    if (const std::optional<BatchFrame> frame = peers_.links_.Pack(std::move(outgoing)))
      peers_.lost_frames_ += EncodeBatch(*frame, FrameLimits{}, out);
  }
  void WritePiece() {
    SendQueue::Piece piece = queue_.Pop();
    Outgoing outgoing{peer_, queue_.session(), std::move(piece.messages)};
    if (piece.count == 1) return Encode(std::move(outgoing), stream_.out());
    if (piece.index == 0) split_frame_ = Split(std::move(outgoing));
    if (split_frame_) split_frame_->AppendFragment(piece.index, piece.count, stream_.out());
    if (piece.index + 1 == piece.count) split_frame_.reset();
  }
  std::optional<SplitFrame> Split(Outgoing outgoing) {
    const std::optional<BatchFrame> batch = peers_.links_.Pack(std::move(outgoing));
    if (!batch) return std::nullopt;
    SplitFrame frame(*batch);
    if (frame.size() <= FrameLimits{}.max_bytes) return frame;
    ++peers_.lost_frames_;
    return std::nullopt;
  }

  Peers& peers_;
  Stream stream_;
  SendQueue queue_;
  std::optional<SplitFrame> split_frame_;
  bool open_ = true;
  bool blocked_ = false;
};

Peers::Peers(Poller& poller, Journal& journal, const Now& now, PeerSettings settings,
             std::vector<Fd> listeners)
    : poller_(poller),
      journal_(journal),
      now_(now),
      settings_(std::move(settings)),
      listeners_(std::move(listeners)),
      links_(settings_.self, settings_.boot, settings_.link),
      room_(kPeerReadBytes),
      resolver_(poller.wake_fd()) {
  for (const auto& [id, at] : settings_.members) {
    if (id != settings_.self.node) Add(id, at);
  }
  SortOutputs();
}

void Peers::Add(NodeId id, const Endpoint& at) {
  peers_[id] = Peer{.at = at,
                    .number = NumericAddress(at),
                    .dials = settings_.self.node < id,
                    .pause = kFirstPause};
  Peer& peer = peers_.at(id);
  if (!peer.dials) DialLater(peer);
  peer.other = OtherAddress(settings_, id, at);
  links_.AddPeer(now_.mono, id, fresh_);
}

Duration Peers::RoundTripTo(NodeId peer) const {
  const auto at = peers_.find(peer);
  if (at == peers_.end() || at->second.carrier == nullptr) return {};
  return Microseconds(RoundTripUs(at->second.carrier->stream().fd()));
}

std::size_t Peers::CountStopped() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      peers_, [](const auto& one) { return one.second.has_refused && !one.second.is_cut; }));
}

NodeSet Peers::FormerMembers() const {
  NodeSet heard;
  for (const auto& [node, at] : former_members_) {
    if (now_.mono - at < kFormerMemberTimeout) Insert(heard, node);
  }
  return heard;
}

// A connection to a machine that has just rebooted may stay open for a moment.
NodeSet Peers::DuplicateNodes() const {
  NodeSet nodes;
  for (const auto& [id, peer] : peers_) {
    if (peer.copy_refused_first < peer.copy_refused_last - settings_.link.silence &&
        now_.mono - peer.copy_refused_last < kFormerMemberTimeout)
      Insert(nodes, id);
  }
  return nodes;
}

// Who is at another place is dialled there once its connection ends: it may have moved, or is about to.
void Peers::SetMembers(const std::map<NodeId, Endpoint>& members) {
  std::vector<NodeId> gone;
  for (const auto& [id, peer] : peers_) {
    if (!members.contains(id)) gone.push_back(id);
  }
  for (const NodeId id : gone) {
    if (peers_.at(id).carrier != nullptr)
      Drop(*peers_.at(id).carrier, "the peer was removed from the cluster");
    links_.RemovePeer(now_.mono, id, fresh_);
    peers_.erase(id);
  }
  for (const auto& [id, at] : members) {
    if (id == settings_.self.node) continue;
    const auto known = peers_.find(id);
    if (known == peers_.end()) {
      Add(id, at);
      if (enabled_ && peers_.at(id).dials) Dial(id, peers_.at(id));
    } else if (Render(known->second.at) != Render(at)) {
      known->second.at = at;
      known->second.number = NumericAddress(at);
      known->second.other = OtherAddress(settings_, id, at);
      links_.AddPeer(now_.mono, id, fresh_);  // it may have been a guest
    }
  }
  SortOutputs();
}

Peers::~Peers() {
  if (!enabled_) return;
  for (const Fd& listener : listeners_) poller_.Remove(listener.get(), *this);
}

std::unique_ptr<Tls> Peers::NewTls(NodeId dialled) const {
  if (settings_.tls == nullptr) return nullptr;
  if (dialled == NodeId()) return std::make_unique<Tls>(settings_.tls, TlsSide::kIsDialled);
  auto tls = std::make_unique<Tls>(settings_.tls, TlsSide::kDials);
  if (!settings_.tls->keys().empty()) tls->OfferKey(peers_.at(dialled).plan.key());
  return tls;
}

void Peers::Enable() {
  enabled_ = true;
  for (const Fd& listener : listeners_) poller_.Add(listener.get(), *this, {.to_read = true});
  links_.Enable(now_.mono, fresh_);
  SortOutputs();
  // Whoever's turn it is: those who have dialled this node in vain are in a long pause by now.
  for (auto& [id, peer] : peers_) Dial(id, peer);
}

MonoTime Peers::NextTimer() const {
  MonoTime next = links_.NextTimer();
  for (const auto& [id, peer] : peers_) next = std::min(next, peer.dial_at);
  for (const std::unique_ptr<Carrier>& carrier : carriers_)
    next = std::min(next, carrier->deadline_);
  return next;
}

void Peers::OnTimer() {
  if (links_.NextTimer() <= now_.mono) links_.OnTimer(now_.mono, fresh_);
  SortOutputs();
  for (auto& [id, peer] : peers_) {
    if (peer.dial_at <= now_.mono) Dial(id, peer);
  }
  for (auto at = carriers_.begin(); at != carriers_.end();) {
    Carrier& carrier = **at++;
    if (carrier.deadline_ <= now_.mono)
      Fail(carrier, carrier.connecting_ ? "Connection timed out" : "handshake timed out");
  }
}

// Whoever has waited longest without saying who it is makes room.
void Peers::OnReady(Readiness /*ready*/) {
  for (const Fd& listener : listeners_) {
    while (std::optional<Fd> fd = Accept(listener)) {
      carriers_.push_back(std::make_unique<Carrier>(*this, *std::move(fd), NodeId(), false));
      const auto is_stranger = [](const auto& one) { return one->peer_ == NodeId(); };
      const auto strangers = std::count_if(carriers_.begin(), carriers_.end(), is_stranger);
      if (static_cast<std::size_t>(strangers) <= BudgetDescriptors().peer_handshakes) continue;
      Drop(**std::find_if(carriers_.begin(), carriers_.end(), is_stranger),
           "too many connections are waiting for a handshake");
    }
  }
}

void Peers::Cut(std::vector<NodeId> members) {
  for (auto& [id, peer] : peers_) {
    peer.is_cut = std::find(members.begin(), members.end(), id) != members.end();
    if (peer.is_cut && peer.carrier != nullptr) Drop(*peer.carrier, "partitioned by CLUSTER.CUT");
    if (!peer.is_cut && peer.carrier == nullptr) peer.dial_at = now_.mono;
  }
}

void Peers::Dial(NodeId id, Peer& peer) {
  peer.dial_at = kNever;
  // It is there already, or came by itself and is about to be known.
  if (peer.carrier != nullptr || peer.is_cut || peer.at.host.empty()) return;
  if (peer.number && peer.plan.addresses_left() == 0) peer.plan.BeginRound({*peer.number});
  if (peer.plan.addresses_left() > 0) return Connect(id, peer);
  if (std::exchange(peer.is_resolving, true)) return;
  ++lookups_;
  resolver_.Ask(id, peer.at);
}

void Peers::TakeAddresses() {
  if (lookups_ == 0) return;
  for (const Resolver::Answer& answer : resolver_.Poll()) {
    --lookups_;
    const auto member = peers_.find(answer.member);
    if (member == peers_.end()) continue;  // it has left meanwhile
    Peer& peer = member->second;
    peer.is_resolving = false;
    if (peer.carrier != nullptr || peer.is_cut) continue;
    if (answer.addresses.ok()) {
      peer.plan.BeginRound(*answer.addresses);
      Connect(answer.member, peer);
      continue;
    }
    const std::string why(answer.addresses.status().message());
    peer.plan.FailLookUp(why);
    if (DialNext(answer.member, peer))
      journal_.Say("peer.not_found", {{"peer", answer.member.value()}, {"why", why}});
  }
}

void Peers::Connect(NodeId id, Peer& peer) {
  absl::StatusOr<Fd> fd = StartConnect(peer.plan.address());
  if (!fd.ok()) {
    peer.has_refused = fd.status().message() == std::strerror(ECONNREFUSED);
    peer.plan.FailAddress(std::string(fd.status().message()));
    DialNext(id, peer);
    return;
  }
  carriers_.push_back(std::make_unique<Carrier>(*this, *std::move(fd), id, true));
  peer.carrier = carriers_.back().get();
  if (peer.plan.addresses_left() > 1)
    peer.carrier->deadline_ = now_.mono + kConnectTimeBeforeNextAddress;
}

bool Peers::DialNext(NodeId id, Peer& peer) {
  if (peer.plan.addresses_left() > 0) {
    peer.dial_at = now_.mono;
    return false;
  }
  const std::optional<std::string> why = peer.plan.TakeReport(now_.mono);
  if (why)
    journal_.Say("peer.unreachable",
                 {{"peer", id.value()}, {"address", Render(peer.at)}, {"why", *why}});
  DialLater(peer);
  return why.has_value();
}

void Peers::DialLater(Peer& peer) {
  if (peer.is_cut) return;
  if (peer.other) {
    std::swap(peer.at, *peer.other);
    peer.number = NumericAddress(peer.at);
  }
  peer.dial_at = now_.mono + (peer.dials ? peer.pause : kWaitsToBeDialled);
  peer.pause = std::min(peer.pause * 2, kLongestPause);
}

// A link that had begun over another connection ends; the hello of the next one goes over this one.
void Peers::OnConnected(Carrier& carrier) {
  links_.Reset(now_.mono, carrier.peer_, fresh_);
  SortOutputs();
}

void Peers::OnBytes(Carrier& carrier, std::string_view bytes) {
  carrier.received_ += bytes.size();
  carrier.parser_.Feed(bytes);
  while (carrier.is_open()) {
    absl::StatusOr<std::optional<Frame>> frame = carrier.parser_.Next();
    if (!frame.ok()) return Fail(carrier, std::string(frame.status().message()));
    if (!frame->has_value()) break;
    if (!OnFrame(carrier, **std::move(frame))) return;
  }
  if (carrier.peer_ == NodeId() && carrier.received_ >= kHelloBytes)
    Drop(carrier, "no handshake in the first bytes received");
}

bool Peers::OnFrame(Carrier& carrier, Frame frame) {
  if (carrier.peer_ == NodeId() && !Bind(carrier, frame)) return false;
  if (SenderOf(frame) != carrier.peer_) {
    Fail(carrier, "received a frame with the node ID of a different sender");
    return false;
  }
  Peer& peer = peers_.at(carrier.peer_);
  peer.pause = kFirstPause;
  peer.has_refused = false;
  if (std::exchange(carrier.deadline_, kNever) != kNever)
    peer.plan.Reached(std::exchange(carrier.is_attempt_, false) ? DialPlan::Link::kDialled
                                                                : DialPlan::Link::kAccepted);
  links_.OnFrame(now_.mono, std::move(frame), fresh_);
  SortOutputs();
  return true;
}

bool Peers::Bind(Carrier& carrier, const Frame& frame) {
  const HelloFrame* hello = std::get_if<HelloFrame>(&frame);
  if (hello != nullptr && links_.IsOfFormerCluster(*hello)) {
    if (former_members_.size() == kMostPeers) former_members_.erase(former_members_.begin());
    former_members_[hello->from] = now_.mono;
    Drop(carrier, hello->cluster == settings_.self.cluster
                      ? "handshake rejected: this node was started with RESTORED, and the peer "
                        "was not; mark all nodes of a restored cluster, and no others"
                      : "handshake rejected: wrong cluster; one of the two was forced from the "
                        "other");
    return false;
  }
  if (hello != nullptr && !peers_.contains(hello->from) && peers_.size() < kMostPeers &&
      links_.AdmitsGuest(*hello)) {
    journal_.Say("peer.unknown_yet", {{"peer", hello->from.value()}});
    peers_[hello->from] = Peer{.at = {}, .pause = kFirstPause};
    links_.AddGuest(now_.mono, hello->from, fresh_);
  }
  const auto peer = hello == nullptr ? peers_.end() : peers_.find(hello->from);
  std::optional<RejectReason> foreign;
  if (peer != peers_.end()) {
    foreign = links_.link(hello->from)->WhyForeign(*hello);
  } else if (hello != nullptr && hello->to == settings_.self.node && !links_.AdmitsGuest(*hello)) {
    foreign = RejectReason::kOtherCluster;
  }
  if (foreign == RejectReason::kOtherRestore) {
    Drop(carrier,
         "handshake rejected: the peer was started with RESTORED, and this node was not; mark all "
         "nodes of a restored cluster, and no others");
    return false;
  }
  if (foreign && hello->cluster == settings_.self.cluster) {
    // A new member, or a node of release 0.6.0, learns from the reply which protocol to use.
    if (foreign != RejectReason::kOtherCluster) {
      carrier.out().append(EncodeFrame(links_.link(hello->from)->Hello()));
      carrier.Flush();
    }
    Drop(carrier, TextOfForeignHello(*foreign, *hello));
    return false;
  }
  // A copy of an old disk, or one that was begun anew, must not take the place of the member itself. It is told who is.
  if (peer != peers_.end() && peer->second.carrier != nullptr &&
      hello->cluster == settings_.self.cluster && hello->to == settings_.self.node) {
    const Link& link = *links_.link(hello->from);
    const std::optional<RejectReason> past = link.IsPast(*hello);
    const bool is_second_copy = link.IsOfSecondCopy(now_.mono, *hello);
    if (is_second_copy) {
      peer->second.copy_refused_first = std::min(peer->second.copy_refused_first, now_.mono);
      peer->second.copy_refused_last = now_.mono;
    }
    if (is_second_copy || (past && past != RejectReason::kOlderAttempt)) {
      carrier.out().append(EncodeFrame(link.Hello()));
      carrier.Flush();
      Drop(carrier, "another boot or incarnation of this member is already connected");
      return false;
    }
  }
  // Where both dial, the call of the one with the lower number counts, once it has come through.
  const bool is_ours = peer != peers_.end() && peer->second.dials &&
                       peer->second.carrier != nullptr && !peer->second.carrier->connecting_;
  if (peer == peers_.end() || hello->cluster != settings_.self.cluster ||
      hello->to != settings_.self.node || is_ours || peer->second.is_cut) {
    Drop(carrier,
         "handshake rejected: unknown peer, wrong cluster or node ID, duplicate connection, or "
         "partitioned by CLUSTER.CUT");
    return false;
  }
  if (peer->second.carrier != nullptr && links_.link(hello->from)->IsPast(*hello)) {
    Drop(carrier, "a newer connection from this member is already open");
    return false;
  }
  carrier.peer_ = hello->from;
  if (peer->second.carrier != nullptr)
    Drop(*peer->second.carrier, "replaced by a new connection from the same member");
  peer->second.carrier = &carrier;
  links_.Reset(now_.mono, carrier.peer_, fresh_);
  SortOutputs();
  return true;
}

// Anybody can connect as often as he likes; the log is not his to fill.
void Peers::SayEnded(const Carrier& carrier, std::string_view why) {
  if (carrier.peer_ == NodeId()) {
    if (now_.mono < strangers_told_at_ + kBetweenStrangersLines) {
      ++strangers_untold_;
      return;
    }
    strangers_told_at_ = now_.mono;
    if (strangers_untold_ > 0)
      journal_.Say("peer.strangers_untold", {{"connections", std::exchange(strangers_untold_, 0)}});
  }
  journal_.Say(
      "peer.connection_ended",
      {{"peer", carrier.peer_.value()}, {"from", PeerOf(carrier.stream().fd())}, {"why", why}});
}

void Peers::Fail(Carrier& carrier, std::string_view why) {
  if (!carrier.is_open() || !carrier.is_attempt_) return Drop(carrier, why);
  peers_.at(carrier.peer_).has_refused = why == std::strerror(ECONNREFUSED);
  DialPlan& plan = peers_.at(carrier.peer_).plan;
  const bool is_tls_error = !carrier.stream().error().empty();
  const std::size_t keys = settings_.tls == nullptr ? 0 : settings_.tls->keys().size();
  if (is_tls_error && plan.key() + 1 < keys) {
    plan.NextKey();
    return Drop(carrier, "");
  }
  std::string reason(why);
  if (is_tls_error) {
    reason = absl::StrCat("TLS: ", std::string(carrier.stream().error()),
                          keys > 0 ? " (compare peer_secret_file on both nodes)" : "");
  } else if (!carrier.connecting_) {
    reason += " (the peer did not answer the handshake; see its log)";
  }
  plan.FailAddress(reason);
  Drop(carrier, carrier.connecting_ || plan.has_reported() ? "" : why);
}

void Peers::Drop(Carrier& carrier, std::string_view why) {
  if (!carrier.is_open()) return;
  if (!why.empty()) SayEnded(carrier, why);
  carrier.Close();
  const auto at = std::find_if(carriers_.begin(), carriers_.end(),
                               [&](const auto& one) { return one.get() == &carrier; });
  dropped_.push_back(std::move(*at));
  carriers_.erase(at);
  const auto peer = peers_.find(carrier.peer_);
  if (peer == peers_.end() || peer->second.carrier != &carrier) return;
  peer->second.carrier = nullptr;
  peer->second.copy_refused_first = kNever;
  DialNext(peer->first, peer->second);
  links_.Reset(now_.mono, carrier.peer_, fresh_);
  SortOutputs();
}

void Peers::Send(Outgoing outgoing) {
  const NodeId to = outgoing.to;
  const auto peer = peers_.find(to);
  if (peer == peers_.end()) return;
  Carrier* const carrier = peer->second.carrier;
  if (carrier != nullptr && links_.link(to)->session() == outgoing.session)
    carrier->Send(std::move(outgoing));
}

// Hellos go out; the host gets the rest.
void Peers::SortOutputs() {
  for (LinkOutput& output : fresh_) {
    if (const SayHello* hello = std::get_if<SayHello>(&output)) {
      const auto peer = peers_.find(hello->frame.to);
      Carrier* const carrier = peer == peers_.end() ? nullptr : peer->second.carrier;
      if (carrier != nullptr && !carrier->connecting_)
        carrier->out().append(EncodeFrame(hello->frame));
    } else if (const FrameRejected* rejected = std::get_if<FrameRejected>(&output)) {
      journal_.Say("peer.frame_rejected",
                   {{"peer", rejected->peer.value()}, {"why", NameOf(rejected->reason)}});
    } else {
      inbox_.Push(std::move(output));
    }
  }
  fresh_.clear();
}

void Peers::Flush() {
  for (auto& [id, peer] : peers_) {
    if (peer.carrier != nullptr && !peer.carrier->Flush())
      Fail(*peer.carrier, "write to the connection failed");
  }
  dropped_.clear();
}

}  // namespace quorate
