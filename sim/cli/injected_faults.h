// sim/cli/injected_faults.h — which faults a suite of users' programs has met, and which it has not, in plain words.
#pragma once
#include <string>
#include <vector>

#include "sim/cli/summary.h"

namespace quorate::sim {

struct InjectedFaults {
  std::vector<std::string> injected;    // "12 lost replies"
  std::vector<std::string> missing;     // that another option or scenario would inject
  std::vector<std::string> impossible;  // in this mode
};

InjectedFaults InjectedFaultsOf(const Summary& summary);

}  // namespace quorate::sim
