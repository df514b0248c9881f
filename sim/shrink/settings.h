// sim/shrink/settings.h — the settings of a run that differ from their defaults.
//
// Model: only settings that a resolved scenario keeps, and that affect the nodes or the verdict. The number of nodes and
//   clients and the length of the run are not among them.
// Errors: none.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "sim/scenario/config.h"

namespace quorate::sim {

struct ChangedSetting {
  std::string text;  // "cluster.options.log_keep 0"
  // False for checks, and for durations: the run's liveness bounds were derived from those.
  bool may_be_reset = false;
  std::function<void(RunConfig&)> reset;
};

std::vector<ChangedSetting> ChangedSettings(const RunConfig& config);

}  // namespace quorate::sim
