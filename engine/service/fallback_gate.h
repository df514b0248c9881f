// engine/service/fallback_gate.h — decides whether a request on keys takes the usual path, uses fallback, or waits for late writes.
//
// Model: it decides before the request joins a batch, so a batch never mixes the two paths, and no write changes its path
//   once it has been sent. A connection that is pinned to a mode never uses fallback, and waits only for its own tokens.
#pragma once
#include <cstdint>

#include "engine/service/context.h"

namespace quorate::service {

struct KeyPath {
  enum class Kind : std::uint8_t { kUsual, kFallback, kWait, kRefused };
  Kind kind = Kind::kUsual;
  Refusal refusal = Refusal::kNone;  // of kWait: once the request has timed out
};

// `execute`: nullptr if the request cannot use fallback. `seen`: the connection's token.
KeyPath ChooseKeyPath(const Context& context, const Scope& scope, const Execute* execute,
                      const Payload& seen);
// Whether a request can have late writes to wait for. An eventual era only lists them.
bool MayAwaitLateWrites(const Replica& replica, GroupId group);
// Whether the encoded token names late writes that this node has not decided.
bool NamesLateWrites(const Replica& replica, GroupId group, const Payload& token);

}  // namespace quorate::service
