// storage/state/rocks_manifest.h — checks RocksDB's MANIFEST, and lets RocksDB read an edited copy of it.
//
// Model: the MANIFEST lists the live SST files. It has RocksDB's log format: blocks of records, each
//   `masked crc u32 · length u16 · type u8 · payload`. The checksum covers type and payload. No record crosses a block, and
//   a rest too short for a header is padding. Nothing here writes a file.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace rocksdb {
class FileSystem;
class IOStatus;
}  // namespace rocksdb

namespace quorate {

inline constexpr std::size_t kManifestBlockBytes = 32768;

// The offset of the first record that is corrupt or incomplete; nullopt if there is none. `bytes` begins with a block.
std::optional<std::size_t> FindBadManifestRecord(std::string_view bytes);
// Corrects each record that has one wrong bit, and cuts the rest off at any other damage.
std::string CorrectManifest(std::string bytes);
// Adds a record that removes an SST file from the database. Requires: `manifest` has no bad record.
void AppendFileRemoval(int level, std::uint64_t file_number, std::string& manifest);

// It is an I/O error if the reads end before the file does.
rocksdb::IOStatus ReadEntireFile(rocksdb::FileSystem& files, const std::string& name,
                                 std::string& bytes);

// Sets `content` for a file that RocksDB should read from memory. Threads: any.
using ContentProvider =
    std::function<rocksdb::IOStatus(const std::string& name, std::optional<std::string>& content)>;
// Only for files that RocksDB reads from start to end, such as CURRENT and the MANIFEST.
std::shared_ptr<rocksdb::FileSystem> SubstituteFiles(
    const std::shared_ptr<rocksdb::FileSystem>& files, ContentProvider provide);

}  // namespace quorate
