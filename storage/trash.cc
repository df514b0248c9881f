#include "storage/trash.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>

namespace quorate {
namespace {

constexpr int kTrashPauseFactor = 3;
// A step may have been slow because the disk hung.
constexpr std::chrono::nanoseconds kMaxTrashPause = std::chrono::milliseconds(200);

// Otherwise a power cut could bring the file back under its old name, but truncated.
bool SyncRename(const std::filesystem::path& file) {
  const int fd = open(file.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return false;
  const bool is_synced = fsync(fd) == 0;
  close(fd);
  return is_synced;
}

}  // namespace

Trash::~Trash() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  wakeup_.notify_one();
  if (thread_.joinable()) thread_.join();
}

bool Trash::Add(const std::filesystem::path& file) {
  struct stat status = {};
  if (lstat(file.c_str(), &status) != 0 || !S_ISREG(status.st_mode) || status.st_nlink != 1)
    return false;
  File renamed{file.parent_path() / ("deleted-" + std::to_string(status.st_ino) + kExtension),
               static_cast<std::uint64_t>(status.st_size)};
  if (renamed.bytes < kStepBytes / 4) return false;
  std::error_code error;
  if (std::filesystem::space(file, error).available < limits_.min_free_bytes || error) return false;

  const std::lock_guard<std::mutex> lock(mutex_);
  if (bytes_ + renamed.bytes > limits_.max_bytes) return false;
  std::filesystem::rename(file, renamed.path, error);
  if (error) return false;
  bytes_ += renamed.bytes;
  files_.push_back(std::move(renamed));
  if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
  wakeup_.notify_one();
  return true;
}

void Trash::DeleteLeftovers(const std::filesystem::path& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error); !error && at != end(at);
       at.increment(error)) {
    if (at->path().extension() == kExtension) unlink(at->path().c_str());
  }
}

void Trash::Run() {
  pthread_setname_np(pthread_self(), "trash");
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    wakeup_.wait(lock, [this] { return is_stopping_ || !files_.empty(); });
    if (files_.empty()) return;
    const File file = std::move(files_.front());
    files_.pop_front();
    lock.unlock();
    Delete(file);
    lock.lock();
    bytes_ -= file.bytes;
  }
}

void Trash::Delete(const File& file) {
  bool is_gradual = file.bytes > kStepBytes && SyncRename(file.path);
  for (std::uint64_t steps = (file.bytes - 1) / kStepBytes; is_gradual && steps > 0; --steps) {
    const auto start = std::chrono::steady_clock::now();
    std::error_code error;
    // A backup tool may have linked the file just before it was renamed.
    is_gradual = std::filesystem::hard_link_count(file.path, error) == 1 &&
                 truncate(file.path.c_str(), static_cast<off_t>(steps * kStepBytes)) == 0 &&
                 PauseAfterStep(start);
  }
  const auto start = std::chrono::steady_clock::now();
  unlink(file.path.c_str());
  PauseAfterStep(start);
}

bool Trash::PauseAfterStep(std::chrono::steady_clock::time_point start) {
  const auto pause = kTrashPauseFactor * (std::chrono::steady_clock::now() - start);
  std::unique_lock<std::mutex> lock(mutex_);
  return !wakeup_.wait_for(lock, std::min(pause, kMaxTrashPause), [this] { return is_stopping_; });
}

}  // namespace quorate
