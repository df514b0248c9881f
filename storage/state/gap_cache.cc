#include "storage/state/gap_cache.h"

#include <algorithm>
#include <utility>

#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::size_t kMinCollectedRows = 128;
// So many collected rows may lie behind one that is still there. It bounds the rows that the search for a gap steps over.
constexpr std::size_t kMaxUncoveredRows = 8192;
// Each costs a scan, which is in vain once the rows of the gap are compacted.
constexpr std::size_t kMaxGapsBetweenRows = 8;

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
  if (!to || gaps_.empty()) return ScanPastGap(from, to, limit);
  KvPage page;
  std::size_t bytes = 0;
  std::string start(from);
  for (std::size_t parts = 0;;) {
    const std::string stop(parts < kMaxGapsBetweenRows ? FirstStop(start, *to) : *to);
    const bool is_full = page.rows.size() == limit.rows || (bytes > 0 && bytes >= limit.bytes);
    const KvLimit rest =
        is_full ? KvLimit{1, 1} : KvLimit{limit.rows - page.rows.size(), limit.bytes - bytes};
    absl::StatusOr<KvPage> part = ScanPastGap(start, stop, rest);
    if (!part.ok() || (page.rows.empty() && (stop == *to || part->more))) return part;
    if (part->rows.empty()) {
      if (stop != *to) Remember(start, stop);
    } else if (is_full) {
      page.more = true;
    } else {
      ++parts;
      page.more = part->more;
      for (KvRow& row : part->rows) {
        bytes += row.key.size() + row.value.size();
        page.rows.push_back(std::move(row));
      }
    }
    if (page.more || stop == *to) return page;
    start = stop;
  }
}

absl::StatusOr<KvPage> GapCache::ScanPastGap(std::string_view from,
                                             std::optional<std::string_view> to,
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

std::string_view GapCache::FirstStop(std::string_view from, std::string_view to) const {
  const auto next = gaps_.upper_bound(from);
  return next != gaps_.end() && next->second.is_collected
             ? std::min<std::string_view>(next->first, to)
             : to;
}

// A queue is collected roughly in key order. Rows that are deleted in no order soon push the frontier past nearly all of them.
void GapCache::Collection::Add(std::string_view first, std::string end, std::size_t rows) {
  const bool is_another_queue = end <= frontier && last_end <= first;
  if (is_another_queue || TablePrefixOf(frontier) != TablePrefixOf(first)) {
    frontier = first;
    batches.clear();
  }
  std::erase_if(batches, [this](const Batch& batch) { return batch.end <= frontier; });
  std::size_t uncovered = 0;
  for (const Batch& batch : batches) uncovered += batch.rows;
  for (; uncovered > kMaxUncoveredRows; batches.erase(batches.begin())) {
    uncovered -= batches.front().rows;
    frontier = std::max(frontier, batches.front().end);
  }
  last_end = end;
  batches.push_back({std::move(end), rows});
}

std::string GapCache::Collection::End() const {
  return std::ranges::max_element(batches, {}, &Batch::end)->end;
}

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
  collection_.Add(first, std::string(last) + '\0', tombstones);
  const std::string end = collection_.End();
  if (end <= collection_.frontier) return;
  absl::StatusOr<KvPage> page = kv_.Scan(collection_.frontier, end, {.rows = 1, .bytes = 1});
  if (!page.ok()) return;
  const std::string& gap_end = page->rows.empty() ? end : page->rows.front().key;
  Remember(std::exchange(collection_.frontier, gap_end), gap_end, /*is_collected=*/true);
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
