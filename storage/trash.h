// storage/trash.h — frees the space of deleted files gradually, in the background.
//
// Model: on a file system that discards freed blocks, deleting a few hundred megabytes occupies the disk for longer than an
//   election timeout. So a large file is renamed to `deleted-INODE.trash`, and a thread truncates it in steps. The pause after a
//   step is proportional to its duration, so a disk that frees blocks quickly is hardly delayed.
// Errors: none. A file that cannot be deleted stays until `DeleteLeftovers`.
// Threads: any.
#pragma once
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <filesystem>
#include <mutex>
#include <thread>

namespace quorate {

struct TrashLimits {
  std::uint64_t max_bytes = std::uint64_t{2} << 30;
  std::uint64_t min_free_bytes = std::uint64_t{4} << 30;
};

class Trash {
 public:
  static constexpr std::uint64_t kStepBytes = std::uint64_t{16} << 20;
  // RocksDB deletes files with this extension when it opens a database.
  static constexpr const char* kExtension = ".trash";

  explicit Trash(TrashLimits limits = {}) : limits_(limits) {}
  // Deletes the remaining files without pauses.
  ~Trash();
  Trash(const Trash&) = delete;
  Trash& operator=(const Trash&) = delete;

  // Takes over a file; a reader that still has it open will see it shrink. If it returns false, the caller must delete the
  // file: it is small or has another name, a limit is reached, or it cannot be renamed.
  bool Add(const std::filesystem::path& file);
  // Deletes what a crash has left in the directory.
  static void DeleteLeftovers(const std::filesystem::path& directory);

 private:
  struct File {
    std::filesystem::path path;
    std::uint64_t bytes = 0;
  };

  void Run();
  void Delete(const File& file);
  // Returns false if the trash is being destroyed.
  bool PauseAfterStep(std::chrono::steady_clock::time_point start);

  const TrashLimits limits_;
  std::mutex mutex_;  // guards what follows
  std::condition_variable wakeup_;
  std::deque<File> files_;
  std::uint64_t bytes_ = 0;
  bool is_stopping_ = false;
  std::thread thread_;  // started with the first file
};

}  // namespace quorate
