#include "engine/repair/skipped_writes.h"

#include <algorithm>
#include <utility>

#include "engine/rows/row.h"

namespace quorate {

// Below cluster version 6, the meta row has the horizon only in milliseconds.
SkippedWrites::SkippedWrites(std::vector<OriginId> origins, const KvMeta& own)
    : origins_(std::move(origins)),
      era_(own.mode.era),
      horizon_(own.cleanup.empty() ? own.expired_before << kCounterBits : own.cleanup.horizon) {}

bool SkippedWrites::AddPage(std::string_view bytes) {
  REQUIRE(range_);
  const std::optional<ReadablePage> page = DecodeReadablePage(bytes, *range_);
  if (!page || page->end != page->next) return false;
  for (const MapRow& stored : page->rows) {
    RowView row;
    DecodeRow(stored.value, row);
    const Stamp stamp(row.changed_by().ord);
    for (const OriginId origin : origins_) {
      if (stamp <= horizon_ || row.changed_by() != VersionOf(era_, origin, stamp)) continue;
      const EventualWrite write = WriteOfRow(stored);
      writes_[origin].push_back({stamp, Payload(EncodeWrites({&write, 1}))});
    }
  }
  range_.reset();
  if (page->next) range_ = RowRange{Table::kRow, *page->next};
  return true;
}

std::optional<rebuild::Merge> SkippedWrites::TakeWrites() {
  if (writes_.empty()) return std::nullopt;
  const auto first = writes_.extract(writes_.begin());
  return rebuild::Merge{first.key(), std::move(first.mapped())};
}

VersionVector SkippedWrites::Combine(const VersionVector& own, const VersionVector& peers) const {
  VersionVector merged;
  for (const OriginAt& at : own.origins()) {
    if (std::ranges::count(origins_, at.origin) == 0) merged.Raise(at.origin, at.seq);
  }
  for (const OriginId origin : origins_) merged.Raise(origin, peers.Of(origin));
  return merged;
}

}  // namespace quorate
