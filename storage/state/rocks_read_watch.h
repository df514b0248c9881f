// storage/state/rocks_read_watch.h — keeps track of the reads of one RocksDB database that fail with an I/O error.
//
// Model: a read that meets a media error is tried twice, and then its place is remembered until `RepeatFailedReads`
//   finds that it works. RocksDB gives up all writes if a flush fails, so a flush that reads its new file back waits instead.
// Limits: 16 places. Threads: any.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/status/status.h"

namespace rocksdb {
class FileSystem;
}

namespace quorate {

// What a media error means to the reader.
enum class MediaErrors : std::uint8_t {
  kMayPass,
  kAreDamage,  // for a tool that reads a store once
};

class ReadWatch : public std::enable_shared_from_this<ReadWatch> {
 public:
  // `is_stopping` may be nullptr. It ends all waiting, and must outlive the watch.
  ReadWatch(std::shared_ptr<rocksdb::FileSystem> files, MediaErrors meaning,
            const std::atomic<bool>* is_stopping)
      : files_(std::move(files)), meaning_(meaning), is_stopping_(is_stopping) {}

  // The same files, with their random reads and the lookups of their sizes watched.
  std::shared_ptr<rocksdb::FileSystem> WatchedFiles();
  // From now on, the calling thread's reads wait until they work.
  static void WaitOnThisThread();
  static bool IsWaitingThread();
  void StopWaiting() { is_closing_ = true; }

  // Of any kind. RocksDB ignores some, and reports others as corruption.
  std::uint64_t failures() const { return failures_; }
  std::string last_failure() const;
  // Unavailable, with the name of a file, while a place is remembered.
  absl::Status error() const;
  // Forgets the places that can be read again, or whose file is gone. Returns whether there were any.
  bool RepeatFailedReads();

 private:
  class File;
  class Files;
  struct Place {
    std::string file;
    std::uint64_t offset = 0;
    std::size_t size = 0;  // 0: opening the file has failed
    bool is_direct = false;
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  template <class Attempt, class Where>
  auto Run(const Attempt& attempt, const Where& where);
  bool StillFails(const Place& place) const;
  bool MayWait() const;

  const std::shared_ptr<rocksdb::FileSystem> files_;
  const MediaErrors meaning_;
  const std::atomic<bool>* const is_stopping_;
  std::atomic<bool> is_closing_ = false;
  std::atomic<std::uint64_t> failures_ = 0;
  mutable std::mutex mutex_;
  std::map<Place, std::string> failed_;  // with the error
  std::string last_failure_;
};

}  // namespace quorate
