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

RoundRunner::Rounds RoundRunner::Serve(Rounds added) {
  unreturned_ += added.size();
  if (unreturned_ == 0) return {};
  std::unique_lock lock(mutex_);
  const bool lends = std::exchange(wants_loan_, false) || (queued_.empty() && !added.empty());
  for (std::shared_ptr<service::Round>& round : added) queued_.push_back(std::move(round));
  if (lends) {
    is_lent_ = true;
    lent_until_ = Clock::now() + kLoan;
    for_thread_.notify_one();
    for_loop_.wait_until(lock, lent_until_, [this] { return queued_.empty(); });
    is_lent_ = false;
  }
  unreturned_ -= finished_.size();
  return std::exchange(finished_, {});
}

void RoundRunner::Work() {
  std::unique_lock lock(mutex_);
  while (true) {
    for_thread_.wait(lock, [this] { return is_stopping_ || !queued_.empty(); });
    if (is_stopping_) return;
    service::Round& round = *queued_.front();
    lock.unlock();
    round_started_ = Clock::now();
    round.Run(*this);
    lock.lock();
    finished_.push_back(std::move(queued_.front()));
    queued_.pop_front();
    if (!is_lent_) WakeLoop();
    if (queued_.empty()) for_loop_.notify_one();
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
