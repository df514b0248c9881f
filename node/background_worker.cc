#include "node/background_worker.h"

#include <sys/eventfd.h>

#include <algorithm>

namespace quorate {

BackgroundWorker::~BackgroundWorker() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  posted_.notify_one();
  thread_.join();
}

void BackgroundWorker::Post(std::string key, Job job) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto waiting = std::find_if(jobs_.begin(), jobs_.end(),
                                      [&key](const auto& one) { return one.first == key; });
    if (waiting != jobs_.end()) {
      waiting->second = std::move(job);
    } else {
      jobs_.emplace_back(std::move(key), std::move(job));
    }
  }
  posted_.notify_one();
}

void BackgroundWorker::RunCompletions() {
  if (!has_completions_) return;
  std::vector<Completion> ready;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    ready.swap(completions_);
    has_completions_ = false;
  }
  for (const Completion& completion : ready) completion();
}

void BackgroundWorker::Work() {
  std::unique_lock<std::mutex> lock(mutex_);
  for (;;) {
    posted_.wait(lock, [this] { return is_stopping_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    const Job job = std::move(jobs_.front().second);
    jobs_.pop_front();
    lock.unlock();
    Completion completion = job();
    lock.lock();
    if (completion == nullptr) continue;
    completions_.push_back(std::move(completion));
    has_completions_ = true;
    eventfd_write(wake_fd_, 1);
  }
}

}  // namespace quorate
