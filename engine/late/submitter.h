// engine/late/submitter.h — orders a node's commands and its fallback writes.
//
// Model: while fallback is allowed, a command names the node that submitted it, and that node's last fallback write at the time.
//   The rows of its plain writes (kv/txn.h) keep both, and the node's later fallback writes outrank them (applier.h). A command
//   that reaches the log after such a write is refused. So a write in doubt never undoes what its node acknowledged later.
// Stored: in the command's envelope.
#pragma once
#include "engine/base/strong.h"
#include "engine/eventual/clock.h"

namespace quorate {

struct Submitter {
  OriginId origin;
  Stamp last_fallback;       // its later fallback writes have greater timestamps
  bool is_version8 = false;  // if not, it is also refused once a cursor of its origin is forgotten
  friend bool operator==(const Submitter&, const Submitter&) = default;
};

}  // namespace quorate
