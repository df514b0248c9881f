#include "storage/state/rocks_table_factory.h"

#include <rocksdb/table.h>
#include <rocksdb/version.h>

#include <string>
#include <utility>

namespace quorate {
namespace {

constexpr std::uint64_t kPartitionBytes = std::uint64_t{8} << 10;

thread_local std::uint64_t announced_file_bytes = 0;

rocksdb::BlockBasedTableOptions WithPartitions(rocksdb::BlockBasedTableOptions options) {
  options.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
  options.partition_filters = true;
  options.metadata_block_size = kPartitionBytes;
  return options;
}

class TableFactoryBySize final : public rocksdb::TableFactory {
 public:
  explicit TableFactoryBySize(const rocksdb::BlockBasedTableOptions& options)
      : options_(options),
        whole_(rocksdb::NewBlockBasedTableFactory(options)),
        partitioned_(rocksdb::NewBlockBasedTableFactory(WithPartitions(options))) {}

  const char* Name() const override { return "TableFactoryBySize"; }
  // With these two, RocksDB finds the block cache, and keeps its defaults for block-based tables.
  const Customizable* Inner() const override { return whole_.get(); }
  bool IsInstanceOf(const std::string& name) const override {
    return name == Name() || whole_->IsInstanceOf(name);
  }
  bool IsDeleteRangeSupported() const override { return true; }
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR >= 908
  std::unique_ptr<TableFactory> Clone() const override {
    return std::make_unique<TableFactoryBySize>(options_);
  }
#endif

  using TableFactory::NewTableReader;
  rocksdb::Status NewTableReader(const rocksdb::ReadOptions& reading,
                                 const rocksdb::TableReaderOptions& options,
                                 std::unique_ptr<rocksdb::RandomAccessFileReader>&& file,
                                 std::uint64_t file_size,
                                 std::unique_ptr<rocksdb::TableReader>* reader,
                                 bool prefetches) const override {
    return whole_->NewTableReader(reading, options, std::move(file), file_size, reader, prefetches);
  }

  rocksdb::TableBuilder* NewTableBuilder(const rocksdb::TableBuilderOptions& options,
                                         rocksdb::WritableFileWriter* file) const override {
    const bool is_large = std::exchange(announced_file_bytes, 0) >= kMinPartitionedFileBytes;
    return (is_large ? partitioned_ : whole_)->NewTableBuilder(options, file);
  }

 private:
  const rocksdb::BlockBasedTableOptions options_;
  const std::unique_ptr<TableFactory> whole_;
  const std::unique_ptr<TableFactory> partitioned_;
};

}  // namespace

std::shared_ptr<rocksdb::TableFactory> NewTableFactory(
    const rocksdb::BlockBasedTableOptions& options) {
  return std::make_shared<TableFactoryBySize>(options);
}

void AnnounceFileBytes(std::uint64_t bytes) { announced_file_bytes = bytes; }

}  // namespace quorate
