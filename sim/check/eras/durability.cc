#include "sim/check/eras/durability.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {

void DurabilityCheck::CheckRecovered(const EraReplica& replica, const VersionVector& found) {
  OriginDisk& disk = replica.disk;
  const VersionVector& reported = disk.reported[replica.id];
  verdicts_.Expect(Check::kVectorStays, found.Covers(reported), [&] {
    return absl::StrCat(replica.Prefix(), "recovers ", Render(found),
                        " after it had reported holding ", Render(reported));
  });
  verdicts_.Expect(Check::kRecovery, !disk.has_booted || found == disk.durable[replica.id], [&] {
    return absl::StrCat(replica.Prefix(), "recovers ", Render(found), " where its disk holds ",
                        Render(disk.durable[replica.id]));
  });
}

void DurabilityCheck::CheckSent(NodeId node, EraId id, const OriginDisk& disk,
                                const EraEntries& entries) {
  const VersionVector& durable = disk.durable.at(id);
  const OriginAt last{entries.origin,
                      OriginSeq(entries.before.seq.value() + entries.entries.size())};
  verdicts_.Expect(Check::kShownIsDurable, durable.Holds(last), [&] {
    return absl::StrCat(PrefixOf(node, id), "sends ", Show(last), ", its disk holds ",
                        Render(durable));
  });
}

void DurabilityCheck::CheckReported(NodeId node, EraId id, const OriginDisk& disk,
                                    const VersionVector& reported) {
  const bool holds = std::ranges::all_of(reported.origins(), [&](const OriginAt& last) {
    return disk.HoldsUpTo(id, last.origin) >= last.seq;
  });
  verdicts_.Expect(Check::kShownIsDurable, holds, [&] {
    return absl::StrCat(PrefixOf(node, id), "reports holding ", Render(reported),
                        ", its disk holds ", Render(disk.durable.at(id)));
  });
}

void DurabilityCheck::CheckMerged(const EraReplica& replica, const VersionVector& merged) {
  const VersionVector& durable = replica.disk.durable[replica.id];
  // An old copy of the state store may be of an era whose logs the node has since dropped.
  const bool is_old_copy = replica.disk.has_lost_state && replica.era.ended && durable.empty();
  verdicts_.Expect(Check::kShownIsDurable, is_old_copy || durable.Covers(merged), [&] {
    return absl::StrCat(replica.Prefix(), "has merged ", Render(merged), ", its disk holds ",
                        Render(durable));
  });
}

void DurabilityCheck::CheckShown(const EraReplica& replica, const VersionVector& shown) {
  const VersionVector& durable = replica.disk.durable[replica.id];
  verdicts_.Expect(Check::kShownIsDurable, replica.era.ended || durable.Covers(shown), [&] {
    return absl::StrCat(replica.Prefix(), "shows ", Render(shown), ", its disk holds ",
                        Render(durable));
  });
}

}  // namespace quorate::sim
