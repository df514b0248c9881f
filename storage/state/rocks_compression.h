// storage/state/rocks_compression.h — the compression of the state store's files, by the names of the setting `map_compression`.
#pragma once
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace rocksdb {
enum CompressionType : unsigned char;
}

namespace quorate {

inline constexpr std::string_view kAutoCompression = "auto";

// InvalidArgument: the name is not none, lz4, zstd or snappy, or the linked RocksDB lacks that compression.
absl::StatusOr<rocksdb::CompressionType> CompressionOf(std::string_view name);

// Any name but `kAutoCompression` is returned as it is. That one stands for the compression with which the database in `path` was
// last opened, and otherwise for lz4, or none if RocksDB lacks it.
std::string ResolveCompression(std::string_view name, const std::string& path);

}  // namespace quorate
