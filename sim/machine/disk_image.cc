#include "sim/machine/disk_image.h"

#include <algorithm>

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
  if (!image.is_intact || !image.stores.log.contains(StoreKey(LogTag::kPastBoots)))
    return shared.Grant(Exempt::kUnnoticedLoss, kEveryGroup, std::string(kOverBudget));
  ForgetOrigins(shared, identity, image.stores, now);
  if (shared.is_record_void()) return;
  shared.invariants.OnDiskRestored(node);
  if (AreMostVotersRecovering(shared) || shared.invariants.IsOnlyVoterInCopy(node)) {
    return shared.Grant(
        Exempt::kMostDisksOld, kEveryGroup,
        Cat(kOverBudget, ": with ", NodeName(node), ", most voters have old disks"));
  }
  Mark(shared, "old_disk.restored");
}

}  // namespace quorate::sim
