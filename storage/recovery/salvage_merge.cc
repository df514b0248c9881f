#include "storage/recovery/salvage_merge.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/eventual/entry.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"
#include "storage/keys.h"

namespace quorate {
namespace {

RowRank RankOfStored(std::string_view stored) {
  RowView row;
  return DecodeRow(stored, row) ? RowRank{row.version, row.refreshed} : RowRank{};
}

// The least and the greatest of some keys.
struct KeySpread {
  std::optional<std::string> first;
  std::string last;

  void Add(const std::string& key) {
    if (!first || key < *first) first = key;
    last = std::max(last, key);
  }
  void List(const char* origin, std::vector<std::string>& doubts) const {
    if (!first) return;
    doubts.push_back(absl::StrCat("possibly some writes to the keys from \"",
                                  absl::CHexEscape(*first), "\" to \"", absl::CHexEscape(last),
                                  "\", which were taken from ", origin));
  }
};

}  // namespace

bool StateMerge::FillExactly(std::span<const Table> tables, std::uint64_t digest) {
  const std::uint64_t missing = digest - DigestOfTables(tables);
  if (missing == 0) return true;
  std::vector<Gap> gaps;
  for (const Table table : tables) {
    for (Gap& gap : GapsIn(table)) gaps.push_back(std::move(gap));
  }
  // A copy leaves alone what it cannot read. In the last turn, each one's rows therefore meet those of all others.
  for (const bool may_be_stale : {true, false, false}) {
    for (const StateCopy& other : others_) {
      if (other.may_be_stale != may_be_stale) continue;
      for (const Gap& gap : gaps) Replace(gap, other);
      if (DigestOfGaps(gaps) == missing) return true;
    }
  }
  for (const Gap& gap : gaps) status_.Update(store_.kv->Write({KeysOf(gap)}));
  return false;
}

std::vector<std::string> StateMerge::FillRows(Mode mode) {
  std::vector<std::string> doubts;
  for (const Gap& gap : GapsIn(Table::kRow)) FillRowsOf(gap, mode, doubts);
  return doubts;
}

void StateMerge::FillRowsOf(const Gap& gap, Mode mode, std::vector<std::string>& doubts) {
  const std::string prefix = TablePrefix(space_, Table::kRow);
  const auto own = [&](const MapRow& row) {
    const auto stored = store_.map.Get(space_, Table::kRow, row.key);
    status_.Update(stored.status());
    return RankOfStored(stored.value_or(std::nullopt).value_or(""));
  };
  const auto is_later = [&](const MapRow& row) { return RankOfStored(row.value) > own(row); };
  // A strong delete leaves no tombstone, so there the copy that has applied most decides.
  std::vector<std::pair<Gap, Version>> decided;
  for (const StateCopy& other : others_) {
    if (other.may_be_stale) continue;
    if (mode == Mode::kStrong) Replace(gap, other);
    for (const Gap& part : ReadableParts(gap, other)) {
      if (mode == Mode::kEventual) Copy(part, other, is_later);
      decided.emplace_back(part, Version{other.meta.mode.era, other.meta.applied.index.value()});
    }
  }
  KeySpread replicated;
  const auto note = [&](const MapRow& row) { return replicated.Add(row.key), ScanStep::kGoOn; };
  status_.Update(ScanRows(store_.map, space_, {gap.table, gap.from, gap.to, kScanPage}, note));

  KeySpread stale;
  const auto is_news = [&](const MapRow& row) {
    const auto has_seen = [&](const std::pair<Gap, Version>& one) {
      return one.first.from <= row.key && (!one.first.to || row.key < *one.first.to) &&
             RankOfStored(row.value).version <= one.second;
    };
    if (!is_later(row) || std::ranges::any_of(decided, has_seen)) return false;
    stale.Add(row.key);
    return true;
  };
  for (const StateCopy& other : others_) {
    if (other.may_be_stale) Copy(gap, other, is_news);
  }
  replicated.List("replicas at other log positions", doubts);
  stale.List("older files or the log, and may be stale or missing", doubts);
  if (stale.first) store_.lost.Remove(prefix + *stale.first, prefix + stale.last + '\0');
  if (!replicated.first) return;
  for (const auto& [part, position] : decided) {
    const std::string from = prefix + std::max(part.from, *replicated.first);
    const std::string to = std::min(KeysOf(part).to, prefix + replicated.last + '\0');
    if (from < to) store_.lost.Remove(from, to);
  }
}

std::vector<StateMerge::Gap> StateMerge::GapsIn(Table table) const {
  std::vector<Gap> gaps;
  const std::string prefix = TablePrefix(space_, table);
  const std::string end = AfterPrefix(prefix);
  for (const LostRange* range = store_.lost.FirstIn(prefix, end); range != nullptr;
       range = store_.lost.FirstIn(range->to, end)) {
    Gap& gap = gaps.emplace_back(Gap{table, {}, std::nullopt});
    if (range->from > prefix) gap.from = range->from.substr(prefix.size());
    if (range->to < end) gap.to = range->to.substr(prefix.size());
  }
  return gaps;
}

std::vector<StateMerge::Gap> StateMerge::ReadableParts(const Gap& gap, const StateCopy& other) {
  std::vector<Gap> parts;
  const std::string prefix = TablePrefix(other.space, gap.table);
  const std::string end = gap.to ? prefix + *gap.to : AfterPrefix(prefix);
  for (std::string from = prefix + gap.from; from < end;) {
    const LostRange* range = other.store->lost.FirstIn(from, end);
    if (range == nullptr) {
      parts.push_back({gap.table, from.substr(prefix.size()), gap.to});
      break;
    }
    if (range->from > from)
      parts.push_back({gap.table, from.substr(prefix.size()), range->from.substr(prefix.size())});
    from = range->to;
  }
  return parts;
}

void StateMerge::Copy(const Gap& gap, const StateCopy& other,
                      absl::FunctionRef<bool(const MapRow&)> accepts) {
  const auto copy = [&](MapRow& row) {
    if (!accepts(row)) return ScanStep::kGoOn;
    const MapChange change{gap.table, std::move(row.key), std::move(row.value)};
    status_.Update(store_.map.Write(space_, {&change, 1}));
    return ScanStep::kGoOn;
  };
  status_.Update(
      ScanRows(other.store->map, other.space, {gap.table, gap.from, gap.to, kScanPage}, copy));
}

void StateMerge::Replace(const Gap& gap, const StateCopy& other) {
  for (const Gap& part : ReadableParts(gap, other)) {
    status_.Update(store_.kv->Write({KeysOf(part)}));
    Copy(part, other, [](const MapRow&) { return true; });
  }
}

KvDeleteRange StateMerge::KeysOf(const Gap& gap) const {
  const std::string prefix = TablePrefix(space_, gap.table);
  return {prefix + gap.from, gap.to ? prefix + *gap.to : AfterPrefix(prefix)};
}

std::uint64_t StateMerge::DigestOfTables(std::span<const Table> tables) {
  std::vector<Gap> whole;
  for (const Table table : tables) whole.push_back({table, {}, std::nullopt});
  return DigestOfGaps(whole);
}

std::uint64_t StateMerge::DigestOfGaps(std::span<const Gap> gaps) {
  std::uint64_t sum = 0;
  for (const Gap& gap : gaps) {
    const auto add = [&](const MapRow& row) {
      sum += DigestOfMapRow(gap.table, row.key, row.value);
      return ScanStep::kGoOn;
    };
    status_.Update(ScanRows(store_.map, space_, {gap.table, gap.from, gap.to, kScanPage}, add));
  }
  return sum;
}

}  // namespace quorate
