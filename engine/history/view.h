// engine/history/view.h — the keys of a namespace as they are, or as they were at a past revision.
//
// Errors: reported to the table.
#pragma once
#include <cstdint>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "engine/history/past_rows.h"
#include "engine/history/table.h"
#include "engine/rows/overlay.h"

namespace quorate::history {

inline constexpr std::int64_t kCurrent = 0;

class View {
 public:
  // Only reads of the past need the history's `spans`.
  View(const RowOverlay& rows, const StagedTable& table, const Spans& spans = {})
      : rows_(rows), table_(table), past_(table, spans) {}

  // `row` is nullptr for a key that costs time to pass but is absent. Returns whether to continue.
  using Visitor = absl::FunctionRef<bool(std::string_view key, const RowView* row)>;
  // In key order. Requires: the changes after `revision` are intact, unless it is kCurrent.
  void ForEach(const KeyRange& keys, std::int64_t revision, Visitor visit) const;

 private:
  void VisitOne(std::string_view key, std::int64_t revision, Visitor visit) const;
  bool VisitPast(std::string_view key, std::string_view stored, Visitor visit) const;
  bool VisitCurrent(std::string_view key, std::string_view stored, Visitor visit) const;

  const RowOverlay& rows_;
  const StagedTable& table_;
  const PastRows past_;
};

}  // namespace quorate::history
