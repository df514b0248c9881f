// tools/cli/fallback_command.h — quorate ns fallback. Errors: Failure is thrown.
#pragma once
#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

struct FallbackOptions {
  std::string after;  // such as "10s"; empty: no timer
  bool only_checks = false;
};
// `args`: the namespace and the action.
int RunFallback(const Asking& asking, Args args, const FallbackOptions& options, Form form);

}  // namespace quorate::cli
