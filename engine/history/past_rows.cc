#include "engine/history/past_rows.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "engine/history/change_store.h"

namespace quorate::history {
namespace {

constexpr std::int64_t kAfterEveryRevision = std::numeric_limits<std::int64_t>::max();
// Index rows are small, and a scan costs as much as reading dozens of them.
constexpr std::size_t kFirstIndexPageRows = 32;

// 0 for a row that was written without a history.
std::int64_t ModifiedAt(std::string_view stored) {
  RowView row;
  return DecodeRow(stored, row) ? row.revisions.modified : 0;
}

}  // namespace

std::optional<std::string> PastRows::Find(std::string_view key, std::int64_t revision,
                                          std::string_view current) const {
  // Older releases always search, and replicas must agree even on imported rows, which have no change.
  const bool knows_last_change = spans_.is_on() && !current.empty();
  const std::int64_t last_change = knows_last_change ? ModifiedAt(current) : 0;
  if (knows_last_change && last_change <= revision) return std::nullopt;
  bool tries_last_change = knows_last_change;
  // A key that changes often is in the first index. Most others have changed only once.
  for (const std::string& prefix : IndexesAfter(revision)) {
    TableCursor index(table_, PastKey(prefix, key, kAfterEveryRevision), 1);
    if (index.Seek(PastKey(prefix, key, revision + 1))) return Resolve(index.key(), index.value());
    if (!std::exchange(tries_last_change, false)) continue;
    if (std::optional<std::string> row = FindIfChangedOnce(key, revision, last_change)) return row;
  }
  return std::nullopt;
}

// It looks only at the first change of that revision, which is usually the only one.
std::optional<std::string> PastRows::FindIfChangedOnce(std::string_view key, std::int64_t revision,
                                                       std::int64_t last_change) const {
  const std::string name = SpanChangeKey(last_change, 0);
  const std::optional<std::string> stored = table_.Get(name);
  ChangeRow change;
  if (!stored || !table_.Expect(Decode(name, *stored, change)) || change.key != key)
    return std::nullopt;
  std::string row = ReplacedRow(change, table_);
  if (row.empty() || ModifiedAt(row) > revision) return std::nullopt;
  return row;
}

std::vector<std::string> PastRows::IndexesAfter(std::int64_t revision) const {
  if (!spans_.is_on()) return {std::string(kPastPrefix)};
  if (revision + 1 >= spans_.open.first) return {IndexPrefix(spans_.open.first)};
  if (starts_.empty()) {
    SpanCursor closed(table_);
    for (std::int64_t end = 0; const std::optional<ClosedSpan> one = closed.FirstAfter(end);) {
      starts_.push_back(one->span.first);
      end = one->end;
    }
    starts_.push_back(spans_.open.first);
  }
  std::vector<std::string> prefixes;
  if (revision + 1 < spans_.from) prefixes.emplace_back(kPastPrefix);
  auto start = std::ranges::upper_bound(starts_, revision + 1);
  if (start != starts_.begin()) --start;
  for (; start != starts_.end(); ++start) prefixes.push_back(IndexPrefix(*start));
  SOMETIMES(prefixes.size() > 1, "history.read_across_spans");
  return prefixes;
}

std::string PastRows::Resolve(std::string_view index_key, std::string_view index_value) const {
  if (index_key.starts_with(kPastPrefix)) return std::string(index_value);
  const std::uint64_t revision =
      Decoder(index_key.substr(index_key.size() - sizeof(std::uint64_t))).BigU64();
  std::uint32_t position = 0;
  if (!table_.Expect(DecodePosition(index_value, position))) return "";
  const std::string name = SpanChangeKey(static_cast<std::int64_t>(revision), position);
  const std::optional<std::string> stored = table_.Get(name);
  ChangeRow change;
  if (!table_.Expect(stored && Decode(name, *stored, change))) return "";
  return ReplacedRow(change, table_);
}

bool PastCursor::Start(const KeyRange& keys) {
  const std::vector<std::string> prefixes = rows_.IndexesAfter(revision_);
  indexes_.reserve(prefixes.size());  // a cursor must not move once it has a row
  for (const std::string& prefix : prefixes) {
    const std::string end =
        keys.end == kNoUpperBound ? PastEnd(prefix) : PastKey(prefix, keys.end, 0);
    const std::size_t page_rows = prefix == kPastPrefix ? kFirstPageRows : kFirstIndexPageRows;
    indexes_.push_back({prefix, TableCursor(rows_.table_, end, page_rows)});
    Source& index = indexes_.back();
    Settle(index, index.rows.Seek(PastKey(prefix, keys.key, revision_ + 1)));
  }
  return FindFirst();
}

bool PastCursor::Next() {
  const std::string passed = key();
  for (Source& index : indexes_) {
    if (!index.has_key || index.key != passed) continue;
    Settle(index, index.is_changed
                      ? index.rows.Seek(PastKey(index.prefix, passed, kAfterEveryRevision))
                      : index.has_row);
  }
  return FindFirst();
}

std::string PastCursor::ReplacedRow() const {
  const TableCursor& at = indexes_[first_].rows;
  return rows_.Resolve(at.key(), at.value());
}

void PastCursor::Settle(Source& index, bool has_row) const {
  std::int64_t revision = 0;
  index.has_key =
      has_row && rows_.table_.Expect(DecodePastKey(index.rows.key().substr(index.prefix.size()),
                                                   index.key, revision));
  index.is_changed = revision > revision_;
  if (!index.has_key || index.is_changed) return;
  index.has_row = index.rows.Seek(PastKey(index.prefix, index.key, revision_ + 1));
  index.is_changed =
      index.has_row && index.rows.key() < PastKey(index.prefix, index.key, kAfterEveryRevision);
}

// Of the indexes at the least key, the oldest that has a change.
bool PastCursor::FindFirst() {
  const Source* first = nullptr;
  for (const Source& index : indexes_) {
    if (!index.has_key) continue;
    const int order = first == nullptr ? -1 : index.key.compare(first->key);
    if (order < 0 || (order == 0 && !first->is_changed)) first = &index;
  }
  if (first != nullptr) first_ = static_cast<std::size_t>(first - indexes_.data());
  return first != nullptr;
}

}  // namespace quorate::history
