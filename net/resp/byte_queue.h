// net/resp/byte_queue.h — a FIFO of bytes, kept in chunks so that a long queue is never copied as a whole.
//
// Errors: none. Threads: one.
#pragma once
#include <cstddef>
#include <list>
#include <string>
#include <string_view>
#include <utility>

namespace quorate {

class ByteQueue {
 public:
  bool empty() const { return chunks_.empty(); }
  std::size_t size() const { return size_; }

  void Push(std::string_view bytes) {
    if (bytes.empty()) return;
    size_ += bytes.size();
    if (!empty() && chunks_.back().size() + bytes.size() <= kChunkBytes) {
      chunks_.back().append(bytes);
      return;
    }
    if (!empty()) chunks_.back().shrink_to_fit();
    chunks_.emplace_back(bytes);
  }

  // Removes and returns the oldest chunk. Requires: not empty.
  std::string Pop() {
    std::string chunk = std::move(chunks_.front());
    chunks_.pop_front();
    size_ -= chunk.size();
    return chunk;
  }

 private:
  static constexpr std::size_t kChunkBytes = std::size_t{64} << 10;  // small pushes are joined

  std::list<std::string> chunks_;
  std::size_t size_ = 0;
};

}  // namespace quorate
