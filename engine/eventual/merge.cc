#include "engine/eventual/merge.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/eventual/seen.h"
#include "engine/rows/collection.h"

namespace quorate {
namespace {

RowView RowOf(const Version& version, const EventualWrite& write) {
  const RowRank rank = RankOf(version, write);
  RowView row{.version = rank.version,
              .expiry_ms = write.expiry_ms,
              .flags = write.value.has_value() ? 0 : kRowTombstone,
              .value = write.value.value_or(std::string_view()),
              .replaced = write.replaced,
              .refreshed = rank.refreshed,
              .seen = write.seen};
  if (write.is_refresh) row.flags |= kRowRefreshed;
  if (write.replaced != Version{}) row.flags |= kRowReplaces;
  if (!write.seen.empty()) row.flags |= kRowSeen;
  return row;
}

bool IsStripped(const EventualWrite& write, std::string_view stripped) {
  std::pair<std::uint64_t, std::string_view> end;
  return write.expiry_ms != 0 && DecodeExpiryKey(stripped, end.first, end.second) &&
         std::pair(write.expiry_ms, write.key) < end;
}

bool IsDeleteRow(const RowView& row) { return row.tombstone() && !row.is_stub(); }

// Without `seen`, a write after a collected tombstone cannot be told from one that missed the delete.
bool IsConflict(const RowView& loser, const RowView& winner, std::uint64_t missed_horizon = 0) {
  if (loser.version == Version{} || loser.version == winner.version) return false;
  if (IsDeleteRow(loser) && (IsDeleteRow(winner) || winner.seen.empty())) return false;
  return !HasSeen({winner.version, winner.replaced, winner.seen}, loser.version, missed_horizon);
}

void AddConflict(std::string_view key, const RowView& loser, const RowView& winner,
                 FoundConflicts& found) {
  found.has_seen = found.has_seen || !loser.seen.empty() || !winner.seen.empty();
  found.records.push_back({std::string(key),
                           {loser.version, IsDeleteRow(loser)},
                           {winner.version, IsDeleteRow(winner)}});
  // The winner of a hash or set may lack fields that no write has replaced.
  if ((found.keeps_values || IsCollection(loser.value)) && !loser.tombstone())
    found.records.back().value = loser.value;
}

// The loser is the stored row, whose value may not have been read yet.
absl::Status AddStoredConflict(std::string_view key, RowOverlay& rows, const RowView& winner,
                               FoundConflicts& found) {
  const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key);
  if (!slot.ok()) return slot.status();
  RowView loser = (*slot)->header();
  loser.value = (*slot)->value().value_or("");
  AddConflict(key, loser, winner, found);
  return absl::OkStatus();
}

// The refresh's node had collected the winner, so a restored node had brought the key back. The refresh wins once this replica
// collects the winner too. A refresh that has merely raced with the winner is covered before that.
void NoteLostRefresh(const RowRank& loser, std::string_view seen, const Version& winner,
                     FoundConflicts& found) {
  const Version& refresh = loser.refreshed;
  if (refresh == Version{} || winner == loser.version || winner.era != refresh.era) return;
  SOMETIMES(winner.ord <= refresh.ord, "era.refresh_lost_to_earlier_write");
  if (winner.ord > HorizonOf(seen)) return;
  found.lost_refresh = std::max(found.lost_refresh, Stamp(refresh.ord));
}

// Orders rows of equal rank. What a stub keeps comes first, so the order does not depend on which of them is stripped yet.
auto TieBreakOf(const RowView& row) {
  const std::uint64_t earliness = ~(row.expiry_ms - 1);  // 0 if it never expires
  return std::tuple(row.replaced, row.seen, IsDeleteRow(row), row.is_stub(), earliness, row.value);
}

// Usually the same entry, merged again. Returns whether the row has replaced the stored one.
absl::StatusOr<bool> MergeEqualRank(std::string_view key, const RowView& row, RowOverlay& rows) {
  const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key, ReadNeed::kValue);
  if (!slot.ok()) return slot.status();
  RowView stored;
  if (!DecodeRow((*slot)->stored(), stored))
    return absl::DataLossError("a stored row is malformed");
  if (TieBreakOf(row) <= TieBreakOf(stored)) return false;
  SOMETIMES(true, "era.tie_decided_by_content");
  rows.Store(key, **slot, row);
  return true;
}

}  // namespace

absl::Status Merge(const Version& version, std::span<const EventualWrite> writes, RowOverlay& rows,
                   MergeCounts& counts, FoundConflicts* conflicts, std::string_view stripped) {
  FoundConflicts unused;
  FoundConflicts& lost = conflicts == nullptr ? unused : *conflicts;
  rows.Prefetch(writes);
  rows.Reserve(writes.size());
  for (const EventualWrite& write : writes) {
    const absl::StatusOr<RowOverlay::Slot*> found = rows.Find(write.key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    RowOverlay::Slot& slot = **found;
    RowView row = RowOf(version, write);
    const Version there = slot.stored_version();
    const RowRank rank = RankOf(version, write);
    if (slot.rank() == rank) {
      const absl::StatusOr<bool> has_won =
          MergeEqualRank(write.key, IsStripped(write, stripped) ? StubOf(row) : row, rows);
      if (!has_won.ok()) return has_won.status();
      ++(*has_won ? counts.won : counts.repeated);
    } else if (slot.rank() < rank) {
      ++counts.won;
      NoteLostRefresh(slot.rank(), slot.seen(), rank.version, lost);
      if (write.replaced != there && IsConflict(slot.header(), row)) {
        ++counts.conflicts;
        if (absl::Status read = AddStoredConflict(write.key, rows, row, lost); !read.ok())
          return read;
      }
      if (IsStripped(write, stripped)) {
        SOMETIMES(true, "expiry.stripped_on_arrival");
        row = StubOf(row);
      }
      rows.Store(write.key, slot, row);
    } else {
      ++counts.lost;
      NoteLostRefresh(rank, write.seen, there, lost);
      SOMETIMES(write.is_refresh && !slot.present(), "era.refresh_lost_to_delete");
      if (write.is_refresh || !IsConflict(row, slot.header(), lost.horizon)) continue;
      ++counts.conflicts;
      AddConflict(write.key, row, slot.header(), lost);
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate
