// storage/state/summary_cache.h — a compact, lossy map from short keys to short byte strings.
//
// Model: entries are packed into buckets of a fixed size, at three bytes of overhead each. A full bucket drops its oldest
//   entries. The buckets form shards that grow independently, so the cache takes memory only as it fills, and growing
//   never pauses its owner for long.
// Invariants: `Find` returns what was last put under a key, or nothing. What it drops depends on the calls alone.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"

namespace quorate {

class SummaryCache {
 public:
  static constexpr std::size_t kMaxEntryBytes = 255;  // of key and summary; larger ones are dropped

  explicit SummaryCache(std::size_t max_bytes);
  // A shard that is now too large shrinks with its next entry.
  void SetMaxBytes(std::size_t max_bytes) {
    max_buckets_ = max_bytes / shards_.size() / sizeof(Bucket);
  }

  // Valid until the next change.
  std::optional<std::string_view> Find(std::string_view key) const;
  void Prefetch(std::string_view key) const;
  // nullopt erases the entry.
  void Put(std::string_view key, std::optional<std::string_view> summary);
  // Erases the entries of one shard whose keys match. Requires: shard_index < shard_count().
  void EraseIf(std::size_t shard_index, absl::FunctionRef<bool(std::string_view key)> matches);

  std::size_t shard_count() const { return shards_.size(); }
  // Whether a new entry is likely to drop another.
  bool IsFull() const;
  std::size_t bytes() const { return buckets_ * sizeof(Bucket); }

 private:
  // Entries, the oldest first: a byte of the key's hash, the sizes of key and summary, the key, the summary.
  struct alignas(64) Bucket {
    std::uint16_t used = 0;
    std::array<char, 510> bytes;

    std::string_view entries() const { return {bytes.data(), used}; }
    void Remove(std::size_t at, std::size_t size);
  };
  struct Shard {
    std::vector<Bucket> buckets;
    std::size_t used = 0;     // in all buckets
    std::size_t dropped = 0;  // by full buckets, since it last grew or was swept
  };

  std::size_t ShardOf(std::uint64_t hash) const;
  // nullptr: its shard is empty.
  const Bucket* BucketOf(std::uint64_t hash) const;
  static void Append(Shard& shard, std::uint64_t hash, std::string_view key,
                     std::string_view summary);
  void Resize(Shard& shard, std::size_t buckets);

  std::vector<Shard> shards_;
  std::size_t max_buckets_ = 0;  // of one shard
  std::size_t buckets_ = 0;
};

}  // namespace quorate
