// storage/state/rocks_files.h — bounds the descriptors that RocksDB holds for its SST files.
//
// Model: RocksDB keeps every SST file open. Here only the most recently read files
//   hold a descriptor; any other is reopened by name for its next read. RocksDB's own `max_open_files` would reopen
//   files in the middle of a scan, where some releases lose read errors (rocks_kv.cc), and a compaction can exceed it.
// Errors: a read of a file that has vanished, or that fails rocks_read_check.h, reports Corruption.
// Limits: `max_open`, plus one file for each thread that is reading. Threads: any.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>

namespace rocksdb {
class FileSystem;
class Logger;
}  // namespace rocksdb

namespace quorate {

// Files are written back one piece at a time, so that the log's syncs do not queue behind a whole file.
inline constexpr std::uint64_t kWritebackBytes = std::uint64_t{1} << 20;

std::shared_ptr<rocksdb::FileSystem> LimitOpenFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files, std::size_t max_open);
// Takes the place of the file LOG. After one failed write to that, RocksDB 7.8 fails an assertion in the next.
std::shared_ptr<rocksdb::Logger> NewSilentLogger();

}  // namespace quorate
