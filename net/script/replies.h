// net/script/replies.h — conversions between RESP replies and Lua values, as Redis makes them.
#pragma once
#include <cstddef>
#include <lua.hpp>
#include <string>
#include <string_view>

#include "net/resp_codec/resp.h"

namespace quorate::script {

// Pushes the table {field = text}, which stands for an error (`err`) or a status (`ok`).
void PushStatusTable(lua_State* lua, const char* field, std::string_view text);

// Pushes the first reply in `bytes`, and removes it from them.
// Requires: a command has written it, in the version that was set with redis.setresp.
void PushReply(lua_State* lua, std::string_view& bytes);

struct ReplyTarget {
  std::string& out;
  RespVersion client_version;
  RespVersion script_version;
  std::size_t max_bytes;  // of `out`; beyond it the script has exceeded its memory
};
// Appends the value on top of the stack, and pops it.
void PopReply(lua_State* lua, const ReplyTarget& target);

}  // namespace quorate::script
