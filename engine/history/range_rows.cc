#include "engine/history/range_rows.h"

#include <algorithm>
#include <compare>
#include <numeric>
#include <utility>

namespace quorate::history {
namespace {

bool HasFilters(const Read& read) {
  return (read.min_modified | read.max_modified | read.min_created | read.max_created) != 0;
}

bool IsWithin(std::int64_t revision, std::int64_t min, std::int64_t max) {
  return (min == 0 || revision >= min) && (max == 0 || revision <= max);
}

std::strong_ordering OrderBy(Attribute attribute, const KeyValue& a, const KeyValue& b) {
  switch (attribute) {
    case Attribute::kKey:
      return a.key <=> b.key;
    case Attribute::kWrites:
      return a.writes <=> b.writes;
    case Attribute::kCreated:
      return a.created <=> b.created;
    case Attribute::kModified:
      return a.modified <=> b.modified;
    case Attribute::kValue:
      return a.value <=> b.value;
    case Attribute::kLease:
      return a.lease <=> b.lease;
  }
  UNREACHABLE("an attribute was checked when it was decoded");
}

void SortRows(const Read& read, std::vector<KeyValue>& rows) {
  if (IsInKeyOrder(read)) return;
  std::sort(rows.begin(), rows.end(), [&read](const KeyValue& a, const KeyValue& b) {
    const std::strong_ordering order = OrderBy(read.sort_by, a, b);
    if (std::is_eq(order)) return a.key < b.key;
    return read.order == Order::kDescending ? std::is_gt(order) : std::is_lt(order);
  });
}

}  // namespace

bool IsInKeyOrder(const Read& read) {
  return read.sort_by == Attribute::kKey && read.order != Order::kDescending;
}

bool WantsMoreRows(const Read& read, const std::vector<KeyValue>& rows) {
  if (read.count_only) return false;
  const bool ends_early = IsInKeyOrder(read) || (read.order == Order::kNone && !HasFilters(read));
  return read.limit <= 0 || !ends_early || std::ssize(rows) <= read.limit;
}

void AddRow(const Read& read, KeyValue row, std::vector<KeyValue>& rows) {
  if (!IsWithin(row.modified, read.min_modified, read.max_modified) ||
      !IsWithin(row.created, read.min_created, read.max_created))
    return;
  if (read.keys_only && read.sort_by != Attribute::kValue) std::string().swap(row.value);
  rows.push_back(std::move(row));
  if (read.limit <= 0 || std::ssize(rows) / 2 <= read.limit) return;
  SortRows(read, rows);
  rows.resize(static_cast<std::size_t>(read.limit) + 1);
}

void FinishRows(const Read& read, StepResult& result) {
  SortRows(read, result.rows);
  result.flag = read.limit > 0 && std::ssize(result.rows) > read.limit;
  if (result.flag) result.rows.resize(static_cast<std::size_t>(read.limit));
  if (!read.keys_only) return;
  for (KeyValue& row : result.rows) row.value.clear();
}

}  // namespace quorate::history
