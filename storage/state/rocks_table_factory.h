// storage/state/rocks_table_factory.h — gives large SST files a partitioned index and filter, and small ones whole ones.
//
// Model: a lookup loads one partition of a few KiB, so it stays cheap when the indexes outgrow the cache. But RocksDB leaves the
//   first key of each block out of a partitioned index. A bad block then also hides the keys between it and the block before, which
//   may belong to other tables (rocks_blocks.h). That concerns few blocks of a large file, and most blocks of a small one.
//   RocksDB does not tell a factory what a file will hold, so the thread that writes it announces its size. For a compaction
//   that is the size of the whole store.
// Stored: RocksDB records the layout in each file, so every release reads both.
#pragma once
#include <cstdint>
#include <memory>

namespace rocksdb {
struct BlockBasedTableOptions;
class TableFactory;
}  // namespace rocksdb

namespace quorate {

inline constexpr std::uint64_t kMinPartitionedFileBytes = std::uint64_t{16} << 20;

// `options`: of small files.
std::shared_ptr<rocksdb::TableFactory> NewTableFactory(
    const rocksdb::BlockBasedTableOptions& options);

// An upper bound of the keys and values in the next file that this thread writes.
void AnnounceFileBytes(std::uint64_t bytes);

}  // namespace quorate
