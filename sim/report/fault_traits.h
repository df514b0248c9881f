// sim/report/fault_traits.h — finds the declaration of a fault by the name that traces and counters use.
#pragma once
#include <string_view>
#include <utility>

#include "sim/scenario/schedule_table.h"

namespace quorate::sim {

// `name` is "scheduled.pause" or "process.pause". For any other counter, such as one of a fault's consequences, the class
// is kNone.
inline const ActionTraits& TraitsOfFault(std::string_view name) {
  static constexpr ActionTraits kNoFault{"", "", FaultClass::kNone, Ends::kAtOnce, ""};
  // The further random forms of actions, and what disks count themselves.
  static constexpr std::pair<std::string_view, std::string_view> kOtherForms[] = {
      {"process.aimed_crash", "crash"},
      {"process.starve", "pause"},
      {"process.fork", "cut"},
      {"disk.filled", "disk_full"},
      {"disk.sync_error", "sync_error"},
      {"disk.flush_error", "sync_error"},
      {"disk.write_error", "write_error"},
      {"disk.map_error", "map_error"},
      {"disk.corrupt_row", "corrupt"},
      {"disk.lying_sync", "lying_sync"}};
  std::string_view action = name.starts_with("scheduled.") ? name.substr(name.find('.') + 1) : "";
  for (const auto& [form, of] : kOtherForms) action = form == name ? of : action;
  for (const ActionSpec& spec : ScheduleActions()) {
    const ActionTraits& traits = TraitsOf(spec.prototype);
    if (traits.name == action || traits.random_key == name) return traits;
  }
  return kNoFault;
}

}  // namespace quorate::sim
