#include "engine/history/index_cache.h"

#include <algorithm>
#include <iterator>

#include "engine/history/change_store.h"

namespace quorate::history {
namespace {

// Both are relative to the rows of a page of changes.
constexpr std::size_t kSegmentsPerPage = 4;
constexpr std::size_t kLoadedRowsPerChange = 4;
constexpr std::size_t kSegmentOverheadBytes = 256;

// Of a key of an index, without its prefix.
std::string_view WithoutRevision(std::string_view key) {
  return key.substr(0, key.size() - sizeof(std::uint64_t));
}

}  // namespace

void IndexCache::Clear() {
  indexes_.clear();
  bytes_ = 0;
}

IndexCache::Reader::Reader(IndexCache& cache, const MapSpace& space, const Spans& spans,
                           const ChangeQuery& query)
    : cache_(cache),
      space_(space),
      spans_(spans),
      segment_limit_{1 + query.limit.rows / kSegmentsPerPage, query.limit.bytes},
      max_loaded_rows_(kLoadedRowsPerChange * query.limit.rows),
      is_far_behind_(std::cmp_greater_equal(query.to - query.from, query.limit.rows)) {}

std::optional<std::string> IndexCache::Reader::FindWrittenRow(const ChangeRow& put,
                                                              const StagedTable& table) {
  const Row* const next = FindNextChange(put, table);
  if (next == nullptr) return std::nullopt;
  const std::string name = SpanChangeKey(next->revision, next->position);
  const std::optional<std::string> stored = table.Get(name);
  ChangeRow change;
  if (!stored || !table.Expect(Decode(name, *stored, change)) || change.key != put.key)
    return std::nullopt;
  std::string replaced = ReplacedRow(change, table);
  RowView row;
  if (!DecodeRow(replaced, row) || row.revisions.modified != put.revision) return std::nullopt;
  return replaced;
}

const IndexCache::Row* IndexCache::Reader::FindNextChange(const ChangeRow& put,
                                                          const StagedTable& table) {
  if (put.revision < spans_.from) return nullptr;
  if (indexes_.empty()) ListSpans(table);
  may_load_ = is_far_behind_ && !is_spent();
  const std::string start = PastKey("", put.key, put.revision + 1);
  const std::string_view key = WithoutRevision(start);
  const Row wanted{.key_checksum = Crc32c(key), .revision = put.revision + 1};
  auto index = std::ranges::upper_bound(indexes_, wanted.revision, {}, &SpanIndex::span);
  if (index != indexes_.begin()) --index;
  for (; index != indexes_.end(); ++index) {
    // A segment can end among the rows of one key.
    for (std::string_view from = start; from.starts_with(key);) {
      const Segment* const segment = SegmentAt(*index, from, table);
      if (segment == nullptr) return nullptr;
      const auto row =
          std::partition_point(segment->rows.begin(), segment->rows.end(),
                               [&wanted](const Row& one) { return one.IsBefore(wanted); });
      if (row != segment->rows.end() && row->key_checksum == wanted.key_checksum) return &*row;
      from = segment->to;
    }
  }
  return nullptr;
}

void IndexCache::Reader::ListSpans(const StagedTable& table) {
  const std::vector<std::int64_t> starts = SpanStarts(table, spans_);
  if (!table.status().ok()) return;
  for (const std::int64_t span : starts) {
    const auto known = cache_.indexes_.find({space_, span});
    indexes_.push_back({span, known == cache_.indexes_.end() ? nullptr : &known->second});
  }
}

const IndexCache::Segment* IndexCache::Reader::SegmentAt(SpanIndex& index, std::string_view from,
                                                         const StagedTable& table) {
  std::string_view gap_from;
  std::string_view to;
  if (index.segments != nullptr) {
    const auto next = index.segments->upper_bound(from);
    if (next != index.segments->begin()) {
      const Segment& before = std::prev(next)->second;
      if (before.to.empty() || from < std::string_view(before.to)) return &before;
      gap_from = before.to;
    }
    if (next != index.segments->end()) to = next->first;
  }
  if (!may_load_ || cache_.bytes_ >= cache_.max_bytes_) return nullptr;
  // Keys in falling order would each get a segment of their own, so it first tries to close the gap from further back.
  const std::string_view shared(from.begin(), std::ranges::mismatch(from, to).in1);
  if (!shared.empty()) {
    const Segment* const earlier = Load(index, std::max(gap_from, shared), to, table);
    if (earlier == nullptr || from < std::string_view(earlier->to)) return earlier;
  }
  return Load(index, from, to, table);
}

const IndexCache::Segment* IndexCache::Reader::Load(SpanIndex& index, std::string_view from,
                                                    std::string_view to, const StagedTable& table) {
  const std::string prefix = IndexPrefix(index.span);
  const std::string end = to.empty() ? PastEnd(prefix) : prefix + std::string(to);
  const absl::StatusOr<MapPage> page =
      table.ScanStored(prefix + std::string(from), end, segment_limit_);
  table.Fail(page.status());
  if (!page.ok()) return nullptr;
  Segment segment{std::string(to), {}};
  segment.rows.reserve(page->rows.size());
  for (const MapRow& stored : page->rows) {
    Row& row = segment.rows.emplace_back();
    if (!table.Expect(stored.key.size() > prefix.size() + sizeof(std::uint64_t) &&
                      DecodePosition(stored.value, row.position)))
      return nullptr;
    const std::string_view name = std::string_view(stored.key).substr(prefix.size());
    const std::string_view key = WithoutRevision(name);
    row.key_checksum = Crc32c(key);
    row.revision = static_cast<std::int64_t>(Decoder(name.substr(key.size())).BigU64());
  }
  if (page->more && !page->rows.empty())
    segment.to = page->rows.back().key.substr(prefix.size()) + '\0';
  std::ranges::sort(segment.rows, [](const Row& a, const Row& b) { return a.IsBefore(b); });
  loaded_rows_ += 1 + segment.rows.size();
  cache_.bytes_ +=
      kSegmentOverheadBytes + from.size() + segment.to.size() + segment.rows.size() * sizeof(Row);
  index.segments = &cache_.indexes_[{space_, index.span}];
  return &index.segments->emplace(from, std::move(segment)).first->second;
}

}  // namespace quorate::history
