// node/poller.h — waits for whatever happens next: descriptors, an alarm, a signal, another thread.
//
// Model: a loop calls `Wait`, reads its clocks, and calls `Dispatch`, which tells each waiter whose descriptor is ready.
//   Waiters come and go meanwhile: one that was taken away is not told any more.
// Errors: those of setting it up; later ones are bugs. Threads: one, but for writes to `wake_fd`.
#pragma once
#include <sys/epoll.h>

#include <initializer_list>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "engine/base/time.h"
#include "net/transport/tcp.h"

namespace quorate {

struct Readiness {
  bool to_read = false;  // or it is over: reading says so
  bool to_write = false;
  bool to_end = false;  // the other side sends no more, whatever is left to be read
  friend bool operator==(const Readiness&, const Readiness&) = default;
};

class Waiter {
 public:
  virtual ~Waiter() = default;
  virtual void OnReady(Readiness ready) = 0;
};

class Poller {
 public:
  // `signals` are blocked for the process from now on, and reported by `signal`. SIGPIPE is ignored.
  static absl::StatusOr<Poller> Make(std::initializer_list<int> signals);

  // `wants.to_read` alone is the usual wish; asking for room to write while there is some wakes the loop for ever.
  void Add(int fd, Waiter& waiter, Readiness wants);
  void Change(int fd, Waiter& waiter, Readiness wants);
  // Before the descriptor is closed.
  void Remove(int fd, const Waiter& waiter);

  // Until something is ready or `until` has come, on the monotonic clock; kNever: for ever.
  void Wait(MonoTime until);
  void Dispatch();

  // An eventfd: another thread that writes a number to it ends the `Wait`.
  int wake_fd() const { return wake_.get(); }
  // The first signal that came in, 0 if none has; SIGHUP is told apart.
  int signal() const { return signal_; }
  // Whether SIGHUP has come in since the last call.
  bool TakeHangup() { return std::exchange(hangup_, false); }

 private:
  Poller() = default;
  void SetAlarm(MonoTime at);

  Fd epoll_;
  Fd alarm_;
  Fd wake_;
  Fd signals_;
  MonoTime alarm_at_ = kNever;
  int signal_ = 0;
  bool hangup_ = false;
  std::vector<epoll_event> ready_;
  std::size_t count_ = 0;  // of ready_, by the last wait
  std::size_t next_ = 0;   // of ready_, to be told
};

}  // namespace quorate
