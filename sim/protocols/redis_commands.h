// sim/protocols/redis_commands.h — the Redis commands that express a request, and the replies that a result calls for.
//
// Model: the inverse of net/resp/, with which it shares no code. A reply holds less than a result, so it is not decoded but
//   compared, byte for byte.
#pragma once
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "engine/api/request.h"
#include "sim/protocols/protocol_client.h"

namespace quorate::sim::redis {

struct Answer {
  const service::Result& result;
  std::span<const OpResult> ops;  // of the command's own operations
  bool is_resp3 = false;
};

using Words = std::vector<std::string>;
using Reply = std::function<std::string(const Answer&)>;

struct Command {
  Words words;
  Reply reply;
  std::size_t operations = 0;
  std::set<std::size_t> of_strings =
      {};  // the operations with `needs_string`, from cluster version 8
};

// A command whose reply depends on no result.
struct Immediate {
  Words words;
  std::string reply;
};

inline constexpr const char* kOk = "+OK\r\n";
inline constexpr const char* kQueued = "+QUEUED\r\n";

std::string Encoded(const Words& words);
// The command that submits the request; those that must precede it are added to `before`. nullopt: there is none.
std::optional<Command> CommandFor(const service::Request& request, ClusterVersion version,
                                  Wording& wording, std::vector<Immediate>& before);
// One that touches no key, mostly because its arguments are invalid. MULTI queues it.
Immediate CommandWithoutEffect(Wording& wording);

}  // namespace quorate::sim::redis
