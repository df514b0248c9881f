// storage/state/row_chunk.h — rows in memory, packed into chunks.
//
// Model: a row is a header, its key and space for its value. Rows are appended to a chunk and never move. They are freed
//   together with their chunk, so a row costs no allocation and no reference count of its own.
// Threads: the key and value of a row may be read by any thread while no thread assigns to it. The flags are separate
//   bytes, so the owner may change them meanwhile.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <new>
#include <optional>
#include <string_view>

#include "absl/hash/hash.h"
#include "absl/strings/string_view.h"
#include "engine/base/check.h"

namespace quorate {

using OptionalBytes = std::optional<std::string_view>;

// It differs from process to process, so clients cannot choose keys that collide. No result may depend on it.
inline std::uint32_t HashOfKey(std::string_view key) {
  // Where Abseil has its own string_view, it passes the standard one to std::hash, which is slower and has no seed.
  return static_cast<std::uint32_t>(absl::Hash<absl::string_view>()({key.data(), key.size()}));
}

class PackedRow {
 public:
  // What a row with space for so many bytes of key and value takes of its chunk.
  static std::size_t FootprintOf(std::size_t bytes) {
    constexpr std::size_t kAlignment = 8;
    return (sizeof(PackedRow) + bytes + kAlignment - 1) / kAlignment * kAlignment;
  }

  std::string_view key() const { return {bytes(), key_bytes_}; }
  // nullopt: the key is absent.
  OptionalBytes value() const {
    if (value_bytes_ == kAbsent) return std::nullopt;
    return std::string_view(bytes() + key_bytes_, value_bytes_);
  }
  std::uint32_t hash() const { return hash_; }
  std::size_t footprint() const { return footprint_; }

  // `suffix` is appended to the value. false: they do not fit, and nothing has changed.
  bool Assign(OptionalBytes value, std::string_view suffix = {}) {
    const std::size_t size = value ? value->size() + suffix.size() : 0;
    if (sizeof(PackedRow) + key_bytes_ + size > footprint_) return false;
    value_bytes_ = value ? static_cast<std::uint32_t>(size) : kAbsent;
    if (value)
      std::copy(suffix.begin(), suffix.end(),
                std::copy(value->begin(), value->end(), bytes() + key_bytes_));
    return true;
  }

  std::uint32_t layer = 0;         // in which it was written; 0: it was read from the disk
  std::uint32_t erasures = 0;      // `ErasedRanges::count` when it was indexed
  bool is_indexed = false;         // the cache finds it under its key
  bool is_used = false;            // since it was last considered for eviction
  bool is_prefetched : 1 = false;  // and not found yet: the first lookup is no reuse
  bool is_verified : 1 = false;    // see `LentRowVisitor`
  bool is_superseded = false;      // by another row of the same layer

 private:
  friend class RowChunk;
  static constexpr std::uint32_t kAbsent = std::numeric_limits<std::uint32_t>::max();

  char* bytes() { return reinterpret_cast<char*>(this + 1); }
  const char* bytes() const { return reinterpret_cast<const char*>(this + 1); }

  std::uint32_t hash_ = 0;
  std::uint32_t footprint_ = 0;
  std::uint32_t key_bytes_ = 0;
  std::uint32_t value_bytes_ = kAbsent;
};

class RowChunk {
 public:
  explicit RowChunk(std::size_t capacity)
      : memory_(std::make_unique_for_overwrite<char[]>(capacity)), capacity_(capacity) {}

  std::size_t capacity() const { return capacity_; }
  std::size_t free_bytes() const { return capacity_ - used_; }
  bool HasSpaceFor(std::size_t footprint) const { return footprint <= free_bytes(); }

  // Requires: the chunk has space for `footprint`, and that is enough for the key and the value.
  PackedRow& Append(std::string_view key, std::uint32_t hash, OptionalBytes value,
                    std::size_t footprint, std::string_view suffix = {}) {
    REQUIRE(HasSpaceFor(footprint) && footprint < PackedRow::kAbsent);
    PackedRow& row = *new (memory_.get() + used_) PackedRow;
    used_ += footprint;
    row.hash_ = hash;
    row.footprint_ = static_cast<std::uint32_t>(footprint);
    row.key_bytes_ = static_cast<std::uint32_t>(key.size());
    std::copy(key.begin(), key.end(), row.bytes());
    const bool fits = row.Assign(value, suffix);
    REQUIRE(fits);
    return row;
  }

  // In the order in which they were appended.
  template <class Visit>
  void ForEachRow(const Visit& visit) {
    for (std::size_t at = 0; at < used_;) {
      PackedRow& row = *std::launder(reinterpret_cast<PackedRow*>(memory_.get() + at));
      at += row.footprint();
      visit(row);
    }
  }

 private:
  const std::unique_ptr<char[]> memory_;
  const std::size_t capacity_;
  std::size_t used_ = 0;
};
using RowChunkPtr = std::shared_ptr<RowChunk>;

// A row of more than an eighth of this gets a chunk of its own.
inline constexpr std::size_t kMaxChunkBytes = std::size_t{128} << 10;

}  // namespace quorate
