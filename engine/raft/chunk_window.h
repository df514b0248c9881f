// engine/raft/chunk_window.h — flow control of one snapshot transfer, on both sides.
//
// Model: the receiver installs chunks in order, and after each one says which it wants next. The sender's window starts at
//   one chunk and grows with these acknowledgements. After a timeout the sender goes back to the oldest unacknowledged chunk
//   and a window of one; the receiver's next acknowledgement skips the chunks that it has buffered.
// Units: chunks are numbered from 0.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <map>
#include "engine/base/payload.h"

namespace quorate {

struct WindowLimit {
  std::size_t chunks = 1;
  std::size_t bytes = 0;  // one chunk may exceed it
};

class ChunkWindow {
 public:
  std::uint64_t acknowledged() const { return acknowledged_; }  // the first chunk that is not
  std::uint64_t next() const { return acknowledged_ + in_flight_.size(); }
  std::size_t bytes() const { return bytes_; }  // in flight

  bool HasRoom(WindowLimit limit) const {
    if (in_flight_.empty()) return true;
    return !has_sent_last_ && in_flight_.size() < std::min(size_, limit.chunks) &&
           bytes_ < limit.bytes;
  }

  void OnSent(std::size_t bytes, bool is_last) {
    in_flight_.push_back(bytes);
    bytes_ += bytes;
    has_sent_last_ = is_last;
  }

  // Returns whether the transfer has come further than ever before.
  bool OnWanted(std::uint64_t wanted) {
    if (wanted < acknowledged_ || wanted > next()) RestartAt(wanted);
    for (; acknowledged_ < wanted; ++acknowledged_) {
      bytes_ -= in_flight_.front();
      in_flight_.erase(in_flight_.begin());
      size_ += kGrowth;
    }
    return std::exchange(furthest_, std::max(furthest_, wanted)) < wanted;
  }

  void RestartAt(std::uint64_t number) {
    acknowledged_ = number;
    in_flight_.clear();
    bytes_ = 0;
    size_ = 1;
  }

  friend bool operator==(const ChunkWindow&, const ChunkWindow&) = default;

 private:
  static constexpr std::size_t kGrowth = 2;  // the window triples with each round trip

  std::uint64_t acknowledged_ = 0;
  std::uint64_t furthest_ = 0;
  std::vector<std::size_t> in_flight_;  // their sizes
  std::size_t bytes_ = 0;
  std::size_t size_ = 1;
  bool has_sent_last_ = false;
};

// Chunks that have arrived before their turn.
class ChunkBuffer {
 public:
  struct Chunk {
    Payload rows;
    bool is_last = false;
    friend bool operator==(const Chunk&, const Chunk&) = default;
  };

  // false: it is full, or has that chunk.
  bool Add(std::uint64_t number, const Chunk& chunk, WindowLimit limit) {
    if (chunks_.size() >= limit.chunks || bytes_ >= limit.bytes) return false;
    if (!chunks_.emplace(number, chunk).second) return false;
    bytes_ += chunk.rows.size();
    return true;
  }

  std::optional<Chunk> Take(std::uint64_t number) {
    const auto found = chunks_.find(number);
    if (found == chunks_.end()) return std::nullopt;
    Chunk chunk = std::move(found->second);
    chunks_.erase(found);
    bytes_ -= chunk.rows.size();
    return chunk;
  }

  friend bool operator==(const ChunkBuffer&, const ChunkBuffer&) = default;

 private:
  std::map<std::uint64_t, Chunk> chunks_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
