// sim/machine/entry_contents.h — the contents of the log entries and batches that an effect carries, for the trace.
//
// Model: one text for each entry that is written, applied, merged or forwarded, and for each batch that is evaluated.
//   Entries that have no operations, such as barriers, are left out.
// Errors: none; a payload that cannot be decoded is left out.
#pragma once
#include <string>
#include <vector>

#include "engine/effect.h"

namespace quorate::sim {

// Each starts with its group: `g0 entry 7: put "k" "v"`. In an eventual era, entry 2:7 is the seventh of origin 2.
std::vector<std::string> ContentsOf(const Effect& effect);

}  // namespace quorate::sim
