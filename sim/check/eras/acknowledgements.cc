#include "sim/check/eras/acknowledgements.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/check/eras/cuts.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {

bool AcknowledgementCheck::CheckStored(const EraReplica& replica, std::optional<OriginAt> dot,
                                       Copies copies) {
  const RecordedEra& era = replica.era;
  if (!verdicts_.Expect(Check::kFate, dot.has_value(), [&] {
        return replica.Prefix() + "acknowledges a write that has no entry";
      }))
    return false;
  if (!verdicts_.Expect(Check::kFate, era.entries.Find(*dot) != nullptr, [&] {
        return replica.Prefix() + "acknowledges " + Show(*dot) + ", which was never created";
      }))
    return false;
  verdicts_.Expect(Check::kFate, HasCopies(replica, *dot, copies), [&] {
    return absl::StrCat(replica.Prefix(), "acknowledges ", Show(*dot), " on ",
                        record_.holders.Count(replica.id, *dot), " disks; the client requested ",
                        copies.value());
  });
  return true;
}

bool AcknowledgementCheck::HasCopies(const EraReplica& replica, OriginAt dot, Copies copies) const {
  const RecordedEra& era = replica.era;
  const bool is_late = era.IsAbsentOrRestored(replica.node) && !era.cut.Holds(dot);
  // The next era's state then stands in for the logs, which the nodes drop.
  const bool is_in_next_era = era.ended && !is_late;
  const auto has_copy = [&](NodeId node) {
    const OriginDisk* const disk = record_.disks.Find(node);
    return disk != nullptr && (disk->HoldsOrLost(replica.id, dot) ||
                               (is_in_next_era && disk->HasReached(replica.id, dot)));
  };
  if (copies == kQuorumOfCopies) return era.MajorityOfVoters(has_copy);
  if (copies == kAllCopies) return era.AllMembers(has_copy);
  // Voters may have left since the write was admitted. It is then enough that all remaining members hold it.
  return era.AtLeastVoters(copies.value(), has_copy) ||
         (is_in_next_era && std::ranges::all_of(era.configurations.back().Members(), has_copy));
}

void AcknowledgementCheck::OnAcknowledged(const EraReplica& replica, OriginAt dot, Copies copies) {
  RecordedEra& era = replica.era;
  const EntryHolders& holders = record_.holders;
  const bool needs_quorum = copies == kQuorumOfCopies || copies == kAllCopies;
  // A node that has not noticed its restore has forgotten the fence, so its copy can make a late write's quorum.
  const auto has_copy = [&](NodeId node) { return record_.disks.Holds(node, replica.id, dot); };
  const bool must_be_in_cut =
      era.ended && ((needs_quorum && std::ranges::none_of(era.unaware, has_copy)) ||
                    !era.IsAbsentOrRestored(replica.node));
  if (must_be_in_cut) {
    const bool is_valid = holders.IsLostWithCreator(replica.id, dot) || era.cut.Holds(dot);
    verdicts_.Expect(Check::kFate, is_valid, [&] {
      return replica.Prefix() + "acknowledges " + Show(dot) + ", which the next era begins without";
    });
    return;
  }
  era.acknowledged.push_back({dot, holders.Count(replica.id, dot), needs_quorum});
  if (holders.MajorityHoldsNow(replica.id, dot))
    era.acknowledged_by_majority.Raise(dot.origin, dot.seq);
}

void AcknowledgementCheck::CheckNewEntry(const EraReplica& replica, OriginAt dot) {
  const RecordedEra& era = replica.era;
  const NodeId creator = era.entries.creators.at(dot.origin);
  // These nodes may not know that the era has ended.
  const bool is_valid = !era.ended || record_.disks.IsLost(creator) || era.IsAbsent(creator) ||
                        era.WasRestored(replica.node);
  verdicts_.Expect(Check::kFate, is_valid,
                   [&] { return Show(dot) + " is created in an era that has ended"; });
}

void AcknowledgementCheck::CheckLogsDropped(NodeId node, EraId id) {
  const RecordedEra* const era = record_.history.Find(id);
  verdicts_.Expect(Check::kFate, era == nullptr || era->is_dropped || era->ended, [&] {
    return PrefixOf(node, id) + "drops the logs of an era that has not ended";
  });
}

void AcknowledgementCheck::CheckHandover(EraId id) {
  const RecordedEra& era = record_.history.At(id);
  if (era.is_dropped) return;
  // A write may vanish with a lost or wiped disk, or with a node that was removed before it returned with an old disk.
  NodeSet keepers = era.configurations.back().Members();
  for (const auto& [node, disk] : record_.disks.all()) {
    if (disk.is_lost || disk.is_wiped || era.WasRestored(node)) Insert(keepers, node);
  }
  for (const AcknowledgedWrite& write : era.acknowledged) {
    const auto keeps = [&](NodeId node) {
      OriginDisk& disk = record_.disks.FindOrAdd(node);
      return disk.is_wiped ? disk.held_when_wiped[id].Holds(write.dot)
                           : disk.HoldsOrLost(id, write.dot);
    };
    verdicts_.Expect(Check::kWritesAreHandedOver, std::ranges::any_of(keepers, keeps), [&] {
      return absl::StrCat(PrefixOf(era.entries.creators.at(write.dot.origin), id),
                          "has acknowledged ", Show(write.dot),
                          ", which none of the remaining members ",
                          Render(era.configurations.back()), " holds");
    });
  }
}

void AcknowledgementCheck::CheckCut(EraId id) {
  const RecordedEra& era = record_.history.At(id);
  const NodeSet participants = era.Participants();
  for (const AcknowledgedWrite& write : era.acknowledged) {
    const bool is_valid = era.cut.Holds(write.dot) ||
                          record_.holders.IsLostWithCreator(id, write.dot) ||
                          MayBeLate(id, participants, write);
    verdicts_.Expect(Check::kFate, era.is_dropped || is_valid, [&] {
      return EndsWithout(id, era.cut, Show(write.dot) + ", which was acknowledged");
    });
  }
}

bool AcknowledgementCheck::MayBeLate(EraId id, const NodeSet& participants,
                                     const AcknowledgedWrite& write) {
  const RecordedEra& era = record_.history.At(id);
  // A restore can take a quorum write from the only participant that had it.
  const auto has_forgotten = [&](NodeId node) {
    return record_.disks.FindOrAdd(node).HasForgotten(id, write.dot);
  };
  if (write.needs_quorum && std::ranges::none_of(participants, has_forgotten)) return false;
  const auto holds = [&](NodeId node) { return record_.disks.HoldsOrLost(node, id, write.dot); };
  return std::ranges::any_of(era.latest_mode.absent, holds) ||
         std::ranges::any_of(era.restored, holds);
}

void AcknowledgementCheck::CheckNoneIsLost() {
  const auto wiped = std::ranges::count_if(record_.disks.all(),
                                           [](const auto& disk) { return disk.second.is_wiped; });
  for (const auto& [id, era] : record_.history.all()) {
    if (era.is_dropped || era.ended) continue;
    if (era.configurations.size() > 1) CheckHandover(id);
    for (const AcknowledgedWrite& write : era.acknowledged) {
      if (std::cmp_less_equal(write.copies, wiped)) continue;  // all its holders may be wiped
      verdicts_.Expect(Check::kFate, record_.holders.Count(id, write.dot) > 0, [&] {
        return absl::StrCat("g", id.group.value(), " era ", id.era, ": ", Show(write.dot),
                            " was acknowledged, but is on no disk");
      });
    }
  }
}

}  // namespace quorate::sim
