#include "storage/state/rocks_read_watch.h"

#include <rocksdb/file_system.h>
#include <rocksdb/system_clock.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "storage/state/rocks_status.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxFailedPlaces = 16;
constexpr int kMicrosecondsBetweenReads = 50'000;

thread_local bool waits_for_reads = false;

}  // namespace

template <class Attempt, class Where>
auto ReadWatch::Run(const Attempt& attempt, const Where& where) {
  rocksdb::IOStatus status = attempt();
  if (IsMediaError(status)) status = attempt();
  for (; status.IsIOError() && !status.IsPathNotFound(); status = attempt()) {
    if (IsMediaError(status)) {
      if (meaning_ == MediaErrors::kAreDamage)
        return rocksdb::IOStatus::Corruption(status.ToString());
      const std::lock_guard<std::mutex> lock(mutex_);
      if (failed_.size() < kMaxFailedPlaces) failed_.emplace(where(), status.ToString());
    }
    if (!MayWait()) {
      ++failures_;
      const std::lock_guard<std::mutex> lock(mutex_);
      last_failure_ = status.ToString();
      break;
    }
    rocksdb::SystemClock::Default()->SleepForMicroseconds(kMicrosecondsBetweenReads);
  }
  return status;
}

class ReadWatch::File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  File(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string name, ReadWatch& watch)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), name_(std::move(name)), watch_(watch) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    return watch_.Run([&] { return target()->Read(offset, size, options, result, scratch, debug); },
                      [&] {
                        return Place{name_, offset, size, use_direct_io()};
                      });
  }

 private:
  const std::string name_;
  ReadWatch& watch_;
};

class ReadWatch::Files final : public rocksdb::FileSystemWrapper {
 public:
  explicit Files(std::shared_ptr<ReadWatch> watch)
      : FileSystemWrapper(watch->files_), watch_(std::move(watch)) {}
  const char* Name() const override { return "WatchedFiles"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* debug) override {
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    rocksdb::IOStatus status =
        watch_->Run([&] { return target()->NewRandomAccessFile(name, options, &file, debug); },
                    [&] { return Place{name}; });
    if (status.ok()) *result = std::make_unique<File>(std::move(file), name, *watch_);
    return status;
  }
  rocksdb::IOStatus GetFileSize(const std::string& name, const rocksdb::IOOptions& options,
                                std::uint64_t* size, rocksdb::IODebugContext* debug) override {
    return watch_->Run([&] { return target()->GetFileSize(name, options, size, debug); },
                       [&] { return Place{name}; });
  }
  // RocksDB's own fails an assertion for errors that it does not expect, such as ESTALE.
  rocksdb::IOStatus FileExists(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (target() != Default().get()) return target()->FileExists(name, options, debug);
    if (access(name.c_str(), F_OK) == 0) return rocksdb::IOStatus::OK();
    const int code = errno;
    if (code == ENOENT || code == ENOTDIR) return rocksdb::IOStatus::NotFound();
    return rocksdb::IOStatus::IOError(name, std::generic_category().message(code));
  }
  // RocksDB reports any failed `stat` of an existing directory as "not a directory".
  rocksdb::IOStatus CreateDirIfMissing(const std::string& name, const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->CreateDirIfMissing(name, options, debug);
    if (status.ok()) return status;
    std::uint64_t size = 0;
    const rocksdb::IOStatus found = GetFileSize(name, options, &size, debug);
    if (found.ok()) return target()->CreateDirIfMissing(name, options, debug);
    return found.IsPathNotFound() ? status : found;
  }

 private:
  const std::shared_ptr<ReadWatch> watch_;
};

std::shared_ptr<rocksdb::FileSystem> ReadWatch::WatchedFiles() {
  return std::make_shared<Files>(shared_from_this());
}

void ReadWatch::WaitOnThisThread() { waits_for_reads = true; }

bool ReadWatch::IsWaitingThread() { return waits_for_reads; }

bool ReadWatch::MayWait() const {
  return waits_for_reads && !is_closing_ && (is_stopping_ == nullptr || !*is_stopping_);
}

std::string ReadWatch::last_failure() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return last_failure_;
}

absl::Status ReadWatch::error() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return failed_.empty() ? absl::OkStatus() : absl::UnavailableError(failed_.begin()->second);
}

// A place that the scrub has found is read as it did: the page cache may still have a good copy.
bool ReadWatch::StillFails(const Place& place) const {
  rocksdb::FileOptions options;
  options.use_direct_reads = place.is_direct;
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  const rocksdb::IOStatus opened = files_->NewRandomAccessFile(place.file, options, &file, nullptr);
  if (!opened.ok() || place.size == 0) return IsMediaError(opened);
  const std::size_t alignment = file->GetRequiredBufferAlignment();
  std::string buffer(place.size + alignment, '\0');
  void* aligned = buffer.data();
  std::size_t space = buffer.size();
  std::align(alignment, place.size, aligned, space);
  rocksdb::Slice read;
  return IsMediaError(
      file->Read(place.offset, place.size, {}, &read, static_cast<char*>(aligned), nullptr));
}

bool ReadWatch::RepeatFailedReads() {
  std::unique_lock<std::mutex> lock(mutex_);
  const std::map<Place, std::string> places = failed_;
  lock.unlock();
  bool has_changed = false;
  for (const auto& [place, error] : places) {
    if (StillFails(place)) continue;
    has_changed = true;
    const std::lock_guard<std::mutex> erasing(mutex_);
    failed_.erase(place);
  }
  return has_changed;
}

}  // namespace quorate
