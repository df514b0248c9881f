#include "net/script/redis_library.h"

#include <openssl/sha.h>

#include <array>
#include <cstdio>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "net/script/budget.h"
#include "net/script/replies.h"
#include "net/script/watchdog.h"

namespace quorate::script {
namespace {

CallState& CallStateOf(lua_State* lua) {
  return *static_cast<CallState*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

int RaiseError(lua_State* lua, const char* text) {
  PushStatusTable(lua, "err", text);
  return lua_error(lua);
}

// Returns the error, or nullptr. Numbers keep all their digits, unlike with tostring.
const char* CollectWords(lua_State* lua, std::vector<std::string_view>& words) {
  words.clear();
  for (int i = 1; i <= lua_gettop(lua); ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) {
      std::array<char, 32> text{};
      std::snprintf(text.data(), text.size(), "%.17g", lua_tonumber(lua, i));
      lua_pushstring(lua, text.data());
      lua_replace(lua, i);
    }
    std::size_t size = 0;
    const char* const word = lua_tolstring(lua, i, &size);
    if (word == nullptr) return "ERR Lua redis lib command arguments must be strings or integers";
    const Uninterruptible section;
    words.emplace_back(word, size);
  }
  return words.empty() ? "ERR Please specify at least one argument for this redis lib call"
                       : nullptr;
}

bool RunCollectedCommand(CallState& state) {
  const Uninterruptible section;
  state.reply.clear();
  return state.commands->Run(state.words, state.version, state.reply);
}

// Pushes the reply, and returns whether it is an error.
bool PushCommandReply(lua_State* lua) {
  CallState& state = CallStateOf(lua);
  if (const char* const error = CollectWords(lua, state.words)) {
    PushStatusTable(lua, "err", error);
    return true;
  }
  if (!RunCollectedCommand(state)) Budget::Of(lua).Exceed(Limit::kMemory);
  Budget::Of(lua).Check();
  std::string_view reply = state.reply;
  PushReply(lua, reply);
  return state.reply.starts_with('-');
}

int RedisCall(lua_State* lua) { return PushCommandReply(lua) ? lua_error(lua) : 1; }

int RedisProtectedCall(lua_State* lua) {
  PushCommandReply(lua);
  return 1;
}

bool HasOneString(lua_State* lua) {
  if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING) return true;
  PushStatusTable(lua, "err", "ERR wrong number or type of arguments");
  return false;
}

int StatusReply(lua_State* lua) {
  if (HasOneString(lua)) PushStatusTable(lua, "ok", lua_tostring(lua, 1));
  return 1;
}

// The first of several words is the error's code.
int ErrorReply(lua_State* lua) {
  if (!HasOneString(lua)) return 1;
  const char* text = lua_tostring(lua, 1);
  if (*text == '-') ++text;
  std::string_view error =
      lua_pushfstring(lua, "%s%s", std::strchr(text, ' ') == nullptr ? "ERR " : "", text);
  while (error.ends_with('\r') || error.ends_with('\n')) error.remove_suffix(1);
  PushStatusTable(lua, "err", error);
  return 1;
}

int RedisSha1Hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "ERR wrong number of arguments");
  std::size_t size = 0;
  const char* const bytes = lua_tolstring(lua, 1, &size);
  std::string& digest = CallStateOf(lua).reply;
  {
    const Uninterruptible section;
    digest = Sha1Hex({bytes, size});
  }
  lua_pushstring(lua, digest.c_str());
  return 1;
}

int SetRespVersion(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "ERR redis.setresp() requires one argument.");
  const lua_Integer version = lua_tointeger(lua, 1);
  if (version != 2 && version != 3) return RaiseError(lua, "ERR RESP version must be 2 or 3.");
  CallStateOf(lua).version = static_cast<RespVersion>(version);
  return 0;
}

int Ignore(lua_State* /*lua*/) { return 0; }

int CheckReplicationFlags(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "ERR redis.set_repl() requires one argument.");
  const lua_Integer flags = lua_tointeger(lua, 1);
  if (flags >= 0 && flags <= 3) return 0;
  return RaiseError(
      lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

template <bool kValue>
int ReturnBoolean(lua_State* lua) {
  lua_pushboolean(lua, kValue ? 1 : 0);
  return 1;
}

}  // namespace

void PushRedisLibrary(lua_State* lua, CallState* state) {
  // A script may run more than once, so it has no log or debugger. Its effects are always replicated.
  const luaL_Reg functions[] = {{"call", RedisCall},
                                {"pcall", RedisProtectedCall},
                                {"status_reply", StatusReply},
                                {"error_reply", ErrorReply},
                                {"sha1hex", RedisSha1Hex},
                                {"setresp", SetRespVersion},
                                {"log", Ignore},
                                {"debug", Ignore},
                                {"breakpoint", ReturnBoolean<false>},
                                {"set_repl", CheckReplicationFlags},
                                {"replicate_commands", ReturnBoolean<true>}};
  const std::pair<const char*, int> constants[] = {
      {"LOG_DEBUG", 0},  {"LOG_VERBOSE", 1},
      {"LOG_NOTICE", 2}, {"LOG_WARNING", 3},
      {"REPL_NONE", 0},  {"REPL_AOF", 1},
      {"REPL_SLAVE", 2}, {"REPL_REPLICA", 2},
      {"REPL_ALL", 3},   {"REDIS_VERSION_NUM", 0x070000}};
  lua_newtable(lua);
  for (const luaL_Reg& function : functions) {
    lua_pushlightuserdata(lua, state);
    lua_pushcclosure(lua, function.func, 1);
    lua_setfield(lua, -2, function.name);
  }
  for (const auto& [name, value] : constants) {
    lua_pushinteger(lua, value);
    lua_setfield(lua, -2, name);
  }
  lua_pushliteral(lua, "7.0.0");
  lua_setfield(lua, -2, "REDIS_VERSION");
}

std::string Sha1Hex(std::string_view bytes) {
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
  return absl::BytesToHexString({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

}  // namespace quorate::script
