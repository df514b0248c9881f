// engine/service/consistency.h — the consistency options of an `Execute` as those of a request for the engine.
#pragma once
#include <variant>

#include "engine/service/reads.h"

namespace quorate::service {

// A Result if the options cannot be met.
std::variant<ReadOptions, Result> PlanRead(const Context& context, const Scope& scope,
                                           const Execute& read);
// Why the options of a write cannot be met; nullopt: they may.
std::optional<Result> CheckWrite(const Context& context, const Scope& scope, const Execute& write);
// Whether only an eventual namespace can wait for so many copies. A strong write is acknowledged at a majority.
bool NeedsEventualMode(const Replica& replica, GroupId group, Copies copies);

}  // namespace quorate::service
