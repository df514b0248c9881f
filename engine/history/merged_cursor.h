// engine/history/merged_cursor.h — walks over stored rows and the changes to them that are not written yet.
//
// Model: a `Source` has `ScanStored(from, to, limit)` and `FirstPending(from)`. Pages start small, for short walks, and grow.
// Errors: a failed read ends the walk, and is reported to the `StagedTable`.
#pragma once
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/history/table.h"

namespace quorate::history {

inline constexpr std::size_t kFirstPageRows = 4;

template <class Source>
class MergedCursor {
 public:
  // `to` is excluded; empty: no upper bound.
  MergedCursor(const Source& source, std::string to, const StagedTable& errors,
               std::size_t first_page_rows = kFirstPageRows)
      : source_(source), errors_(errors), to_(std::move(to)), page_rows_(first_page_rows) {}

  // Moves to the first row at or after `key`, and returns whether there is one. Requires: it does not move backwards.
  bool Seek(std::string_view key) {
    from_.assign(key);
    return Settle();
  }
  bool Next() {
    from_.assign(key_).push_back('\0');
    return Settle();
  }

  // Valid until the cursor moves or the source changes.
  std::string_view key() const { return key_; }
  std::string_view value() const { return value_; }

 private:
  bool Settle() {
    while (to_.empty() || from_ < to_) {
      while (at_ < page_.rows.size() && page_.rows[at_].key < from_) ++at_;
      if (at_ == page_.rows.size() && page_.more && !Load()) return false;
      const MapRow* const stored = at_ < page_.rows.size() ? &page_.rows[at_] : nullptr;
      const std::optional<PendingRow> pending = source_.FirstPending(from_);
      if (!pending || (stored != nullptr && stored->key < pending->key))
        return stored != nullptr && Take(stored->key, stored->value);
      if (!to_.empty() && pending->key >= to_) return false;
      if (pending->value) return Take(pending->key, *pending->value);
      from_.assign(pending->key).push_back('\0');
    }
    return false;
  }
  bool Take(std::string_view key, std::string_view value) {
    key_ = key;
    value_ = value;
    return true;
  }
  bool Load() {
    const auto to = to_.empty() ? std::nullopt : std::optional<std::string_view>(to_);
    const KvLimits& limits = errors_.limits();
    page_rows_ = std::min(page_rows_, limits.history_page_rows);
    absl::StatusOr<MapPage> page =
        source_.ScanStored(from_, to, {page_rows_, limits.history_page_bytes});
    errors_.Fail(page.status());
    if (!page.ok()) return false;
    page_ = *std::move(page);
    page_.more &= !page_.rows.empty();
    at_ = 0;
    page_rows_ *= 4;
    return true;
  }

  const Source& source_;
  const StagedTable& errors_;
  const std::string to_;
  std::string from_;
  MapPage page_{.rows = {}, .more = true};
  std::size_t at_ = 0;
  std::size_t page_rows_;
  std::string_view key_;
  std::string_view value_;
};

class TableCursor : public MergedCursor<StagedTable> {
 public:
  TableCursor(const StagedTable& table, std::string_view to,
              std::size_t first_page_rows = kFirstPageRows)
      : MergedCursor(table, std::string(to), table, first_page_rows) {}
};

}  // namespace quorate::history
