#include "net/api/late_guards.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "engine/rows/row.h"

namespace quorate::api {
namespace {

// The rows are read on the event loop.
constexpr std::size_t kMaxGuardReadBytes = std::size_t{4} << 20;

// These were listed without being compared with their key.
bool WasNotJudged(const Conflict& record) {
  return record.late == LateReason::kEventual || record.late == LateReason::kUnordered;
}

bool NeedsStoredRow(const Conflict& record) {
  const ConflictWrite& winner = record.winner;
  return WasNotJudged(record) || (winner.version != Version{} && !winner.is_delete &&
                                  (!winner.is_strong || winner.version.origin != 0));
}

// An applied late write has a strong version, and keeps its own among the two of its rank. A rank that begins with
// the row's version belongs to a strong write.
bool IsAppliedFrom(const RowView& row, const Version& write) {
  if (row.late_rank.empty()) return false;
  Decoder rank(row.late_rank);
  const Version first = DecodeVersion(rank);
  return first != row.version && (write == first || write == DecodeVersion(rank));
}

// In a strong era, a row has a log index and a late write a timestamp, which cannot be compared. The modes alternate.
bool IsOlder(const RowView& row, const Version& write, const ModeState& now) {
  const bool is_strong_era = (write.era % 2 == now.era % 2) == (now.mode == Mode::kStrong);
  return is_strong_era ? row.changed_by().era < write.era : row.changed_by() < write;
}

}  // namespace

std::expected<GuardedPage, Error> AddGuards(const NodeContext& node, GroupId group,
                                            Conflicts page) {
  const std::expected<StateSummary, Error> state = FindReplica(node, group);
  if (!state) return std::unexpected(state.error());
  const std::optional<GroupDetails> details = node.view.DetailsOf(group);
  if (!details) return std::unexpected(RefusalError(node, group, Refusal::kNoReplica));
  std::vector<Conflict>& records = page.report.records;
  std::vector<std::optional<Version>> guards;
  std::size_t bytes = 0;
  for (const Conflict& record : records) {
    if (bytes > kMaxGuardReadBytes) break;
    std::optional<Version>& guard =
        guards.emplace_back(record.winner.is_delete ? Version{} : record.winner.version);
    if (!NeedsStoredRow(record)) continue;
    const absl::StatusOr<MapPage> stored =
        node.view.Scan(group, Table::kRow, record.key, {.rows = 1, .bytes = 1});
    if (!stored.ok()) return std::unexpected(RefusalError(node, group, Refusal::kLoading));
    if (stored->rows.empty()) continue;
    bytes += stored->rows[0].value.size();
    if (stored->rows[0].key != record.key) continue;
    RowView row;
    if (!DecodeRow(stored->rows[0].value, row))
      return std::unexpected(RefusalError(node, group, Refusal::kLoading));
    if (!WasNotJudged(record)) {
      if (IsAppliedFrom(row, record.winner.version)) guard = row.version;
    } else if (!IsOlder(row, record.loser.version, details->mode_state)) {
      guard.reset();
    } else if (!row.tombstone() && !IsOver(row.expiry_ms, page.clock.now_ms)) {
      guard = row.version;
    }
  }
  if (guards.size() < records.size()) {
    page.report.next = absl::BytesToHexString(records[guards.size()].Position());
    records.resize(guards.size());
  }
  return GuardedPage{std::move(page), std::move(guards)};
}

}  // namespace quorate::api
