// engine/service/seen_tokens.h — what one connection has seen of eventual eras and of fallback, by namespace.
//
// Model: a token names one era, and that of a later era replaces it. An eventual era serves a connection whose late writes are
//   undecided, so the replaced token is kept: the next strong era waits for these writes.
// Limits: one replaced token for each era that is open for late writes.
#pragma once
#include <map>
#include <vector>

#include "engine/service/context.h"

namespace quorate::service {

class SeenTokens {
 public:
  void Add(const Replica& replica, GroupId group, const Payload& token);
  // Empty if there is none.
  Payload LatestOf(GroupId group) const;
  // The oldest first.
  std::vector<Payload> ReplacedOf(GroupId group) const;
  // What the connection's requests wait for: not the fallback writes that `ChooseKeyPath` tells apart by key.
  Payload ToAwait(const Replica& replica, const Scope& scope) const;
  // What they wait for in a strong era: a replaced token that names undecided writes, or else the same.
  Payload ToAwaitIfStrong(const Replica& replica, const Scope& scope) const;

 private:
  struct Seen {
    Payload latest;
    std::vector<Payload> replaced;
  };

  std::map<GroupId, Seen> groups_;
};

}  // namespace quorate::service
