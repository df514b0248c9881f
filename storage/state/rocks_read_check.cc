#include "storage/state/rocks_read_check.h"

#include <rocksdb/io_status.h>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"

namespace quorate {
namespace {

// A table ends with the properties block, the metaindex block and the footer. The footer has the type of the checksums in one
// byte, and then the offset of the metaindex block.
constexpr std::size_t kFooterBytes = 53;
constexpr std::size_t kBlockTrailerBytes = 5;
// In the last byte of a block: it has a hash index. A properties block has none.
constexpr unsigned kHashIndexFlag = 0x80;

std::uint64_t EndOfProperties(std::string_view footer) {
  const std::uint64_t metaindex = Decoder(footer.substr(1)).Varint();
  return metaindex > kBlockTrailerBytes ? metaindex - kBlockTrailerBytes : 0;
}

}  // namespace

rocksdb::IOStatus FileReadCheck::Check(std::uint64_t offset, std::size_t wanted,
                                       std::string_view read) const {
  const std::uint64_t end = offset + read.size();
  if (read.size() < wanted && end < size_)
    return rocksdb::IOStatus::Corruption(name_, absl::StrCat("truncated: nothing at offset ", end));
  if (properties_end_ == 0 && end == size_ && read.size() >= kFooterBytes &&
      name_.ends_with(".sst"))
    properties_end_ = EndOfProperties(read.substr(read.size() - kFooterBytes));
  const std::uint64_t after = properties_end_;
  if (offset < after && after <= end &&
      (static_cast<unsigned char>(read[after - 1 - offset]) & kHashIndexFlag) != 0) {
    return rocksdb::IOStatus::Corruption(
        name_, absl::StrCat("bad properties block at offset ", after - 1));
  }
  return rocksdb::IOStatus::OK();
}

}  // namespace quorate
