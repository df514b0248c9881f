// node/round_runner.h — the thread on which the service's procedures run, so that a slow script never holds up the event loop.
//
// Model: the engine has no locks, so the thread may read it only while the event loop *lends* it: in `Serve`, the loop
//   waits for at most kLoan. Most rounds finish within their first loan. A longer one goes on beside the loop, and wakes it
//   when it needs another row or has finished.
// Threads: the public functions belong to the event loop.
#pragma once
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

#include "engine/service/round.h"

namespace quorate {

class RoundRunner final : private service::RoundEnvironment {
 public:
  // `wake_fd`: an eventfd of the event loop.
  explicit RoundRunner(int wake_fd) : wake_fd_(wake_fd) {}
  // Waits for the procedure that is running.
  ~RoundRunner() override;
  RoundRunner(const RoundRunner&) = delete;
  RoundRunner& operator=(const RoundRunner&) = delete;

  // Starts `added`, if there is one, and lends the engine if it is needed. Returns the round once it has run.
  // Requires: a round is added only after the one before was returned.
  std::shared_ptr<service::Round> Serve(std::shared_ptr<service::Round> added);

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr auto kLoan = std::chrono::milliseconds(1);

  void Work();
  void WakeLoop() const;
  bool LockHost() override;
  void UnlockHost() override { mutex_.unlock(); }
  Duration Elapsed() override {
    return {std::chrono::nanoseconds(Clock::now() - round_started_).count()};
  }

  const int wake_fd_;
  std::shared_ptr<service::Round> round_;  // only for the event loop
  Clock::time_point round_started_;        // only for the thread
  std::mutex mutex_;
  std::condition_variable for_thread_;
  std::condition_variable for_loop_;
  service::Round* unfinished_ = nullptr;
  Clock::time_point lent_until_;
  bool is_lent_ = false;
  bool wants_loan_ = false;
  bool is_stopping_ = false;
  std::thread thread_{[this] { Work(); }};
};

}  // namespace quorate
