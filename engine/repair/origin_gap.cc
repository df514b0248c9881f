#include "engine/repair/origin_gap.h"

#include <algorithm>
#include <utility>

namespace quorate {

bool GapAnchor::Confirms(const OriginPlace& end) const {
  return (entry ? PlaceAfter(end, *entry) : end) == place;
}

OriginPlace PlaceAfter(const OriginPlace& before, const OriginEntry& entry) {
  return {Next(before.seq), entry.stamp, ChainOf(before.chain, Next(before.seq), entry)};
}

OriginPlace PlaceAfter(const LogBatch& batch) {
  OriginPlace at = batch.before;
  for (const OriginEntry& entry : batch.origin_entries) at = PlaceAfter(at, entry);
  return at;
}

OriginGap::OriginGap(std::uint64_t first, GapAnchor anchor)
    : first_(first), wanted_(first), anchor_(std::move(anchor)) {}

OriginGap::Proof OriginGap::Prove(LogBatch& batch) {
  std::vector<OriginEntry>& entries = batch.origin_entries;
  const std::uint64_t before = batch.before.seq.value();
  if (entries.empty() || before + 1 < first_ || before >= anchor_.place.seq.value())
    return Proof::kRefuted;
  const std::uint64_t offered = entries.size();
  const std::uint64_t needed = anchor_.last_unreadable() - before;
  if (offered < needed) {
    peers_end_ = PlaceAfter(batch);
    wanted_ = before + offered + 1;
    INVARIANT(first_ < wanted_);
    INVARIANT(wanted_ <= anchor_.last_unreadable());
    return Proof::kTooShort;
  }
  entries.resize(needed);
  if (!anchor_.Confirms(PlaceAfter(batch))) return Proof::kRefuted;
  if (anchor_.entry) entries.push_back(*anchor_.entry);
  anchor_ = {batch.before};
  // The peer's next batch is likely to be as long as this one.
  wanted_ = before + 1 - std::min(offered, before + 1 - first_);
  peers_end_.reset();
  INVARIANT(first_ <= wanted_);
  INVARIANT(wanted_ <= anchor_.last_unreadable() + 1);
  return Proof::kProven;
}

}  // namespace quorate
