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

constexpr std::int64_t kFewChanges = 3;
// Two indexes nearly always have a key that changes often.
constexpr std::size_t kIndexesBeforeFollowing = 2;

// Zeros for a row that was written without a history.
RowRevisions RevisionsIn(std::string_view stored) {
  RowView row;
  return DecodeRow(stored, row) ? row.revisions : RowRevisions{};
}

// An estimate, from the mean distance between the key's writes.
bool HasFewChangesSince(const RowRevisions& last, std::int64_t revision) {
  if (last.writes <= 1 || last.created < 0 || last.created > last.modified) return false;
  const std::int64_t distance = (last.modified - last.created) / (last.writes - 1);
  return (last.modified - revision) / kFewChanges <= distance;
}

}  // namespace

std::optional<std::string> PastRows::Find(std::string_view key, std::int64_t revision,
                                          std::string_view current) const {
  // Older releases always search, and replicas must agree even on imported rows, which have no change.
  const bool knows_last_change = spans_.is_on() && !current.empty();
  const RowRevisions last = knows_last_change ? RevisionsIn(current) : RowRevisions{};
  if (knows_last_change && last.modified <= revision) return std::nullopt;
  const bool follows_first = HasFewChangesSince(last, revision);
  if (follows_first) {
    if (std::optional<std::string> row = FollowChanges(key, revision, last.modified)) return row;
  }
  const bool is_deleted = spans_.is_on() && current.empty();
  if (is_deleted) {
    if (std::optional<std::string> row = SearchRecent(key, revision)) return row;
  }
  std::size_t searched = 0;
  for (const std::string& prefix : IndexesAfter(revision)) {
    // If the read only lacks a page from the disk, each further search would have one more loaded.
    if (!table_.status().ok()) break;
    if (std::optional<std::string> row = Search(prefix, key, revision)) {
      if (!is_deleted) return row;
      std::erase(recent_, prefix);
      if (recent_.size() == table_.limits().max_recent_indexes) recent_.pop_back();
      recent_.insert(recent_.begin(), prefix);
      return row;
    }
    if (++searched != kIndexesBeforeFollowing || follows_first || last.writes <= 1) continue;
    if (std::optional<std::string> row = FollowChanges(key, revision, last.modified)) return row;
  }
  return std::nullopt;
}

std::optional<std::string> PastRows::Search(const std::string& index, std::string_view key,
                                            std::int64_t revision) const {
  TableCursor rows(table_, PastKey(index, key, kAfterEveryRevision), 1);
  if (!rows.Seek(PastKey(index, key, revision + 1))) return std::nullopt;
  return Resolve(rows.key(), rows.value());
}

// A change that replaces the row of exactly that revision is the first one after it.
std::optional<std::string> PastRows::SearchRecent(std::string_view key,
                                                  std::int64_t revision) const {
  for (auto index = recent_.begin(); index != recent_.end() && table_.status().ok(); ++index) {
    std::optional<std::string> row = Search(*index, key, revision);
    if (!row || row->empty() || RevisionsIn(*row).modified != revision) continue;
    std::rotate(recent_.begin(), index, index + 1);
    return row;
  }
  return std::nullopt;
}

// It looks only at the first change of each revision, which is usually the only one.
std::optional<std::string> PastRows::FollowChanges(std::string_view key, std::int64_t revision,
                                                   std::int64_t last_change) const {
  for (std::size_t followed = 0;
       followed < table_.limits().max_followed_changes && table_.status().ok(); ++followed) {
    const std::string name = SpanChangeKey(last_change, 0);
    const std::optional<std::string> stored = table_.Get(name);
    ChangeRow change;
    if (!stored || !table_.Expect(Decode(name, *stored, change)) || change.key != key) break;
    std::string row = ReplacedRow(change, table_);
    if (row.empty()) break;
    SOMETIMES(followed > 0, "history.changes_followed");
    last_change = RevisionsIn(row).modified;
    if (last_change <= revision) return row;
  }
  return std::nullopt;
}

std::vector<std::string> PastRows::IndexesAfter(std::int64_t revision) const {
  if (!spans_.is_on()) return {std::string(kPastPrefix)};
  if (revision + 1 >= spans_.open.first) return {IndexPrefix(spans_.open.first)};
  if (starts_.empty()) starts_ = SpanStarts(table_, spans_);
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
