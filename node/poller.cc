#include "node/poller.h"

#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

constexpr std::size_t kEventsAtOnce = 512;

std::uint32_t EventsOf(Readiness wants) {
  return (wants.to_read ? std::uint32_t{EPOLLIN} : 0u) |
         (wants.to_write ? std::uint32_t{EPOLLOUT} : 0u) |
         (wants.to_end ? std::uint32_t{EPOLLRDHUP} : 0u);
}

// The loop's own descriptors stand in for a waiter by where their member is.
void AddOwn(const Fd& epoll, const Fd& own, void* tag, std::uint32_t events = EPOLLIN) {
  epoll_event event = {};
  event.events = events;
  event.data.ptr = tag;
  REQUIRE(epoll_ctl(epoll.get(), EPOLL_CTL_ADD, own.get(), &event) == 0);
}

// Tags of the loop's own descriptors; nobody looks at what they point to.
char alarm_tag;
char wake_tag;
char signals_tag;

void Drain(const Fd& fd) {
  std::uint64_t count = 0;
  [[maybe_unused]] const ssize_t size = read(fd.get(), &count, sizeof(count));
}

}  // namespace

absl::StatusOr<Poller> Poller::Make(std::initializer_list<int> signals) {
  Poller poller;
  sigset_t set;
  sigemptyset(&set);
  for (const int number : signals) sigaddset(&set, number);
  ::signal(SIGPIPE, SIG_IGN);
  // Blocked before any other thread begins: it would take them.
  if (pthread_sigmask(SIG_BLOCK, &set, nullptr) != 0)
    return absl::InternalError("cannot block signals for the event loop");
  poller.epoll_ = Fd(epoll_create1(EPOLL_CLOEXEC));
  poller.alarm_ = Fd(timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC));
  poller.wake_ = Fd(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  poller.signals_ = Fd(signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
  if (!poller.epoll_.is_open() || !poller.alarm_.is_open() || !poller.wake_.is_open() ||
      !poller.signals_.is_open()) {
    return absl::ResourceExhaustedError(
        absl::StrCat("cannot create the event loop: ", std::strerror(errno)));
  }
  AddOwn(poller.epoll_, poller.alarm_, &alarm_tag);
  AddOwn(poller.epoll_, poller.wake_, &wake_tag,
         EPOLLIN | EPOLLET);  // each write is an edge: nobody has to read it
  AddOwn(poller.epoll_, poller.signals_, &signals_tag);
  return poller;
}

void Poller::Add(int fd, Waiter& waiter, Readiness wants) {
  epoll_event event = {};
  event.events = EventsOf(wants);
  event.data.ptr = &waiter;
  REQUIRE(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) == 0);
}

void Poller::Change(int fd, Waiter& waiter, Readiness wants) {
  epoll_event event = {};
  event.events = EventsOf(wants);
  event.data.ptr = &waiter;
  REQUIRE(epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, fd, &event) == 0);
}

void Poller::Remove(int fd, const Waiter& waiter) {
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr);
  for (std::size_t i = next_; i < count_; ++i) {
    if (ready_[i].data.ptr == &waiter) ready_[i].data.ptr = nullptr;
  }
}

// Wake-ups rarely come closer, so most turns set nothing. One that comes too early does no harm.
void Poller::SetAlarm(MonoTime at) {
  if (at >= alarm_at_) return;
  alarm_at_ = at;
  itimerspec when = {};
  const std::int64_t ns = at.ns > 0 ? at.ns : 1;  // 0 would stop it
  when.it_value.tv_sec = ns / 1'000'000'000;
  when.it_value.tv_nsec = ns % 1'000'000'000;
  REQUIRE(timerfd_settime(alarm_.get(), TFD_TIMER_ABSTIME, &when, nullptr) == 0);
}

void Poller::Wait(MonoTime until) {
  const bool at_once = until.ns <= 0;
  if (!at_once && until != kNever) SetAlarm(until);
  ready_.resize(kEventsAtOnce);
  next_ = 0;
  const int count = epoll_wait(epoll_.get(), ready_.data(), kEventsAtOnce, at_once ? 0 : -1);
  REQUIRE(count >= 0 || errno == EINTR);
  count_ = count > 0 ? static_cast<std::size_t>(count) : 0;
}

void Poller::Dispatch() {
  while (next_ < count_) {
    const epoll_event event = ready_[next_++];
    void* const tag = event.data.ptr;
    if (tag == nullptr || tag == &wake_tag) continue;
    if (tag == &alarm_tag) {
      Drain(alarm_);
      alarm_at_ = kNever;
    } else if (tag == &signals_tag) {
      signalfd_siginfo info = {};
      if (read(signals_.get(), &info, sizeof(info)) != sizeof(info)) continue;
      if (info.ssi_signo == SIGHUP) {
        hangup_ = true;
      } else if (signal_ == 0) {
        signal_ = static_cast<int>(info.ssi_signo);
      }
    } else {
      const bool over = (event.events & (EPOLLERR | EPOLLHUP)) != 0;
      static_cast<Waiter*>(tag)->OnReady({over || (event.events & EPOLLIN) != 0,
                                          over || (event.events & EPOLLOUT) != 0,
                                          (event.events & EPOLLRDHUP) != 0});
    }
  }
}

}  // namespace quorate
