#include "engine/history/changes.h"

#include <algorithm>
#include <utility>

#include "engine/history/change_store.h"
#include "engine/history/index_cache.h"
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
  void MarkFull() { seen_ = std::max(seen_, query_.limit.rows); }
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

// Finds the rows that the changes of one page have written and replaced.
class ChangeLoader {
 public:
  // `cache` may be nullptr.
  ChangeLoader(const StoredState& stored, const State& state, const ChangeQuery& query,
               IndexCache* cache)
      : state_(state) {
    if (cache != nullptr && state.spans.is_on())
      index_.emplace(*cache, stored.space, state.spans, query);
  }

  Change Load(const ChangeRow& stored, Interest interest, const View& view,
              const StagedTable& table) {
    Change change{stored.revision, stored.is_delete,
                  stored.is_delete
                      ? KeyValue{.key = std::string(stored.key), .modified = stored.revision}
                      : WrittenBy(stored, view, table)};
    if (interest != Interest::kRowAndPrevious) return change;
    const std::string past = ReplacedRow(stored, table);
    RowView row;
    if (!past.empty() && table.Expect(DecodeRow(past, row)))
      change.previous = KeyValueOf(stored.key, row, state_);
    return change;
  }
  bool is_spent() const { return index_ && index_->is_spent(); }

 private:
  KeyValue WrittenBy(const ChangeRow& put, const View& view, const StagedTable& table) {
    KeyValue written;
    const auto take = [&](std::string_view key, const RowView* row) {
      if (row != nullptr && RevisionsOf(*row, state_).modified == put.revision)
        written = KeyValueOf(key, *row, state_);
      return true;
    };
    const auto is_missing = [&] { return written.modified != put.revision && table.status().ok(); };
    // The row is usually still current. With spans, the read of the past below tries that first by itself.
    if (index_ ? !was_replaced_ : !state_.spans.is_on()) view.ForEach({put.key}, kCurrent, take);
    if (index_ && is_missing()) {
      const std::optional<std::string> replaced = index_->FindWrittenRow(put, table);
      if (table.status().ok()) was_replaced_ = replaced.has_value();
      if (RowView row; replaced && DecodeRow(*replaced, row)) take(put.key, &row);
    }
    if (is_missing()) view.ForEach({put.key}, put.revision, take);
    table.Expect(!is_missing());
    return written;
  }

  const State& state_;
  std::optional<IndexCache::Reader> index_;
  bool was_replaced_ = false;  // the row of the last put, so probably that of the next too
};

// Tries the next changes one by one, so that a single load reads what they all lack.
void RequestAhead(const StoredState& stored, const State& state, const ChangeQuery& query,
                  ChangeLoader& loader) {
  const RowOverlay rows(stored.map, stored.space, stored.meta.expired_before);
  const StagedTable table(stored);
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
    if (keys.size() > stored.limits.max_changes_ahead || loader.is_spent()) return;
    lacks_rows = !change.is_delete && !stored.map.Get(stored.space, Table::kRow, change.key).ok();
    const StagedTable attempt(stored);
    loader.Load(change, interest, View(rows, attempt, state.spans), attempt);
  }
  if (!lacks_rows) return;
  stored.map.Prefetch(stored.space, std::vector<std::string_view>(keys.begin(), keys.end()),
                      ReadNeed::kValue);
}

absl::StatusOr<ChangePage> ReadChangePage(const StoredState& stored, const ChangeQuery& query,
                                          IndexCache* cache) {
  const State state = stored.meta.history.value_or(State{});
  const RowOverlay rows(stored.map, stored.space, stored.meta.expired_before);
  const StagedTable table(stored);
  const View view(rows, table, state.spans);
  ChangeLoader loader(stored, state, query, cache);
  PageBuilder page(query);
  ChangeCursor cursor(table, state.spans, ChangeKey(query.to + 1, 0));
  for (bool has_row = cursor.Seek(ChangeKey(query.from, 0)); has_row; has_row = cursor.Next()) {
    const ChangeRow& change = cursor.change();
    if (!table.status().ok() || !page.Reaches(change.revision)) break;
    if (const Interest interest = query.interest(change.key); interest != Interest::kNone)
      page.Add(std::make_shared<const Change>(loader.Load(change, interest, view, table)));
    if (loader.is_spent()) page.MarkFull();
  }
  if (absl::IsCancelled(table.status())) {
    page.Interrupt();
    ChangePage part = page.Take();
    RequestAhead(stored, state, {part.next, query.to, query.limit, query.interest}, loader);
    return part;
  }
  if (!table.status().ok()) return table.status();
  return page.Take();
}

}  // namespace

absl::StatusOr<ChangePage> ReadChanges(const StoredState& stored, const ChangeQuery& query) {
  return ReadChangePage(stored, query, nullptr);
}

absl::StatusOr<ChangePage> ReadChanges(const StoredState& stored, const ChangeQuery& query,
                                       IndexCache& cache) {
  return ReadChangePage(stored, query, &cache);
}

absl::StatusOr<RowPage> ReadRows(const StoredState& stored, const KeyRange& keys,
                                 std::uint64_t date_ms, MapLimit limit) {
  const RowOverlay rows(stored.map, stored.space, std::max(date_ms, stored.meta.expired_before));
  const StagedTable table(stored);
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
