#include "storage/state/rocks_block_cache.h"

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/listener.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#if ROCKSDB_MAJOR >= 8
#include <rocksdb/advanced_cache.h>
#endif

#include <utility>

#include "storage/state/rocks_table_factory.h"

namespace quorate {
namespace {

// A block that is larger than its shard is never cached, and an index can have megabytes.
constexpr int kCacheShardBits = 0;
// Indexes and filters have the high priority, so that a scan does not evict them.
constexpr double kHighPriorityShare = 0.9;
// The other keys of an index leave out the prefix that they share with the one before.
constexpr int kIndexRestartInterval = 8;

}  // namespace

class BlockCache::Events final : public rocksdb::EventListener {
 public:
  explicit Events(std::shared_ptr<BlockCache> cache) : cache_(std::move(cache)) {}

  // RocksDB calls it on the thread that writes the file.
  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& file) override {
    if (file.reason == rocksdb::TableFileCreationReason::kCompaction)
      AnnounceFileBytes(cache_->row_bytes_);
  }
  void OnFlushCompleted(rocksdb::DB* db, const rocksdb::FlushJobInfo& /*job*/) override {
    cache_->Resize(*db);
  }
  void OnCompactionCompleted(rocksdb::DB* db, const rocksdb::CompactionJobInfo& /*job*/) override {
    cache_->Resize(*db);
  }
  void OnExternalFileIngested(rocksdb::DB* db,
                              const rocksdb::ExternalFileIngestionInfo& /*file*/) override {
    cache_->Resize(*db);
  }

 private:
  const std::shared_ptr<BlockCache> cache_;
};

BlockCache::BlockCache(std::size_t data_bytes, std::size_t max_index_bytes)
    : data_bytes_(data_bytes),
      max_index_bytes_(max_index_bytes),
      cache_(rocksdb::NewLRUCache(data_bytes, kCacheShardBits, /*strict_capacity_limit=*/false,
                                  kHighPriorityShare)) {}

void BlockCache::Configure(rocksdb::BlockBasedTableOptions& options) const {
  options.block_cache = cache_;
  options.cache_index_and_filter_blocks = true;
  // What has been evicted of an index is read again, so it is small and needs no decompression.
  options.index_block_restart_interval = kIndexRestartInterval;
  options.enable_index_compression = false;
}

std::shared_ptr<rocksdb::EventListener> BlockCache::Listener() {
  return std::make_shared<Events>(shared_from_this());
}

void BlockCache::Resize(rocksdb::DB& db) {
  rocksdb::TablePropertiesCollection files;
  if (!db.GetPropertiesOfAllTables(&files).ok()) return;
  std::size_t indexes = 0;
  std::size_t unpartitioned = 0;
  std::size_t rows = 0;
  for (const auto& [name, file] : files) {
    indexes += file->index_size + file->filter_size;
    if (file->index_partitions == 0) unpartitioned += file->index_size + file->filter_size;
    rows += file->raw_key_size + file->raw_value_size;
  }
  index_bytes_ = indexes;
  unpartitioned_bytes_ = unpartitioned;
  row_bytes_ = rows;
  cache_->SetCapacity(data_bytes_ + index_memory().cached_bytes);
}

}  // namespace quorate
