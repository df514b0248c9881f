#include "node/grpc/server.h"

#include <algorithm>
#include <utility>

#include "net/grpc/http2.h"
#include "node/grpc/gateway.h"
#include "node/metrics_page.h"

namespace quorate::rpc {
namespace {

// Of one connection in one event-loop iteration:
constexpr std::size_t kBytesPerRead = std::size_t{128} << 10;
constexpr std::size_t kBytesPerWrite = std::size_t{256} << 10;
constexpr int kWritesAtOnce = 16;
constexpr std::size_t kBytesOfGoaway = 1024;  // with the frames before it

constexpr int kDeadPeerSeconds = 300;
constexpr Duration kTimeToLogIn = Seconds(10);
constexpr Duration kTimeToClose = Seconds(2);

}  // namespace

class Server::Connection final : public Waiter,
                                 public ClientMemory::Holder,
                                 private Protocol::Owner {
 public:
  Connection(Server& server, std::uint64_t id, Fd fd)
      : Holder(server.memory_),
        server_(server),
        id_(id),
        socket_(server.sockets_.Open(Stream(std::move(fd), TlsOf(server)), kBytesPerRead, *this,
                                     FilterOf(server))),
        peer_{PeerOf(socket_->fd()), LocalAddressOf(socket_->fd())} {
    peer_.is_tls = server.tls_ != nullptr;
    SetDeadline(kTimeToLogIn);
  }
  ~Connection() override { CloseSocket(); }

  void CloseSocket() {
    if (is_closed()) return;
    socket_->Close();
    protocol_.reset();
    ClearDeadline();
  }

  void OnReady(Readiness ready) override {
    // Without input there is nothing to tell a broken connection by, and it would be reported again and again.
    if (ready.to_end && !wants_input_) return server_.Close(*this);
    if (ready.to_read) {
      const std::optional<std::string_view> got = socket_->Read();
      if (!got || socket_->has_ended() || !Receive(*got)) return server_.Close(*this);
      server_.scheduler_->RunWoken();
    }
    Touch();
    Weigh();
  }

  void Touch() override {
    if (!std::exchange(is_touched, true)) server_.touched_.push_back(this);
  }

  // false: the connection is over.
  bool Flush() {
    bool has_more = protocol_ != nullptr;
    if (socket_->queued() > 0 && !socket_->Flush()) return false;
    for (int i = 0; has_more && i < kWritesAtOnce && may_produce(); ++i) {
      has_more = protocol_->Produce(socket_->out(), kBytesPerWrite);
      if (!socket_->Flush()) return false;
    }
    if (protocol_ != nullptr && protocol_->is_over()) {
      protocol_.reset();
      is_ending_ = true;
      SetDeadline(kTimeToClose);
    }
    // Closing while the client is sending would reset the connection, and discard the last responses.
    if (is_ending_ && socket_->queued() == 0 && !std::exchange(has_sent_all_, true)) {
      socket_->SendCloseNotify();
      socket_->EndSending();
    }
    wants_input_ = protocol_ == nullptr || protocol_->wants_input();
    socket_->Want({.to_read = wants_input_,
                   .to_write = socket_->is_blocked() || (has_more && !is_ending_),
                   .to_end = true});
    return true;
  }

  void Shut() {
    if (protocol_ != nullptr) protocol_->Shut();
    is_ending_ |= protocol_ == nullptr;
    Touch();
  }

  // Sends a GOAWAY if the socket takes it at once.
  void Abort() {
    if (protocol_ == nullptr || is_closed()) return;
    protocol_->Abort();
    if (may_produce()) protocol_->Produce(socket_->out(), socket_->out().size() + kBytesOfGoaway);
    socket_->Flush();
  }

  // Returns whether it may stay.
  bool OnDeadline() {
    ClearDeadline();
    if (protocol_ == nullptr) return false;
    if (server_.node_.users == nullptr || peer_.has_logged_in) return true;
    SetDeadline(kTimeToLogIn);
    return protocol_->has_calls();
  }

  std::uint64_t id() const { return id_; }
  bool is_closed() const { return !socket_->is_open(); }
  // Updates its share of the memory. May close any connection.
  void Weigh() {
    if (is_closed()) return;
    Hold(socket_->queued() - socket_->transit_bytes() + socket_->unread_bytes() +
         (protocol_ == nullptr ? 0 : protocol_->held_bytes()));
  }
  ClientMemory::Client Describe() const override {
    return {peer_.address, "read responses sooner, make fewer calls at once"};
  }
  void Evict() override {
    ++server_.evicted_;
    Abort();
    server_.Close(*this);
  }

  bool is_touched = false;

 private:
  static std::unique_ptr<Tls> TlsOf(const Server& server) {
    if (server.tls_ == nullptr) return nullptr;
    auto tls = std::make_unique<Tls>(server.tls_, TlsSide::kIsDialled);
    tls->AcceptHttp();
    return tls;
  }

  static StreamFilterFactory FilterOf(const Server& server) {
    return server.sockets_.has_threads() ? Http2FilterFactory(server.node_.settings) : nullptr;
  }
  bool may_produce() const { return is_filtered_ || !socket_->is_blocked(); }

  // false: the connection cannot be served.
  bool Receive(std::string_view bytes) {
    if (is_ending_ || bytes.empty()) return true;
    if (protocol_ != nullptr) {
      protocol_->Receive(bytes);
      return true;
    }
    first_bytes_.append(bytes);
    if (first_bytes_.size() < kHttp2Prefix.size()) return true;
    peer_.certificate_name = socket_->PeerCommonName();
    if (first_bytes_.starts_with(kHttp2Prefix)) {
      is_filtered_ = server_.sockets_.has_threads();
      protocol_ = (is_filtered_ ? MakeFilteredHttp2 : MakeHttp2)(*server_.scheduler_, peer_, *this);
    } else if (first_bytes_[0] >= 'A' && first_bytes_[0] <= 'Z' &&
               server_.HasDescriptors(Gateway::kDescriptorsPerConnection)) {
      protocol_ = server_.gateway_->Connect(peer_, *this);
    }
    if (protocol_ != nullptr) protocol_->Receive(std::exchange(first_bytes_, {}));
    return protocol_ != nullptr;
  }

  void SetDeadline(Duration delay) {
    ClearDeadline();
    deadline_ = server_.deadlines_.emplace(server_.node_.now.mono + delay, id_);
  }
  void ClearDeadline() {
    if (deadline_) server_.deadlines_.erase(*deadline_);
    deadline_.reset();
  }

  Server& server_;
  const std::uint64_t id_;
  const std::unique_ptr<ClientSocket> socket_;
  Peer peer_;
  std::string first_bytes_;
  std::unique_ptr<Protocol> protocol_;
  std::optional<std::multimap<MonoTime, std::uint64_t>::iterator> deadline_;
  bool is_filtered_ = false;  // its HTTP/2 session is on an I/O thread
  bool wants_input_ = true;
  bool is_ending_ = false;
  bool has_sent_all_ = false;
};

Server::Server(Poller& poller, ClientSockets& sockets, ClientMemory& memory, NodeContext& node,
               std::vector<Fd> listeners, std::string token_secret,
               std::string alternate_token_secret)
    : poller_(poller),
      sockets_(sockets),
      memory_(memory),
      node_(node),
      listeners_(std::move(listeners)),
      scheduler_(std::make_unique<Scheduler>(node, std::move(token_secret),
                                             std::move(alternate_token_secret))),
      gateway_(std::make_unique<Gateway>(*scheduler_)) {}

Server::~Server() {
  if (is_open_) {
    for (const Fd& listener : listeners_) poller_.Remove(listener.get(), *this);
  }
  while (!connections_.empty()) Close(*connections_.begin()->second);
}

void Server::Open() {
  is_open_ = !listeners_.empty();
  for (const Fd& listener : listeners_) poller_.Add(listener.get(), *this, {.to_read = true});
}

void Server::OnUsersChanged() { scheduler_->OnUsersChanged(); }

void Server::Shut() {
  if (!std::exchange(is_open_, false)) return;
  for (const Fd& listener : listeners_) poller_.Remove(listener.get(), *this);
  listeners_.clear();
  for (const auto& one : connections_) one.second->Shut();
}

bool Server::HasDescriptors(std::size_t count) {
  node_.grpc_descriptors = connections_.size() + gateway_->descriptors();
  const bool has_them =
      node_.resp_descriptors + node_.grpc_descriptors + count <= node_.settings.max_clients;
  refused_ += has_them ? 0 : 1;
  return has_them;
}

void Server::OnReady(Readiness /*ready*/) {
  for (const Fd& listener : listeners_) AcceptFrom(listener);
}

void Server::AcceptFrom(const Fd& listener) {
  for (int accepted = 0; accepted < kAcceptsAtOnce; ++accepted) {
    std::optional<Fd> fd = Accept(listener);
    if (!fd) return;
    if (!HasDescriptors(1)) continue;
    EndWhenSilent(*fd, kDeadPeerSeconds);
    ++last_id_;
    connections_[last_id_] = std::make_unique<Connection>(*this, last_id_, *std::move(fd));
  }
}

void Server::Close(Connection& connection) {
  if (connection.is_closed()) return;
  connection.Release();
  connection.CloseSocket();
  closed_.push_back(std::move(connections_.extract(connection.id()).mapped()));
}

void Server::CloseOverdue() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= node_.now.mono) {
    Connection& connection = *connections_.at(deadlines_.begin()->second);
    if (connection.OnDeadline()) continue;
    connection.Abort();
    Close(connection);
  }
}

void Server::Flush(std::span<const service::ConnectionId> results,
                   std::span<const service::StreamId> watches) {
  scheduler_->OnResults(results);
  scheduler_->OnWatches(watches);
  scheduler_->Poll();
  scheduler_->RunWoken();
  CloseOverdue();
  for (Connection* const connection : std::exchange(touched_, {})) {
    if (!connection->is_closed() && !connection->Flush()) Close(*connection);
    connection->is_touched = false;
    connection->Weigh();
  }
  std::erase_if(touched_, [](const Connection* connection) { return connection->is_closed(); });
  closed_.clear();
  node_.grpc_descriptors = connections_.size() + gateway_->descriptors();
}

MonoTime Server::NextTimer() const {
  if (!touched_.empty()) return {};
  return std::min(scheduler_->NextTimer(), deadlines_.empty() ? kNever : deadlines_.begin()->first);
}

std::string Server::Metrics() const {
  Page page;
  page.Begin("grpc_connections", "gauge", "Open connections to the gRPC port.");
  page.Add("", connections_.size());
  page.Begin("watches", "gauge", "Open watches, on the gRPC port and the client port.");
  page.Add("", node_.service.watches().watch_count());
  page.Begin("grpc_calls_total", "counter",
             "Finished gRPC and JSON gateway calls, by status code.");
  for (const auto& [code, count] : scheduler_->finished())
    page.Add(Label("code", std::to_string(static_cast<int>(code))), count);
  page.Begin("grpc_dropped_connections_total", "counter",
             "Connections to the gRPC port that were closed for max_clients or client_memory_mb.");
  page.Add(Label("limit", "max_clients"), refused_);
  page.Add(Label("limit", "client_memory_mb"), evicted_);
  return page.Take();
}

}  // namespace quorate::rpc
