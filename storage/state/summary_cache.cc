#include "storage/state/summary_cache.h"

#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"

namespace quorate {
namespace {

constexpr std::size_t kShardBytes = std::size_t{512} << 10;
constexpr std::size_t kEntryHeaderBytes = 3;
constexpr std::size_t kGrowAtPercent = 60;  // above it, more and more buckets overflow
constexpr std::size_t kFullAtPercent = 85;

struct SummaryEntry {
  std::string_view key;
  std::string_view summary;

  std::size_t size() const { return kEntryHeaderBytes + key.size() + summary.size(); }
};

SummaryEntry EntryAt(std::string_view entries, std::size_t at) {
  const char* const key = entries.data() + at + kEntryHeaderBytes;
  const auto key_bytes = static_cast<unsigned char>(entries[at + 1]);
  return {{key, key_bytes}, {key + key_bytes, static_cast<unsigned char>(entries[at + 2])}};
}

// Keys that a client makes collide only evict each other.
std::uint64_t SummaryHashOf(std::string_view key) { return DigestOf(key).value; }
char HashByteOf(std::uint64_t hash) { return static_cast<char>(hash); }
std::size_t BucketIndexOf(std::uint64_t hash, std::size_t buckets) {
  return ((hash >> 8) & 0xffffff) * buckets >> 24;
}

// The size of `entries` if the key is not among them.
std::size_t OffsetOf(std::string_view entries, std::uint64_t hash, std::string_view key) {
  std::size_t at = 0;
  while (at < entries.size()) {
    const SummaryEntry entry = EntryAt(entries, at);
    if (entries[at] == HashByteOf(hash) && entry.key == key) break;
    at += entry.size();
  }
  return at;
}

}  // namespace

void SummaryCache::Bucket::Remove(std::size_t at, std::size_t size) {
  std::copy(bytes.begin() + at + size, bytes.begin() + used, bytes.begin() + at);
  used = static_cast<std::uint16_t>(used - size);
}

SummaryCache::SummaryCache(std::size_t max_bytes) : shards_(1 + max_bytes / kShardBytes) {
  SetMaxBytes(max_bytes);
}

std::size_t SummaryCache::ShardOf(std::uint64_t hash) const {
  return (hash >> 32) * shards_.size() >> 32;
}

const SummaryCache::Bucket* SummaryCache::BucketOf(std::uint64_t hash) const {
  const std::vector<Bucket>& buckets = shards_[ShardOf(hash)].buckets;
  return buckets.empty() ? nullptr : &buckets[BucketIndexOf(hash, buckets.size())];
}

std::optional<std::string_view> SummaryCache::Find(std::string_view key) const {
  const std::uint64_t hash = SummaryHashOf(key);
  const Bucket* const bucket = BucketOf(hash);
  if (bucket == nullptr) return std::nullopt;
  const std::size_t at = OffsetOf(bucket->entries(), hash, key);
  if (at == bucket->used) return std::nullopt;
  return EntryAt(bucket->entries(), at).summary;
}

void SummaryCache::Prefetch(std::string_view key) const {
  const Bucket* const bucket = BucketOf(SummaryHashOf(key));
  if (bucket == nullptr) return;
  for (std::size_t at = 0; at < bucket->bytes.size(); at += alignof(Bucket))
    __builtin_prefetch(&bucket->bytes[at]);
}

void SummaryCache::Put(std::string_view key, std::optional<std::string_view> summary) {
  const std::uint64_t hash = SummaryHashOf(key);
  Shard& shard = shards_[ShardOf(hash)];
  if (!shard.buckets.empty()) {
    Bucket& bucket = shard.buckets[BucketIndexOf(hash, shard.buckets.size())];
    if (const std::size_t at = OffsetOf(bucket.entries(), hash, key); at < bucket.used) {
      const std::size_t size = EntryAt(bucket.entries(), at).size();
      bucket.Remove(at, size);
      shard.used -= size;
    }
  }
  if (!summary || key.size() + summary->size() > kMaxEntryBytes || max_buckets_ == 0) return;
  const std::size_t buckets = shard.buckets.size();
  // Shards fill evenly, so with one threshold they would all grow at once.
  const std::size_t percent = kGrowAtPercent - ShardOf(hash) % 12;
  if (100 * shard.used >= percent * buckets * sizeof(Bucket) && buckets < max_buckets_)
    Resize(shard, std::min(max_buckets_, 1 + buckets + buckets / 2));
  // With a margin, because the limit changes a little with each flush.
  if (buckets > max_buckets_ + max_buckets_ / 16) Resize(shard, max_buckets_);
  Append(shard, hash, key, *summary);
}

void SummaryCache::Append(Shard& shard, std::uint64_t hash, std::string_view key,
                          std::string_view summary) {
  Bucket& bucket = shard.buckets[BucketIndexOf(hash, shard.buckets.size())];
  const std::size_t size = SummaryEntry{key, summary}.size();
  std::size_t dropped = 0;
  while (bucket.used - dropped + size > bucket.bytes.size())
    dropped += EntryAt(bucket.entries(), dropped).size();
  if (dropped > 0) bucket.Remove(0, dropped);
  char* const entry = &bucket.bytes[bucket.used];
  entry[0] = HashByteOf(hash);
  entry[1] = static_cast<char>(key.size());
  entry[2] = static_cast<char>(summary.size());
  std::copy(summary.begin(), summary.end(),
            std::copy(key.begin(), key.end(), entry + kEntryHeaderBytes));
  bucket.used = static_cast<std::uint16_t>(bucket.used + size);
  shard.used += size - dropped;
  shard.dropped += dropped;
}

void SummaryCache::Resize(Shard& shard, std::size_t buckets) {
  Shard resized{.buckets = std::vector<Bucket>(buckets)};
  for (const Bucket& bucket : shard.buckets) {
    for (std::size_t at = 0; at < bucket.used;) {
      const SummaryEntry entry = EntryAt(bucket.entries(), at);
      Append(resized, SummaryHashOf(entry.key), entry.key, entry.summary);
      at += entry.size();
    }
  }
  buckets_ = buckets_ - shard.buckets.size() + buckets;
  shard = std::move(resized);
}

void SummaryCache::EraseIf(std::size_t shard_index,
                           absl::FunctionRef<bool(std::string_view key)> matches) {
  Shard& shard = shards_[shard_index];
  for (Bucket& bucket : shard.buckets) {
    for (std::size_t at = 0; at < bucket.used;) {
      const SummaryEntry entry = EntryAt(bucket.entries(), at);
      if (!matches(entry.key)) {
        at += entry.size();
        continue;
      }
      shard.used -= entry.size();
      bucket.Remove(at, entry.size());
    }
  }
  shard.dropped = 0;
  if (shard.used == 0) buckets_ -= std::exchange(shard.buckets, {}).size();
}

// Shards fill evenly, so one stands for all. Entries of some sizes overflow a bucket long before they fill it.
bool SummaryCache::IsFull() const {
  const Shard& shard = shards_.front();
  return shard.buckets.size() >= max_buckets_ &&
         100 * (shard.used + shard.dropped) >= kFullAtPercent * max_buckets_ * sizeof(Bucket);
}

}  // namespace quorate
