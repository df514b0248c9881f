// net/script/interpreter.h — runs Lua scripts, one at a time.
//
// Model: one Lua state holds the libraries and the compiled scripts, and each run has a sandbox of its own (sandbox.h).
//   The state is replaced when it has grown large, or a script has exceeded a limit.
// Threads: one at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "net/script/budget.h"
#include "net/script/redis_library.h"

namespace quorate::script {

struct Invocation {
  std::string_view source;
  const std::string& sha1;
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  CommandRunner& commands;
  RespVersion version;  // of the client
  std::size_t max_reply_bytes;
  Duration max_time;  // positive, and at most `time_limit`
};

class Interpreter {
 public:
  Interpreter(const Limits& limits, std::uint64_t seed) : limits_(limits), seed_(seed) {}

  // Appends the reply to `out`, unless the script exceeds a limit. Returns that limit.
  Limit Run(const Invocation& invocation, std::string& out);
  Duration time_limit() const { return limits_.time; }
  // The error reply for a script that has exceeded the limit.
  std::string ErrorOf(Limit limit) const;

 private:
  struct Running {
    Interpreter& interpreter;
    const Invocation& invocation;
    std::string& out;
  };

  // Lua calls these in protected mode.
  static int OpenLibraries(lua_State* lua);
  static int RunProtected(lua_State* lua);

  const Limits limits_;
  std::uint64_t seed_;
  std::uint64_t random_ = 0;
  CallState calls_;
  std::unique_ptr<Budget> budget_;
};

// The error reply for a script that does not compile, or an empty string. It takes at most a few milliseconds: the errors
// of a script that needs longer show when it runs.
std::string CompileError(std::string_view source, const Limits& limits);

}  // namespace quorate::script
