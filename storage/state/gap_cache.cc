#include "storage/state/gap_cache.h"

#include <algorithm>
#include <utility>

#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::size_t kMinCollectedRows = 128;

bool IsKeyOfTable(std::string_view key, Table table) {
  return TablePrefixOf(key).ends_with(static_cast<char>(table));
}

}  // namespace

GapCache::Gaps::iterator GapCache::Containing(std::string_view key) const {
  auto gap = gaps_.upper_bound(key);
  if (gap == gaps_.begin()) return gaps_.end();
  --gap;
  return key < gap->second.to ? gap : gaps_.end();
}

absl::StatusOr<KvPage> GapCache::Scan(std::string_view from, std::optional<std::string_view> to,
                                      KvLimit limit) const {
  if (to && Containing(from) == gaps_.end()) {
    if (const std::string_view stop = FirstStop(from, *to); stop != *to) {
      absl::StatusOr<KvPage> before = kv_.Scan(from, stop, limit);
      if (!before.ok() || before->more) return before;
      if (before->rows.empty()) Remember(std::string(from), std::string(stop));
    }
  }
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

std::string_view GapCache::FirstStop(std::string_view from, std::string_view to) const {
  const auto next = gaps_.upper_bound(from);
  return next != gaps_.end() && next->second.is_collected
             ? std::min<std::string_view>(next->first, to)
             : to;
}

// A queue is collected in key order. Other batches overlap each other, and are not scanned, so a scan here steps over few rows.
void GapCache::FindCollectedGap(std::span<const KvRowView> rows) {
  std::size_t tombstones = 0;
  std::string_view first;
  std::string_view last;
  for (const KvRowView& row : rows) {
    if (row.value) continue;
    if (IsKeyOfTable(row.key, Table::kTombstone)) ++tombstones;
    if (!IsKeyOfTable(row.key, Table::kRow)) continue;
    if (first.empty() || row.key < first) first = row.key;
    last = std::max(last, row.key);
  }
  if (tombstones < kMinCollectedRows || first.empty()) return;
  const std::string previous_end = std::exchange(collected_to_, std::string(last) + '\0');
  const bool continues = TablePrefixOf(previous_end) == TablePrefixOf(first);
  if (continues && first < previous_end) return;
  const std::string from(continues ? std::string_view(previous_end) : first);
  const absl::StatusOr<KvPage> page = kv_.Scan(from, collected_to_, {.rows = 1, .bytes = 1});
  if (page.ok() && page->rows.empty()) Remember(from, collected_to_, /*is_collected=*/true);
}

void GapCache::NoteSlowScan(std::string from) {
  if (slow_starts_.size() == kMaxGaps) slow_starts_.clear();
  slow_starts_.insert(std::move(from));
}

void GapCache::Remember(std::string from, std::string to, bool is_collected) const {
  if (to <= from) return;
  if (auto before = gaps_.lower_bound(from);
      before != gaps_.begin() && (--before)->second.to >= from)
    from = before->first;
  for (auto gap = gaps_.lower_bound(from); gap != gaps_.end() && gap->first <= to;) {
    to = std::max(to, gap->second.to);
    is_collected |= gap->second.is_collected;
    gap = gaps_.erase(gap);
  }
  gaps_.emplace(std::move(from), Gap{std::move(to), ++uses_, is_collected});
  if (gaps_.size() <= kMaxGaps) return;
  gaps_.erase(std::min_element(gaps_.begin(), gaps_.end(), [](const auto& a, const auto& b) {
    return a.second.last_use < b.second.last_use;
  }));
}

void GapCache::OnRow(std::string_view key, bool is_delete) {
  if (is_delete) {
    if (IsKeyOfTable(key, Table::kRow)) ++counts_.deletes;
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
  const std::uint64_t deletes = counts_.deletes;
  for (const KvRowView& row : rows) {
    OnRow(row.key, !row.value);
    counts_.bytes += row.key.size() + row.value.value_or("").size();
  }
  counts_.rows += rows.size();
  absl::Status written = kv_.WriteRows(ranges, rows);
  if (written.ok() && counts_.deletes - deletes >= kMinCollectedRows) FindCollectedGap(rows);
  return written;
}

}  // namespace quorate
