#include "storage/state/rocks_ingest_guard.h"

#include <rocksdb/file_system.h>
#include <rocksdb/system_clock.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "storage/state/rocks_read_watch.h"

namespace quorate {
namespace {

constexpr std::size_t kCheckedPageBytes = 65536;

struct PageChecksums {
  std::vector<std::uint32_t> pages;
  std::uint64_t file_size = 0;
};

class ChecksummingFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ChecksummingFile(std::unique_ptr<rocksdb::FSWritableFile> file, PageChecksums& written)
      : FSWritableFileOwnerWrapper(std::move(file)), written_(written) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    for (std::string_view rest = data.ToStringView(); !rest.empty();) {
      const std::size_t used = written_.file_size % kCheckedPageBytes;
      if (used == 0) written_.pages.push_back(0);
      const std::string_view part = rest.substr(0, kCheckedPageBytes - used);
      written_.pages.back() = Crc32c(part, written_.pages.back());
      written_.file_size += part.size();
      rest.remove_prefix(part.size());
    }
    return target()->Append(data, options, debug);
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*info*/,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

 private:
  PageChecksums& written_;
};

class ComparingFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  // `suspicions` is nullptr for a file that is ingested.
  ComparingFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string name,
                PageChecksums written, const DamageSuspicions* suspicions)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        name_(std::move(name)),
        written_(std::move(written)),
        suspicions_(suspicions) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    if (suspicions_ != nullptr && !ReadWatch::IsWaitingThread())
      return target()->Read(offset, size, options, result, scratch, debug);
    constexpr int kPauseMicroseconds = 50'000;
    std::size_t done = 0;
    std::string page;
    for (Duration waited; done < size && offset + done < written_.file_size;) {
      rocksdb::IOStatus read = ReadPage((offset + done) / kCheckedPageBytes, page);
      if (read.ok()) {
        done += page.copy(scratch + done, size - done, (offset + done) % kCheckedPageBytes);
        continue;
      }
      if (suspicions_ != nullptr &&
          (!read.IsCorruption() || waited >= suspicions_->confirmation_time()))
        return read;
      target()->InvalidateCache(0, 0).PermitUncheckedError();
      rocksdb::SystemClock::Default()->SleepForMicroseconds(kPauseMicroseconds);
      waited = waited + Microseconds(kPauseMicroseconds);
    }
    *result = {scratch, done};
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus Verify() const {
    rocksdb::IOStatus status;
    std::string page;
    for (std::size_t i = 0; i < written_.pages.size() && status.ok(); ++i)
      status = ReadPage(i, page);
    return status;
  }

 private:
  rocksdb::IOStatus ReadPage(std::uint64_t number, std::string& page) const {
    const std::uint64_t offset = number * kCheckedPageBytes;
    page.resize(std::min<std::uint64_t>(kCheckedPageBytes, written_.file_size - offset));
    rocksdb::Slice read;
    rocksdb::IOStatus status = target()->Read(offset, page.size(), {}, &read, page.data(), nullptr);
    if (!status.ok() || (read.size() == page.size() && Crc32c(page) == written_.pages[number]))
      return status;
    return rocksdb::IOStatus::Corruption(name_,
                                         absl::StrCat("checksum mismatch at offset ", offset));
  }

  const std::string name_;
  const PageChecksums written_;
  const DamageSuspicions* const suspicions_;
};

// A flush writes one file, and then reads it on the same thread.
thread_local std::pair<std::string, PageChecksums> flushed_file;

class GuardedFiles final : public rocksdb::FileSystemWrapper {
 public:
  GuardedFiles(const std::shared_ptr<rocksdb::FileSystem>& files,
               std::shared_ptr<const DamageSuspicions> suspicions)
      : FileSystemWrapper(files), suspicions_(std::move(suspicions)) {}
  const char* Name() const override { return "GuardedFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok() && name.ends_with(kIngestedFile)) {
      *file = std::make_unique<ChecksummingFile>(std::move(*file), written_[name] = {});
    } else if (status.ok() && ReadWatch::IsWaitingThread() && name.ends_with(".sst")) {
      flushed_file = {name, {}};
      *file = std::make_unique<ChecksummingFile>(std::move(*file), flushed_file.second);
    }
    return status;
  }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, debug);
    if (status.ok() && name == flushed_file.first) {
      *file = std::make_unique<ComparingFile>(
          std::move(*file), name, std::exchange(flushed_file, {}).second, suspicions_.get());
    }
    if (!status.ok() || !name.ends_with(kIngestedFile) || !written_.contains(name)) return status;
    auto comparing =
        std::make_unique<ComparingFile>(std::move(*file), name, written_[name], nullptr);
    status = comparing->Verify();
    if (status.ok()) *file = std::move(comparing);
    return status;
  }

 private:
  const std::shared_ptr<const DamageSuspicions> suspicions_;
  std::map<std::string, PageChecksums> written_;  // each batch uses the same names
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> GuardNewFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files,
    std::shared_ptr<const DamageSuspicions> suspicions) {
  return std::make_shared<GuardedFiles>(files, std::move(suspicions));
}

}  // namespace quorate
