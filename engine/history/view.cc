#include "engine/history/view.h"

#include <limits>
#include <string>

#include "engine/history/merged_cursor.h"

namespace quorate::history {
namespace {

constexpr std::int64_t kAfterEveryRevision = std::numeric_limits<std::int64_t>::max();

// The keys that have a history, each with its first change after a revision if it has one.
class PastCursor {
 public:
  PastCursor(const StagedTable& table, std::string_view end, std::int64_t revision)
      : table_(table),
        rows_(table, end == kNoUpperBound ? std::string(kPastEnd) : PastKey(end, 0)),
        revision_(revision) {}

  bool Start(std::string_view key) { return Settle(rows_.Seek(PastKey(key, revision_ + 1))); }
  bool Next() {
    return Settle(is_changed_ ? rows_.Seek(PastKey(key_, kAfterEveryRevision)) : has_row_);
  }

  const std::string& key() const { return key_; }
  bool is_changed() const { return is_changed_; }
  std::string_view replaced_row() const { return rows_.value(); }

 private:
  bool Settle(bool has_row) {
    std::int64_t revision = 0;
    if (!has_row || !table_.Expect(DecodePastKey(rows_.key(), key_, revision))) return false;
    is_changed_ = revision > revision_;
    if (is_changed_) return true;
    has_row_ = rows_.Seek(PastKey(key_, revision_ + 1));
    is_changed_ = has_row_ && rows_.key() < PastKey(key_, kAfterEveryRevision);
    return true;
  }

  const StagedTable& table_;
  TableCursor rows_;
  const std::int64_t revision_;
  std::string key_;
  bool is_changed_ = false;
  bool has_row_ = false;  // of a later key, if this one is unchanged
};

}  // namespace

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
  if (revision != kCurrent) {
    TableCursor past(table_, PastKey(key, kAfterEveryRevision));
    if (past.Seek(PastKey(key, revision + 1))) {
      VisitPast(key, past.value(), visit);
      return;
    }
  }
  RowOverlay::Slot scratch;
  const absl::StatusOr<const RowOverlay::Slot*> slot = rows_.Peek(key, scratch);
  table_.Fail(slot.status());
  if (slot.ok() && (*slot)->present()) VisitCurrent(key, (*slot)->stored(), visit);
}

void View::ForEach(const KeyRange& keys, std::int64_t revision, Visitor visit) const {
  if (keys.end.empty()) return VisitOne(keys.key, revision, visit);
  if (keys.is_empty()) return;
  MergedCursor current(rows_, std::string(keys.end == kNoUpperBound ? "" : keys.end), table_);
  PastCursor past(table_, keys.end, revision);
  bool has_current = current.Seek(keys.key);
  bool has_past = revision != kCurrent && past.Start(keys.key);
  for (bool continues = true; continues && (has_current || has_past) && table_.status().ok();) {
    const bool takes_past = has_past && (!has_current || past.key() <= current.key());
    const bool takes_current = has_current && (!has_past || current.key() <= past.key());
    if (takes_past && past.is_changed()) {
      continues = VisitPast(past.key(), past.replaced_row(), visit);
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
