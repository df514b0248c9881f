#include "sim/programs/preload/outsiders.h"

#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/stat.h>

#include <algorithm>
#include <bit>
#include <cstring>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// 0: it is no socket. Keeps errno.
ino_t InodeOf(int fd) {
  const int saved = errno;
  struct stat file = {};
  const bool is_socket = QUORATE_NEXT(fstat)(fd, &file) == 0 && S_ISSOCK(file.st_mode);
  errno = saved;
  return is_socket ? file.st_ino : 0;
}

// Its position in RunPage::listeners.
std::size_t ListenerOf(const sockaddr* address, socklen_t size) {
  if (address->sa_family != AF_UNIX)  // IPv6 has the port at the same place
    return ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
  const char* const path = reinterpret_cast<const char*>(address) + sizeof(sa_family_t);
  std::size_t hash = 0;
  for (const char c : std::span(path, 1 + strnlen(path + 1, size - sizeof(sa_family_t) - 1)))
    hash = c == '/' ? 0 : hash * 31 + static_cast<unsigned char>(c);
  return sim::kPorts + hash % sim::kPorts;
}

// Bytes that the kernel holds back would arrive after the program has been found idle.
void SendAtOnce(int fd) {
  const int saved = errno;
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  errno = saved;
}

void NoteListener(int fd) {
  sockaddr_storage storage = {};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  if (getsockname(fd, address, &size) != 0) return;
  PageOfRun().listeners[ListenerOf(address, sizeof(storage))] = true;
  PageOfRun().has_listeners = true;
}

bool IsClosed(int fd) {
  tcp_info info = {};
  socklen_t size = sizeof(info);
  return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_state == TCP_CLOSE;
}

// A refusal takes time, and more in a loop without sleeps, which would otherwise keep the clock from moving.
void DelayRefusal() {
  static std::atomic<std::int64_t> delay_ns;
  static std::atomic<std::int64_t> last_ns;
  const bool is_loop = Now() - last_ns < 2 * kMillisecond;
  delay_ns = is_loop ? std::clamp(2 * delay_ns, 100 * kMicrosecond, 50 * kMillisecond)
                     : 100 * kMicrosecond;
  SleepUntil(DeadlineIn(delay_ns));
  last_ns = Now();
}

// It replaces the one that has been quiet for longest.
std::uint64_t AddOutsider(int fd) {
  auto& all = Page()->outsiders;
  for (;;) {
    const std::int64_t now_ns = RealTime(CLOCK_MONOTONIC);
    auto* const oldest = std::ranges::min_element(
        all.begin() + 1, all.end(), {}, [](const auto& one) { return one.traffic_ns.load(); });
    if (oldest->traffic_ns.exchange(RealTime(CLOCK_MONOTONIC)) > now_ns) continue;  // just taken
    oldest->inode = InodeOf(fd);
    oldest->fd = fd;
    return std::uint64_t{1} << (oldest - all.data());
  }
}

template <class Test>
std::uint64_t OutsidersWith(Test test) {
  std::uint64_t found = 0;
  for (std::size_t i = 0; i < Page()->outsiders.size(); ++i) {
    if (Page()->outsiders[i].inode != 0 && test(Page()->outsiders[i]))
      found |= std::uint64_t{1} << i;
  }
  return found;
}

}  // namespace

std::uint64_t OutsidersAmong(std::span<const pollfd> fds) {
  if (Page() == nullptr || !Page()->has_other_peers) return 0;
  std::uint64_t found = 0;
  for (const pollfd& polled : fds)
    found |= OutsidersWith([inode = InodeOf(polled.fd)](auto& one) { return one.inode == inode; });
  return found;
}

std::uint64_t OpenOutsiders() {
  if (Page() == nullptr || !Page()->has_other_peers) return 0;
  return OutsidersWith([](auto& one) { return one.inode == InodeOf(one.fd); });
}

OutsiderWait::OutsiderWait(std::uint64_t outsiders) {
  if (outsiders == 0) return;
  timer_ = &ClaimTimer();
  timer_->outsiders = outsiders;
}

OutsiderWait::~OutsiderWait() {
  if (timer_ != nullptr) timer_->Free();
}

void OutsiderWait::NoteTraffic() const {
  if (const std::uint64_t bit = timer_ == nullptr ? 0 : timer_->outsiders.load(); bit != 0)
    Page()->outsiders[std::countr_zero(bit)].traffic_ns = RealTime(CLOCK_MONOTONIC);
}

extern "C" {

int listen(int fd, int backlog) noexcept {
  if (Page() == nullptr) return QUORATE_NEXT(listen)(fd, backlog);
  SendAtOnce(fd);  // accepted sockets inherit it
  NoteListener(fd);
  // The kernel would retry in real time a connection that finds the queue full.
  const int result = QUORATE_NEXT(listen)(fd, SOMAXCONN);
  NoteListener(fd);  // an unbound socket has a port only now
  return result;
}

int connect(int fd, const sockaddr* address, socklen_t size) {
  int type = 0;
  socklen_t type_size = sizeof(type);
  if (Page() == nullptr || address == nullptr || size < sizeof(sa_family_t) + sizeof(in_port_t) ||
      getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &type_size) != 0 || type != SOCK_STREAM)
    return QUORATE_NEXT(connect)(fd, address, size);
  const bool is_inside = PageOfRun().listeners[ListenerOf(address, size)];
  if (is_inside) SendAtOnce(fd);
  const int result = [&] {
    const OutsiderWait wait(is_inside ? 0 : AddOutsider(fd));
    return QUORATE_NEXT(connect)(fd, address, size);
  }();
  const int error = result == 0 ? 0 : errno;
  if (error == ECONNREFUSED || (error == EINPROGRESS && IsClosed(fd))) {
    if (address->sa_family != AF_UNIX) Page()->refused_at[ListenerOf(address, size)] = true;
    DelayRefusal();
  } else if (!is_inside && (error == 0 || error == EINPROGRESS)) {
    Page()->has_other_peers = true;
  }
  return result;
}

// The resolver's own calls do not pass through this library.
int getaddrinfo(const char* host, const char* service, const addrinfo* hints, addrinfo** out) {
  const OutsiderWait wait(Page() == nullptr ? 0 : 1);
  wait.NoteTraffic();
  return QUORATE_NEXT(getaddrinfo)(host, service, hints, out);
}

}  // extern "C"

}  // namespace quorate::preload
