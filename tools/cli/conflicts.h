// tools/cli/conflicts.h — quorate ns conflicts.
#pragma once
#include <string>

#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

// Reads all pages, and prints them as one list.
int ListConflicts(const Asking& asking, const std::string& name, Form form);

enum class LateListAction { kShow, kClear, kCheckClear };
// Prints the whole late list as it arrives, with whole values. It is cleared only once all of that is written.
int ListLateWrites(const Asking& asking, const std::string& name, LateListAction action, Form form);

}  // namespace quorate::cli
