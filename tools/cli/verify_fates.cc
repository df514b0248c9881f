#include "tools/cli/verify_fates.h"

#include <algorithm>

namespace quorate::cli {

std::string JudgeFates(const OutageKey& key, FateCounts& counts) {
  using enum OutageWrite::Reply;
  const auto has = [](const std::vector<OutageWrite>& writes, const ValueOrAbsent& value) {
    return std::ranges::any_of(writes, [&value](const OutageWrite& write) {
      return write.reply != kNotApplied && write.value == value;
    });
  };
  if (std::ranges::count(key.strong, kAcknowledged, &OutageWrite::reply) > 1)
    return "GRANTED TWICE: two clients took the lock";
  if (key.final_value && !has(key.local, key.final_value) && !has(key.strong, key.final_value))
    return "PHANTOM: a value that was refused or never written is visible";
  for (const ValueOrAbsent& value : key.listed) {
    if (!has(key.local, value)) return "PHANTOM: the late list has a write that was not late";
    if (std::ranges::count(key.listed, value) > 1 || (value && value == key.final_value))
      return "DECIDED TWICE: a write is listed twice, or is listed and visible";
  }
  // It may have become an ordinary write after the partition.
  const bool is_doubt_visible = !key.local.empty() && key.local.back().reply == kUnknown &&
                                key.local.back().value == key.final_value;
  for (const OutageWrite& write : key.strong) {
    if (write.reply != kAcknowledged) continue;
    if (write.value != key.final_value && !is_doubt_visible)
      return "LOST: a strong write was undone";
    ++(is_doubt_visible ? counts.overwritten : counts.visible);
  }
  bool is_accounted_for = false;  // this write or a later one is visible or listed
  for (auto write = key.local.rbegin(); write != key.local.rend(); ++write) {
    const bool is_listed = std::ranges::count(key.listed, write->value) != 0;
    const bool is_visible = write->reply != kNotApplied && write->value == key.final_value;
    is_accounted_for = is_accounted_for || is_visible || is_listed;
    if (write->reply != kAcknowledged) continue;
    if (is_accounted_for) {
      ++(is_listed ? counts.listed : is_visible ? counts.visible : counts.overwritten);
    } else if (key.is_discarded) {
      ++counts.discarded;
    } else {
      return "LOST: an acknowledged write is neither visible, overwritten nor listed";
    }
  }
  return "";
}

}  // namespace quorate::cli
