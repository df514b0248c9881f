#include "engine/request/unreplicated_limit.h"

#include <algorithm>

#include "engine/eventual/era_members.h"

namespace quorate {

void UnreplicatedLimit::SetHeadroom(std::optional<std::uint64_t> bytes) {
  headroom_ = bytes;
  measure_at_ = {};
}

bool UnreplicatedLimit::Admit(const EraTable& eras, std::uint64_t bytes, MonoTime now) {
  constexpr Duration kMeasureEvery = Milliseconds(20);
  if (!headroom_) return true;
  if (now >= measure_at_) {
    estimate_ = Measure(eras);
    measure_at_ = now + kMeasureEvery;
  }
  SOMETIMES(estimate_.is_over_limit(), "era.unreplicated_limit_reached");
  if (estimate_.is_over_limit()) return false;
  estimate_.used += bytes + LogSizes::kOverhead;
  if (estimate_.is_over_limit()) measure_at_ = now;  // only a measurement refuses a write
  return true;
}

UnreplicatedBytes UnreplicatedLimit::Measure(const EraTable& eras) const {
  constexpr std::uint64_t kStores = 2;  // a write takes space in the log and in the state
  UnreplicatedBytes bytes;
  for (const auto& one : eras.slots()) {
    const EraSlot& slot = one.second;
    if (slot.voters.size() < 2) continue;
    bytes.used += BytesWithoutMajority(slot.era.core(), slot.voters);
    if (headroom_) bytes.limit = std::min(bytes.limit, *headroom_ / (kStores * slot.voters.size()));
  }
  return bytes;
}

}  // namespace quorate
