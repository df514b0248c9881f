#include "storage/recovery/salvage_merge.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/rows/row.h"
#include "engine/rows/scan.h"
#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::array kRowTables = {Table::kRow};
constexpr std::array kHistoryTables = {Table::kHistory, Table::kChanges, Table::kChangeIndex};
constexpr std::array kSessionTables = {Table::kSession, Table::kSessionReply};

// 0 if the meta row is unreadable.
Index AppliedIndexOf(const OtherState& state) {
  const std::optional<std::string> row =
      state.map->Get(state.space, Table::kMeta, kMetaKey).value_or(std::nullopt);
  KvMeta meta;
  return row && DecodeMeta(*row, meta) ? meta.applied.index : Index();
}

bool IsLaterRow(std::string_view row, std::string_view other) {
  RowView one;
  RowView two;
  return !DecodeRow(other, two) || (DecodeRow(row, one) && one.version > two.version);
}

}  // namespace

absl::StatusOr<bool> StateMerge::Run(std::vector<OtherState> others, const KvMeta* meta,
                                     std::vector<std::string>& losses) {
  std::ranges::stable_sort(others, {}, AppliedIndexOf);
  const std::vector<Gap> gaps = GapsIn(kRowTables);
  absl::StatusOr<bool> has_rows = false;
  absl::StatusOr<bool> has_sessions = false;
  absl::StatusOr<bool> has_history = false;
  if (meta != nullptr) {
    has_rows = FillExactly(kRowTables, meta->row_digest, others);
    has_sessions = FillExactly(kSessionTables, meta->session_digest, others);
    has_history = FillExactly(kHistoryTables, meta->history ? meta->history->digest : 0, others);
  }
  for (const absl::StatusOr<bool>* result : {&has_rows, &has_sessions, &has_history}) {
    if (!result->ok()) return result->status();
  }
  if (*has_rows) return *has_sessions && *has_history;
  // A strong delete leaves no tombstone, so there the replica that has applied most decides.
  const bool is_eventual = meta != nullptr && meta->mode.mode == Mode::kEventual;
  for (const Gap& gap : gaps) {
    for (const OtherState& other : others) {
      absl::Status filled = Fill(gap, other, is_eventual ? Winner::kLaterVersion : Winner::kOther);
      if (!filled.ok()) return filled;
    }
    absl::StatusOr<std::string> keys = Describe(gap);
    if (!keys.ok()) return keys.status();
    if (!keys->empty()) losses.push_back(*std::move(keys));
  }
  return false;
}

std::vector<StateMerge::Gap> StateMerge::GapsIn(std::span<const Table> tables) const {
  std::vector<Gap> gaps;
  for (const Table table : tables) {
    const std::string prefix = TablePrefix(space_, table);
    const std::string end = AfterPrefix(prefix);
    for (const LostRange* range = lost_.FirstIn(prefix, end); range != nullptr;
         range = lost_.FirstIn(range->to, end)) {
      Gap& gap = gaps.emplace_back(Gap{table, {}, std::nullopt});
      if (range->from > prefix) gap.from = range->from.substr(prefix.size());
      if (range->to < end) gap.to = range->to.substr(prefix.size());
    }
  }
  return gaps;
}

// A replica leaves alone what it cannot read. In the second turn, each one's rows therefore meet those of all others.
// If no choice is exact, the gaps are left empty.
absl::StatusOr<bool> StateMerge::FillExactly(std::span<const Table> tables, std::uint64_t digest,
                                             std::span<const OtherState> others) {
  const std::vector<Gap> gaps = GapsIn(tables);
  const LostRanges before = lost_;
  absl::Status status;
  for (std::size_t turn = 0; turn < 2 * others.size() && status.ok(); ++turn) {
    for (const Gap& gap : gaps)
      status.Update(Fill(gap, others[turn % others.size()], Winner::kOther));
    std::uint64_t sum = 0;
    for (const Table table : tables) {
      const auto add = [&](const MapRow& row) {
        sum += DigestOfMapRow(table, row.key, row.value);
        return ScanStep::kGoOn;
      };
      status.Update(ScanRows(map_, space_, {table, {}, std::nullopt, kScanPage}, add));
    }
    if (status.ok() && sum == digest) {
      for (const Table table : tables)
        lost_.Remove(TablePrefix(space_, table), AfterPrefix(TablePrefix(space_, table)));
      return true;
    }
    if (gaps.empty()) break;
  }
  lost_ = before;
  for (const Gap& gap : gaps) status.Update(Clear(gap));
  if (!status.ok()) return status;
  return false;
}

absl::Status StateMerge::Fill(const Gap& gap, const OtherState& other, Winner winner) {
  const std::string prefix = TablePrefix(space_, gap.table);
  for (std::optional<std::string> from = gap.from; from;) {
    absl::StatusOr<ReadablePage> page =
        other.map->ScanReadable(other.space, gap.table, *from, gap.to, kScanPage);
    if (!page.ok()) return page.status();
    const Gap read{gap.table, *from, page->end ? page->end : gap.to};
    absl::Status status = winner == Winner::kOther ? Clear(read) : absl::OkStatus();
    std::vector<MapChange> changes;
    for (MapRow& row : page->rows) {
      const std::optional<std::string> own =
          map_.Get(space_, gap.table, row.key).value_or(std::nullopt);
      if (!own || IsLaterRow(row.value, *own))
        changes.push_back({gap.table, std::move(row.key), std::move(row.value)});
    }
    if (!changes.empty()) status.Update(map_.Write(space_, changes));
    if (!status.ok()) return status;
    lost_.Remove(prefix + read.from, read.to ? prefix + *read.to : AfterPrefix(prefix));
    from = std::move(page->next);
  }
  return absl::OkStatus();
}

absl::Status StateMerge::Clear(const Gap& gap) {
  std::vector<MapChange> changes;
  const auto erase = [&](const MapRow& row) {
    changes.push_back({gap.table, row.key, std::nullopt});
    return ScanStep::kGoOn;
  };
  absl::Status status = ScanRows(map_, space_, {gap.table, gap.from, gap.to, kScanPage}, erase);
  if (!changes.empty()) status.Update(map_.Write(space_, changes));
  return status;
}

// Empty if nothing was found, and the gap will be listed as lost.
absl::StatusOr<std::string> StateMerge::Describe(const Gap& gap) const {
  std::optional<std::string> first;
  std::string last;
  const auto note = [&](const MapRow& row) {
    if (!first) first = row.key;
    last = row.key;
    return ScanStep::kGoOn;
  };
  absl::Status scanned = ScanRows(map_, space_, {gap.table, gap.from, gap.to, kScanPage}, note);
  if (!scanned.ok()) return scanned;
  const std::string prefix = TablePrefix(space_, gap.table);
  if (!first &&
      lost_.FirstIn(prefix + gap.from, gap.to ? prefix + *gap.to : AfterPrefix(prefix)) != nullptr)
    return std::string();
  if (!first) return "possibly some keys of a damaged range, in which the other replicas have none";
  return absl::StrCat("possibly some writes to the keys from \"", absl::CHexEscape(*first),
                      "\" to \"", absl::CHexEscape(last),
                      "\", which were taken from replicas at other log positions");
}

}  // namespace quorate
