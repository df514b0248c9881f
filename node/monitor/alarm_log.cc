#include "node/monitor/alarm_log.h"

#include <utility>

#include "engine/replica.h"

namespace quorate {

void AlarmLog::Look(const NodeContext& node, const Replica& replica) {
  // Every node starts without cluster time, which is not worth a line.
  constexpr Duration kAfterStart = Seconds(3);
  constexpr Duration kInterval = Milliseconds(250);
  if (look_at_ == kNever) look_at_ = node.now.mono + kAfterStart;
  if (node.now.mono < look_at_) return;
  look_at_ = node.now.mono + kInterval;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.is_active && active_.insert(alarm.name).second)
      journal_.Say("alarm.raised", {{"alarm", alarm.name}});
    if (!alarm.is_active && active_.erase(alarm.name) > 0)
      journal_.Say("alarm.cleared", {{"alarm", alarm.name}});
  }
  // Members may hold different numbers of the writes for a while. The smallest shortfall is the true one.
  for (const auto& [group, writes] : replica.removal().unreplicated()) {
    const auto [logged, is_new] = unreplicated_.try_emplace(group, writes);
    if (!is_new && logged->second <= writes) continue;
    logged->second = writes;
    journal_.Say("namespace.writes_left_behind",
                 {{"namespace", node.view.NameOf(group)}, {"entries", writes}});
  }
}

}  // namespace quorate
