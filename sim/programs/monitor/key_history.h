// sim/programs/monitor/key_history.h — the keys that most likely explain how a run of programs ended, as lines of its trace.
//
// Model: a key ranks by whether the failure's message names it, the failed program used it last, a warning concerns it, or
//   it expired while one client held it and then went to another. The ranking is a heuristic.
// Format: `key GROUP KEY`, then for each of its values `value AT EXPIRES NOTABLE WRITER\tVALUE\tCOMMAND\tREMARK`.
//   `named` follows a key that the message names. `program cN SUSPECT NAME` stands for each program. Suspects are the
//   client or service that has failed, those that the message names, and a service that last wrote a named key.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "sim/check/violation.h"
#include "sim/programs/monitor/program_hazards.h"

namespace quorate::sim {

// At most three keys, the most likely first.
std::vector<std::string> KeyHistoryLines(const ProgramLog& log, const std::vector<Hazard>& hazards,
                                         const std::optional<Violation>& violation);

}  // namespace quorate::sim
