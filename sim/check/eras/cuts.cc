#include "sim/check/eras/cuts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {

std::string EndsWithout(EraId id, const VersionVector& cut, const std::string& missing) {
  return absl::StrCat("g", id.group.value(), " era ", id.era, " ends with ", Render(cut),
                      ", without ", missing);
}

void CutCheck::CheckMembers(NodeId node, EraId id, const Configuration& members) {
  const bool is_known =
      std::ranges::any_of(record_.history.At(id).configurations, [&](const Configuration& one) {
        return one.epoch == members.epoch && one.Members() == members.Members();
      });
  verdicts_.Expect(Check::kFence, is_known, [&] {
    return absl::StrCat(PrefixOf(node, id), "continues with the members ", Render(members),
                        ", which no configuration names");
  });
}

void CutCheck::CheckParticipants(EraId id) {
  const RecordedEra& era = record_.history.At(id);
  if (era.latest_mode.absent.empty()) return;
  const bool is_majority = IsTrueOfMajority(era.configurations.back(),
                                            [&](NodeId voter) { return !era.IsAbsent(voter); });
  verdicts_.Expect(Check::kCut, era.is_dropped || is_majority,
                   [&] { return EndsWithout(id, era.cut, "a majority of its voters"); });
}

void CutCheck::CheckHasReported(EraId id) {
  const RecordedEra& era = record_.history.At(id);
  const NodeSet participants = era.Participants();
  for (const auto& [node, disk] : record_.disks.all()) {
    const auto reported = disk.reported.find(id);
    if (reported == disk.reported.end() || disk.is_lost || era.IsAbsentOrRestored(node)) continue;
    // A node that does not know of its removal yet still accepts an absentee's entries. They return from there, as late writes.
    const bool was_removed = !era.configurations.empty() && !Contains(participants, node);
    const auto is_kept = [&](const OriginAt& last) {
      const auto holds = [&](NodeId other) { return record_.disks.HoldsOrLost(other, id, last); };
      return era.cut.Holds(last) ||
             (was_removed && std::ranges::any_of(era.latest_mode.absent, holds));
    };
    const VersionVector surviving = record_.holders.Surviving(id, reported->second);
    const bool is_valid = era.is_dropped || std::ranges::all_of(surviving.origins(), is_kept);
    verdicts_.Expect(Check::kCut, is_valid, [&] {
      return EndsWithout(id, era.cut,
                         absl::StrCat("all that n", node.value(),
                                      " had reported holding: ", Render(reported->second)));
    });
  }
}

void CutCheck::CheckWasCreated(EraId id) {
  const RecordedEra& era = record_.history.At(id);
  for (const OriginAt& last : era.cut.origins()) {
    verdicts_.Expect(Check::kCut, era.is_dropped || era.entries.Find(last) != nullptr, [&] {
      return EndsWithout(id, era.cut, "any node having created " + Show(last));
    });
  }
}

}  // namespace quorate::sim
