// node/background_worker.h — runs jobs on another thread: calls that can hang on a disk, and long computations.
//
// Model: jobs run one at a time. Each returns a completion, which the event loop runs later.
// Limits: one waiting job for each key; a newer job replaces it.
// Threads: the public functions and the completions belong to the event loop. A job may use only
//   what it has captured by value, or what is thread-safe and outlives the worker.
#pragma once
#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace quorate {

class BackgroundWorker {
 public:
  using Completion = std::function<void()>;  // may be empty
  using Job = std::function<Completion()>;

  // `wake_fd`: the event loop's eventfd, which is written to when a completion is ready.
  explicit BackgroundWorker(int wake_fd) : wake_fd_(wake_fd) {}
  // Finishes the waiting jobs, and drops their completions.
  ~BackgroundWorker();
  BackgroundWorker(const BackgroundWorker&) = delete;
  BackgroundWorker& operator=(const BackgroundWorker&) = delete;

  void Post(std::string key, Job job);
  bool has_completions() const { return has_completions_; }
  void RunCompletions();

 private:
  void Work();

  const int wake_fd_;
  std::atomic<bool> has_completions_ = false;

  std::mutex mutex_;  // guards what follows; never held during a job
  std::condition_variable posted_;
  std::deque<std::pair<std::string, Job>> jobs_;
  std::vector<Completion> completions_;
  bool is_stopping_ = false;

  std::thread thread_{[this] { Work(); }};
};

}  // namespace quorate
