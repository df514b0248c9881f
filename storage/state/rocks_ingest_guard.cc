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
  ComparingFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string name,
                const PageChecksums& written)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        name_(std::move(name)),
        written_(written) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size,
                         const rocksdb::IOOptions& /*options*/, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* /*debug*/) const override {
    constexpr int kPauseMicroseconds = 50'000;
    std::size_t done = 0;
    std::string page;
    while (done < size && offset + done < written_.file_size) {
      if (ReadPage((offset + done) / kCheckedPageBytes, page).ok()) {
        done += page.copy(scratch + done, size - done, (offset + done) % kCheckedPageBytes);
      } else {
        rocksdb::SystemClock::Default()->SleepForMicroseconds(kPauseMicroseconds);
      }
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
  const PageChecksums& written_;
};

class GuardedFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "GuardedFiles"; }

  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok() && name.ends_with(kIngestedFile))
      *file = std::make_unique<ChecksummingFile>(std::move(*file), written_[name] = {});
    return status;
  }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(name, options, file, debug);
    if (!status.ok() || !name.ends_with(kIngestedFile) || !written_.contains(name)) return status;
    auto comparing = std::make_unique<ComparingFile>(std::move(*file), name, written_[name]);
    status = comparing->Verify();
    if (status.ok()) *file = std::move(comparing);
    return status;
  }

 private:
  std::map<std::string, PageChecksums> written_;  // each batch uses the same names
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> GuardIngestedFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files) {
  return std::make_shared<GuardedFiles>(files);
}

}  // namespace quorate
