#include "net/transport/tcp.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr int kBacklog = 1024;
constexpr std::size_t kKeptBytes = 64 << 10;  // of an empty queue

struct FreeAddresses {
  void operator()(addrinfo* list) const { freeaddrinfo(list); }
};
using Addresses = std::unique_ptr<addrinfo, FreeAddresses>;

absl::Status Failed(std::string_view doing, const Endpoint& endpoint, std::string_view why) {
  return absl::UnavailableError(
      absl::StrCat(std::string(doing), " ", Render(endpoint), ": ", std::string(why)));
}

absl::StatusOr<Addresses> Ask(const Endpoint& endpoint, int flags) {
  addrinfo hints = {};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(endpoint.port);
  const int error = getaddrinfo(endpoint.host.c_str(), port.c_str(), &hints, &found);
  if (error != 0) return Failed("cannot resolve", endpoint, gai_strerror(error));
  return Addresses(found);
}

void Set(const Fd& fd, int level, int option, int value) {
  // Options that a kernel does not know are done without.
  setsockopt(fd.get(), level, option, &value, sizeof(value));
}

bool IsLoopbackAddress(const sockaddr& address) {
  if (address.sa_family == AF_INET) {
    sockaddr_in in;
    std::memcpy(&in, &address, sizeof(in));
    return ntohl(in.sin_addr.s_addr) >> 24 == 127;
  }
  sockaddr_in6 in;
  std::memcpy(&in, &address, sizeof(in));
  return address.sa_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&in.sin6_addr);
}

Address AddressOf(const addrinfo& found) {
  return {std::string(reinterpret_cast<const char*>(found.ai_addr), found.ai_addrlen),
          IsLoopbackAddress(*found.ai_addr)};
}

std::vector<Address> AddressesOf(const Addresses& found) {
  std::vector<Address> all;
  for (const addrinfo* at = found.get(); at != nullptr; at = at->ai_next) {
    Address address = AddressOf(*at);
    const auto is_same = [&address](const Address& other) { return other.bytes == address.bytes; };
    if (std::none_of(all.begin(), all.end(), is_same)) all.push_back(std::move(address));
  }
  return all;
}

sockaddr_storage StorageOf(const Address& address) {
  sockaddr_storage storage = {};
  std::memcpy(&storage, address.bytes.data(), std::min(address.bytes.size(), sizeof(storage)));
  return storage;
}

std::string NumericText(const sockaddr_storage& address, socklen_t size) {
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (getnameinfo(reinterpret_cast<const sockaddr*>(&address), size, host, sizeof(host), port,
                  sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "";
  }
  const bool is_v6 = std::strchr(host, ':') != nullptr;
  return absl::StrCat(is_v6 ? "[" : "", host, is_v6 ? "]:" : ":", port);
}

// Returns errno, or 0.
int ListenOn(const Address& at, Fd& fd) {
  const sockaddr_storage address = StorageOf(at);
  fd = Fd(socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.is_open()) return errno;
  Set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
  const bool listens = bind(fd.get(), reinterpret_cast<const sockaddr*>(&address),
                            static_cast<socklen_t>(at.bytes.size())) == 0 &&
                       listen(fd.get(), kBacklog) == 0;
  return listens ? 0 : errno;
}

absl::StatusOr<std::vector<Fd>> ListenOnUpTo(const Endpoint& at, std::size_t most) {
  const absl::StatusOr<Addresses> found = Ask(at, AI_PASSIVE);
  if (!found.ok()) return found.status();
  std::vector<Fd> listeners;
  int error = 0;
  for (const Address& address : AddressesOf(*found)) {
    Fd fd;
    error = ListenOn(address, fd);
    // Not an address of this machine; EINVAL is for a link-local one without its interface.
    if (error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == EINVAL) continue;
    if (error != 0) {
      listeners.clear();
      break;
    }
    listeners.push_back(std::move(fd));
    if (listeners.size() == most) break;
  }
  if (!listeners.empty()) return listeners;
  const absl::Status failed = Failed("listen on", at, std::strerror(error));
  // This one does not pass by itself.
  return error == EACCES ? absl::InvalidArgumentError(failed.message()) : failed;
}

}  // namespace

Fd::~Fd() {
  if (fd_ >= 0) close(fd_);
}

bool IsLoopback(const Endpoint& endpoint) {
  const absl::StatusOr<Addresses> found = Ask(endpoint, 0);
  if (!found.ok()) return false;
  for (const addrinfo* at = found->get(); at != nullptr; at = at->ai_next) {
    if (!IsLoopbackAddress(*at->ai_addr)) return false;
  }
  return true;
}

absl::StatusOr<Fd> Listen(const Endpoint& at) {
  absl::StatusOr<std::vector<Fd>> listeners = ListenOnUpTo(at, 1);
  if (!listeners.ok()) return listeners.status();
  return std::move(listeners->front());
}

absl::StatusOr<std::vector<Fd>> ListenOnAll(const Endpoint& at) {
  return ListenOnUpTo(at, SIZE_MAX);
}

std::uint16_t PortOf(const Fd& listener) {
  sockaddr_storage address = {};
  socklen_t size = sizeof(address);
  if (getsockname(listener.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0) return 0;
  sockaddr_in in;  // the port stands in the same place in both kinds
  std::memcpy(&in, &address, sizeof(in));
  return ntohs(in.sin_port);
}

bool IsPortFree(std::uint16_t port, TimeWait time_wait) {
  const Fd fd(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int reuses = time_wait == TimeWait::kIgnored ? 1 : 0;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &reuses, sizeof(reuses));
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  return bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
}

void PauseListening(const Fd& listener) { shutdown(listener.get(), SHUT_RD); }

bool ResumeListening(const Fd& listener) { return listen(listener.get(), kBacklog) == 0; }

std::optional<Fd> Accept(const Fd& listener) {
  // Without a descriptor to spare whoever knocks would knock for ever, and keep the loop awake.
  static Fd spare(open("/dev/null", O_RDONLY | O_CLOEXEC));
  Fd fd(accept4(listener.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!fd.is_open() && (errno == EMFILE || errno == ENFILE)) {
    spare = Fd();
    fd = Fd(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
    fd = Fd();
    spare = Fd(open("/dev/null", O_RDONLY | O_CLOEXEC));
  }
  if (!fd.is_open()) return std::nullopt;
  Set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  return fd;
}

std::string PeerOf(const Fd& connection) {
  sockaddr_storage address = {};
  socklen_t size = sizeof(address);
  if (getpeername(connection.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0) return "";
  return NumericText(address, size);
}

std::string LocalAddressOf(const Fd& connection) {
  sockaddr_storage address = {};
  socklen_t size = sizeof(address);
  if (getsockname(connection.get(), reinterpret_cast<sockaddr*>(&address), &size) != 0) return "";
  return NumericText(address, size);
}

void HangUp(int connection) { shutdown(connection, SHUT_RDWR); }

void EndSending(const Fd& connection) { shutdown(connection.get(), SHUT_WR); }

int RoundTripUs(const Fd& connection) {
  tcp_info info = {};
  socklen_t size = sizeof(info);
  if (getsockopt(connection.get(), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return 0;
  return static_cast<int>(info.tcpi_rtt);
}

std::string Render(const Address& address) {
  return NumericText(StorageOf(address), static_cast<socklen_t>(address.bytes.size()));
}

absl::StatusOr<std::vector<Address>> LookUp(const Endpoint& endpoint) {
  const absl::StatusOr<Addresses> found = Ask(endpoint, 0);
  if (!found.ok()) return found.status();
  return AddressesOf(*found);
}

std::optional<Address> NumericAddress(const Endpoint& endpoint) {
  const absl::StatusOr<Addresses> found = Ask(endpoint, AI_NUMERICHOST);
  return found.ok() ? std::optional(AddressOf(**found)) : std::nullopt;
}

absl::StatusOr<Fd> StartConnect(const Address& to) {
  sockaddr_storage address = StorageOf(to);
  Fd fd(socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.is_open()) return absl::UnavailableError(std::strerror(errno));
  Set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  if (connect(fd.get(), reinterpret_cast<sockaddr*>(&address),
              static_cast<socklen_t>(to.bytes.size())) != 0 &&
      errno != EINPROGRESS) {
    return absl::UnavailableError(std::strerror(errno));
  }
  return fd;
}

absl::StatusOr<Fd> StartConnect(const Endpoint& to) {
  const absl::StatusOr<std::vector<Address>> addresses = LookUp(to);
  if (!addresses.ok()) return addresses.status();
  absl::StatusOr<Fd> fd = StartConnect(addresses->front());
  return fd.ok() ? std::move(fd) : Failed("connect to", to, std::string(fd.status().message()));
}

absl::Status EndConnect(const Fd& connection) {
  int error = 0;
  socklen_t size = sizeof(error);
  if (getsockopt(connection.get(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  if (error == 0) return absl::OkStatus();
  return absl::UnavailableError(std::strerror(error));
}

bool HasBytesUnderWay(const Fd& connection) {
  int bytes = 0;
  return (ioctl(connection.get(), TIOCOUTQ, &bytes) == 0 && bytes > 0) ||
         (ioctl(connection.get(), FIONREAD, &bytes) == 0 && bytes > 0);
}

void EndWhenSilent(const Fd& connection, int seconds) {
  Set(connection, SOL_SOCKET, SO_KEEPALIVE, 1);
  const int pause = seconds < 3 ? 1 : seconds / 3;
  Set(connection, IPPROTO_TCP, TCP_KEEPIDLE, pause);
  Set(connection, IPPROTO_TCP, TCP_KEEPINTVL, pause);
  Set(connection, IPPROTO_TCP, TCP_KEEPCNT, 3);
  Set(connection, IPPROTO_TCP, TCP_USER_TIMEOUT, seconds * 1'000);
}

void LimitUnsent(const Fd& connection, std::size_t bytes) {
  Set(connection, IPPROTO_TCP, TCP_NOTSENT_LOWAT, static_cast<int>(bytes));
}

bool WaitFor(const Fd& connection, Direction direction, int most_ms) {
  pollfd polled = {};
  polled.fd = connection.get();
  polled.events = direction == Direction::kRead ? POLLIN : POLLOUT;
  return poll(&polled, 1, most_ms) > 0;
}

std::optional<std::size_t> WaitUntilAnyIsWritable(std::span<const Fd> connections, int most_ms) {
  std::vector<pollfd> polled;
  for (const Fd& connection : connections) polled.push_back({connection.get(), POLLOUT, 0});
  if (poll(polled.data(), polled.size(), most_ms) <= 0) return std::nullopt;
  const auto is_ready = [](const pollfd& one) { return one.revents != 0; };
  return std::find_if(polled.begin(), polled.end(), is_ready) - polled.begin();
}

std::optional<std::string_view> Stream::Read(std::span<char> room) {
  ssize_t got = 0;
  do {
    got = recv(fd_.get(), room.data(), room.size(), 0);
  } while (got < 0 && errno == EINTR);
  if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return std::string_view();
  if (got <= 0) return std::nullopt;
  const std::string_view arrived(room.data(), static_cast<std::size_t>(got));
  if (tls_ == nullptr) return arrived;
  opened_.clear();
  const bool goes_on = tls_->Open(arrived, opened_);
  tls_->Seal({}, sealed_);  // the beginning, or why it is over
  if (!Send(sealed_)) return std::nullopt;
  // Data that came together with a close_notify still counts.
  if (!goes_on && (std::exchange(has_ended_, true) || opened_.empty() || !tls_->error().empty()))
    return std::nullopt;
  return opened_;
}

bool Stream::Flush() {
  if (tls_ == nullptr) return Send(out_);
  if (tls_->Seal(out_, sealed_)) out_.clear();
  if (out_.empty() && out_.capacity() > kKeptBytes) out_.shrink_to_fit();
  return Send(sealed_) && tls_->error().empty();
}

void Stream::SendCloseNotify() {
  if (tls_ == nullptr || !fd_.is_open() || queued() > 0) return;
  tls_->CloseNotify(sealed_);
  Send(sealed_);
}

void Stream::Close() {
  SendCloseNotify();
  fd_ = Fd();
  sent_ = 0;
  std::string().swap(out_);
  std::string().swap(sealed_);
}

bool Stream::Send(std::string& bytes) {
  while (sent_ < bytes.size()) {
    const ssize_t sent = send(fd_.get(), bytes.data() + sent_, bytes.size() - sent_, MSG_NOSIGNAL);
    if (sent >= 0) {
      sent_ += static_cast<std::size_t>(sent);
      continue;
    }
    if (errno == EINTR) continue;
    if (errno != EAGAIN && errno != EWOULDBLOCK) return false;
    // Half of it is behind: what is left moves to the front, so that the queue does not grow for ever.
    if (sent_ >= bytes.size() / 2) {
      bytes.erase(0, sent_);
      sent_ = 0;
    }
    return true;
  }
  sent_ = 0;
  bytes.clear();
  if (bytes.capacity() > kKeptBytes) bytes.shrink_to_fit();
  return true;
}

}  // namespace quorate
