// net/script/redis_library.h — the table `redis` of scripts.
#pragma once
#include <lua.hpp>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/resp_codec/resp.h"

namespace quorate::script {

// Runs the commands of a script.
class CommandRunner {
 public:
  virtual ~CommandRunner() = default;
  // Appends the reply in that version. false: a limit was exceeded, and the script has to end.
  virtual bool Run(std::span<const std::string_view> words, RespVersion version,
                   std::string& reply) = 0;
};

// What the functions of the library work with.
struct CallState {
  CommandRunner* commands = nullptr;
  RespVersion version = RespVersion::k2;
  // Buffers, which cannot be local variables (budget.h).
  std::vector<std::string_view> words;
  std::string reply;
};

// `state` must outlive `lua`.
void PushRedisLibrary(lua_State* lua, CallState* state);

// The name of a script: 40 hexadecimal digits in lower case.
std::string Sha1Hex(std::string_view bytes);

}  // namespace quorate::script
