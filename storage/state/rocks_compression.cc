#include "storage/state/rocks_compression.h"

#include <rocksdb/convenience.h>
#include <rocksdb/utilities/options_util.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

struct NamedCompression {
  std::string_view name;
  rocksdb::CompressionType type;
};

std::vector<NamedCompression> SupportedCompressions() {
  std::vector<NamedCompression> known = {{"none", rocksdb::kNoCompression},
                                         {"lz4", rocksdb::kLZ4Compression},
                                         {"zstd", rocksdb::kZSTD},
                                         {"snappy", rocksdb::kSnappyCompression}};
  const std::vector<rocksdb::CompressionType> linked = rocksdb::GetSupportedCompressions();
  std::erase_if(known, [&linked](const NamedCompression& one) {
    return !std::ranges::contains(linked, one.type);
  });
  return known;
}

// RocksDB records its options in a file whenever it opens a database for writing.
std::optional<rocksdb::CompressionType> RecordedCompression(const std::string& path) {
  rocksdb::ConfigOptions parsing;
  parsing.ignore_unknown_options = true;
  rocksdb::DBOptions database;
  std::vector<rocksdb::ColumnFamilyDescriptor> families;
  if (!rocksdb::LoadLatestOptions(parsing, path, &database, &families).ok() || families.empty())
    return std::nullopt;
  return families.front().options.compression;
}

}  // namespace

absl::StatusOr<rocksdb::CompressionType> CompressionOf(std::string_view name) {
  std::string names(kAutoCompression);
  for (const NamedCompression& one : SupportedCompressions()) {
    if (one.name == name) return one.type;
    absl::StrAppend(&names, ", ", std::string(one.name));
  }
  return absl::InvalidArgumentError(
      absl::StrCat("\"", std::string(name), "\": not supported; choose one of ", names));
}

std::string ResolveCompression(std::string_view name, const std::string& path) {
  if (name != kAutoCompression) return std::string(name);
  const rocksdb::CompressionType type =
      RecordedCompression(path).value_or(rocksdb::kLZ4Compression);
  for (const NamedCompression& one : SupportedCompressions()) {
    if (one.type == type) return std::string(one.name);
  }
  return "none";
}

}  // namespace quorate
