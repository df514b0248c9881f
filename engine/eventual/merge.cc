#include "engine/eventual/merge.h"

#include <utility>

namespace quorate {
namespace {

RowView RowOf(const Version& version, const EventualWrite& write) {
  RowView row{.version = version,
              .expiry_ms = write.expiry_ms,
              .flags = write.value.has_value() ? 0 : kRowTombstone,
              .value = write.value.value_or(std::string_view()),
              .replaced = write.replaced};
  if (write.replaced != Version{}) row.flags |= kRowReplaces;
  return row;
}

}  // namespace

absl::Status Merge(const Version& version, std::span<const EventualWrite> writes, RowOverlay& rows,
                   MergeCounts& counts, std::vector<MapChange>* lost) {
  rows.Prefetch(writes);
  const auto lose = [&](std::string_view key, const Version& of, std::string row) {
    ++counts.conflicts;
    if (lost != nullptr) lost->push_back({Table::kLost, TombstoneKey(of, key), std::move(row)});
  };
  for (const EventualWrite& write : writes) {
    const absl::StatusOr<RowOverlay::Slot*> found = rows.Find(write.key);
    if (!found.ok()) return found.status();
    RowOverlay::Slot& slot = **found;
    const Version there = slot.stored_version();
    if (there == version) {
      ++counts.repeated;
    } else if (there < version) {
      ++counts.won;
      if (slot.present() && write.replaced < there) lose(write.key, there, slot.stored());
      rows.Store(write.key, slot, RowOf(version, write));
    } else {
      ++counts.lost;
      if (write.value.has_value() && slot.replaced() < version)
        lose(write.key, version, EncodeRow(RowOf(version, write)));
    }
  }
  return absl::OkStatus();
}

}  // namespace quorate
