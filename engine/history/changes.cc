#include "engine/history/changes.h"

#include <algorithm>
#include <utility>

#include "engine/history/change_store.h"
#include "engine/history/view.h"

namespace quorate::history {
namespace {

// Decides where a page ends.
class PageBuilder {
 public:
  explicit PageBuilder(const ChangeQuery& query) : query_(query), page_{.next = query.to + 1} {}

  // false: the page ends before this change.
  bool Reaches(std::int64_t position) {
    const bool is_full = seen_ >= query_.limit.rows || bytes_ >= query_.limit.bytes;
    if (is_full && seen_ > 0 && position != last_) {
      page_.next = position;
      return false;
    }
    ++seen_;
    last_ = position;
    return true;
  }
  void Add(SharedChange change) {
    bytes_ += change->bytes();
    page_.changes.push_back(std::move(change));
  }
  // Ends the page before the last position that it has reached, whose changes may be incomplete.
  void Interrupt() {
    page_.next = std::max(last_, query_.from);
    std::erase_if(page_.changes,
                  [this](const SharedChange& one) { return one->position >= page_.next; });
  }
  ChangePage Take() { return std::move(page_); }

 private:
  const ChangeQuery& query_;
  ChangePage page_;
  std::size_t seen_ = 0;
  std::size_t bytes_ = 0;
  std::int64_t last_ = 0;
};

Change LoadChange(const ChangeRow& stored, Interest interest, const View& view,
                  const StagedTable& table, const State& state) {
  Change change{stored.revision, stored.is_delete, {.key = std::string(stored.key)}};
  const auto take = [&](std::string_view key, const RowView* row) {
    if (row != nullptr) change.row = KeyValueOf(key, *row, state);
    return true;
  };
  if (stored.is_delete) {
    change.row.modified = stored.revision;
  } else {
    // A watch is usually up to date. Without spans, a read of the past does not try the current row first.
    if (!state.spans.is_on()) view.ForEach({stored.key}, kCurrent, take);
    if (change.row.modified != stored.revision) view.ForEach({stored.key}, stored.revision, take);
    table.Expect(change.row.modified == stored.revision);
  }
  if (interest != Interest::kRowAndPrevious) return change;
  const std::string past = ReplacedRow(stored, table);
  RowView row;
  if (!past.empty() && table.Expect(DecodeRow(past, row)))
    change.previous = KeyValueOf(stored.key, row, state);
  return change;
}

// Tries the next changes one by one, so that a single load reads what they all lack.
void RequestAhead(const StoredState& stored, const State& state, const ChangeQuery& query) {
  constexpr std::size_t kTriedChanges = 24;
  const RowOverlay rows(stored.map, stored.space, stored.meta.expired_before);
  const StagedTable table(stored.map, stored.space);
  ChangeCursor cursor(table, state.spans, ChangeKey(query.to + 1, 0));
  std::vector<std::string> keys;
  std::size_t seen = 0;
  bool lacks_rows = false;
  for (bool has_row = cursor.Seek(ChangeKey(query.from, 0)); has_row;
       has_row = ++seen < query.limit.rows && cursor.Next()) {
    const ChangeRow& change = cursor.change();
    const Interest interest = query.interest(change.key);
    if (interest == Interest::kNone) continue;
    keys.emplace_back(change.key);
    if (lacks_rows) continue;
    if (keys.size() > kTriedChanges) return;
    lacks_rows = !change.is_delete && !stored.map.Get(stored.space, Table::kRow, change.key).ok();
    const StagedTable attempt(stored.map, stored.space);
    LoadChange(change, interest, View(rows, attempt, state.spans), attempt, state);
  }
  if (!lacks_rows) return;
  stored.map.Prefetch(stored.space, std::vector<std::string_view>(keys.begin(), keys.end()),
                      ReadNeed::kValue);
}

}  // namespace

absl::StatusOr<ChangePage> ReadChanges(const StoredState& stored, const ChangeQuery& query) {
  const State state = stored.meta.history.value_or(State{});
  const RowOverlay rows(stored.map, stored.space, stored.meta.expired_before);
  const StagedTable table(stored.map, stored.space);
  const View view(rows, table, state.spans);
  PageBuilder page(query);
  ChangeCursor cursor(table, state.spans, ChangeKey(query.to + 1, 0));
  for (bool has_row = cursor.Seek(ChangeKey(query.from, 0)); has_row; has_row = cursor.Next()) {
    const ChangeRow& change = cursor.change();
    if (!table.status().ok() || !page.Reaches(change.revision)) break;
    if (const Interest interest = query.interest(change.key); interest != Interest::kNone)
      page.Add(std::make_shared<const Change>(LoadChange(change, interest, view, table, state)));
  }
  if (absl::IsCancelled(table.status())) {
    page.Interrupt();
    ChangePage part = page.Take();
    RequestAhead(stored, state, {part.next, query.to, query.limit, query.interest});
    return part;
  }
  if (!table.status().ok()) return table.status();
  return page.Take();
}

absl::StatusOr<RowPage> ReadRows(const StoredState& stored, const KeyRange& keys,
                                 std::uint64_t date_ms, MapLimit limit) {
  const RowOverlay rows(stored.map, stored.space, std::max(date_ms, stored.meta.expired_before));
  const StagedTable table(stored.map, stored.space);
  const bool has_revisions = stored.meta.history && stored.meta.mode.mode == Mode::kStrong;
  RowPage page;
  std::size_t seen = 0;
  std::size_t bytes = 0;
  View(rows, table).ForEach(keys, kCurrent, [&](std::string_view key, const RowView* row) {
    if (seen > 0 && (seen >= limit.rows || bytes >= limit.bytes)) {
      page.next = key;
      return false;
    }
    ++seen;
    if (row == nullptr) return true;
    Change listed{.row = {.key = std::string(key),
                          .value = std::string(row->value),
                          .version = row->version,
                          .expiry_ms = row->expiry_ms}};
    if (has_revisions) listed.row = KeyValueOf(key, *row, stored.meta.history.value_or(State{}));
    bytes += listed.bytes();
    page.rows.push_back(std::make_shared<const Change>(std::move(listed)));
    return true;
  });
  if (!table.status().ok()) return table.status();
  return page;
}

void Feed::Append(std::vector<Change> changes) {
  if (changes.empty()) return;
  ++head_;
  for (Change& change : changes) {
    change.position = head_;
    bytes_ += change.bytes();
    changes_.push_back(std::make_shared<const Change>(std::move(change)));
  }
}

void Feed::SkipExpiries(std::uint64_t date_ms) {
  next_expiry_ = date_ms == 0 ? "" : ExpiryKey(date_ms + 1, {});
}

absl::StatusOr<bool> Feed::AppendExpiries(const StoredState& stored, std::uint64_t date_ms,
                                          MapLimit limit) {
  std::string end = ExpiryKey(date_ms + 1, {});
  if (end <= next_expiry_) return false;
  const absl::StatusOr<MapPage> page =
      stored.map.Scan(stored.space, Table::kExpiry, next_expiry_, end, limit);
  if (!page.ok()) return page.status();
  std::vector<Change> changes;
  for (const MapRow& row : page->rows) {
    std::uint64_t expiry_ms = 0;
    std::string_view key;
    if (!DecodeExpiryKey(row.key, expiry_ms, key))
      return absl::DataLossError("a stored expiry time is malformed");
    changes.push_back({.is_delete = true, .row = {.key = std::string(key)}});
  }
  SOMETIMES(!changes.empty(), "watch.expiry_by_the_date");
  next_expiry_ = page->more ? page->rows.back().key + '\0' : std::move(end);
  Append(std::move(changes));
  return !page->rows.empty();
}

bool Feed::HasExpired(std::string_view key, std::uint64_t expiry_ms) const {
  return expiry_ms != 0 && !next_expiry_.empty() && ExpiryKey(expiry_ms, key) < next_expiry_;
}

void Feed::TruncateTo(std::int64_t head) {
  for (; !changes_.empty() && changes_.back()->position > head; changes_.pop_back())
    bytes_ -= changes_.back()->bytes();
  head_ = head;
}

void Feed::ShrinkTo(std::size_t max_bytes) {
  while (bytes_ > max_bytes) {
    const std::int64_t position = oldest();
    for (; !changes_.empty() && changes_.front()->position == position; changes_.pop_front())
      bytes_ -= changes_.front()->bytes();
  }
}

ChangePage Feed::Read(const ChangeQuery& query) const {
  PageBuilder page(query);
  auto change = std::partition_point(
      changes_.begin(), changes_.end(),
      [&query](const SharedChange& one) { return one->position < query.from; });
  for (; change != changes_.end() && (*change)->position <= query.to; ++change) {
    if (!page.Reaches((*change)->position)) break;
    if (query.interest((*change)->row.key) != Interest::kNone) page.Add(*change);
  }
  return page.Take();
}

}  // namespace quorate::history
