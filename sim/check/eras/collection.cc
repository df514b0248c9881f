#include "sim/check/eras/collection.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {

void CollectionCheck::CheckCompaction(const EraReplica& replica, OriginAt last) {
  const RecordedEra& era = replica.era;
  if (era.is_dropped || era.ended || record_.holders.AllMembersHold(replica.id, last)) return;
  const std::uint64_t kept = era.entries.logs.at(last.origin).size() - last.seq.value();
  const bool is_due = kept >= max_kept_ || era.coverage.sealed().Holds(last);
  verdicts_.Expect(Check::kCollected, is_due && MajorityHoldsAllCompacted(replica.id), [&] {
    return absl::StrCat(replica.Prefix(), "drops ", Show(last), ", which is on ",
                        record_.holders.Count(replica.id, last), " disks, and only ", kept,
                        " entries were created since");
  });
  ReachMark("era.entries_dropped_that_a_member_lacks");
}

bool CollectionCheck::MajorityHoldsAllCompacted(EraId id) const {
  VersionVector compacted;
  for (const auto& [node, disk] : record_.disks.all()) {
    const auto of_era = disk.compacted.find(id);
    if (of_era != disk.compacted.end()) compacted.Join(of_era->second);
  }
  return record_.history.At(id).MajorityOfVoters([&](NodeId voter) {
    const OriginDisk* const disk = record_.disks.Find(voter);
    if (disk == nullptr) return false;
    return disk->is_wiped || std::ranges::all_of(compacted.origins(), [&](const OriginAt& last) {
             return disk->HoldsUpTo(id, last.origin) >= last.seq || disk->HasForgotten(id, last);
           });
  });
}

bool CollectionCheck::CheckHasEra(NodeId node, GroupId group,
                                  const std::optional<Collect>& collect) {
  const EraId id{group, collect ? collect->era : 0};
  return verdicts_.Expect(Check::kCollected, collect && record_.history.IsKnown(id), [&] {
    return PrefixOf(node, id) + "drops tombstones for an entry that belongs to no era";
  });
}

void CollectionCheck::CheckCollect(NodeId node, EraId id, const Collect& collect) {
  const EntryHolders& holders = record_.holders;
  for (const auto& [writer, log] : record_.history.At(id).entries.logs) {
    const auto later = std::ranges::partition_point(
        log, [&](const CreatedEntry& entry) { return entry.stamp <= collect.upto; });
    const OriginAt last{writer, OriginSeq(static_cast<std::uint64_t>(later - log.begin()))};
    if (last.seq == OriginSeq() ||
        (record_.history.IsOfRestoredNode(id, writer) && !Contains(collect.named, writer)))
      continue;
    // No member accepts the entries that a lost node still creates.
    const bool is_safe = holders.IsLostWithCreator(id, last) || holders.AllMembersHold(id, last);
    verdicts_.Expect(Check::kCollected, is_safe, [&] {
      return absl::StrCat(PrefixOf(node, id), "drops tombstones up to ", collect.upto.value(), ", ",
                          Show(last), " is older and is on ", holders.Count(id, last),
                          " disks, not on those of all members");
    });
  }
}

void CollectionCheck::CheckNewEntry(const EraReplica& replica, OriginAt dot, Stamp stamp) {
  const RecordedEra& era = replica.era;
  // A lost or restored node may not know of the collection.
  const bool is_valid = stamp > era.horizon || era.WasRestored(replica.node) ||
                        record_.disks.IsLost(era.entries.creators.at(dot.origin));
  verdicts_.Expect(Check::kCollected, is_valid, [&] {
    return absl::StrCat(Show(dot), " has timestamp ", stamp.value(),
                        ", but tombstones were collected up to ", era.horizon.value());
  });
}

}  // namespace quorate::sim
