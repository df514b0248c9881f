// engine/service/consistency.h — the consistency options of a `Read` or `Write` as a request for the engine.
//
// Model: a strong namespace's token names the log index that its holder has seen, as if the log were origin 0.
#pragma once
#include <variant>

#include "engine/service/reads.h"

namespace quorate::service {

// A Result if the options cannot be met.
std::variant<PendingRead, Result> Plan(const Context& context, Ticket ticket, const Scope& scope,
                                       const Read& read);
std::variant<ClientRequest, Result> Plan(const Context& context, const Scope& scope,
                                         const Write& write);

// Turns the result of a planned read into its KvReply, with a token in either mode. Requires: it is done.
void CompleteRead(const Read& read, Result& result);
// For `Read::at_least`, in either mode. Requires: it is done.
Payload TokenOf(const Outcome& outcome);

}  // namespace quorate::service
