// tools/cli/asking.h — which cluster a verb asks, and as whom: flags that all of them have.
//
// Model: --at and --dir name it, else QUORATE_AT; else it is the one of `quorate dev up` in this folder, or on its usual ports.
// Errors: Failure is thrown: 69 where nobody answers, 1 where somebody refuses.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/args.h"
#include "tools/cli/connection.h"

namespace quorate::cli {

struct Asking {
  std::vector<Endpoint> nodes;
  std::string hint;  // what to do if none of them answers
  Credentials as;
  std::string space;
};
Asking TakeAsking(Args& args);

// In the namespace that was named.
Connection Reach(const Asking& asking);
// The same, given the result of `Connection::Open`.
Connection Reached(absl::StatusOr<Connection> connection, const Asking& asking);
// The reply, which is no error.
RespReply Ask(Connection& connection, const std::vector<std::string>& command);
// For an error reply. It names the node if the error speaks of "this node".
Failure RefusalBy(const Connection& connection, const RespReply& error);

}  // namespace quorate::cli
