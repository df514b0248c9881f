#include "sim/machine/disk_image.h"

#include <algorithm>

#include "sim/check/limits.h"
#include "sim/scenario/text.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

bool AreMostVotersRecovering(Shared& shared) {
  return std::ranges::any_of(shared.members.groups(), [&](GroupId group) {
    return std::ranges::any_of(shared.members.LoggedVoterSets(group), [&](const NodeSet& voters) {
      return HasMajority(
          voters, [&](NodeId voter) { return shared.invariants.IsRecovering(voter, group); });
    });
  });
}

}  // namespace

void JudgeRestore(Shared& shared, const Identity& identity, const DiskImage& image,
                  const StoreImages& now) {
  const NodeId node = identity.node;
  if (!image.is_intact || !image.stores.log.contains(StoreKey(LogTag::kPastBoots)) ||
      !shared.config.checks.invariants)
    return shared.BreakPromise();
  if (!ForgetOrigins(shared, identity, image.stores, now)) {
    return shared.BreakPromise(kLimitOldOrigins.Excuse(
        Cat(kOverBudget, ": no repair is promised for the origin logs of ", NodeName(node))));
  }
  if (shared.promise_broken) return;
  shared.invariants.OnDiskRestored(node);
  if (AreMostVotersRecovering(shared) || shared.invariants.IsOnlyVoterInCopy(node)) {
    return shared.BreakWritePromise(kLimitMostDisksOld.Excuse(
        Cat(kOverBudget, ": with ", NodeName(node), ", most voters have old disks")));
  }
  Mark(shared, "old_disk.restored");
}

}  // namespace quorate::sim
