// storage/state/rocks_block_cache.h — RocksDB's cache of data blocks, which also holds the indexes and filters of its files.
//
// Model: by default RocksDB keeps those in memory without a limit. Here the cache grows by their size, up to a limit. Beyond
//   that they evict data blocks, and then each other. A lookup then first reads a partition of an index (rocks_table_factory.h), or
//   the whole index of a small or old file.
// Threads: any.
#pragma once
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>

namespace rocksdb {
struct BlockBasedTableOptions;
class Cache;
class DB;
class EventListener;
}  // namespace rocksdb

namespace quorate {

struct IndexMemory {
  std::size_t total_bytes = 0;   // of the indexes and filters of all files
  std::size_t cached_bytes = 0;  // by which the cache has grown for them
  std::size_t unpartitioned_bytes = 0;
};

class BlockCache : public std::enable_shared_from_this<BlockCache> {
 public:
  BlockCache(std::size_t data_bytes, std::size_t max_index_bytes);

  void Configure(rocksdb::BlockBasedTableOptions& options) const;
  // It calls `Resize` whenever the database has new files, and announces the size of compactions' files.
  std::shared_ptr<rocksdb::EventListener> Listener();
  void Resize(rocksdb::DB& db);

  IndexMemory index_memory() const {
    const std::size_t total = index_bytes_;
    return {total, std::min(total, max_index_bytes_), unpartitioned_bytes_};
  }

 private:
  class Events;

  const std::size_t data_bytes_;
  const std::size_t max_index_bytes_;
  const std::shared_ptr<rocksdb::Cache> cache_;
  std::atomic<std::size_t> index_bytes_ = 0;
  std::atomic<std::size_t> unpartitioned_bytes_ = 0;
  std::atomic<std::size_t> row_bytes_ = 0;  // of all files, uncompressed
};

}  // namespace quorate
