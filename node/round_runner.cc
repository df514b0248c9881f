#include "node/round_runner.h"

#include <sys/eventfd.h>

#include <utility>

namespace quorate {

RoundRunner::~RoundRunner() {
  {
    const std::lock_guard lock(mutex_);
    is_stopping_ = true;
  }
  for_thread_.notify_one();
  thread_.join();
}

std::shared_ptr<service::Round> RoundRunner::Serve(std::shared_ptr<service::Round> added) {
  if (added == nullptr && round_ == nullptr) return nullptr;
  std::unique_lock lock(mutex_);
  const bool lends = std::exchange(wants_loan_, false) || added != nullptr;
  if (added != nullptr) {
    REQUIRE(round_ == nullptr);
    round_ = std::move(added);
    unfinished_ = round_.get();
  }
  if (lends) {
    is_lent_ = true;
    lent_until_ = Clock::now() + kLoan;
    for_thread_.notify_one();
    for_loop_.wait_until(lock, lent_until_, [this] { return unfinished_ == nullptr; });
    is_lent_ = false;
  }
  if (unfinished_ == nullptr) return std::exchange(round_, nullptr);
  round_->BeforeHostSteps();
  return nullptr;
}

void RoundRunner::Work() {
  std::unique_lock lock(mutex_);
  while (true) {
    for_thread_.wait(lock, [this] { return is_stopping_ || unfinished_ != nullptr; });
    if (is_stopping_) return;
    service::Round& round = *unfinished_;
    lock.unlock();
    round_started_ = Clock::now();
    round.Run(*this);
    lock.lock();
    unfinished_ = nullptr;
    if (!is_lent_) WakeLoop();
    for_loop_.notify_one();
  }
}

void RoundRunner::WakeLoop() const { eventfd_write(wake_fd_, 1); }

// A loan that has ended is not used, even if the loop has not taken the mutex back yet: it might never get it.
bool RoundRunner::LockHost() {
  std::unique_lock lock(mutex_);
  while (!is_stopping_ && !(is_lent_ && Clock::now() < lent_until_)) {
    wants_loan_ = true;
    WakeLoop();
    for_thread_.wait(lock);
  }
  if (is_stopping_) return false;
  lock.release();
  return true;
}

}  // namespace quorate
