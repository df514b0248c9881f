// Waits for descriptors, and the sockets of a program.
#include <fcntl.h>
#include <linux/futex.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "sim/programs/preload/alarms.h"
#include "sim/programs/preload/files.h"
#include "sim/programs/preload/outsiders.h"
#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// Applies SO_RCVTIMEO or SO_SNDTIMEO. false: the call is to fail, and errno is set.
bool AwaitReady(pollfd polled, int flags) {
  if (Page() == nullptr || !Page()->has_socket_timeouts || (flags & MSG_DONTWAIT) != 0) return true;
  const int option = polled.events == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO;
  const int saved = errno;
  timeval limit = {};
  socklen_t size = sizeof(limit);
  const bool has_limit = getsockopt(polled.fd, SOL_SOCKET, option, &limit, &size) == 0 &&
                         (limit.tv_sec > 0 || limit.tv_usec > 0) &&
                         (fcntl(polled.fd, F_GETFL) & O_NONBLOCK) == 0;
  errno = saved;
  if (!has_limit) return true;
  const timespec span{limit.tv_sec, limit.tv_usec * kMicrosecond};
  const int ready = ppoll(&polled, 1, &span, nullptr);
  if (ready == 0) errno = EAGAIN;
  return ready > 0;
}

// See ClockPage::holds_readers.
void WaitWhileReadersAreHeld() {
  const int saved = errno;
  while (Page() != nullptr && Page()->holds_readers != 0)
    QUORATE_NEXT(syscall)(SYS_futex, &Page()->holds_readers, FUTEX_WAIT, 1, nullptr);
  errno = saved;
}

// `call` reads or writes.
template <class Call>
ssize_t Transfer(int fd, short direction, int flags, Call call) {
  const pollfd polled{fd, direction, 0};
  const OutsiderWait outsider(OutsidersAmong({&polled, 1}));
  const ssize_t size = AwaitReady(polled, flags) ? call() : -1;
  if (size > 0) outsider.NoteTraffic();
  if (size > 0 && direction == POLLIN) WaitWhileReadersAreHeld();
  return size;
}

// The C library's streams do not call `read` and `write`, but these two, which they find in tables.
ssize_t (*read_of_stream)(FILE*, void*, ssize_t);
ssize_t (*write_of_stream)(FILE*, const void*, ssize_t);

ssize_t ReadStream(FILE* file, void* buffer, ssize_t size) {
  return Transfer(file->_fileno, POLLIN, 0, [&] { return read_of_stream(file, buffer, size); });
}

ssize_t WriteStream(FILE* file, const void* bytes, ssize_t size) {
  const ssize_t written =
      Transfer(file->_fileno, POLLOUT, 0, [&] { return write_of_stream(file, bytes, size); });
  if (written >= 0) return written;
  file->_flags |= _IO_ERR_SEEN;
  return 0;
}

// Sets `original` to the function with that name. A table that lacks it, or cannot be made writable, stays as it is.
template <class Function>
void ReplaceInStreams(const char* name, Function*& original, Function* replacement) {
  constexpr std::size_t kEntries = 21;
  original = reinterpret_cast<Function*>(FindNext(name));
  for (const char* const table_name : {"_IO_file_jumps", "_IO_wfile_jumps"}) {
    auto* const table = static_cast<Function**>(FindNext(table_name));
    if (table == nullptr || original == nullptr) continue;
    for (Function*& entry : std::span(table, kEntries)) {
      if (entry != original) continue;
      char* const address = reinterpret_cast<char*>(&entry);
      char* const page = address - reinterpret_cast<std::uintptr_t>(address) % getpagesize();
      if (mprotect(page, 1, PROT_READ | PROT_WRITE) == 0) entry = replacement;
    }
  }
}

[[gnu::constructor]] void InterceptStreams() {
  if (Page() == nullptr) return;
  ReplaceInStreams("_IO_file_read", read_of_stream, ReadStream);
  ReplaceInStreams("_IO_file_write", write_of_stream, WriteStream);
}

}  // namespace

extern "C" {

int ppoll(pollfd* fds, nfds_t count, const timespec* span, const sigset_t* mask) {
  const OutsiderWait outsiders(OutsidersAmong({fds, count}));
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(ppoll)(fds, count, span, mask);
  TimedWait wait(deadline);
  return wait.Run(
      [&] { return QUORATE_NEXT(ppoll)(fds, count, wait.timeout(), wait.Unblocked(mask)); });
}

int poll(pollfd* fds, nfds_t count, int ms) {
  const timespec span = TimespecOf(ms * kMillisecond);
  return ppoll(fds, count, ms < 0 ? nullptr : &span, nullptr);
}

int pselect(int count, fd_set* in, fd_set* out, fd_set* errors, const timespec* span,
            const sigset_t* mask) {
  const OutsiderWait outsiders(count > 0 ? OpenOutsiders() : 0);
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(pselect)(count, in, out, errors, span, mask);
  TimedWait wait(deadline);
  return wait.Run([&] {
    return QUORATE_NEXT(pselect)(count, in, out, errors, wait.timeout(), wait.Unblocked(mask));
  });
}

int select(int count, fd_set* in, fd_set* out, fd_set* errors, timeval* limit) {
  constexpr std::int64_t kPerSecond = kSecond / kMicrosecond;
  if (limit == nullptr) return pselect(count, in, out, errors, nullptr, nullptr);
  timespec span = {limit->tv_sec + limit->tv_usec / kPerSecond,
                   limit->tv_usec % kPerSecond * kMicrosecond};
  const std::int64_t deadline = DeadlineIn(&span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(select)(count, in, out, errors, limit);
  const int ready = pselect(count, in, out, errors, &span, nullptr);
  span = TimeLeft(deadline);
  *limit = {span.tv_sec, span.tv_nsec / kMicrosecond};
  return ready;
}

int epoll_pwait2(int fd, epoll_event* events, int count, const timespec* span,
                 const sigset_t* mask) {
  const OutsiderWait outsiders(OpenOutsiders());
  const std::int64_t deadline = DeadlineIn(span);
  if (deadline == kNoDeadline) return QUORATE_NEXT(epoll_pwait2)(fd, events, count, span, mask);
  TimedWait wait(deadline);
  return wait.Run([&] {
    return QUORATE_NEXT(epoll_pwait)(fd, events, count, wait.timeout_ms(), wait.Unblocked(mask));
  });
}

int epoll_pwait(int fd, epoll_event* events, int count, int ms, const sigset_t* mask) {
  const OutsiderWait outsiders(ms < 0 ? OpenOutsiders() : 0);
  if (DeadlineIn(ms * kMillisecond) == kNoDeadline)
    return QUORATE_NEXT(epoll_pwait)(fd, events, count, ms, mask);
  const timespec span = TimespecOf(ms * kMillisecond);
  return epoll_pwait2(fd, events, count, &span, mask);
}

int epoll_wait(int fd, epoll_event* events, int count, int ms) {
  return epoll_pwait(fd, events, count, ms, nullptr);
}

int setsockopt(int fd, int level, int name, const void* value, socklen_t size) noexcept {
  if (level == SOL_SOCKET && (name == SO_RCVTIMEO || name == SO_SNDTIMEO) && Page() != nullptr)
    Page()->has_socket_timeouts = true;
  return QUORATE_NEXT(setsockopt)(fd, level, name, value, size);
}

int accept4(int fd, sockaddr* from, socklen_t* size, int flags) {
  return AwaitReady({fd, POLLIN, 0}, 0) ? QUORATE_NEXT(accept4)(fd, from, size, flags) : -1;
}

int accept(int fd, sockaddr* from, socklen_t* size) { return accept4(fd, from, size, 0); }

ssize_t read(int fd, void* buffer, std::size_t size) {
  const ssize_t got = Transfer(fd, POLLIN, 0, [&] { return QUORATE_NEXT(read)(fd, buffer, size); });
  if (got == sizeof(std::uint64_t)) CountExpirations(fd, buffer);
  return got;
}

ssize_t readv(int fd, const iovec* parts, int count) {
  return Transfer(fd, POLLIN, 0, [&] { return QUORATE_NEXT(readv)(fd, parts, count); });
}

ssize_t recvfrom(int fd, void* buffer, std::size_t size, int flags, sockaddr* from,
                 socklen_t* from_size) {
  return Transfer(fd, POLLIN, flags,
                  [&] { return QUORATE_NEXT(recvfrom)(fd, buffer, size, flags, from, from_size); });
}

ssize_t recv(int fd, void* buffer, std::size_t size, int flags) {
  return recvfrom(fd, buffer, size, flags, nullptr, nullptr);
}

ssize_t recvmsg(int fd, msghdr* message, int flags) {
  return Transfer(fd, POLLIN, flags, [&] { return QUORATE_NEXT(recvmsg)(fd, message, flags); });
}

int recvmmsg(int fd, mmsghdr* messages, unsigned count, int flags, timespec* span) {
  return static_cast<int>(Transfer(
      fd, POLLIN, flags, [&] { return QUORATE_NEXT(recvmmsg)(fd, messages, count, flags, span); }));
}

ssize_t write(int fd, const void* bytes, std::size_t size) {
  const ssize_t n = Transfer(fd, POLLOUT, 0, [&] { return QUORATE_NEXT(write)(fd, bytes, size); });
  if (n > 0) NoteWrite(fd);
  return n;
}

ssize_t writev(int fd, const iovec* parts, int count) {
  const ssize_t n =
      Transfer(fd, POLLOUT, 0, [&] { return QUORATE_NEXT(writev)(fd, parts, count); });
  if (n > 0) NoteWrite(fd);
  return n;
}

ssize_t sendto(int fd, const void* bytes, std::size_t size, int flags, const sockaddr* to,
               socklen_t to_size) {
  return Transfer(fd, POLLOUT, flags,
                  [&] { return QUORATE_NEXT(sendto)(fd, bytes, size, flags, to, to_size); });
}

ssize_t send(int fd, const void* bytes, std::size_t size, int flags) {
  return sendto(fd, bytes, size, flags, nullptr, 0);
}

ssize_t sendmsg(int fd, const msghdr* message, int flags) {
  return Transfer(fd, POLLOUT, flags, [&] { return QUORATE_NEXT(sendmsg)(fd, message, flags); });
}

int sendmmsg(int fd, mmsghdr* messages, unsigned count, int flags) {
  return static_cast<int>(Transfer(
      fd, POLLOUT, flags, [&] { return QUORATE_NEXT(sendmmsg)(fd, messages, count, flags); }));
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

ssize_t __recvfrom_chk(int fd, void* buffer, std::size_t size, std::size_t space, int flags,
                       sockaddr* from, socklen_t* from_size) {
  if (space < size) std::abort();
  return recvfrom(fd, buffer, size, flags, from, from_size);
}

}  // extern "C"

}  // namespace quorate::preload
