#include "sim/check/eras/holders.h"

#include <algorithm>
#include <utility>

namespace quorate::sim {

std::size_t EntryHolders::Count(EraId id, OriginAt dot) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      disks_.all(), [&](const auto& disk) { return disk.second.Holds(id, dot); }));
}

bool EntryHolders::AllMembersHold(EraId id, OriginAt dot) const {
  return history_.At(id).AllMembers([&](NodeId node) { return disks_.HoldsOrLost(node, id, dot); });
}

bool EntryHolders::MajorityHoldsNow(EraId id, OriginAt dot) const {
  return IsTrueOfMajority(history_.At(id).configurations.back(),
                          [&](NodeId voter) { return disks_.Holds(voter, id, dot); });
}

bool EntryHolders::HasLostCreator(const RecordedEra& era, WriterId writer) const {
  const auto creator = era.entries.creators.find(writer);
  return creator != era.entries.creators.end() && disks_.IsLost(creator->second);
}

bool EntryHolders::IsLostWithCreator(EraId id, OriginAt dot) const {
  const RecordedEra& era = history_.At(id);
  if (!HasLostCreator(era, dot.origin)) return false;
  return std::ranges::none_of(era.configurations.back().Members(), [&](NodeId member) {
    return !disks_.IsLost(member) && disks_.Holds(member, id, dot);
  });
}

OriginSeq EntryHolders::HeldByAnyMember(EraId id, WriterId writer) const {
  OriginSeq furthest;
  for (const NodeId member : history_.At(id).configurations.back().Members()) {
    const OriginDisk* const disk = disks_.Find(member);
    if (disk != nullptr && !disk->is_lost)
      furthest = std::max(furthest, disk->HoldsUpTo(id, writer));
  }
  return furthest;
}

VersionVector EntryHolders::Surviving(EraId id, const VersionVector& entries) const {
  const RecordedEra& era = history_.At(id);
  VersionVector surviving;
  for (const OriginAt& last : entries.origins()) {
    const bool may_be_gone = !era.restored.empty() || HasLostCreator(era, last.origin);
    surviving.Raise(last.origin,
                    may_be_gone ? std::min(last.seq, HeldByAnyMember(id, last.origin)) : last.seq);
  }
  return surviving;
}

// A restored member can fetch the writes of a removed, lost node after the others have given them up.
VersionVector EntryHolders::OwedToClient(EraId id, const VersionVector& seen) const {
  const RecordedEra& era = history_.At(id);
  const VersionVector surviving = Surviving(id, seen);
  VersionVector owed;
  for (const OriginAt& last : surviving.origins()) {
    const bool is_given_up =
        !era.restored.empty() && HasLostCreator(era, last.origin) &&
        !era.configurations.back().IsMember(era.entries.creators.at(last.origin));
    if (!is_given_up) owed.Raise(last.origin, last.seq);
  }
  return owed;
}

std::vector<OwedEntry> EntryHolders::OutsideCut(EraId id) const {
  std::vector<OwedEntry> entries;
  if (history_.CutOf(id) == nullptr) return entries;
  const RecordedEra& era = history_.At(id);
  for (const AcknowledgedWrite& write : era.acknowledged) {
    const OriginAt dot = write.dot;
    if (era.cut.Holds(dot)) continue;
    const CreatedEntry& created = era.entries.logs.at(dot.origin).at(dot.seq.value() - 1);
    if (created.payload.empty()) continue;
    OwedEntry owed{dot, {created.stamp, created.payload}, era.entries.creators.at(dot.origin), {}};
    for (const auto& [node, disk] : disks_.all()) {
      if (era.IsAbsentOrRestored(node) && disk.Holds(id, dot)) owed.holders.push_back(node);
    }
    // Its creator has left or forgotten it, and a restore or a lost disk took the other copies.
    const auto has_forgotten = [&](const auto& disk) { return disk.second.HasForgotten(id, dot); };
    const bool is_creator_out = !era.configurations.back().IsMember(owed.creator) ||
                                disks_.all().at(owed.creator).HasForgotten(id, dot);
    const bool has_vanished =
        owed.holders.empty() && is_creator_out && std::ranges::any_of(disks_.all(), has_forgotten);
    if (!has_vanished) entries.push_back(std::move(owed));
  }
  return entries;
}

bool EntryHolders::HaveRestoresCaughtUp(NodeId except, GroupId group) const {
  const EraId* const id = history_.Latest(group);
  if (id == nullptr || history_.At(*id).ended) return true;
  for (const auto& [node, disk] : disks_.all()) {
    const auto forgotten = disk.forgotten.find(*id);
    if (node == except || forgotten == disk.forgotten.end()) continue;
    for (const OriginAt& last : forgotten->second.origins()) {
      if (disk.HoldsUpTo(*id, last.origin) < std::min(last.seq, HeldByAnyMember(*id, last.origin)))
        return false;
    }
  }
  return true;
}

}  // namespace quorate::sim
