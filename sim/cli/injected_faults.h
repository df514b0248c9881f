// sim/cli/injected_faults.h — which faults a suite has met, and which it has not, in plain words.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "sim/cli/summary.h"

namespace quorate::sim {

struct InjectedFaults {
  std::vector<std::string> injected;    // "12 lost replies"
  std::vector<std::string> missing;     // that another option or scenario would inject
  std::vector<std::string> impossible;  // in this mode
};

InjectedFaults InjectedFaultsOf(const Summary& summary);
// Only the faults of `InjectedFaults::injected`, for any run or suite.
std::vector<std::string> CountFaults(const Counters& injected);
// False for operators' commands, for what the healing does, and for events that any cluster has.
bool IsFaultCounter(std::string_view counter);

}  // namespace quorate::sim
