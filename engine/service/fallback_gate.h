// engine/service/fallback_gate.h — decides whether a request on keys takes the usual path, uses fallback, or waits for late writes.
//
// Model: it decides before the request joins a batch, so a batch never mixes the two paths, and no write changes its path
//   once it has been sent. A connection that is pinned to a mode never uses fallback, and waits only for its own tokens.
//   Any other waits for this node's fallback writes of its keys, and for the other late writes that its token names.
#pragma once
#include <cstdint>

#include "engine/service/context.h"

namespace quorate::service {

struct KeyPath {
  enum class Kind : std::uint8_t { kUsual, kFallback, kWait, kRefused };
  Kind kind = Kind::kUsual;
  Refusal refusal = Refusal::kNone;  // of kWait: once the request has timed out
};

// `may_fall_back`: as far as its connection is concerned. `seen`: the result of `SeenTokens::ToAwaitIfStrong`.
KeyPath ChooseKeyPath(const Context& context, const Scope& scope, const Request& request,
                      bool may_fall_back, const Payload& seen);
// Whether a request can have late writes to wait for. An eventual era only lists them.
bool MayAwaitLateWrites(const Replica& replica, GroupId group);
// Whether the encoded token names late writes that this node has not decided.
bool NamesLateWrites(const Replica& replica, GroupId group, const Payload& token);

}  // namespace quorate::service
