// node/shutdown_timer.h — receives SIGTERM and SIGINT, and ends the process if the shutdown hangs.
//
// Model: a thread of its own receives the signals, because the event loop may be blocked in a read.
//   The first signal, or `Start`, starts the timer. If the object still exists when it runs out,
//   the process exits without running destructors, within ten seconds of the start. For the data
//   that is the same as a crash.
// Threads: the public functions belong to the event loop.
#pragma once
#include <atomic>
#include <thread>

#include "node/poller.h"

namespace quorate {

class ShutdownTimer final : private Waiter {
 public:
  // Requires: the process has no other thread yet.
  ShutdownTimer();
  ~ShutdownTimer() override;
  ShutdownTimer(const ShutdownTimer&) = delete;
  ShutdownTimer& operator=(const ShutdownTimer&) = delete;

  // A signal ends the poller's wait, even one that has already arrived.
  void Attach(Poller& poller) { poller.Add(signalled_.get(), *this, {.to_read = true}); }
  // The first one that has arrived; 0: none.
  int signal() const { return signal_; }
  // Starts the timer unless it is running, and sets the code of a forced exit. Before, it is 74.
  void Start(int exit_code);

 private:
  void OnReady(Readiness ready) override;
  void Watch();
  [[noreturn]] void ForceExit() const;

  Fd signals_;    // a signalfd
  Fd signalled_;  // an eventfd that wakes the event loop
  Fd changed_;    // an eventfd that wakes the thread
  std::atomic<int> signal_ = 0;
  std::atomic<int> exit_code_;
  std::atomic<bool> is_started_ = false;
  std::atomic<bool> is_cancelled_ = false;
  std::thread thread_;
};

}  // namespace quorate
