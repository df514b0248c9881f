#include "sim/machine/old_origins.h"

#include <algorithm>
#include <set>
#include <vector>

#include "sim/check/copies.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/late_writes.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

void CopyRows(const KvImage& from, KvImage& to, const std::string& prefix) {
  const std::string end = AfterPrefix(prefix);
  to.erase(to.lower_bound(prefix), to.lower_bound(end));
  to.insert(from.lower_bound(prefix), from.lower_bound(end));
}

bool FitsRaftLog(const DiskCopy& old, const DiskCopy& now) {
  return old.generation == now.generation && old.state &&
         old.state->applied.value() >= now.logs.at({}).start;
}

// `old`: nullopt if the copy lacks the namespace.
void ReportRestore(Shared& shared, NodeId node, GroupId group, const std::optional<DiskCopy>& old) {
  EraCheckers& eras = shared.invariants.eras();
  const DiskCopy::State state = old ? old->state.value_or(DiskCopy::State()) : DiskCopy::State();
  std::vector<RecoveredOrigin> logs;
  for (const OriginRow& row : old ? old->origins.origins : std::vector<OriginRow>()) {
    const OriginSeq merged = row.era == state.era ? state.merged.Of(row.origin) : OriginSeq();
    logs.push_back({row.origin, row.dropped, row.last, merged, row.era, row.skipped});
  }
  eras.OnRestored(node, group, logs, state.applied);
  shared.invariants.late_writes().OnRestored(node, group, logs, shared.serial.model(group));
  if (eras.record.history.WasEverEventual(group)) {
    Mark(shared, "fork.node_restored");
    shared.has_restored_origins = true;
  }
}

}  // namespace

bool RestoreOrigins(Shared& shared, const Identity& identity, const StoreImages& old,
                    StoreImages& disk) {
  const NodeId node = identity.node;
  const std::uint32_t seed = SeedOf(identity);
  bool has_restored = false;
  for (const GroupId group : shared.members.groups()) {
    if (group == kSystemGroup || shared.catalogue.IsGone(group) ||
        !shared.invariants.eras().record.holders.HaveRestoresCaughtUp(node, group))
      continue;
    const std::optional<DiskCopy> then = ReadCopy(node, {old.log, old.map, seed}, group);
    const std::optional<DiskCopy> now = ReadCopy(node, {disk.log, disk.map, seed}, group);
    if (!then || !now || !FitsRaftLog(*then, *now) ||
        (then->origins.origins.empty() && now->origins.origins.empty()))
      continue;
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOrigins, group));
    CopyRows(old.log, disk.log, GroupKey(LogTag::kOriginEntry, group));
    CopyRows(old.map, disk.map, SpacePrefix({group, then->generation}));
    CopyRows(old.map, disk.map, TablePrefix({group, then->generation}, Table::kChanges));
    const auto is_fallback = [&](const OriginRow& row) {
      return shared.invariants.eras().record.history.HasFallback({group, row.era});
    };
    if (std::ranges::any_of(now->origins.origins, is_fallback))
      Mark(shared, "fallback.log_restored");
    shared.Watch([&](Invariants& watch) {
      ReportRestore(shared, node, group, then);
      watch.OnOriginsRestored(node, group);
    });
    has_restored = true;
  }
  return has_restored;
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
  for (const GroupId group : groups)
    ReportRestore(shared, identity.node, group,
                  ReadCopy(identity.node, {old.log, old.map, SeedOf(identity)}, group));
}

}  // namespace quorate::sim
