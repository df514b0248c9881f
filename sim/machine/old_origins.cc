#include "sim/machine/old_origins.h"

#include <algorithm>
#include "sim/check/copies.h"
#include "sim/check/late_writes.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

void CopyRows(const KvImage& from, KvImage& to, const std::string& prefix) {
  const std::string end = AfterPrefix(prefix);
  to.erase(to.lower_bound(prefix), to.lower_bound(end));
  to.insert(from.lower_bound(prefix), from.lower_bound(end));
}

// The Raft log continues the old state, and the node has acted on no switch or change of members since.
bool FitsRaftLog(const DiskCopy& old, const DiskCopy& now, std::uint32_t era) {
  const auto is_plain = [era](const OriginRow& row) { return row.era == era && !row.skipped; };
  return old.generation == now.generation && old.origins.acted == now.origins.acted && old.state &&
         old.state->applied.value() >= now.logs.at({}).start &&
         std::ranges::all_of(old.origins.origins, is_plain) &&
         std::ranges::all_of(now.origins.origins, is_plain);
}

}  // namespace

std::vector<RestoredEra> RestoreOrigins(Shared& shared, const Identity& identity,
                                        const DiskImage& old, DiskImage& disk) {
  std::vector<RestoredEra> restored;
  // The image may hold damage that has been repaired since.
  if (shared.catalogue.model().version() < kClusterVersion4 ||
      !old.log.contains(GroupKey(LogTag::kOutline, kSystemGroup)) || shared.has_repairable_damage ||
      !shared.damage.empty() || shared.promise_broken)
    return restored;
  const std::uint32_t seed = SeedOf(identity);
  for (const GroupId group : shared.members.groups()) {
    const std::optional<EraId> era =
        group == kSystemGroup ? std::nullopt
                              : shared.invariants.eras().RestorableEra(identity.node, group);
    if (!era) continue;
    const std::optional<DiskCopy> then = ReadCopy(identity.node, {old.log, old.map, seed}, group);
    const std::optional<DiskCopy> now = ReadCopy(identity.node, {disk.log, disk.map, seed}, group);
    if (!then || !now || !FitsRaftLog(*then, *now, era->era)) continue;
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOrigins, group));
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOriginEntry, group));
    CopyRows(old.map, disk.map, SpacePrefix({group, then->generation}));
    CopyRows(old.map, disk.map, TablePrefix({group, then->generation}, Table::kChanges));
    restored.push_back({*era});
    for (const OriginRow& row : then->origins.origins) {
      restored.back().held.Raise(row.origin, row.last.seq);
      restored.back().dropped.Raise(row.origin, row.dropped.seq);
    }
  }
  return restored;
}

bool RestoreFallbackLogs(Shared& shared, const Identity& identity, const DiskImage& old,
                         DiskImage& disk) {
  if (shared.has_repairable_damage || !shared.damage.empty() || shared.promise_broken) return false;
  const std::uint32_t seed = SeedOf(identity);
  bool has_restored = false;
  for (const GroupId group : shared.members.groups()) {
    if (group == kSystemGroup) continue;
    std::optional<DiskCopy> then = ReadCopy(identity.node, {old.log, old.map, seed}, group);
    const std::optional<DiskCopy> now = ReadCopy(identity.node, {disk.log, disk.map, seed}, group);
    if (!then || !now || now->origins.origins.size() != 1) continue;
    const OriginRow& own = now->origins.origins.front();
    const std::vector<OriginRow>& kept = then->origins.origins;
    const auto is_prefix = [&](const OriginRow& row) {
      return row.era == own.era && row.origin == own.origin && row.last.seq < own.last.seq;
    };
    if (!shared.invariants.eras().HasFallback({group, own.era}) ||
        !std::ranges::all_of(kept, is_prefix))
      continue;
    then->origins.acted = now->origins.acted;
    const std::string key = GroupKey(LogTag::kOrigins, group);
    disk.log[key] = Seal(key, EncodeOrigins(then->origins), seed);
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOriginEntry, group));
    shared.invariants.late_writes().fallback().OnRestored(
        {group, own.era}, {own.origin, kept.empty() ? OriginSeq() : kept.front().last.seq});
    has_restored = true;
  }
  return has_restored;
}

}  // namespace quorate::sim
