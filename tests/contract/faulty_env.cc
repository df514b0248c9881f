#include "tests/contract/faulty_env.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/system_clock.h>

#include <algorithm>
#include <cstdarg>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/base/prf.h"

namespace quorate {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using Fault = FaultyEnv::Fault;

struct File {
  std::string bytes;
  std::size_t durable = 0;   // so many of them
  bool sync_failed = false;  // and no more will be
};
using FilePtr = std::shared_ptr<File>;
using Names = std::map<std::string, FilePtr>;

// ---- the disk -------------------------------------------------------------------------------------------

class Disk {
 public:
  void Fail(std::optional<Fault> fault, std::uint64_t spared) {
    const std::lock_guard<std::mutex> lock(mutex_);
    fault_ = fault;
    spared_ = spared;
  }
  void LosePower(std::uint64_t seed) {
    const std::lock_guard<std::mutex> lock(mutex_);
    names_ = {names_[static_cast<std::size_t>(Below(Mix(seed), names_.size()))]};
    for (const auto& [name, file] : names_.back()) {
      const std::uint64_t draw = Mix(seed, NameKey(name));
      // Half of the files had got there whole.
      if (Below(draw, 2) == 0) {
        const std::size_t unsynced = file->bytes.size() - file->durable;
        file->bytes.resize(file->durable +
                           static_cast<std::size_t>(Below(Mix(draw), unsynced + 1)));
      }
      file->durable = file->bytes.size();
      file->sync_failed = false;
    }
  }

  IOStatus Append(File& file, const Slice& data) {
    const std::lock_guard<std::mutex> lock(mutex_);
    IOStatus status = Meet(Change::kAppend);
    if (status.ok()) file.bytes.append(data.data(), data.size());
    if (status.IsNoSpace()) file.bytes.append(data.data(), data.size() / 2);
    return status;
  }
  IOStatus Sync(File& file) {
    const std::lock_guard<std::mutex> lock(mutex_);
    IOStatus status = Meet(Change::kSync);
    if (!status.ok()) file.sync_failed = true;
    if (!file.sync_failed) file.durable = file.bytes.size();
    return status;
  }
  IOStatus SyncNames() {
    const std::lock_guard<std::mutex> lock(mutex_);
    IOStatus status = Meet(Change::kSync);
    if (status.ok()) names_ = {names_.back()};
    return status;
  }
  // `change` is called with the names.
  template <class F>
  IOStatus Rename(F change) {
    const std::lock_guard<std::mutex> lock(mutex_);
    IOStatus status = Meet(Change::kName);
    if (!status.ok()) return status;
    names_.push_back(names_.back());
    change(names_.back());
    return status;
  }

  Names NamesNow() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return names_.back();
  }
  std::size_t SizeOf(const File& file) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return file.bytes.size();
  }
  Slice Read(const File& file, std::uint64_t at, std::size_t size, char* to) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const std::size_t from = std::min(static_cast<std::size_t>(at), file.bytes.size());
    return Slice(to, file.bytes.copy(to, size, from));
  }

 private:
  enum class Change { kAppend, kSync, kName };

  // What becomes of a change.
  IOStatus Meet(Change change) {
    if (!fault_.has_value()) return IOStatus::OK();
    if (spared_ > 0) {
      --spared_;
      return IOStatus::OK();
    }
    if (*fault_ == Fault::kStop) return IOStatus::IOError("the process has ended");
    if (*fault_ == Fault::kSyncs && change == Change::kSync) return IOStatus::IOError("the disk");
    if (*fault_ == Fault::kNoSpace && change == Change::kAppend) return IOStatus::NoSpace();
    return IOStatus::OK();
  }

  std::mutex mutex_;                 // over the files, too
  std::vector<Names> names_ = {{}};  // after each change since the last sync of the folder
  std::optional<Fault> fault_;
  std::uint64_t spared_ = 0;
};

// ---- as RocksDB sees it ---------------------------------------------------------------------------------

class Writer final : public rocksdb::FSWritableFile {
 public:
  Writer(Disk& disk, FilePtr file) : disk_(disk), file_(std::move(file)) {}

  using rocksdb::FSWritableFile::Append;
  IOStatus Append(const Slice& data, const IOOptions&, IODebugContext*) override {
    return disk_.Append(*file_, data);
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override { return disk_.Sync(*file_); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override {
    return disk_.SizeOf(*file_);
  }

 private:
  Disk& disk_;
  const FilePtr file_;
};

class Reader final : public rocksdb::FSRandomAccessFile {
 public:
  Reader(Disk& disk, FilePtr file) : disk_(disk), file_(std::move(file)) {}

  IOStatus Read(std::uint64_t at, std::size_t size, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) const override {
    *result = disk_.Read(*file_, at, size, scratch);
    return IOStatus::OK();
  }

 private:
  Disk& disk_;
  const FilePtr file_;
};

class SequentialReader final : public rocksdb::FSSequentialFile {
 public:
  SequentialReader(Disk& disk, FilePtr file) : disk_(disk), file_(std::move(file)) {}

  IOStatus Read(std::size_t size, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) override {
    *result = disk_.Read(*file_, at_, size, scratch);
    at_ += result->size();
    return IOStatus::OK();
  }
  IOStatus Skip(std::uint64_t size) override {
    at_ += size;
    return IOStatus::OK();
  }

 private:
  Disk& disk_;
  const FilePtr file_;
  std::uint64_t at_ = 0;
};

class Folder final : public rocksdb::FSDirectory {
 public:
  explicit Folder(Disk& disk) : disk_(disk) {}

  IOStatus Fsync(const IOOptions&, IODebugContext*) override { return disk_.SyncNames(); }
  IOStatus Close(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }

 private:
  Disk& disk_;
};

// As good as the system's own, which takes no notice of faults.
class NoLog final : public rocksdb::Logger {
 public:
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

class FileSystem final : public rocksdb::FileSystem {
 public:
  explicit FileSystem(Disk& disk) : disk_(disk) {}
  const char* Name() const override { return "FaultyFileSystem"; }

  IOStatus NewSequentialFile(const std::string& name, const FileOptions&,
                             std::unique_ptr<rocksdb::FSSequentialFile>* result,
                             IODebugContext*) override {
    return Open<SequentialReader>(name, result);
  }
  IOStatus NewRandomAccessFile(const std::string& name, const FileOptions&,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                               IODebugContext*) override {
    return Open<Reader>(name, result);
  }
  IOStatus ReopenWritableFile(const std::string& name, const FileOptions&,
                              std::unique_ptr<rocksdb::FSWritableFile>* result,
                              IODebugContext*) override {
    return Open<Writer>(name, result);
  }
  // One that is there is emptied, whatever other names it has.
  IOStatus NewWritableFile(const std::string& name, const FileOptions&,
                           std::unique_ptr<rocksdb::FSWritableFile>* result,
                           IODebugContext*) override {
    IOStatus status = disk_.Rename([&](Names& names) {
      FilePtr& file = names[name];
      if (file == nullptr) file = std::make_shared<File>();
      *file = File();
    });
    return status.ok() ? Open<Writer>(name, result) : status;
  }
  IOStatus NewDirectory(const std::string&, const IOOptions&,
                        std::unique_ptr<rocksdb::FSDirectory>* result, IODebugContext*) override {
    *result = std::make_unique<Folder>(disk_);
    return IOStatus::OK();
  }

  IOStatus DeleteFile(const std::string& name, const IOOptions&, IODebugContext*) override {
    if (Find(name) == nullptr) return IOStatus::PathNotFound(name);
    return disk_.Rename([&](Names& names) { names.erase(name); });
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions&,
                      IODebugContext*) override {
    if (Find(from) == nullptr) return IOStatus::PathNotFound(from);
    return disk_.Rename([&](Names& names) {
      names[to] = names[from];
      names.erase(from);
    });
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const IOOptions&,
                    IODebugContext*) override {
    if (Find(from) == nullptr) return IOStatus::PathNotFound(from);
    if (Find(to) != nullptr) return IOStatus::IOError(to, "exists");
    return disk_.Rename([&](Names& names) { names[to] = names[from]; });
  }

  IOStatus FileExists(const std::string& name, const IOOptions&, IODebugContext*) override {
    return Find(name) != nullptr ? IOStatus::OK() : IOStatus::NotFound(name);
  }
  IOStatus GetFileSize(const std::string& name, const IOOptions&, std::uint64_t* size,
                       IODebugContext*) override {
    const FilePtr file = Find(name);
    if (file == nullptr) return IOStatus::PathNotFound(name);
    *size = disk_.SizeOf(*file);
    return IOStatus::OK();
  }
  // There is one folder.
  IOStatus GetChildren(const std::string&, const IOOptions&, std::vector<std::string>* result,
                       IODebugContext*) override {
    result->clear();
    for (const auto& [name, file] : disk_.NamesNow())
      result->push_back(name.substr(name.rfind('/') + 1));
    return IOStatus::OK();
  }
  IOStatus GetAbsolutePath(const std::string& path, const IOOptions&, std::string* result,
                           IODebugContext*) override {
    *result = path;
    return IOStatus::OK();
  }

  // Folders are there once they are named.
  IOStatus CreateDir(const std::string&, const IOOptions&, IODebugContext*) override {
    return IOStatus::OK();
  }
  IOStatus CreateDirIfMissing(const std::string&, const IOOptions&, IODebugContext*) override {
    return IOStatus::OK();
  }
  IOStatus LockFile(const std::string&, const IOOptions&, rocksdb::FileLock** lock,
                    IODebugContext*) override {
    *lock = new rocksdb::FileLock();
    return IOStatus::OK();
  }
  IOStatus UnlockFile(rocksdb::FileLock* lock, const IOOptions&, IODebugContext*) override {
    delete lock;
    return IOStatus::OK();
  }
  IOStatus NewLogger(const std::string&, const IOOptions&, std::shared_ptr<rocksdb::Logger>* result,
                     IODebugContext*) override {
    *result = std::make_shared<NoLog>();
    return IOStatus::OK();
  }

  // The database does without these.
  IOStatus DeleteDir(const std::string&, const IOOptions&, IODebugContext*) override {
    return IOStatus::NotSupported();
  }
  IOStatus IsDirectory(const std::string&, const IOOptions&, bool*, IODebugContext*) override {
    return IOStatus::NotSupported();
  }
  IOStatus GetTestDirectory(const IOOptions&, std::string*, IODebugContext*) override {
    return IOStatus::NotSupported();
  }
  IOStatus GetFileModificationTime(const std::string&, const IOOptions&, std::uint64_t*,
                                   IODebugContext*) override {
    return IOStatus::NotSupported();
  }

 private:
  FilePtr Find(const std::string& name) {
    const Names names = disk_.NamesNow();
    const auto at = names.find(name);
    return at != names.end() ? at->second : nullptr;
  }
  template <class Opened, class Result>
  IOStatus Open(const std::string& name, std::unique_ptr<Result>* result) {
    FilePtr file = Find(name);
    if (file == nullptr) return IOStatus::PathNotFound(name);
    *result = std::make_unique<Opened>(disk_, std::move(file));
    return IOStatus::OK();
  }

  Disk& disk_;
};

// After an error the database sleeps for a second.
class Sleepless final : public rocksdb::SystemClockWrapper {
 public:
  using rocksdb::SystemClockWrapper::SystemClockWrapper;
  const char* Name() const override { return "Sleepless"; }
  void SleepForMicroseconds(int) override {}
};

class Env final : public rocksdb::EnvWrapper {
 public:
  explicit Env(Disk& disk)
      : EnvWrapper(rocksdb::NewCompositeEnv(std::make_shared<FileSystem>(disk))) {
    file_system_ = target()->GetFileSystem();
    system_clock_ = std::make_shared<Sleepless>(target()->GetSystemClock());
  }

  // A full disk always comes as a surprise.
  rocksdb::Status GetFreeSpace(const std::string& /*path*/, std::uint64_t* bytes) override {
    *bytes = std::uint64_t{1} << 40;
    return rocksdb::Status::OK();
  }
};

}  // namespace

struct FaultyEnv::Parts {
  Disk disk;
  Env env{disk};
};

FaultyEnv::FaultyEnv() : parts_(std::make_unique<Parts>()) {}
FaultyEnv::~FaultyEnv() = default;

rocksdb::Env* FaultyEnv::env() { return &parts_->env; }
void FaultyEnv::Fail(Fault fault, std::uint64_t spared) { parts_->disk.Fail(fault, spared); }
void FaultyEnv::Restart() { parts_->disk.Fail(std::nullopt, 0); }
void FaultyEnv::LosePower(std::uint64_t seed) {
  Restart();
  parts_->disk.LosePower(seed);
}

}  // namespace quorate
