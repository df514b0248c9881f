#include "storage/state/rocks_reads.h"

#include <rocksdb/db.h>
#include <rocksdb/statistics.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

// Some RocksDB releases forget a read error when an iterator moves to the next file of a level, or past a range deletion, and
// skip the rest of that level (facebook/rocksdb#11782, #11786). From 7.7 to 8.0 this affects only iterators, which `GuardedScan`
// guards. From 8.1 until the fix compactions lose rows too, which cannot be guarded from outside.
constexpr int kRocksVersion = ROCKSDB_MAJOR * 10000 + ROCKSDB_MINOR * 100 + ROCKSDB_PATCH;
constexpr bool kIteratorsLoseErrors = kRocksVersion >= 70700 && kRocksVersion < 80100;
static_assert(kRocksVersion < 80100 || kRocksVersion >= 80503 || kRocksVersion == 80303 ||
                  kRocksVersion == 80404,
              "this RocksDB release can lose rows in a compaction; use 7.8, or 8.5.3 or later");

// Detects failed reads without the iterator's status: each data or index block that misses the block cache is read and then added
// to the cache by the same thread, unless reading, its checksum or decompression has failed.
class FailedBlockReads final : public rocksdb::Statistics {
 public:
  FailedBlockReads() { set_stats_level(rocksdb::StatsLevel::kExceptHistogramOrTimers); }
  static std::uint64_t& OfThisThread() {
    thread_local std::uint64_t count = 0;
    return count;
  }

  void recordTick(std::uint32_t ticker, std::uint64_t count) override {
    if (ticker == rocksdb::BLOCK_CACHE_DATA_MISS || ticker == rocksdb::BLOCK_CACHE_INDEX_MISS)
      OfThisThread() += count;
    if (ticker == rocksdb::BLOCK_CACHE_DATA_ADD || ticker == rocksdb::BLOCK_CACHE_INDEX_ADD)
      OfThisThread() -= count;
  }

  const char* Name() const override { return "FailedBlockReads"; }
  std::uint64_t getTickerCount(std::uint32_t /*ticker*/) const override { return 0; }
  std::uint64_t getAndResetTickerCount(std::uint32_t /*ticker*/) override { return 0; }
  void setTickerCount(std::uint32_t /*ticker*/, std::uint64_t /*count*/) override {}
  void histogramData(std::uint32_t /*type*/, rocksdb::HistogramData* /*data*/) const override {}
  void recordInHistogram(std::uint32_t /*type*/, std::uint64_t /*value*/) override {}
};

// An iterator that ignores range deletions avoids the faulty code, so it reports the error, with the name of the file.
absl::Status FindReadError(rocksdb::DB& db, const rocksdb::ReadOptions& failed,
                           std::string_view from) {
  rocksdb::ReadOptions options;
  options.ignore_range_deletions = true;
  options.fill_cache = false;
  options.table_filter = failed.table_filter;
  const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator(options));
  for (at->Seek(from); at->Valid();) at->Next();
  if (!at->status().ok()) return ReadStatusOf(at->status(), "scan");
  return absl::UnavailableError(
      absl::StrCat("rocksdb: scan: reads in ", db.GetName(), " fail intermittently"));
}

}  // namespace

absl::Status AppendRows(rocksdb::Iterator& rows, std::string_view from, KvLimit limit,
                        KvPage& page) {
  std::size_t bytes = 0;
  for (rows.Seek(from); rows.Valid(); rows.Next()) {
    if (page.rows.size() == limit.rows || (!page.rows.empty() && bytes >= limit.bytes)) {
      page.more = true;
      break;
    }
    bytes += rows.key().size() + rows.value().size();
    page.rows.push_back(KvRow{rows.key().ToString(), rows.value().ToString()});
  }
  return ReadStatusOf(rows.status(), "scan");
}

absl::StatusOr<KvPage> GuardedScan(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                   std::string_view from, KvLimit limit) {
  // The second attempt spares the search if the error was transient.
  for (int attempt = 0; attempt < 2; ++attempt) {
    FailedBlockReads::OfThisThread() = 0;
    KvPage page;
    const std::unique_ptr<rocksdb::Iterator> rows(db.NewIterator(options));
    if (absl::Status read = AppendRows(*rows, from, limit, page); !read.ok()) return read;
    if (FailedBlockReads::OfThisThread() == 0) return page;
  }
  return FindReadError(db, options, from);
}

rocksdb::ReadOptions OneTimeReadOptions() {
  // From 8.2, `fill_cache` also governs indexes and filters: without it, each lookup would read those of a whole file.
  rocksdb::ReadOptions options;
  options.fill_cache = kRocksVersion >= 80200;
  return options;
}

// A filter sees only a file's properties, so files are recognized by the address of those.
FileFilter::FileFilter(rocksdb::DB& db,
                       absl::FunctionRef<bool(const rocksdb::LiveFileMetaData&)> is_skipped) {
  rocksdb::TablePropertiesCollection properties;
  if (!db.GetPropertiesOfAllTables(&properties).ok()) return;
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  std::set<std::shared_ptr<const rocksdb::TableProperties>> owned;
  std::set<const rocksdb::TableProperties*> skipped;
  for (const rocksdb::LiveFileMetaData& file : files) {
    const auto found = properties.find(file.db_path + file.name);
    if (found == properties.end() || !is_skipped(file)) continue;
    owned.insert(found->second);
    skipped.insert(found->second.get());
  }
  // `owned` keeps the addresses from being reused.
  is_scanned_ = [owned = std::move(owned), skipped = std::move(skipped)](
                    const rocksdb::TableProperties& table) { return !skipped.contains(&table); };
}

void FileFilter::ApplyTo(rocksdb::ReadOptions& options) const {
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 1109
  options.table_filter = &is_scanned_;
#else
  options.table_filter = is_scanned_;
#endif
}

std::shared_ptr<rocksdb::Statistics> NewReadErrorDetector() {
  return kIteratorsLoseErrors ? std::make_shared<FailedBlockReads>() : nullptr;
}

RocksReader::~RocksReader() {
  if (snapshot_ != nullptr) db_.ReleaseSnapshot(snapshot_);
}

absl::StatusOr<std::optional<std::string>> RocksReader::Get(std::string_view key) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_;
  std::string value;
  const rocksdb::Status status = db_.Get(options, key, &value);
  if (status.IsNotFound()) return std::optional<std::string>();
  if (status.ok()) return std::optional<std::string>(std::move(value));
  return suspicions_.Judge(ReadStatusOf(status, "get"));
}

absl::StatusOr<KvPage> RocksReader::Scan(std::string_view from, std::optional<std::string_view> to,
                                         KvLimit limit) const {
  REQUIRE(limit.rows >= 1);
  if (to.has_value() && *to <= from) return KvPage();
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_;
  const rocksdb::Slice end(to.value_or(""));
  if (to.has_value()) options.iterate_upper_bound = &end;
  absl::StatusOr<KvPage> page = GuardedScan(db_, options, from, limit);
  if (!page.ok()) page = suspicions_.Judge(page.status());
  if (page.ok() || !to.has_value()) return page;
  // In files without first keys in their index (rocks_blocks.h), a seek reads a block of the next file of each level, however
  // far beyond the upper bound that file begins. A bad first block would make the keys before its file unreadable too.
  const FileFilter filter(db_, [&end](const rocksdb::LiveFileMetaData& file) {
    return file.smallestkey >= end.ToStringView();
  });
  filter.ApplyTo(options);
  page = GuardedScan(db_, options, from, limit);
  if (!page.ok()) page = suspicions_.Judge(page.status());
  return page;
}

}  // namespace quorate
