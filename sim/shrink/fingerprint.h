// sim/shrink/fingerprint.h — when two runs fail in the same way.
//
// Model: the same check fails. One ID covers many assertions, and one liveness check many ways of being stuck, so for
//   those the finding must be the same too, except for its nodes, namespaces, indexes and times.
//   A user's program must fail at the same place in its source, with the same message except for the values in it.
// Errors: none.
#pragma once
#include <string>
#include <string_view>

#include "sim/check/violation.h"

namespace quorate::sim {

struct Fingerprint {
  std::string checker;
  std::string text;
  friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
};

Fingerprint FingerprintOf(const Violation& violation);

}  // namespace quorate::sim
