// storage/state/rocks_read_check.h — reports the damage in a file that RocksDB would answer with a failed assertion.
//
// Model: distributions build RocksDB with assertions. Its readahead asserts that a file has not shrunk, and it parses a
//   table's properties block before it verifies that block's checksum. This class sees each read of one file first.
// Threads: any.
#pragma once
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace rocksdb {
class IOStatus;
}

namespace quorate {

class FileReadCheck {
 public:
  FileReadCheck(std::string name, std::uint64_t size) : name_(std::move(name)), size_(size) {}

  const std::string& name() const { return name_; }
  // OK, or Corruption with the file's name and an offset.
  rocksdb::IOStatus Check(std::uint64_t offset, std::size_t wanted, std::string_view read) const;

 private:
  const std::string name_;
  const std::uint64_t size_;
  mutable std::atomic<std::uint64_t> properties_end_ = 0;  // 0: the footer has not been read
};

}  // namespace quorate
