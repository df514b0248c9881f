// storage/state/rocks_blocks.h — lays out the blocks of SST files so that a bad one affects few keys.
//
// Model: a bad block makes every key between its first and its last unreadable. So no block spans two tables (keys.h), and
//   hence neither two namespaces nor rows and changes. An unpartitioned index has the exact first and last key of each block,
//   so a read of the keys between two blocks needs neither. Long keys get larger blocks, so that the index stays small.
// Stored: RocksDB records the index type in each file, so every release reads both these files and older ones.
#pragma once

namespace rocksdb {
struct BlockBasedTableOptions;
}

namespace quorate {

void SeparateTablesIntoBlocks(rocksdb::BlockBasedTableOptions& options);

}  // namespace quorate
