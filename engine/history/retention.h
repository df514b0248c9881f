// engine/history/retention.h — turns a history on, compacts it, and removes its compacted changes.
#pragma once
#include <cstdint>

#include "engine/history/table.h"

namespace quorate::history {

// Requires: a strong era.
void Run(const Configure& configure, KvMeta& meta);
Status Run(const Compact& compact, std::int64_t revision, State& state);
void Run(const StartSpans& start, std::int64_t revision, State& state);
// Returns how many changes it has removed.
std::int64_t Run(const Trim& trim, std::int64_t revision, StagedTable& table, State& state);

}  // namespace quorate::history
