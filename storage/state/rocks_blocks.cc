#include "storage/state/rocks_blocks.h"

#include <rocksdb/flush_block_policy.h>
#include <rocksdb/table.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "storage/keys.h"

namespace quorate {
namespace {

// The index has two keys of each block. Blocks of this many times the size of a key keep it to about 3% of the file.
constexpr std::size_t kMinKeysOfBlock = 64;

class TableBlockPolicy final : public rocksdb::FlushBlockPolicy {
 public:
  explicit TableBlockPolicy(rocksdb::FlushBlockPolicy* by_size) : by_size_(by_size) {}

  // Whether `key` begins a new block. RocksDB has appended its sequence number and type.
  bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
    constexpr std::size_t kSuffixBytes = 8;
    const std::string_view table = TablePrefixOf({key.data(), key.size() - kSuffixBytes});
    const bool begins_block =
        table_ == table ? by_size_->Update(key, value) && bytes_ >= kMinKeysOfBlock * key.size()
                        : table_.has_value();
    if (table_ != table) table_ = table;
    bytes_ = (begins_block ? 0 : bytes_) + key.size() + value.size();
    return begins_block;
  }

 private:
  const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
  std::optional<std::string> table_;  // of the previous row
  std::size_t bytes_ = 0;             // of the rows in the current block
};

class TableBlockPolicyFactory final : public rocksdb::FlushBlockPolicyFactory {
 public:
  const char* Name() const override { return "TableBlockPolicyFactory"; }
  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new TableBlockPolicy(rocksdb::FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(
        options.block_size, options.block_size_deviation, block));
  }
};

}  // namespace

void SeparateTablesIntoBlocks(rocksdb::BlockBasedTableOptions& options) {
  using Layout = rocksdb::BlockBasedTableOptions;
  options.flush_block_policy_factory = std::make_shared<TableBlockPolicyFactory>();
  options.index_type = Layout::kBinarySearchWithFirstKey;
  options.index_shortening = Layout::IndexShorteningMode::kNoShortening;
}

}  // namespace quorate
