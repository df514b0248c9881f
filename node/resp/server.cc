#include "node/resp/server.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/resp/reply_sender.h"

namespace quorate {
namespace {

constexpr std::size_t kReadBytes = 64 << 10;  // of one client in one turn
constexpr int kSilenceSeconds = 300;
constexpr Duration kStrangersTime = Seconds(5);
// A client that has half-closed may be gone, and only a reply would tell.
constexpr Duration kWaitOfHalfClosed = Seconds(1);
constexpr Duration kLingers = Seconds(2);
constexpr std::size_t kMostDiscarded = std::size_t{64} << 20;
constexpr int kResumesAtOnce = 4;  // for one client in one event-loop iteration
// The read-ahead grows with the time that a client has not read, so a slow reader gets little of it.
constexpr Duration kReadAheadPerKiB = Microseconds(4);
constexpr Duration kStallPoll = Milliseconds(10);
constexpr Duration kStallPollPerClient = Microseconds(50);
constexpr Duration kDeadlockTimeout = Seconds(5);

}  // namespace

absl::StatusOr<std::vector<RespListener>> ListenForResp(const Settings& settings) {
  std::vector<RespPort> ports = {RespPort()};
  if (!settings.sentinel_listen.empty()) ports.push_back({RespPort::Kind::kSentinel});
  for (std::uint32_t id = 0; HasPort(settings, GroupId(id)); ++id)
    ports.push_back({RespPort::Kind::kNamespace, GroupId(id)});
  std::vector<RespListener> listeners;
  for (const RespPort port : ports) {
    absl::StatusOr<std::vector<Fd>> fds =
        ListenOnAll(port.kind == RespPort::Kind::kClient
                        ? settings.client_listen
                        : AddressOfPort(ParseEndpoint(settings.sentinel_listen).value(), port));
    if (!fds.ok()) return fds.status();
    for (Fd& fd : *fds) listeners.push_back({std::move(fd), port});
  }
  return listeners;
}

class RespServer::Acceptor final : public Waiter {
 public:
  Acceptor(RespServer& server, RespListener listener)
      : server_(server), listener_(std::move(listener)) {}

  void Open() { server_.poller_.Add(listener_.fd.get(), *this, {.to_read = true}); }
  // A client of Sentinel tries another node only when its connection is refused.
  void Shut() {
    if (!is_paused_) server_.poller_.Remove(listener_.fd.get(), *this);
    if (listener_.port.kind != RespPort::Kind::kClient) listener_.fd = Fd();
  }
  void Follow(const SentinelMonitor& sentinel) {
    if (!listener_.port.is_sentinel() || sentinel.is_shut() == is_paused_) return;
    if (sentinel.is_shut()) {
      server_.poller_.Remove(listener_.fd.get(), *this);
      PauseListening(listener_.fd);
      is_paused_ = true;
    } else if (ResumeListening(listener_.fd)) {
      Open();
      is_paused_ = false;
    }
  }
  void OnReady(Readiness /*ready*/) override { server_.AcceptFrom(listener_); }

 private:
  RespServer& server_;
  RespListener listener_;
  bool is_paused_ = false;
};

class RespServer::Connection final : public Waiter, public ClientMemory::Holder {
 public:
  Connection(RespServer& server, Fd fd, RespPort port)
      : Holder(server.memory_),
        server_(server),
        socket_(server.sockets_.Open(Stream(std::move(fd), TlsOf(server)), kReadBytes, *this)),
        replies_(*socket_),
        session_(server.node_, server.sessions_, PeerOf(socket_->fd()), replies_.out(), port) {}
  ~Connection() override { CloseSocket(); }

  void CloseSocket() {
    if (is_closed()) return;
    socket_->Close();
    replies_.Clear();
    session_.End();
  }

  void OnReady(Readiness ready) override {
    if (is_lingering_) return Discard();
    if (ready.to_read) {
      const std::optional<std::string_view> got = socket_->Read();
      // Nothing is asked of the socket after its end: it speaks again only when both ways are over.
      if (!got && std::exchange(is_drained_, true)) return server_.Close(*this);
      if (got) server_.sessions_.stats.input_bytes += got->size();
      if (got && !got->empty()) session_.Receive(*got);
      is_drained_ |= socket_->has_ended();
    }
    if ((ready.to_end || is_drained_) && !std::exchange(is_half_closed_, true))
      server_.node_.service.LimitWaits(session_.id(), kWaitOfHalfClosed, server_.now_.mono);
    server_.Touch(*this);
    server_.Weigh(*this);
  }

  // false: the connection is over.
  bool Flush() {
    if (!Send()) return false;
    int resumes = 0;
    for (; resumes < kResumesAtOnce && session_.Resume(); ++resumes) {
      if (!Send()) return false;
    }
    const bool has_more = resumes == kResumesAtOnce;
    if (has_more) server_.Revisit(session_.id(), Duration());
    const bool is_answered = is_drained_ && !has_more && !session_.is_owed_a_reply();
    if (replies_.unsent_bytes() == 0 && (is_answered || session_.has_ended()))
      socket_->SendCloseNotify();
    if (replies_.unsent_bytes() == 0) {
      if (is_answered) return false;
      if (session_.has_ended()) {
        return (session_.is_cut_short() || socket_->unread_bytes() > 0 ||
                HasBytesUnderWay(socket_->fd())) &&
               Linger();
      }
    }
    socket_->Want(
        {.to_read = PlanReading(), .to_write = socket_->is_blocked(), .to_end = !is_half_closed_});
    return true;
  }

  Session& session() { return session_; }
  bool is_closed() const { return !socket_->is_open(); }
  std::size_t held_bytes() const {
    return session_.held_bytes() + socket_->unread_bytes() + replies_.unsent_bytes() -
           socket_->transit_bytes();
  }
  ClientMemory::Client Describe() const override {
    return {session_.address(), "send smaller requests, use fewer connections",
            session_.id().value()};
  }
  void Evict() override {
    ++server_.counters_.evicted_clients;
    ++server_.sessions_.stats.evicted_connections;
    server_.Close(*this);
  }
  bool is_draining() const override {
    return replies_.stalled_for(server_.now_.mono) < kDeadlockTimeout;
  }
  // It does not read, and there is no memory for what it is trying to send.
  bool is_deadlocked() const {
    return starved_since_ != kNever && server_.now_.mono - starved_since_ >= kDeadlockTimeout &&
           !is_draining();
  }
  bool is_touched = false;

 private:
  static std::unique_ptr<Tls> TlsOf(const RespServer& server) {
    return server.tls_ ? std::make_unique<Tls>(server.tls_, TlsSide::kIsDialled) : nullptr;
  }

  bool Send() {
    server_.sessions_.stats.output_bytes += replies_.out().size();
    if (!replies_.Send(server_.now_.mono)) return false;
    if (replies_.stalled_for(server_.now_.mono) == Duration()) starved_since_ = kNever;
    session_.NoteUnsent(replies_.unsent_bytes(), std::min(ReadAhead(), session_.waiting_bytes()));
    return true;
  }

  // How many bytes of requests may be queued now.
  std::size_t ReadAhead() const {
    if (!server_.memory_.has_spare()) return 0;
    const Duration stalled = replies_.stalled_for(server_.now_.mono);
    return static_cast<std::size_t>(stalled.ns / kReadAheadPerKiB.ns) << 10;
  }

  // Whether to poll for input. If only the client's reading could make room, and it may be blocked sending, looks again soon.
  bool PlanReading() {
    if (is_drained_) return false;
    if (session_.wants_bytes()) return true;
    if (session_.has_reply_space() || is_half_closed_) return false;
    if (session_.waiting_bytes() < ReadAhead()) return true;
    if (starved_since_ == kNever && !server_.memory_.has_spare() &&
        (socket_->unread_bytes() > 0 || WaitFor(socket_->fd(), Direction::kRead, 0)))
      starved_since_ = server_.now_.mono;
    const auto clients = static_cast<std::int64_t>(server_.connections_.size());
    server_.Revisit(session_.id(), kStallPoll + kStallPollPerClient * clients);
    return false;
  }

  // Closing while the client is sending would reset the connection and discard its replies, so it gets time to close first.
  bool Linger() {
    if (std::exchange(is_lingering_, true)) return true;
    socket_->EndSending();
    server_.lingering_.push_back({server_.now_.mono + kLingers, session_.id()});
    socket_->Want({.to_read = true});
    return true;
  }
  void Discard() {
    const std::optional<std::string_view> got = socket_->Read();
    if (got) discarded_ += got->size();
    if (!got || discarded_ > kMostDiscarded) server_.Close(*this);
  }

  RespServer& server_;
  const std::unique_ptr<ClientSocket> socket_;
  ReplySender replies_;
  Session session_;
  bool is_drained_ = false;  // all that the client will ever send was read
  bool is_half_closed_ = false;
  bool is_lingering_ = false;
  std::size_t discarded_ = 0;
  MonoTime starved_since_ = kNever;  // since when its input waits for client memory
};

RespServer::RespServer(Poller& poller, ClientSockets& sockets, ClientMemory& memory,
                       NodeContext& node, Counters& counters, std::vector<RespListener> listeners)
    : poller_(poller),
      sockets_(sockets),
      memory_(memory),
      node_(node),
      settings_(node.settings),
      now_(node.now),
      counters_(counters),
      sessions_{ScanCursors(node.settings.node, node.now.wall)} {
  for (RespListener& listener : listeners)
    acceptors_.push_back(std::make_unique<Acceptor>(*this, std::move(listener)));
}

RespServer::~RespServer() { Shut(); }

void RespServer::Open() {
  is_open_ = true;
  sessions_.stats.started = now_.mono;
  for (const auto& acceptor : acceptors_) acceptor->Open();
}

void RespServer::OnUsersChanged() {
  for (const auto& [id, session] : sessions_.open) session->OnUsersChanged();
}

void RespServer::Shut() {
  if (!std::exchange(is_open_, false)) return;
  for (const auto& acceptor : acceptors_) acceptor->Shut();
  for (const auto& [id, connection] : connections_) {
    connection->session().End();
    Touch(*connection);
  }
}

RespServer::Connection* RespServer::Find(ClientId client) const {
  const auto found = connections_.find(client);
  return found == connections_.end() ? nullptr : found->second.get();
}

void RespServer::AcceptFrom(const RespListener& listener) {
  for (int accepted = 0; accepted < kAcceptsAtOnce; ++accepted) {
    std::optional<Fd> fd = Accept(listener.fd);
    if (!fd) return;
    if (connections_.size() + node_.grpc_descriptors >= settings_.max_clients) {
      ++counters_.refused_clients;
      ++sessions_.stats.rejected_connections;
      Stream refused(*std::move(fd));
      // The client reads this as the reply to its first command, and phpredis would not throw for ERR.
      refused.out() =
          absl::StrCat("-TRYAGAIN max number of clients reached: ", settings_.max_clients, "\r\n");
      refused.Flush();
      continue;
    }
    ++sessions_.stats.connections;
    EndWhenSilent(*fd, kSilenceSeconds);
    auto connection = std::make_unique<Connection>(*this, *std::move(fd), listener.port);
    const ClientId id = connection->session().id();
    if (node_.users != nullptr) strangers_.push_back({now_.mono + kStrangersTime, id});
    connections_.emplace(id, std::move(connection));
    node_.resp_descriptors = connections_.size();
  }
}

MonoTime RespServer::NextTimer() const {
  // Another port may have caused an eviction after `Flush`, which frees the connection.
  if (!sessions_.killed.empty() || !closed_.empty()) return MonoTime();
  return std::min({revisit_at_, sentinel_.NextTimer(),
                   strangers_.empty() ? kNever : strangers_.front().until,
                   lingering_.empty() ? kNever : lingering_.front().until});
}

void RespServer::OnTimer() {
  for (const ClientId client : std::exchange(sessions_.killed, {})) {
    if (Connection* const connection = Find(client)) Close(*connection);
  }
  for (; !strangers_.empty() && strangers_.front().until <= now_.mono; strangers_.pop_front()) {
    Connection* const connection = Find(strangers_.front().client);
    if (connection == nullptr || connection->session().state().user != nullptr) continue;
    if (!connection->session().AllowLastLogin()) Close(*connection);
  }
  for (; !lingering_.empty() && lingering_.front().until <= now_.mono; lingering_.pop_front()) {
    if (Connection* const connection = Find(lingering_.front().client)) Close(*connection);
  }
  if (sentinel_.NextTimer() <= now_.mono) {
    sentinel_.OnTimer();
    for (const auto& acceptor : acceptors_) {
      if (is_open_) acceptor->Follow(sentinel_);
    }
  }
  if (revisit_at_ > now_.mono) return;
  revisit_at_ = kNever;
  BreakDeadlock();
  for (const ClientId client : std::exchange(revisits_, {})) {
    if (Connection* const connection = Find(client)) Touch(*connection);
  }
}

void RespServer::Revisit(ClientId client, Duration delay) {
  revisits_.insert(client);
  revisit_at_ = std::min(revisit_at_, now_.mono + delay);
}

// Closes one client at most: its memory may be enough for the others.
void RespServer::BreakDeadlock() {
  const auto is_deadlocked = [](const auto& one) { return one.second->is_deadlocked(); };
  if (!memory_.has_spare() && std::any_of(connections_.begin(), connections_.end(), is_deadlocked))
    memory_.EvictLargestStalled();
}

void RespServer::Touch(Connection& connection) {
  if (!std::exchange(connection.is_touched, true)) touched_.push_back(&connection);
}

void RespServer::Weigh(Connection& connection) {
  if (connection.is_closed()) return;
  const std::size_t bytes = connection.held_bytes();
  sessions_.stats.held_bytes -= connection.counted_bytes();
  sessions_.stats.held_bytes += bytes;
  connection.Hold(bytes);
}

void RespServer::Close(Connection& connection) {
  if (connection.is_closed()) return;
  sessions_.stats.held_bytes -= connection.counted_bytes();
  connection.Release();
  connection.CloseSocket();
  sessions_.open.erase(connection.session().id());
  closed_.push_back(std::move(connections_.extract(connection.session().id()).mapped()));
}

void RespServer::OnWatchesReady(std::span<const service::StreamId> ready) {
  for (const service::StreamId stream : ready) {
    const auto found = sessions_.watching.find(stream);
    if (found != sessions_.watching.end()) sessions_.woken.push_back(found->second);
  }
}

void RespServer::Flush(std::span<const service::ConnectionId> ready) {
  for (const ClientId client : ready) {
    if (Connection* const connection = Find(client)) Touch(*connection);
  }
  for (const ClientId client : std::exchange(sessions_.woken, {})) {
    if (Connection* const connection = Find(client)) Touch(*connection);
  }
  for (Connection* const connection : touched_) {
    connection->is_touched = false;
    if (!connection->is_closed() && !connection->Flush()) Close(*connection);
    Weigh(*connection);
  }
  touched_.clear();
  closed_.clear();
  node_.resp_descriptors = connections_.size();
}

}  // namespace quorate
