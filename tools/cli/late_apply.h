// tools/cli/late_apply.h — quorate ns conflicts --apply: gives each key the outcome of its last listed write.
//
// Model: a key is written only if it still has the version of its guard (net/api/late_guards.h), in a transaction that
//   watches it. A key that has its outcome already is left alone, so the command can be repeated. The list is not changed.
// Limits: it holds the last record of each selected key in memory.
#pragma once
#include <string>

#include "tools/cli/asking.h"
#include "tools/cli/late_list.h"
#include "tools/cli/show.h"

namespace quorate::cli {

struct ApplyOptions {
  bool only_checks = false;
  bool force = false;  // without the guard
};

// Returns kRefused if the guard has kept a key from being written.
int ApplyLateWrites(const Asking& asking, const std::string& name, const ConflictFilter& filter,
                    ApplyOptions options, Form form);

}  // namespace quorate::cli
