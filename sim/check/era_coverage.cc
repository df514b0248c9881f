#include "sim/check/era_coverage.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <tuple>

#include "engine/rows/row.h"

namespace quorate::sim {

bool CreatedWrite::IsBefore(const CreatedWrite& other) const {
  if (version != other.version || refreshed != other.refreshed)
    return std::tie(version, refreshed) < std::tie(other.version, other.refreshed);
  if (replaced != other.replaced || seen != other.seen)
    return std::tie(replaced, seen) < std::tie(other.replaced, other.seen);
  if (!value || !other.value) return value.has_value();
  if (expiry_ms == other.expiry_ms) return *value < *other.value;
  return expiry_ms == 0 || (other.expiry_ms != 0 && other.expiry_ms < expiry_ms);
}

void EraCoverage::OnCommitted(std::uint32_t era, bool is_fenced, Index index, const Entry& entry) {
  if (index <= last_) return;
  last_ = index;
  era_ = era;
  const std::string_view bytes = entry.payload.bytes();
  if (entry.kind == EntryKind::kRelease) {
    const std::optional<Release> release = DecodeRelease(bytes);
    if (!release || release->era != era) return;
    needed_.Join(release->upto);
    covered_.Join(release->upto);
    if (!release->changes_table()) return;
    VersionVector all = SealedAt(index);
    for (const OriginEnd& end : release->seals) all.Raise(end.origin, end.place.seq);
    seals_[index] = all;
  } else if (entry.kind == EntryKind::kCollect) {
    const std::optional<Collect> collect = DecodeCollect(bytes);
    if (!collect || collect->era != era) return;
    needed_.Join(Expand(collect->needs));
    if (is_fenced) return;
    covered_.Join(Expand(collect->needs));
    horizon_ = std::max(horizon_, collect->upto);
    removals_.push_back({index, covered_, collect, stripped_});
  } else if (entry.kind == EntryKind::kStrip) {
    const std::optional<Strip> strip = DecodeStrip(bytes);
    if (!strip || strip->era != era || is_fenced) return;
    if (strip->may_delete.value_or(true) && horizon_ != Stamp())
      removals_.push_back({index, covered_, std::nullopt, stripped_, strip->end, horizon_});
    stripped_ = std::max(stripped_, strip->end);
  }
}

VersionVector EraCoverage::Expand(const VersionVector& vector) const {
  if (vector.seal() == Index()) return vector;
  VersionVector whole = SealedAt(vector.seal());
  for (const OriginAt& at : vector.origins()) whole.Raise(at.origin, at.seq);
  return whole;
}

VersionVector EraCoverage::SealedAt(Index index) const {
  const auto later = seals_.upper_bound(index);
  return later == seals_.begin() ? VersionVector() : std::prev(later)->second;
}

std::vector<Index> EraCoverage::Removals() const {
  return removals_ | std::views::transform(&Removal::index) | std::ranges::to<std::vector>();
}

bool EraCoverage::Removal::Removes(std::uint32_t era, const std::string& key,
                                   const CreatedWrite& row) const {
  const Version changed = std::max(row.version, row.refreshed);
  const Stamp upto = collect ? collect->upto : horizon;
  if (changed.era == era && changed.ord > upto.value()) return false;
  const std::string expiry = ExpiryKey(row.expiry_ms, key);
  if (!row.value || (row.expiry_ms != 0 && expiry < stripped))
    return collect &&
           (collect->end.deleted.empty() || TombstoneKey(changed, key) < collect->end.deleted);
  if (row.expiry_ms == 0) return false;
  if (!collect) return expiry < strips;
  return row.expiry_ms <= MillisOf(upto) &&
         (collect->end.over.empty() || expiry < collect->end.over);
}

std::vector<Index> EraCoverage::RemovedAt(const std::string& key,
                                          const std::vector<CreatedWrite>& writes) const {
  std::vector<Index> removed(writes.size());
  for (const Removal& removal : removals_) {
    std::vector<std::size_t> merged;
    const CreatedWrite* row = nullptr;
    for (std::size_t i = 0; i < writes.size(); ++i) {
      if (removed[i] != Index() || !removal.covered.Holds(writes[i].dot)) continue;
      merged.push_back(i);
      if (row == nullptr || row->IsBefore(writes[i])) row = &writes[i];
    }
    if (row == nullptr || !removal.Removes(era_, key, *row)) continue;
    for (const std::size_t i : merged) removed[i] = removal.index;
  }
  return removed;
}

}  // namespace quorate::sim
