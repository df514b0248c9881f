#include "engine/history/view.h"

#include <optional>
#include <string>

#include "engine/history/merged_cursor.h"

namespace quorate::history {

bool View::VisitPast(std::string_view key, std::string_view stored, Visitor visit) const {
  RowView row;
  if (stored.empty()) return visit(key, nullptr);
  return table_.Expect(DecodeRow(stored, row)) && visit(key, &row);
}

bool View::VisitCurrent(std::string_view key, std::string_view stored, Visitor visit) const {
  RowView row;
  if (!table_.Expect(DecodeRow(stored, row))) return false;
  return visit(key, row.tombstone() || IsOver(row.expiry_ms, rows_.date_ms()) ? nullptr : &row);
}

void View::VisitOne(std::string_view key, std::int64_t revision, Visitor visit) const {
  std::string copy;
  const absl::StatusOr<std::string_view> lent = rows_.Peek(key, copy);
  if (!lent.ok()) return table_.Fail(lent.status());
  // Reading the past calls the store again.
  if (revision != kCurrent) copy = std::string(*lent);
  const std::string_view stored = revision == kCurrent ? *lent : copy;
  RowView row;
  if (!stored.empty() && !table_.Expect(DecodeRow(stored, row))) return;
  const bool is_present =
      !stored.empty() && !row.tombstone() && !IsOver(row.expiry_ms, rows_.date_ms());
  const std::optional<std::string> past =
      revision == kCurrent ? std::nullopt : past_.Find(key, revision, is_present ? stored : "");
  if (past) {
    VisitPast(key, *past, visit);
  } else if (is_present) {
    visit(key, &row);
  }
}

void View::ForEach(const KeyRange& keys, std::int64_t revision, Visitor visit) const {
  if (keys.end.empty()) return VisitOne(keys.key, revision, visit);
  if (keys.is_empty()) return;
  MergedCursor current(rows_, std::string(keys.end == kNoUpperBound ? "" : keys.end), table_);
  PastCursor past(past_, revision);
  bool has_current = current.Seek(keys.key);
  bool has_past = revision != kCurrent && past.Start(keys);
  for (bool continues = true; continues && (has_current || has_past) && table_.status().ok();) {
    const bool takes_past = has_past && (!has_current || past.key() <= current.key());
    const bool takes_current = has_current && (!has_past || current.key() <= past.key());
    if (takes_past && past.is_changed()) {
      continues = VisitPast(past.key(), past.ReplacedRow(), visit);
    } else if (takes_current) {
      continues = VisitCurrent(current.key(), current.value(), visit);
    } else {
      continues = visit(past.key(), nullptr);
    }
    if (continues && takes_past) has_past = past.Next();
    if (continues && takes_current) has_current = current.Next();
  }
}

}  // namespace quorate::history
