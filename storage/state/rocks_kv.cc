#include "storage/state/rocks_kv.h"

#include <rocksdb/convenience.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/listener.h>
#include <rocksdb/options.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "storage/state/compaction_shape.h"
#include "storage/state/rocks_background_errors.h"
#include "storage/state/rocks_blocks.h"
#include "storage/state/rocks_change_files.h"
#include "storage/state/rocks_compression.h"
#include "storage/state/rocks_files.h"
#include "storage/state/rocks_ingest.h"
#include "storage/state/rocks_ingest_guard.h"
#include "storage/state/rocks_levels.h"
#include "storage/state/rocks_manifest.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_parallel_reads.h"
#include "storage/state/rocks_reads.h"
#include "storage/state/rocks_reclaimer.h"
#include "storage/state/rocks_scrubber.h"
#include "storage/state/rocks_table_factory.h"
#include "storage/trash.h"

namespace quorate {
namespace {

// From so many rows on a sorted batch becomes a file of its own.
constexpr std::size_t kFileRows = 8;
// Between two syncs. Each adds a file to level 0.
constexpr int kMaxSmallIngestions = 3;

std::size_t BytesOf(const BatchView& batch) {
  std::size_t bytes = 0;
  for (const KvDeleteRange& range : batch.ranges) bytes += range.from.size();
  for (const KvRowView& row : batch.rows) bytes += row.key.size() + ValueBytesOf(row);
  return bytes;
}

// If the sync of its manifest fails, RocksDB deletes the file that it was to take. The manifest may name that file all the
// same, and the database would never open again. So from then on nothing is deleted; what is of no use goes when the
// database is opened the next time.
class KeptFiles final : public rocksdb::FileSystemWrapper, public rocksdb::EventListener {
 public:
  using rocksdb::FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "KeptFiles"; }

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status*) override {
    if (reason == rocksdb::BackgroundErrorReason::kManifestWrite ||
        reason == rocksdb::BackgroundErrorReason::kManifestWriteNoWAL)
      manifest_failed_ = true;
  }
  void OnErrorRecoveryBegin(rocksdb::BackgroundErrorReason, rocksdb::Status,
                            bool* recovers) override {
    *recovers = false;  // it would, once there is space again
  }

  rocksdb::IOStatus DeleteFile(const std::string& name, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    if (manifest_failed_)
      return rocksdb::IOStatus::IOError(name, "not deleted, because a manifest write has failed");
    if (name.ends_with(".sst") && trash_.Add(name)) return rocksdb::IOStatus::OK();
    return FileSystemWrapper::DeleteFile(name, options, debug);
  }

 private:
  std::atomic<bool> manifest_failed_ = false;
  Trash trash_;
};

// RocksDB takes its files from an `Env`, and the clock with them.
class EnvWithFiles final : public rocksdb::EnvWrapper {
 public:
  EnvWithFiles(rocksdb::Env* env, std::shared_ptr<rocksdb::FileSystem> files) : EnvWrapper(env) {
    file_system_ = std::move(files);
    system_clock_ = env->GetSystemClock();
  }

  // RocksDB makes these calls past the file system.
  rocksdb::Status FileExists(const std::string& name) override {
    return file_system_->FileExists(name, {}, nullptr);
  }
  rocksdb::Status GetFileSize(const std::string& name, std::uint64_t* size) override {
    return file_system_->GetFileSize(name, {}, size, nullptr);
  }
  rocksdb::Status CreateDirIfMissing(const std::string& name) override {
    return file_system_->CreateDirIfMissing(name, {}, nullptr);
  }
};

struct ErrorWatches {
  std::shared_ptr<ReadWatch> reads;
  std::shared_ptr<DamageSuspicions> suspicions;
  std::shared_ptr<BackgroundErrors> background;
};

class RocksKv final : public RocksDatabase {
 public:
  RocksKv(std::unique_ptr<rocksdb::Env> env, std::unique_ptr<rocksdb::DB> db, std::string path,
          const RocksOptions& options, ErrorWatches errors, std::shared_ptr<BlockCache> cache)
      : errors_(std::move(errors)),
        cache_(std::move(cache)),
        env_(std::move(env)),
        db_(std::move(db)),
        levels_(*db_, options.compaction_stagger),
        reclaimer_(options.reclaims_space ? std::make_unique<Reclaimer>(*db_) : nullptr),
        is_stopping_(options.is_stopping),
        reader_(*db_, nullptr, *errors_.suspicions),
        reads_(*db_),
        spare_reads_(*db_),
        scrubber_(*db_, errors_.reads->WatchedFiles()),
        min_file_bytes_(options.min_file_bytes),
        path_(std::move(path)) {}
  ~RocksKv() override { errors_.reads->StopWaiting(); }
  RocksKv(const RocksKv&) = delete;
  RocksKv& operator=(const RocksKv&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return reader_.Get(key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return reader_.Scan(from, to, limit);
  }
  void GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
               TakeRow take) const override {
    // The event loop and the cache's loader must not wait for each other's reads.
    if (const std::unique_lock<std::mutex> first(reads_mutex_, std::try_to_lock); first)
      return reads_.GetMany(keys, max_bytes, take);
    const std::lock_guard<std::mutex> second(spare_reads_mutex_);
    spare_reads_.GetMany(keys, max_bytes, take);
  }
  // The range is not looked at: a snapshot costs the same for any.
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(
      std::string_view /*from*/, std::optional<std::string_view> /*to*/) const override {
    return std::unique_ptr<KvReader>(
        new RocksReader(*db_, db_->GetSnapshot(), *errors_.suspicions));
  }
  absl::Status Apply(const BatchView& batch) override;
  absl::Status Sync() override;
  ScrubStep Scrub(std::size_t max_bytes) override {
    ScrubStep step = scrubber_.Step(max_bytes);
    errors_.suspicions->Judge(step.damage).IgnoreError();
    return step;
  }
  ReadWatch& read_watch() override { return *errors_.reads; }
  DamageSuspicions& suspicions() override { return *errors_.suspicions; }
  void RecheckSuspicions() override {
    errors_.suspicions->Recheck(
        [this](const std::string& file) { return scrubber_.VerifyFile(file, is_stopping_); });
  }
  IndexMemory index_memory() const override { return cache_->index_memory(); }
  absl::Status compaction_error() const override { return errors_.background->compaction_error(); }

 private:
  absl::Status Failed() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return failed_;
  }
  absl::Status Note(absl::Status status) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (failed_.ok()) failed_ = status;
    return status;
  }

  absl::Status WaitForRoomInLevel0();
  absl::Status WriteFilesOrMemtable(const BatchView& batch);

  const ErrorWatches errors_;
  const std::shared_ptr<BlockCache> cache_;
  const std::unique_ptr<rocksdb::Env> env_;
  const std::unique_ptr<rocksdb::DB> db_;
  LevelTuner levels_;  // it outlives the reclaimer, whose compactions it could end
  const std::unique_ptr<Reclaimer> reclaimer_;  // may be nullptr
  ChangeFileDeleter change_files_;              // is used only with a reclaimer
  const std::atomic<bool>* const is_stopping_;
  const RocksReader reader_;
  mutable std::mutex reads_mutex_;
  mutable ParallelReads reads_;
  mutable std::mutex spare_reads_mutex_;
  mutable ParallelReads spare_reads_;
  RocksScrubber scrubber_;
  const std::size_t min_file_bytes_;
  std::atomic<int> small_ingestions_ = 0;
  const std::string path_;
  mutable std::mutex mutex_;  // over failed_: a flush may run beside the writer
  absl::Status failed_;
};

absl::Status RocksKv::WaitForRoomInLevel0() {
  constexpr int kPollMicroseconds = 2000;
  while (levels_.IsLevel0Full() && !errors_.background->has_failed()) {
    if (const absl::Status error = compaction_error(); !error.ok()) {
      // On a disk that has filled up meanwhile, it turns compactions off, so that deletes get through.
      if (reclaimer_ != nullptr) reclaimer_->BeforeWrite({});
      return absl::UnavailableError(error.message());
    }
    env_->SleepForMicroseconds(kPollMicroseconds);
  }
  return absl::OkStatus();
}

absl::Status RocksKv::Apply(const BatchView& batch) {
  if (absl::Status failed = Failed(); !failed.ok()) return failed;
  if (absl::Status room = WaitForRoomInLevel0(); !room.ok()) return room;
  if (reclaimer_ != nullptr) {
    reclaimer_->BeforeWrite(batch);
    // It may have turned compactions on again.
    if (absl::Status room = WaitForRoomInLevel0(); !room.ok()) return room;
  }
  const std::uint64_t former_sequence = db_->GetLatestSequenceNumber();
  absl::Status written = WriteFilesOrMemtable(batch);
  if (written.ok() && reclaimer_ != nullptr) change_files_.AfterWrite(batch, former_sequence);
  return written;
}

absl::Status RocksKv::WriteFilesOrMemtable(const BatchView& batch) {
  const bool is_large =
      batch.ranges.size() + batch.rows.size() >= kFileRows && BytesOf(batch) >= min_file_bytes_;
  const bool needs_files = is_large || (reclaimer_ != nullptr && SeparatesEveryRun(*db_, batch) &&
                                        ++small_ingestions_ <= kMaxSmallIngestions);
  if (needs_files && IsSortedBatch(batch)) {
    levels_.WaitForCompactions();  // RocksDB does not delay ingested files
    // An ingestion reads the new file and those that it overlaps, and changes nothing if that fails. The memtable reads none.
    const std::uint64_t failed_reads = errors_.reads->failures();
    absl::Status taken = errors_.suspicions->Judge(IngestBatch(*db_, path_, batch));
    const bool may_be_misread =
        absl::IsUnavailable(taken) || errors_.reads->failures() != failed_reads;
    if (taken.ok() || !may_be_misread) return Note(std::move(taken));
  }
  rocksdb::WriteBatch changes;
  for (const KvDeleteRange& range : batch.ranges) {
    if (range.to <= range.from) continue;
    const rocksdb::Status status =
        changes.DeleteRange(db_->DefaultColumnFamily(), range.from, range.to);
    if (!status.ok()) return Note(StatusOf(status, "batch"));
  }
  for (const KvRowView& row : batch.rows) {
    const rocksdb::Status status =
        row.value ? changes.Put(row.key, *row.value) : changes.Delete(row.key);
    if (!status.ok()) return Note(StatusOf(status, "batch"));
  }
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  return Note(StatusOf(db_->Write(options, &changes), "write"));
}

absl::Status RocksKv::Sync() {
  if (absl::Status failed = Failed(); !failed.ok()) return failed;
  small_ingestions_ = 0;
  rocksdb::FlushOptions options;
  options.wait = true;
  options.allow_write_stall = true;
  absl::Status flushed = Note(StatusOf(db_->Flush(options), "flush"));
  if (!flushed.ok()) return flushed;
  std::vector<KvDeleteRange> dropped;
  if (reclaimer_ != nullptr) {
    dropped = change_files_.DroppedSpaces();
    if (absl::Status deleted = Note(change_files_.AfterSync(*db_)); !deleted.ok()) return deleted;
  }
  // A merge may have done its work.
  if (!compaction_error().ok() && !levels_.NeedsCompaction())
    errors_.background->SetCompactionError(absl::OkStatus());
  // Before the reclaimer, whose compaction would take the files that the merge needs.
  absl::Status tuned = Note(levels_.AfterSync(dropped));
  if (reclaimer_ != nullptr) reclaimer_->AfterSync();
  return tuned;
}

// Earlier releases filled the levels from the first one down. With dynamic level sizes, RocksDB would move all such data one level
// deeper, and block flushes meanwhile. Dynamic levels reach level 2 only with terabytes.
absl::StatusOr<bool> HasStaticLevels(const rocksdb::Options& store, const std::string& path) {
  rocksdb::Options options;
  options.env = store.env;
  options.table_factory = store.table_factory;
  options.info_log = NewSilentLogger();
  options.max_open_files = 20;  // so that it opens few of them
  options.skip_stats_update_on_db_open = true;
  OpenedDb<rocksdb::DB> opened = nullptr;
  const rocksdb::Status status = rocksdb::DB::OpenForReadOnly(options, path, &opened);
  if (IsMediaError(status)) return ReadStatusOf(status, "open " + path);
  if (!status.ok()) return false;
  const std::unique_ptr<rocksdb::DB> db = OwnDb<rocksdb::DB>(opened);
  rocksdb::ColumnFamilyMetaData stored;
  db->GetColumnFamilyMetaData(&stored);
  return !stored.levels[1].files.empty() || !stored.levels[2].files.empty();
}

// While a snapshot with sequence number 0 exists, a compaction in RocksDB 7.8 drops every row that has that number. A store
// of release 0.1.0 can have such rows and still be at 0, so one row is written again.
absl::Status LeaveSequenceZero(Kv& kv) {
  absl::StatusOr<KvPage> first = kv.Scan("", std::nullopt, KvLimit{1, 1});
  if (!first.ok() || first->rows.empty()) return first.status();
  return kv.Write({KvPut{std::move(first->rows[0].key), std::move(first->rows[0].value)}});
}

// RocksDB blames its manifest for some corruption in the metadata of an SST file. Returns the file that fails in the same way.
std::optional<std::string> FindCorruptFile(const rocksdb::Options& options, const std::string& path,
                                           const rocksdb::Status& open_error) {
  std::vector<std::string> names;
  if (!open_error.IsCorruption() || !options.env->GetChildren(path, &names).ok())
    return std::nullopt;
  for (const std::string& name : names) {
    if (!name.ends_with(".sst")) continue;
    const std::string file = absl::StrCat(path, "/", name);
    const rocksdb::Status status = rocksdb::SstFileReader(options).Open(file);
    if (!status.ok() && open_error.ToString().starts_with(status.ToString()))
      return absl::StrCat(file, ": ", status.ToString());
  }
  return std::nullopt;
}

// RocksDB then gets the very bytes that were checked.
std::shared_ptr<rocksdb::FileSystem> CheckManifestReads(
    const std::shared_ptr<rocksdb::FileSystem>& files, const RocksOptions& wanted) {
  return SubstituteFiles(
      files, [files, on_bad = wanted.read_only ? nullptr : wanted.on_bad_manifest](
                 const std::string& name, std::optional<std::string>& content) mutable {
        if (!name.substr(name.rfind('/') + 1).starts_with("MANIFEST-"))
          return rocksdb::IOStatus::OK();
        std::string& bytes = content.emplace();
        rocksdb::IOStatus read = ReadEntireFile(*files, name, bytes);
        if (!read.ok() || !on_bad || !FindBadManifestRecord(bytes)) return read;
        if (const absl::Status handled = on_bad(); !handled.ok())
          return rocksdb::IOStatus::IOError(name, std::string(handled.message()));
        on_bad = nullptr;
        return read;
      });
}

// If RocksDB cannot access CURRENT, it would create a database in the place of this one, and delete those files.
absl::StatusOr<bool> HasNoTableFiles(rocksdb::FileSystem& files, const std::string& path) {
  std::vector<std::string> names;
  rocksdb::IOStatus status = files.CreateDirIfMissing(path, {}, nullptr);
  if (status.ok()) status = files.GetChildren(path, {}, &names, nullptr);
  if (!status.ok()) return StatusOf(status, "open " + path);
  return std::ranges::none_of(names,
                              [](const std::string& name) { return name.ends_with(".sst"); });
}

}  // namespace

absl::Status CheckCompression(std::string_view name) {
  return name == kAutoCompression ? absl::OkStatus() : CompressionOf(name).status();
}

absl::StatusOr<std::unique_ptr<Kv>> OpenRocksKv(const std::string& path,
                                                const RocksOptions& wanted) {
  return OpenRocksDatabase(path, wanted);
}

absl::StatusOr<std::unique_ptr<RocksDatabase>> OpenRocksDatabase(const std::string& path,
                                                                 const RocksOptions& wanted) {
  const absl::StatusOr<rocksdb::CompressionType> compression =
      CompressionOf(ResolveCompression(wanted.compression, path));
  if (!compression.ok()) return compression.status();
  rocksdb::Env* const env = wanted.env == nullptr ? rocksdb::Env::Default() : wanted.env;
  const auto suspicions = std::make_shared<DamageSuspicions>(wanted.on_damage);
  const ErrorWatches errors{
      std::make_shared<ReadWatch>(env->GetFileSystem(), wanted.media_errors, wanted.is_stopping),
      suspicions, std::make_shared<BackgroundErrors>(suspicions)};
  const auto cache = std::make_shared<BlockCache>(wanted.cache_bytes, wanted.max_index_bytes);
  const auto files = std::make_shared<KeptFiles>(CheckManifestReads(
      GuardNewFiles(LimitOpenFiles(errors.reads->WatchedFiles(), wanted.max_open_files),
                    suspicions),
      wanted));
  auto env_with_files = std::make_unique<EnvWithFiles>(env, files);
  rocksdb::Options options;
  options.env = env_with_files.get();
  options.listeners = {files, errors.background->Listener(), cache->Listener()};
  const absl::StatusOr<bool> may_create = wanted.read_only ? false : HasNoTableFiles(*files, path);
  if (!may_create.ok()) return may_create.status();
  options.create_if_missing = *may_create;
  options.info_log = NewSilentLogger();
  options.paranoid_checks = true;
  // All files are opened up front: a scan can fail only on a data or index block.
  options.max_open_files = -1;
  options.max_file_opening_threads = 4;
  options.max_manifest_file_size = std::uint64_t{32} << 20;  // by default it grows to 1 GiB
  options.statistics = NewReadErrorDetector();
  options.max_bgerror_resume_count = 0;  // a failed sync is never tried again
  options.avoid_unnecessary_blocking_io = true;
  options.delete_obsolete_files_period_micros = 0;  // else a cancelled compaction leaves its output
  options.allow_fallocate = false;  // else each new file takes 70 MiB of a nearly full disk at once
  options.max_background_jobs = 2;
  options.bytes_per_sync = kWritebackBytes;
  options.strict_bytes_per_sync = true;
  options.compaction_readahead_size = std::size_t{128} << 10;
  rocksdb::BlockBasedTableOptions table;
  table.format_version = 5;
  SeparateTablesIntoBlocks(table);
  cache->Configure(table);
  // Rows are looked up one by one, many of them in vain.
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  options.table_factory = NewTableFactory(table);
  // Levels fill from the last one up. Otherwise RocksDB puts each of the first ingested files into a deep level of its own, and
  // the compaction of a key range then rewrites it once for each of those levels.
  const absl::StatusOr<bool> is_static =
      wanted.read_only ? absl::StatusOr<bool>(true) : HasStaticLevels(options, path);
  if (!is_static.ok()) return is_static.status();
  options.level_compaction_dynamic_level_bytes = !*is_static;
  options.level0_file_num_compaction_trigger = CompactionShape().level0_files;
  options.max_bytes_for_level_base = CompactionShape().base_level_bytes;
  options.level0_slowdown_writes_trigger = kSlowdownLevel0Files;
  options.level0_stop_writes_trigger = kStopLevel0Files;
  options.compression = *compression;
  options.sst_partitioner_factory = NewRunPartitioner();
  OpenedDb<rocksdb::DB> opened = nullptr;
  const rocksdb::Status status = wanted.read_only
                                     ? rocksdb::DB::OpenForReadOnly(options, path, &opened)
                                     : rocksdb::DB::Open(options, path, &opened);
  std::unique_ptr<rocksdb::DB> db = OwnDb<rocksdb::DB>(opened);
  if (!status.ok() && wanted.media_errors == MediaErrors::kMayPass) {
    if (absl::Status unread = errors.reads->error(); !unread.ok())
      return absl::UnavailableError(absl::StrCat("rocksdb: open: ", unread.message()));
    if (IsMediaError(status)) return ReadStatusOf(status, "open " + path);
    if (errors.reads->failures() > 0)
      return absl::InternalError(absl::StrCat("rocksdb: open: ", errors.reads->last_failure()));
  }
  // One of its files names another that is gone: starting again will not help.
  const bool lacks_file =
      status.IsPathNotFound() && options.env->FileExists(path + "/CURRENT").ok();
  // Without writes, the files' content is the only cause of these errors.
  const bool is_unreadable = wanted.read_only && (IsMediaError(status) || status.IsNotSupported() ||
                                                  status.IsInvalidArgument());
  if (lacks_file || is_unreadable)
    return absl::DataLossError(absl::StrCat("rocksdb: open ", path, ": ", status.ToString()));
  if (const std::optional<std::string> corrupt = FindCorruptFile(options, path, status))
    return absl::DataLossError("rocksdb: open " + *corrupt);
  if (!status.ok()) return StatusOf(status, absl::StrCat("open ", path));
  cache->Resize(*db);
  const bool is_at_zero = !wanted.read_only && db->GetLatestSequenceNumber() == 0;
  std::unique_ptr<RocksDatabase> kv(
      new RocksKv(std::move(env_with_files), std::move(db), path, wanted, errors, cache));
  if (absl::Status left = is_at_zero ? LeaveSequenceZero(*kv) : absl::OkStatus(); !left.ok())
    return left;
  return kv;
}

}  // namespace quorate
