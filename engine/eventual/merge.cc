#include "engine/eventual/merge.h"

#include <utility>

namespace quorate {
namespace {

RowView RowOf(const Version& version, const EventualWrite& write) {
  const RowRank rank = RankOf(version, write);
  RowView row{.version = rank.version,
              .expiry_ms = write.expiry_ms,
              .flags = write.value.has_value() ? 0 : kRowTombstone,
              .value = write.value.value_or(std::string_view()),
              .replaced = write.replaced,
              .refreshed = rank.refreshed};
  if (write.is_refresh) row.flags |= kRowRefreshed;
  if (write.replaced != Version{}) row.flags |= kRowReplaces;
  return row;
}

}  // namespace

absl::Status Merge(const Version& version, std::span<const EventualWrite> writes, RowOverlay& rows,
                   MergeCounts& counts, std::vector<MapChange>* lost) {
  rows.Prefetch(writes);
  rows.Reserve(writes.size());
  const auto lose = [&](std::string_view key, const Version& of, std::string row) {
    ++counts.conflicts;
    if (lost != nullptr) lost->push_back({Table::kLost, TombstoneKey(of, key), std::move(row)});
  };
  for (const EventualWrite& write : writes) {
    const absl::StatusOr<RowOverlay::Slot*> found = rows.Find(write.key, ReadNeed::kSummary);
    if (!found.ok()) return found.status();
    RowOverlay::Slot& slot = **found;
    const Version there = slot.stored_version();
    const RowRank rank = RankOf(version, write);
    if (slot.rank() == rank) {
      ++counts.repeated;
    } else if (slot.rank() < rank) {
      ++counts.won;
      if (slot.present() && write.replaced < there && there < rank.version) {
        if (absl::Status read = rows.Find(write.key).status(); !read.ok()) return read;
        lose(write.key, there, slot.stored());
      }
      rows.Store(write.key, slot, RowOf(version, write));
    } else {
      ++counts.lost;
      SOMETIMES(write.is_refresh && !slot.present(), "era.refresh_lost_to_delete");
      if (write.value.has_value() && !write.is_refresh && slot.replaced() < version &&
          version < there)
        lose(write.key, version, EncodeRow(RowOf(version, write)));
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate
