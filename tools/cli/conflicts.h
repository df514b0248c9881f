// tools/cli/conflicts.h — quorate ns conflicts.
#pragma once
#include <string>

#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

// `args` still has the subcommand.
int RunConflicts(const Asking& asking, Args args, Form form);

// Copies the late list to a new file (late_copy.h), unless it is empty.
void SaveLateList(Connection& connection, const std::string& name);

}  // namespace quorate::cli
