// tools/cli/conflicts.h — quorate ns conflicts.
#pragma once
#include <string>

#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

// Reads all pages, and prints them as one list.
int ListConflicts(const Asking& asking, const std::string& name, Form form);

}  // namespace quorate::cli
