#include "storage/state/gap_cache.h"

#include <algorithm>
#include <utility>

#include "storage/keys.h"

namespace quorate {

GapCache::Gaps::iterator GapCache::Containing(std::string_view key) const {
  auto gap = gaps_.upper_bound(key);
  if (gap == gaps_.begin()) return gaps_.end();
  --gap;
  return key < gap->second.to ? gap : gaps_.end();
}

absl::StatusOr<KvPage> GapCache::Scan(std::string_view from, std::optional<std::string_view> to,
                                      KvLimit limit) const {
  const auto gap = Containing(from);
  const bool is_known = gap != gaps_.end();
  if (is_known) {
    gap->second.last_use = ++uses_;
    if (to && *to <= gap->second.to) return KvPage();
  }
  const MonoTime start = clock_();
  absl::StatusOr<KvPage> page = kv_.Scan(is_known ? gap->second.to : from, to, limit);
  if (!page.ok()) return page;
  const bool was_slow = !slow_starts_.empty() && slow_starts_.erase(std::string(from)) > 0;
  if (!is_known && !was_slow && !IsSlow(start)) return page;
  std::string gap_from(is_known ? gap->first : from);
  if (!page->rows.empty()) {
    Remember(std::move(gap_from), page->rows.front().key);
  } else if (to) {
    Remember(std::move(gap_from), std::string(*to));
  }
  return page;
}

std::string GapCache::SkipGap(std::string_view from) const {
  const auto gap = Containing(from);
  return gap == gaps_.end() ? std::string(from) : gap->second.to;
}

void GapCache::NoteSlowScan(std::string from) {
  if (slow_starts_.size() == kMaxGaps) slow_starts_.clear();
  slow_starts_.insert(std::move(from));
}

// Requires: no earlier gap contains `from`.
void GapCache::Remember(std::string from, std::string to) const {
  if (to <= from) return;
  for (auto gap = gaps_.lower_bound(from); gap != gaps_.end() && gap->first <= to;) {
    to = std::max(to, gap->second.to);
    gap = gaps_.erase(gap);
  }
  gaps_.emplace(std::move(from), Gap{std::move(to), ++uses_});
  if (gaps_.size() <= kMaxGaps) return;
  gaps_.erase(std::min_element(gaps_.begin(), gaps_.end(), [](const auto& a, const auto& b) {
    return a.second.last_use < b.second.last_use;
  }));
}

void GapCache::OnRow(std::string_view key, bool is_delete) {
  if (is_delete) {
    if (TablePrefixOf(key).ends_with(static_cast<char>(Table::kRow))) ++counts_.deletes;
    return;
  }
  const auto gap = Containing(key);
  if (gap == gaps_.end()) return;
  if (gap->first == key) {
    gaps_.erase(gap);
  } else {
    gap->second.to = key;
  }
}

void GapCache::OnRange(const KvDeleteRange& range) {
  if (!IsSpanRange(range.from, range.to)) ++counts_.range_deletes;
}

absl::Status GapCache::Write(KvBatch batch) {
  for (const KvChange& change : batch) {
    if (const auto* const range = std::get_if<KvDeleteRange>(&change)) {
      OnRange(*range);
    } else {
      OnRow(FirstKeyOf(change), std::holds_alternative<KvDelete>(change));
    }
  }
  return kv_.Write(std::move(batch));
}

absl::Status GapCache::WriteRows(std::span<const KvDeleteRange> ranges,
                                 std::span<const KvRowView> rows) {
  for (const KvDeleteRange& range : ranges) OnRange(range);
  for (const KvRowView& row : rows) OnRow(row.key, !row.value);
  return kv_.WriteRows(ranges, rows);
}

}  // namespace quorate
