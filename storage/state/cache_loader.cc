#include "storage/state/cache_loader.h"

#include <algorithm>

#include "storage/keys.h"

namespace quorate {
namespace {

// Few enough that the event loop serves the readers of one load while the next is read.
constexpr std::size_t kKeysPerLoad = 256;
constexpr std::uint64_t kMaxLoadsInFlight = 4;
constexpr std::size_t kMaxQueuedKeyBytes = std::size_t{16} << 20;

std::size_t QueuedBytesOf(std::string_view key) { return sizeof(std::string) + key.size(); }

}  // namespace

std::uint64_t CacheLoader::Load(const MapSpace& space, std::span<const std::string_view> keys) {
  if (buffer_.max_prefetch_bytes() == 0 || queued_bytes_ >= kMaxQueuedKeyBytes) return kNoLoad;
  const std::vector<std::string_view> missing = buffer_.cache().Prefetch(
      stored_keys_.Build(TablePrefix(space, Table::kRow), keys), ReadNeed::kValue);
  if (missing.empty() || !buffer_.CachesChangesSince(buffer_.FirstUnsyncedLayer())) return kNoLoad;
  const std::size_t max_keys =
      std::min(kKeysPerLoad, buffer_.max_prefetch_bytes() / 2 / (1 + typical_value_bytes_));
  if (queued_.empty() || queued_.back().size() >= max_keys) queued_.emplace_back();
  for (const std::string_view key : missing) {
    if (queued_bytes_ >= kMaxQueuedKeyBytes) break;
    queued_bytes_ += QueuedBytesOf(queued_.back().emplace_back(key));
  }
  return begun_ + queued_.size();
}

std::optional<CacheLoader::Job> CacheLoader::Begin() {
  if (queued_.empty() || begun_ - finished_ == kMaxLoadsInFlight) return std::nullopt;
  Job job{std::move(queued_.front()), buffer_.FirstUnsyncedLayer()};
  queued_.pop_front();
  for (const std::string& key : job.keys) queued_bytes_ -= QueuedBytesOf(key);
  ++begun_;
  return job;
}

void CacheLoader::Read(Job& job) const {
  const std::vector<std::string_view> keys(job.keys.begin(), job.keys.end());
  job.rows.reserve(keys.size());
  buffer_.disk().GetMany(
      keys, buffer_.max_prefetch_bytes(),
      [&job](std::string_view key, OptionalBytes value) { job.rows.emplace_back(key, value); });
}

bool CacheLoader::Finish(const Job& job) {
  ++finished_;
  if (!buffer_.CachesChangesSince(job.first_unsynced_layer)) return false;
  RowCache& cache = buffer_.cache();
  typical_value_bytes_ = 0;
  for (const auto& [key, value] : job.rows) {
    if (value) typical_value_bytes_ += value->size() / job.rows.size();
    if (cache.Peek(key, HashOfKey(key)) != nullptr) continue;
    buffer_.AddPrefetched(key, value, ReadNeed::kValue);
  }
  cache.Evict();
  return true;
}

}  // namespace quorate
