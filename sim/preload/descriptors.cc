// Waits for descriptors, and the sockets of a program.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdlib>

#include "sim/preload/timed_wait.h"

namespace quorate::preload {
namespace {

constexpr TimedWait::Kind kDescriptor = TimedWait::Kind::kDescriptor;

std::atomic<bool> has_receive_timeouts = false;

// Applies SO_RCVTIMEO. false: the call is to fail, and errno is set.
bool AwaitInput(int fd, int flags) {
  if (!has_receive_timeouts || (flags & MSG_DONTWAIT) != 0) return true;
  const int saved = errno;
  timeval limit = {};
  socklen_t size = sizeof(limit);
  const bool has_limit = getsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, &size) == 0 &&
                         (limit.tv_sec > 0 || limit.tv_usec > 0) &&
                         (fcntl(fd, F_GETFL) & O_NONBLOCK) == 0;
  errno = saved;
  if (!has_limit) return true;
  pollfd polled{fd, POLLIN, 0};
  const timespec span{limit.tv_sec, limit.tv_usec * kMicrosecond};
  const int ready = ppoll(&polled, 1, &span, nullptr);
  if (ready == 0) errno = EAGAIN;
  return ready > 0;
}

// 0: it is no Internet address.
std::uint16_t PortOf(const sockaddr* address, socklen_t size) {
  if (address == nullptr || size < sizeof(sockaddr_in)) return 0;
  if (address->sa_family != AF_INET && address->sa_family != AF_INET6) return 0;
  return ntohs(
      reinterpret_cast<const sockaddr_in*>(address)->sin_port);  // at the same place in both
}

}  // namespace

extern "C" {

int ppoll(pollfd* fds, nfds_t count, const timespec* span, const sigset_t* mask) {
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(ppoll)(fds, count, span, mask);
  TimedWait wait(deadline, count > 0 ? kDescriptor : TimedWait::Kind::kOther);
  return wait.Run(
      [&] { return QUORATE_NEXT(ppoll)(fds, count, wait.timeout(), wait.Unblocked(mask)); });
}

int poll(pollfd* fds, nfds_t count, int ms) {
  const timespec span = TimespecOf(ms * kMillisecond);
  return ppoll(fds, count, ms < 0 ? nullptr : &span, nullptr);
}

int pselect(int count, fd_set* in, fd_set* out, fd_set* errors, const timespec* span,
            const sigset_t* mask) {
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(pselect)(count, in, out, errors, span, mask);
  TimedWait wait(deadline, count > 0 ? kDescriptor : TimedWait::Kind::kOther);
  return wait.Run([&] {
    return QUORATE_NEXT(pselect)(count, in, out, errors, wait.timeout(), wait.Unblocked(mask));
  });
}

int select(int count, fd_set* in, fd_set* out, fd_set* errors, timeval* limit) {
  constexpr std::int64_t kPerSecond = kSecond / kMicrosecond;
  timespec span = {};
  if (limit != nullptr)
    span = {limit->tv_sec + limit->tv_usec / kPerSecond,
            limit->tv_usec % kPerSecond * kMicrosecond};
  const std::int64_t deadline = DeadlineIn(&span);
  if (limit == nullptr || deadline == kNoDeadline)
    return QUORATE_NEXT(select)(count, in, out, errors, limit);
  const int ready = pselect(count, in, out, errors, &span, nullptr);
  span = TimeLeft(deadline);
  *limit = {span.tv_sec, span.tv_nsec / kMicrosecond};
  return ready;
}

int epoll_pwait2(int fd, epoll_event* events, int count, const timespec* span,
                 const sigset_t* mask) {
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(epoll_pwait2)(fd, events, count, span, mask);
  TimedWait wait(deadline, kDescriptor);
  return wait.Run([&] {
    return QUORATE_NEXT(epoll_pwait)(fd, events, count, wait.timeout_ms(), wait.Unblocked(mask));
  });
}

int epoll_pwait(int fd, epoll_event* events, int count, int ms, const sigset_t* mask) {
  if (DeadlineIn(ms * kMillisecond) == kNoDeadline)
    return QUORATE_NEXT(epoll_pwait)(fd, events, count, ms, mask);
  const timespec span = TimespecOf(ms * kMillisecond);
  return epoll_pwait2(fd, events, count, &span, mask);
}

int epoll_wait(int fd, epoll_event* events, int count, int ms) {
  return epoll_pwait(fd, events, count, ms, nullptr);
}

int setsockopt(int fd, int level, int name, const void* value, socklen_t size) noexcept {
  if (level == SOL_SOCKET && name == SO_RCVTIMEO && Page() != nullptr) has_receive_timeouts = true;
  return QUORATE_NEXT(setsockopt)(fd, level, name, value, size);
}

int connect(int fd, const sockaddr* address, socklen_t size) {
  sim::ClockPage* const page = Page();
  const std::uint16_t port = PortOf(address, size);
  const bool is_simulator =
      page != nullptr && port != 0 && (port == page->ports[0] || port == page->ports[1]);
  const int result = QUORATE_NEXT(connect)(fd, address, size);
  if (page == nullptr || (result != 0 && errno != EINPROGRESS)) return result;
  const int saved = errno;
  int value = 1;
  socklen_t value_size = sizeof(value);
  if (is_simulator) {
    // Bytes that the kernel holds back would arrive after the program has been found idle.
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &value, value_size);
  } else if (getsockopt(fd, SOL_SOCKET, SO_TYPE, &value, &value_size) == 0 &&
             value == SOCK_STREAM) {
    page->has_other_peers = true;
  }
  errno = saved;
  return result;
}

ssize_t read(int fd, void* buffer, std::size_t size) {
  return AwaitInput(fd, 0) ? QUORATE_NEXT(read)(fd, buffer, size) : -1;
}

ssize_t readv(int fd, const iovec* parts, int count) {
  return AwaitInput(fd, 0) ? QUORATE_NEXT(readv)(fd, parts, count) : -1;
}

ssize_t recvfrom(int fd, void* buffer, std::size_t size, int flags, sockaddr* from,
                 socklen_t* from_size) {
  if (!AwaitInput(fd, flags)) return -1;
  return QUORATE_NEXT(recvfrom)(fd, buffer, size, flags, from, from_size);
}

ssize_t recv(int fd, void* buffer, std::size_t size, int flags) {
  return recvfrom(fd, buffer, size, flags, nullptr, nullptr);
}

ssize_t recvmsg(int fd, msghdr* message, int flags) {
  return AwaitInput(fd, flags) ? QUORATE_NEXT(recvmsg)(fd, message, flags) : -1;
}

// What programs call instead if they were built with _FORTIFY_SOURCE.

int __poll_chk(pollfd* fds, nfds_t count, int ms, std::size_t space) {
  if (space / sizeof(pollfd) < count) std::abort();
  return poll(fds, count, ms);
}

int __ppoll_chk(pollfd* fds, nfds_t count, const timespec* span, const sigset_t* mask,
                std::size_t space) {
  if (space / sizeof(pollfd) < count) std::abort();
  return ppoll(fds, count, span, mask);
}

ssize_t __read_chk(int fd, void* buffer, std::size_t size, std::size_t space) {
  if (space < size) std::abort();
  return read(fd, buffer, size);
}

ssize_t __recv_chk(int fd, void* buffer, std::size_t size, std::size_t space, int flags) {
  if (space < size) std::abort();
  return recv(fd, buffer, size, flags);
}

}  // extern "C"

}  // namespace quorate::preload
