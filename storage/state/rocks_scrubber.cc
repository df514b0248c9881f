#include "storage/state/rocks_scrubber.h"

#include <pthread.h>
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/state/rocks_manifest.h"
#include "storage/state/rocks_read_check.h"
#include "storage/state/rocks_status.h"

namespace quorate {
namespace {

constexpr std::size_t kScrubReadBytes = std::size_t{256} << 10;

struct alignas(4096) AlignedBlock {
  std::array<char, kManifestBlockBytes> bytes;
};

struct LiveManifest {
  std::string name;
  std::uint64_t size = 0;
};

LiveManifest FindManifest(rocksdb::DB& db) {
  std::vector<std::string> names;
  LiveManifest manifest;
  db.GetLiveFiles(names, &manifest.size, /*flush_memtable=*/false).PermitUncheckedError();
  for (const std::string& name : names) {
    if (name.starts_with("/MANIFEST-")) manifest.name = name.substr(1);
  }
  return manifest;
}

absl::Status ScrubStatusOf(const rocksdb::Status& status, const std::string& path) {
  return ReadStatusOf(
      status.IsPathNotFound() ? rocksdb::Status::Corruption(status.ToString()) : status,
      "scrub " + path);
}

rocksdb::Status ReadManifestBlock(const rocksdb::FSRandomAccessFile& file, std::uint64_t offset,
                                  std::string& bytes) {
  const auto block = std::make_unique<AlignedBlock>();
  rocksdb::Slice read;
  rocksdb::IOStatus status =
      file.Read(offset, kManifestBlockBytes, {}, &read, block->bytes.data(), nullptr);
  bytes = read.ToString();
  return status;
}

// RocksDB points CURRENT at a new MANIFEST shortly before it reports that one as live.
rocksdb::Status CheckCurrentFile(rocksdb::FileSystem& files, const std::string& directory) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  rocksdb::Status status = files.NewRandomAccessFile(directory + "/CURRENT", {}, &file, nullptr);
  std::string name;
  if (status.ok()) status = ReadManifestBlock(*file, 0, name);
  if (!status.ok()) return status;
  if (name.starts_with("MANIFEST-") && name.ends_with('\n')) {
    name.pop_back();
    rocksdb::IOStatus found = files.FileExists(directory + "/" + name, {}, nullptr);
    if (!found.IsNotFound()) return found;
  }
  return rocksdb::Status::Corruption("it names no existing MANIFEST at offset 0");
}

rocksdb::Status CheckManifestFile(rocksdb::FileSystem& files, const std::string& path,
                                  std::uint64_t size) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> file;
  rocksdb::Status status = files.NewRandomAccessFile(path, {}, &file, nullptr);
  for (std::uint64_t offset = 0; status.ok() && offset < size; offset += kManifestBlockBytes) {
    std::string block;
    status = ReadManifestBlock(*file, offset, block);
    if (!status.ok()) break;
    const std::size_t expected = std::min<std::uint64_t>(size - offset, kManifestBlockBytes);
    if (block.size() < expected)
      return rocksdb::Status::Corruption(
          absl::StrCat("truncated at offset ", offset + block.size()));
    block.resize(expected);
    if (const std::optional<std::size_t> bad = FindBadManifestRecord(block))
      return rocksdb::Status::Corruption(
          absl::StrCat("checksum mismatch at offset ", offset + *bad));
  }
  return status;
}

// Gets the size of each read. false: the reader must stop.
using ReadMeter = std::function<bool(std::size_t bytes)>;

class MeteredFile final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  MeteredFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string name,
              std::uint64_t file_size, const ReadMeter& meter)
      : FSRandomAccessFileOwnerWrapper(std::move(file)),
        check_(std::move(name), file_size),
        meter_(meter) {}

  rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    rocksdb::IOStatus status = target()->Read(offset, size, options, result, scratch, debug);
    if (status.ok()) status = check_.Check(offset, size, result->ToStringView());
    if (!status.ok() || meter_(result->size())) return status;
    return rocksdb::IOStatus::Aborted("the scrub was stopped");
  }

 private:
  const FileReadCheck check_;
  const ReadMeter& meter_;
};

class MeteredFiles final : public rocksdb::FileSystemWrapper {
 public:
  MeteredFiles(const std::shared_ptr<rocksdb::FileSystem>& files, ReadMeter meter)
      : FileSystemWrapper(files), meter_(std::move(meter)) {}
  const char* Name() const override { return "MeteredFiles"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& name,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* result,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::FileOptions direct = options;
    direct.use_direct_reads = true;
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    std::uint64_t size = 0;
    rocksdb::IOStatus status = target()->GetFileSize(name, {}, &size, debug);
    if (!status.ok()) return status;
    status = target()->NewRandomAccessFile(name, direct, &file, debug);
    if (!status.ok()) status = target()->NewRandomAccessFile(name, options, &file, debug);
    if (status.ok()) *result = std::make_unique<MeteredFile>(std::move(file), name, size, meter_);
    return status;
  }

 private:
  const ReadMeter meter_;
};

}  // namespace

RocksScrubber::~RocksScrubber() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    is_stopping_ = true;
  }
  changed_.notify_all();
  if (pass_.joinable()) pass_.join();
}

ScrubStep RocksScrubber::Step(std::size_t max_bytes) {
  std::unique_lock<std::mutex> lock(mutex_);
  step_ = ScrubStep();
  max_bytes_ = max_bytes;
  is_in_step_ = true;
  if (!pass_.joinable()) pass_ = std::thread([this] { RunPass(); });
  changed_.notify_all();
  changed_.wait(lock, [this] { return !is_in_step_; });
  if (step_.ends_pass) pass_.join();
  return step_;
}

absl::Status RocksScrubber::VerifyFile(const std::string& name,
                                       const std::atomic<bool>* is_stopping) {
  std::unique_ptr<rocksdb::FSRandomAccessFile> cached;
  if (files_->NewRandomAccessFile(db_.GetName() + "/" + name, {}, &cached, nullptr).ok())
    cached->InvalidateCache(0, 0).PermitUncheckedError();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(std::make_shared<MeteredFiles>(
      files_,
      [is_stopping](std::size_t /*bytes*/) { return is_stopping == nullptr || !*is_stopping; }));
  if (!name.ends_with(".sst")) return CheckManifest(*env);
  std::vector<rocksdb::LiveFileMetaData> live;
  db_.GetLiveFilesMetaData(&live);
  const auto file = std::ranges::find(live, "/" + name, &rocksdb::LiveFileMetaData::name);
  return file == live.end() ? absl::OkStatus() : CheckTable(*env, file->name, file->size);
}

void RocksScrubber::EndStepAndWait(std::unique_lock<std::mutex>& lock) {
  is_in_step_ = false;
  changed_.notify_all();
  changed_.wait(lock, [this] { return is_in_step_ || is_stopping_; });
}

bool RocksScrubber::Spend(std::size_t bytes) {
  std::unique_lock<std::mutex> lock(mutex_);
  step_.bytes += bytes;
  if (step_.bytes >= max_bytes_) EndStepAndWait(lock);
  return !is_stopping_;
}

bool RocksScrubber::Report(absl::Status found) {
  std::unique_lock<std::mutex> lock(mutex_);
  step_.damage = std::move(found);
  if (!step_.damage.ok()) EndStepAndWait(lock);
  return !is_stopping_;
}

void RocksScrubber::RunPass() {
  pthread_setname_np(pthread_self(), "state-scrubber");
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(
      std::make_shared<MeteredFiles>(files_, [this](std::size_t bytes) { return Spend(bytes); }));
  if (!Report(CheckManifest(*env))) return;
  std::vector<rocksdb::LiveFileMetaData> files;
  db_.GetLiveFilesMetaData(&files);
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (!Report(CheckTable(*env, file.name, file.size))) return;
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  step_.ends_pass = true;
  is_in_step_ = false;
  changed_.notify_all();
}

absl::Status RocksScrubber::CheckManifest(rocksdb::Env& env) {
  const LiveManifest manifest = FindManifest(db_);
  const std::string path = db_.GetName() + "/" + manifest.name;
  rocksdb::FileSystem& files = *env.GetFileSystem();
  absl::Status status = ScrubStatusOf(CheckManifestFile(files, path, manifest.size), path);
  if (status.ok())
    status = ScrubStatusOf(CheckCurrentFile(files, db_.GetName()), db_.GetName() + "/CURRENT");
  const bool was_replaced = !status.ok() && FindManifest(db_).name != manifest.name;
  return was_replaced ? absl::OkStatus() : status;
}

absl::Status RocksScrubber::CheckTable(rocksdb::Env& env, const std::string& name,
                                       std::uint64_t size) {
  const std::string path = db_.GetName() + name;
  rocksdb::Options options;
  options.env = &env;
  rocksdb::BlockBasedTableOptions table;
  // `VerifyChecksum` skips the partitions of a filter. `Open` checks them, if it has a filter policy and a cache to load them into.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(/*bits_per_key=*/10));
  table.block_cache = rocksdb::NewLRUCache(/*capacity=*/1, /*num_shard_bits=*/0);
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::ReadOptions reading;
  reading.readahead_size = kScrubReadBytes;

  std::uint64_t found_size = 0;
  rocksdb::Status status = env.GetFileSize(path, &found_size);
  if (status.ok() && found_size != size) {
    status = rocksdb::Status::Corruption(
        absl::StrCat("the file ends at offset ", found_size, " instead of ", size));
  }
  rocksdb::SstFileReader reader(options);
  if (status.ok()) status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum(reading);
  if (status.ok()) return absl::OkStatus();

  // A compaction may have deleted the file since the pass began.
  std::vector<rocksdb::LiveFileMetaData> live;
  db_.GetLiveFilesMetaData(&live);
  if (!std::ranges::contains(live, name, &rocksdb::LiveFileMetaData::name)) return absl::OkStatus();
  // A damaged footer can name a format or checksum type that does not exist.
  if (!status.IsIOError() && !status.IsAborted() && !status.IsCorruption())
    status = rocksdb::Status::Corruption(status.ToString());
  return ScrubStatusOf(status, path);
}

}  // namespace quorate
