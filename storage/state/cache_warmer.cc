#include "storage/state/cache_warmer.h"

#include "storage/keys.h"

namespace quorate {
namespace {

// Dropped namespaces leave their passes behind. At this number, the passes that are not due are forgotten.
constexpr std::size_t kMaxWarmingPasses = 8192;

}  // namespace

CacheWarmer::CacheWarmer(BufferedKv& buffer, const WarmingOptions& options)
    : buffer_(buffer), options_(options) {
  buffer.SetMissListener([this](std::string_view key, ReadNeed need) { OnMiss(key, need); });
}

void CacheWarmer::OnMiss(std::string_view key, ReadNeed need) {
  const std::string_view table = TablePrefixOf(key);
  if (!table.ends_with(static_cast<char>(Table::kRow))) return;
  if (passes_.size() >= kMaxWarmingPasses)
    std::erase_if(passes_, [](const auto& one) { return !one.second.is_due; });
  const auto [pass, is_new] = passes_.try_emplace(PassId(table, need));
  if (is_new) pass->second = {.next = std::string(table), .credit = -options_.misses_to_start};
  ++pass->second.credit;
  QueueIfDue(pass->first, pass->second);
  if (need == ReadNeed::kSummary || buffer_.cache().HasSpaceFor(need)) return;
  // In a full cache summaries displace rows, so a read's miss cancels that of a write.
  const auto summaries = passes_.find(PassId(table, ReadNeed::kSummary));
  if (summaries != passes_.end() && summaries->second.credit > -options_.misses_per_page)
    --summaries->second.credit;
}

void CacheWarmer::QueueIfDue(const PassId& id, Pass& pass) {
  if (pass.is_due || !pass.next || pass.credit < 0) return;
  if (!buffer_.cache().HasSpaceFor(id.second)) return pass.next.reset();
  pass.is_due = true;
  due_.push_back(id);
}

std::optional<CacheWarmer::Job> CacheWarmer::Begin() {
  if (is_reading_ || due_.empty()) return std::nullopt;
  const std::uint32_t layer = buffer_.FirstUnsyncedLayer();
  if (!buffer_.CachesChangesSince(layer)) return std::nullopt;
  Pass& pass = passes_.at(due_.front());
  Job job{std::move(due_.front()), pass.next.value_or(""), layer, buffer_.cache().summarizer()};
  due_.pop_front();
  pass.credit -= options_.misses_per_page;
  is_reading_ = true;
  return job;
}

void CacheWarmer::Read(Job& job) const {
  const auto& [table, need] = job.pass;
  absl::StatusOr<KvPage> page = buffer_.disk().Scan(job.from, AfterPrefix(table), options_.page);
  if (!page.ok()) return;
  if (page->more) job.next = page->rows.back().key + '\0';
  if (need == ReadNeed::kValue) return job.rows.swap(page->rows);
  job.rows.reserve(page->rows.size());
  for (KvRow& row : page->rows) {
    std::string summary;
    if (job.summarizer(row.key, row.value, summary) &&
        row.key.size() + summary.size() <= SummaryCache::kMaxEntryBytes)
      job.rows.push_back({std::move(row.key), std::move(summary)});
  }
  // Keys that are too long for summaries would never fill the cache, nor stop missing it.
  if (job.rows.empty()) job.next.reset();
}

bool CacheWarmer::Finish(const Job& job) {
  const bool is_current = buffer_.CachesChangesSince(job.first_unsynced_layer);
  RowCache& cache = buffer_.cache();
  if (is_current && job.pass.second == ReadNeed::kSummary) {
    cache.AddSummaries(job.rows);
  } else if (is_current) {
    for (const KvRow& row : job.rows) {
      if (cache.Peek(row.key, HashOfKey(row.key)) == nullptr) cache.AddRead(row.key, row.value);
    }
  }
  Pass& pass = passes_.at(job.pass);
  if (is_current) pass.next = job.next;
  pass.is_due = is_reading_ = false;
  QueueIfDue(job.pass, pass);
  cache.Evict();
  return is_current;
}

}  // namespace quorate
