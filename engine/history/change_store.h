// engine/history/change_store.h — stores a history's changes and reads them in order, in both layouts of table.h.
//
// Model: changes from `Spans::from` on belong to a span, and earlier ones are stored singly. The first change of a revision
//   closes the open span if that is full, so a span holds whole revisions, and the open one holds the latest.
// Errors: reported to the table.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/history/merged_cursor.h"
#include "engine/history/table.h"

namespace quorate::history {

// `replaced`: the stored row before the change; empty if the key was absent.
void StoreChange(ChangeRow change, std::string replaced, StagedTable& table, State& state);
// Empty if the key was absent.
std::string ReplacedRow(const ChangeRow& change, const StagedTable& table);

// Positions are the results of `ChangeKey`, in either layout.
class ChangeCursor {
 public:
  // `to` is excluded.
  ChangeCursor(const StagedTable& table, const Spans& spans, std::string_view to);

  // Moves to the first change at or after the position, and returns whether there is one. Requires: it does not move backwards.
  bool Seek(std::string_view position);
  bool Next();

  // Valid until the cursor moves or the table changes.
  const ChangeRow& change() const { return change_; }
  std::string position() const { return ChangeKey(change_.revision, change_.position); }
  // What the change's own row adds to the digest.
  std::uint64_t digest() const;

 private:
  bool Settle(bool has_row, std::string_view position);
  const TableCursor& rows() const { return is_in_spans_ ? in_spans_ : singles_; }

  const StagedTable& table_;
  const bool has_spans_;
  const std::string spans_from_;
  TableCursor singles_;
  TableCursor in_spans_;
  bool is_in_spans_ = false;
  ChangeRow change_;
};

struct ClosedSpan {
  Span span;
  std::int64_t end = 0;  // the first revision of the next span
};

class SpanCursor {
 public:
  explicit SpanCursor(const StagedTable& table);

  // The first closed span that ends after `revision`. Requires: `revision` does not fall.
  std::optional<ClosedSpan> FirstAfter(std::int64_t revision);

 private:
  const StagedTable& table_;
  TableCursor rows_;
};

// The first revisions of all spans, the oldest first.
std::vector<std::int64_t> SpanStarts(const StagedTable& table, const Spans& spans);

}  // namespace quorate::history
