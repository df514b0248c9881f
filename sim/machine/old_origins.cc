#include "sim/machine/old_origins.h"

#include <algorithm>
#include <set>
#include "sim/check/copies.h"
#include "sim/check/late_writes.h"
#include "sim/scenario/text.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

void CopyRows(const KvImage& from, KvImage& to, const std::string& prefix) {
  const std::string end = AfterPrefix(prefix);
  to.erase(to.lower_bound(prefix), to.lower_bound(end));
  to.insert(from.lower_bound(prefix), from.lower_bound(end));
}

bool HasOnlyPlainLogsOf(const OriginsRow& logs, std::uint32_t era) {
  return std::ranges::all_of(
      logs.origins, [era](const OriginRow& row) { return row.era == era && !row.skipped; });
}

RestoredEra EraAsIn(const OriginsRow& logs, EraId era) {
  RestoredEra restored{era};
  for (const OriginRow& row : logs.origins) {
    if (row.era != era.era) continue;
    restored.held.Raise(row.origin, row.last.seq);
    restored.dropped.Raise(row.origin, row.dropped.seq);
  }
  return restored;
}

bool HasHadDamage(const Shared& shared) {
  return shared.has_repairable_damage || !shared.damage.empty();
}

// The Raft log continues the old state, and the node has acted on no switch or change of members since.
bool FitsRaftLog(const DiskCopy& old, const DiskCopy& now, std::uint32_t era) {
  return old.generation == now.generation && old.origins.acted == now.origins.acted && old.state &&
         old.state->applied.value() >= now.logs.at({}).start &&
         HasOnlyPlainLogsOf(old.origins, era) && HasOnlyPlainLogsOf(now.origins, era);
}

void ForgetEndedEras(Eras& eras, NodeId node, GroupId group, const OriginsRow& old,
                     const OriginsRow& now) {
  for (const OriginsRow* const logs : {&old, &now}) {
    for (const OriginRow& row : logs->origins)
      eras.OnRestoredAfterEnd(node, {group, row.era}, EraAsIn(old, {group, row.era}).held);
  }
}

// false: no repair is promised.
bool ForgetOriginsOf(Shared& shared, NodeId node, GroupId group, const OriginsRow& old,
                     const OriginsRow& now) {
  Eras& eras = shared.invariants.eras();
  if (EncodeOrigins(old) == EncodeOrigins(now)) return true;
  if (shared.is_record_void() || shared.IsLeftOut(group)) return false;
  if (!shared.catalogue.IsGone(group)) {
    // The node would accept writes in an era that has ended, or forget late writes.
    if (eras.HasEndedAfter(group, old.acted) || shared.invariants.late_writes().is_used())
      return false;
    if (eras.IsEventualAt(group, shared.invariants.committed(group))) {
      const std::optional<EraId> era = eras.RestorableEra(node, group);
      if (!era || HasHadDamage(shared) || !HasOnlyPlainLogsOf(old, era->era) ||
          !HasOnlyPlainLogsOf(now, era->era))
        return false;
      ReportFork(shared, node, EraAsIn(old, *era));
      return true;
    }
  }
  ForgetEndedEras(eras, node, group, old, now);
  return true;
}

}  // namespace

std::vector<RestoredEra> RestoreOrigins(Shared& shared, const Identity& identity,
                                        const StoreImages& old, StoreImages& disk) {
  std::vector<RestoredEra> restored;
  // The image may hold damage that has been repaired since.
  if (shared.catalogue.model().version() < kClusterVersion4 ||
      !old.log.contains(GroupKey(LogTag::kOutline, kSystemGroup)) || HasHadDamage(shared) ||
      shared.is_record_void())
    return restored;
  const std::uint32_t seed = SeedOf(identity);
  for (const GroupId group : shared.members.groups()) {
    const std::optional<EraId> era =
        group == kSystemGroup ? std::nullopt
                              : shared.invariants.eras().RestorableEra(identity.node, group);
    if (!era || shared.IsLeftOut(group)) continue;
    const std::optional<DiskCopy> then = ReadCopy(identity.node, {old.log, old.map, seed}, group);
    const std::optional<DiskCopy> now = ReadCopy(identity.node, {disk.log, disk.map, seed}, group);
    if (!then || !now || !FitsRaftLog(*then, *now, era->era)) continue;
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOrigins, group));
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOriginEntry, group));
    CopyRows(old.map, disk.map, SpacePrefix({group, then->generation}));
    CopyRows(old.map, disk.map, TablePrefix({group, then->generation}, Table::kChanges));
    restored.push_back(EraAsIn(then->origins, *era));
  }
  return restored;
}

bool RestoreFallbackLogs(Shared& shared, const Identity& identity, const StoreImages& old,
                         StoreImages& disk) {
  if (HasHadDamage(shared) || shared.is_record_void()) return false;
  const std::uint32_t seed = SeedOf(identity);
  bool has_restored = false;
  for (const GroupId group : shared.members.groups()) {
    if (group == kSystemGroup || shared.IsLeftOut(group)) continue;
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

void ReportFork(Shared& shared, NodeId node, const RestoredEra& restored) {
  Mark(shared, "fork.node_restored");
  shared.has_restored_origins = true;
  shared.verdicts.exemptions().Grant(Exempt::kForkedLog, restored.era.group, "", restored.era.era);
  shared.invariants.eras().OnRestored(node, restored.era, restored.held, restored.dropped);
}

void ForgetOrigins(Shared& shared, const Identity& identity, const StoreImages& old,
                   const StoreImages& now) {
  std::set<GroupId> groups;
  for (const StoreImages* const disk : {&old, &now}) {
    for (const auto& row : disk->log) {
      const std::optional<LogKey> key = ParseLogKey(row.first);
      if (key && key->tag == LogTag::kOrigins && key->group != kSystemGroup)
        groups.insert(key->group);
    }
  }
  const auto origins_on = [&](const StoreImages& disk, GroupId group) {
    const std::optional<DiskCopy> copy =
        ReadCopy(identity.node, {disk.log, disk.map, SeedOf(identity)}, group);
    return copy ? copy->origins : OriginsRow();
  };
  for (const GroupId group : groups) {
    const OriginsRow then = origins_on(old, group);
    const OriginsRow lost = origins_on(now, group);
    if (ForgetOriginsOf(shared, identity.node, group, then, lost)) continue;
    if (!shared.IsLeftOut(group))
      shared.Grant(Exempt::kOldOrigins, group,
                   Cat(kOverBudget, ": no repair is promised for the origin logs of group ",
                       group.value(), " on ", NodeName(identity.node)));
    if (!shared.IsLeftOut(group)) continue;  // checks.after_data_loss
    shared.verdicts.exemptions().Grant(Exempt::kForkedLog, group, "");
    shared.invariants.eras().Untrack(group);
    ForgetEndedEras(shared.invariants.eras(), identity.node, group, then, lost);
  }
}

}  // namespace quorate::sim
