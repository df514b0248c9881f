#include "storage/state/rocks_files.h"

#include <rocksdb/file_system.h>

#include <list>
#include <mutex>
#include <string>
#include <utility>

#include "storage/state/rocks_read_check.h"

namespace quorate {
namespace {

using FileHandle = std::shared_ptr<rocksdb::FSRandomAccessFile>;

// The open files, by the address of their owner's `Slot`.
class HandleCache {
 public:
  struct Slot {
    FileHandle handle;                    // nullptr: closed
    std::list<Slot*>::iterator position;  // while it is open
  };

  explicit HandleCache(std::size_t capacity) : capacity_(capacity) {}

  FileHandle Find(Slot& slot) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (slot.handle != nullptr) recent_.splice(recent_.begin(), recent_, slot.position);
    return slot.handle;
  }
  void Insert(Slot& slot, const FileHandle& handle) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (slot.handle != nullptr) return;  // another thread was faster
    slot = {handle, recent_.insert(recent_.begin(), &slot)};
    if (recent_.size() <= capacity_) return;
    recent_.back()->handle = nullptr;
    recent_.pop_back();
  }
  // Returns the handle, so that it is closed without the lock: closing a deleted file can be slow.
  FileHandle Remove(Slot& slot) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (slot.handle != nullptr) recent_.erase(slot.position);
    return std::exchange(slot.handle, nullptr);
  }

 private:
  const std::size_t capacity_;
  std::mutex mutex_;         // also guards the slots
  std::list<Slot*> recent_;  // the most recently read first
};

class ReopeningFile final : public rocksdb::FSRandomAccessFile {
 public:
  ReopeningFile(rocksdb::FileSystem& files, HandleCache& cache, std::string name,
                std::uint64_t size, const rocksdb::FileOptions& options)
      : files_(files), cache_(cache), check_(std::move(name), size), options_(options) {}
  ~ReopeningFile() override { cache_.Remove(slot_); }
  ReopeningFile(const ReopeningFile&) = delete;
  ReopeningFile& operator=(const ReopeningFile&) = delete;

  rocksdb::IOStatus Open(FileHandle& handle) const {
    handle = cache_.Find(slot_);
    if (handle != nullptr) return rocksdb::IOStatus::OK();
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    rocksdb::IOStatus status = files_.NewRandomAccessFile(check_.name(), options_, &file, nullptr);
    if (!status.ok()) return status;
    handle = std::move(file);
    cache_.Insert(slot_, handle);
    return status;
  }

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    FileHandle handle;
    rocksdb::IOStatus status = Open(handle);
    if (status.ok()) status = handle->Read(offset, size, options, result, scratch, debug);
    if (status.ok()) return check_.Check(offset, size, result->ToStringView());
    return status.IsPathNotFound() ? rocksdb::IOStatus::Corruption(status.ToString()) : status;
  }
  rocksdb::IOStatus Prefetch(std::uint64_t offset, std::size_t size,
                             const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    FileHandle handle;
    const rocksdb::IOStatus status = Open(handle);
    return status.ok() ? handle->Prefetch(offset, size, options, debug) : status;
  }
  rocksdb::IOStatus InvalidateCache(std::size_t offset, std::size_t size) override {
    FileHandle handle;
    const rocksdb::IOStatus status = Open(handle);
    return status.ok() ? handle->InvalidateCache(offset, size) : status;
  }
  void Hint(AccessPattern pattern) override {
    if (const FileHandle handle = cache_.Find(slot_)) handle->Hint(pattern);
  }

 private:
  rocksdb::FileSystem& files_;
  HandleCache& cache_;
  const FileReadCheck check_;
  const rocksdb::FileOptions options_;
  mutable HandleCache::Slot slot_;
};

class LimitedFiles final : public rocksdb::FileSystemWrapper {
 public:
  LimitedFiles(const std::shared_ptr<rocksdb::FileSystem>& files, std::size_t max_open)
      : FileSystemWrapper(files), cache_(max_open) {}
  const char* Name() const override { return "LimitedFiles"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* debug) override {
    std::uint64_t size = 0;
    rocksdb::IOStatus status = target()->GetFileSize(name, {}, &size, debug);
    if (!status.ok()) return status;
    auto file = std::make_unique<ReopeningFile>(*target(), cache_, name, size, options);
    FileHandle handle;
    status = file->Open(handle);
    if (status.ok()) *result = std::move(file);
    return status;
  }

 private:
  HandleCache cache_;
};

class SilentLogger final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char* /*format*/, va_list /*values*/) override {}
};

}  // namespace

std::shared_ptr<rocksdb::Logger> NewSilentLogger() {
  auto logger = std::make_shared<SilentLogger>();
  logger->SetInfoLogLevel(rocksdb::InfoLogLevel::HEADER_LEVEL);
  return logger;
}

std::shared_ptr<rocksdb::FileSystem> LimitOpenFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files, std::size_t max_open) {
  return std::make_shared<LimitedFiles>(files, max_open);
}

}  // namespace quorate
