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

std::size_t QueuedBytesOf(const ReadAhead::Request& range) {
  return sizeof(CacheLoader::Job) + range.from.size() + range.to.size();
}

}  // namespace

class CacheLoader::DirectJob final : public DirectLoad {
 public:
  DirectJob(CacheLoader& loader, Job job) : loader_(loader), job_(std::move(job)) {}

  void Read() override { loader_.Read(job_); }
  void Finish() override { loader_.AddPages(job_); }

 private:
  CacheLoader& loader_;
  Job job_;
};

CacheLoader::Job& CacheLoader::OpenJob() {
  const std::size_t max_rows = std::clamp<std::size_t>(
      buffer_.max_prefetch_bytes() / 2 / (1 + typical_value_bytes_), 1, kKeysPerLoad);
  if (queued_.empty() || queued_.back().expected_rows >= max_rows) queued_.emplace_back();
  return queued_.back();
}

std::uint64_t CacheLoader::Load(const MapSpace& space, std::span<const std::string_view> keys,
                                ReadNeed need) {
  if (buffer_.max_prefetch_bytes() == 0 || queued_bytes_ >= kMaxQueuedKeyBytes) return kNoLoad;
  std::vector<std::string_view> missing =
      buffer_.cache().Prefetch(stored_keys_.Build(TablePrefix(space, Table::kRow), keys), need);
  if (missing.empty() || !buffer_.CachesChangesSince(buffer_.FirstUnsyncedLayer())) return kNoLoad;
  // More would evict the first rows before they are used.
  missing.resize(std::min(missing.size(), 1 + cache_bytes() / 4 / (1 + typical_value_bytes_)));
  if (!queued_.empty() && !queued_.back().keys.empty() && queued_.back().need != need)
    queued_.emplace_back();
  for (const std::string_view key : missing) {
    if (queued_bytes_ >= kMaxQueuedKeyBytes) break;
    Job& job = OpenJob();
    job.need = need;
    ++job.expected_rows;
    queued_bytes_ += QueuedBytesOf(job.keys.emplace_back(key));
  }
  return begun_ + queued_.size();
}

std::uint64_t CacheLoader::LoadRange(const MapSpace& space, const RangeToLoad& range) {
  const std::string prefix = TablePrefix(space, Table::kRow);
  std::string from = prefix + std::string(range.from);
  std::string to = range.to.empty() ? AfterPrefix(prefix) : prefix + std::string(range.to);
  if (gaps_ != nullptr) {
    from = gaps_->SkipGap(from);
    to = std::string(gaps_->FirstStop(from, to));
  }
  if (buffer_.CachesPage(from, to, {range.limit.rows, range.limit.bytes})) return kNoLoad;
  std::optional<ReadAhead::Request> uncovered =
      buffer_.read_ahead().Uncovered(std::move(from), to, {range.limit.rows, range.limit.bytes});
  const std::uint64_t load = uncovered ? Queue(*std::move(uncovered)) : kNoLoad;
  if (load != kNoLoad) QueueSegment(to, AfterPrefix(prefix));
  return load;
}

// One for each job, so that it delays the job's readers little.
void CacheLoader::QueueSegment(const std::string& from, const std::string& end_of_table) {
  const std::optional<KvLimit> limit = buffer_.SegmentToLoad();
  const std::string to(gaps_ == nullptr ? end_of_table : gaps_->FirstStop(from, end_of_table));
  const bool is_in_gap = gaps_ != nullptr && gaps_->SkipGap(from) != from;
  if (!limit || from >= to || is_in_gap || buffer_.CachesPage(from, to, {.rows = 1, .bytes = 1}))
    return;
  queued_.back().segment = {from, to, limit};
}

std::uint64_t CacheLoader::LoadMissing() {
  std::uint64_t load = kNoLoad;
  for (ReadAhead::Request& range : read_ahead_.TakeMissing())
    load = std::max(load, Queue(std::move(range)));
  return load;
}

std::unique_ptr<DirectLoad> CacheLoader::TakeMissing() {
  return std::make_unique<DirectJob>(*this,
                                     Job{.ranges = read_ahead_.TakeMissing(),
                                         .first_unsynced_layer = buffer_.FirstUnsyncedLayer()});
}

std::uint64_t CacheLoader::Queue(ReadAhead::Request range) {
  if (queued_bytes_ >= kMaxQueuedKeyBytes) return kNoLoad;
  // Many clients may ask for the same range at once.
  const auto is_same = [&range](const ReadAhead::Request& other) {
    return other.from == range.from && other.to == range.to && other.limit && range.limit &&
           other.limit->rows >= range.limit->rows;
  };
  if (queued_.empty() || !std::ranges::any_of(queued_.back().ranges, is_same)) {
    Job& job = OpenJob();
    job.expected_rows += range.limit ? range.limit->rows : 1;
    queued_bytes_ += QueuedBytesOf(job.ranges.emplace_back(std::move(range)));
  }
  return begun_ + queued_.size();
}

std::optional<CacheLoader::Job> CacheLoader::Begin() {
  if (queued_.empty() || begun_ - finished_ == kMaxLoadsInFlight) return std::nullopt;
  Job job = std::move(queued_.front());
  job.first_unsynced_layer = buffer_.FirstUnsyncedLayer();
  job.max_row_bytes = buffer_.max_prefetch_bytes();
  queued_.pop_front();
  for (const std::string& key : job.keys) queued_bytes_ -= QueuedBytesOf(key);
  for (const ReadAhead::Request& range : job.ranges) queued_bytes_ -= QueuedBytesOf(range);
  ++begun_;
  return job;
}

void CacheLoader::Read(Job& job) const {
  std::size_t bytes = 0;
  for (const ReadAhead::Request& range : job.ranges) {
    const MonoTime start = gaps_ == nullptr ? MonoTime() : gaps_->now();
    std::optional<ReadAhead::Page> page = read_ahead_.Read(range);
    if (!page) continue;
    if (range.limit && gaps_ != nullptr && gaps_->IsSlow(start))
      job.slow_scans.push_back(range.from);
    bytes += job.pages.emplace_back(*std::move(page)).row_bytes;
    if (bytes >= read_ahead_.max_read_bytes()) break;
  }
  ReadSegment(job);
  if (job.keys.empty()) return;
  const std::vector<std::string_view> keys(job.keys.begin(), job.keys.end());
  job.rows.reserve(keys.size());
  buffer_.disk().GetMany(
      keys, job.max_row_bytes,
      [&job](std::string_view key, OptionalBytes value) { job.rows.emplace_back(key, value); });
}

// A range that its limit has ended was not short.
void CacheLoader::ReadSegment(Job& job) const {
  if (!job.segment) return;
  std::optional<ReadAhead::Page> page;
  if (std::ranges::contains(job.pages, job.segment->from, &ReadAhead::Page::to))
    page = read_ahead_.Read(*job.segment);
  if (!page) return job.segment.reset();
  job.segment->to = page->to;
  job.pages.push_back(*std::move(page));
}

// The scan adds the unsynced writes, and caches what it returns.
void CacheLoader::CacheSegment(const ReadAhead::Request& segment) {
  read_ahead_.TryWithoutDisk([&] {
    buffer_.Scan(segment.from, segment.to, segment.limit.value_or(KvLimit{1, 1})).IgnoreError();
  });
}

void CacheLoader::AddPages(Job& job) {
  for (ReadAhead::Page& page : std::exchange(job.pages, {}))
    buffer_.read_ahead().Add(std::move(page), job.first_unsynced_layer);
  for (std::string& from : std::exchange(job.slow_scans, {})) gaps_->NoteSlowScan(std::move(from));
}

bool CacheLoader::Finish(Job& job) {
  ++finished_;
  AddPages(job);
  if (job.segment) CacheSegment(*job.segment);
  if (job.keys.empty()) return true;
  if (!buffer_.CachesChangesSince(job.first_unsynced_layer)) return false;
  RowCache& cache = buffer_.cache();
  typical_value_bytes_ = 0;
  for (const auto& [key, value] : job.rows) {
    if (value) typical_value_bytes_ += value->size() / job.rows.size();
    rows_found_ += value ? 1 : 0;
    if (cache.Peek(key, HashOfKey(key)) != nullptr) continue;
    buffer_.AddPrefetched(key, value, job.need);
  }
  cache.Evict();
  return true;
}

}  // namespace quorate
