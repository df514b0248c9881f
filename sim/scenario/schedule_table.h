// sim/scenario/schedule_table.h — the actions of actions.h as a list, for the reader, the schema and the reference page.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "sim/scenario/schedule.h"

namespace quorate::sim {

struct ActionKey {
  std::string_view name;
  KeyPresence presence;
  std::string schema;
};

struct ActionSpec {
  std::string_view name;
  Action prototype;  // with the default of each key
  std::vector<ActionKey> keys;

  bool takes_for() const { return TraitsOf(prototype).ends != Ends::kAtOnce; }
  bool takes_zone() const { return !keys.empty() && keys[0].presence.alternative != nullptr; }
};

const std::vector<ActionSpec>& ScheduleActions();

// Whether the fault model never allows it, so that it requires budget.over_budget.
bool IsOverBudget(const Action& action);

}  // namespace quorate::sim
