#include "net/script/interpreter.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "engine/base/prf.h"
#include "net/script/libraries.h"
#include "net/script/replies.h"
#include "net/script/sandbox.h"
#include "net/script/watchdog.h"

namespace quorate::script {
namespace {

constexpr const char* kChunkName = "@user_script";
constexpr const char* kCompileErrorPrefix = "ERR Error compiling script (new function): ";
constexpr std::size_t kMaxKeptBytes = std::size_t{8} << 20;
constexpr std::size_t kMaxKeptReplyBytes = std::size_t{64} << 10;
constexpr Duration kTimeToCheckSyntax = Milliseconds(5);
// Lua 5.1 does not collect garbage when an allocation fails, so it has to collect early.
constexpr int kCollectorPausePercent = 130;

// A line such as "#!lua flags=no-writes" is no Lua. Its line break stays, for the line numbers.
int LoadScript(lua_State* lua, std::string_view source) {
  if (source.starts_with("#!")) source.remove_prefix(std::min(source.find('\n'), source.size()));
  return LoadSource(lua, source.data(), source.size(), kChunkName);
}

void PushStringList(lua_State* lua, std::span<const std::string_view> strings) {
  lua_createtable(lua, static_cast<int>(strings.size()), 0);
  int index = 0;
  for (const std::string_view text : strings) {
    lua_pushlstring(lua, text.data(), text.size());
    lua_rawseti(lua, -2, ++index);
  }
}

bool IsNestingError(std::string_view message) {
  return message.ends_with("stack overflow") || message.contains("excessive nesting") ||
         message.contains("too many nested data structures");
}

// Whether the script has failed on a part of Redis's Lua that the sandbox lacks.
bool NamesMissingFunction(std::string_view message) {
  constexpr std::string_view kEndings[] = {"variable 'coroutine'",
                                           "variable 'getfenv'",
                                           "variable 'load'",
                                           "variable 'newproxy'",
                                           "variable 'setfenv'",
                                           "field 'acl_check_cmd' (a nil value)",
                                           "field 'dump' (a nil value)",
                                           "field 'new' (a nil value)",
                                           "field 'setn' (a nil value)"};
  return std::ranges::any_of(kEndings,
                             [&](std::string_view end) { return message.ends_with(end); });
}

// The message handler: turns an error into the text of the reply. Upvalue: the script's name.
int DescribeError(lua_State* lua) {
  if (Budget::Of(lua).exceeded() != Limit::kNone) return 1;
  if (lua_istable(lua, 1)) {
    lua_pushliteral(lua, "err");
    lua_rawget(lua, 1);
    if (lua_isstring(lua, -1) == 0) lua_pushliteral(lua, "ERR unknown error");
  } else {
    const char* message = lua_tostring(lua, 1);
    if (lua_isboolean(lua, 1)) message = lua_toboolean(lua, 1) != 0 ? "true" : "false";
    if (message == nullptr) message = luaL_typename(lua, 1);
    if (IsNestingError(message)) Budget::Of(lua).NoteExceeded(Limit::kNesting);
    lua_pushfstring(lua, "%s %s", NamesMissingFunction(message) ? "UNSUPPORTED" : "ERR", message);
  }
  lua_Debug frame{};
  for (int level = 1; lua_getstack(lua, level, &frame) != 0; ++level) {
    lua_getinfo(lua, "Sl", &frame);
    if (frame.what[0] == 'C') continue;
    lua_pushfstring(lua, "%s script: %s, on %s:%d.", lua_tostring(lua, -1),
                    lua_tostring(lua, lua_upvalueindex(1)), frame.source, frame.currentline);
    break;
  }
  return 1;
}

// Pushes the function, or else the error reply. Compiled scripts are kept in the registry under their names.
bool PushCompiled(lua_State* lua, const Invocation& invocation) {
  lua_getfield(lua, LUA_REGISTRYINDEX, invocation.sha1.c_str());
  if (!lua_isnil(lua, -1)) return true;
  lua_pop(lua, 1);
  const int status = LoadScript(lua, invocation.source);
  Budget::Of(lua).Check();
  if (status != 0) {
    lua_pushfstring(lua, "%s%s", kCompileErrorPrefix, lua_tostring(lua, -1));
    return false;
  }
  lua_pushvalue(lua, -1);
  lua_setfield(lua, LUA_REGISTRYINDEX, invocation.sha1.c_str());
  return true;
}

}  // namespace

int Interpreter::OpenLibraries(lua_State* lua) {
  auto& self = *static_cast<Interpreter*>(lua_touserdata(lua, 1));
  PushLibraries(lua, &self.random_);
  PushRedisLibrary(lua, &self.calls_);
  lua_setfield(lua, -2, "redis");
  InstallSandbox(lua);
  lua_gc(lua, LUA_GCSETPAUSE, kCollectorPausePercent);
  return 0;
}

int Interpreter::RunProtected(lua_State* lua) {
  const auto& [self, invocation, out] = *static_cast<Running*>(lua_touserdata(lua, 1));
  lua_pushstring(lua, invocation.sha1.c_str());
  lua_pushcclosure(lua, DescribeError, 1);
  const int handler = lua_gettop(lua);
  int status = LUA_ERRSYNTAX;
  if (PushCompiled(lua, invocation)) {
    lua_createtable(lua, 0, 4);
    PushStringList(lua, invocation.keys);
    lua_setfield(lua, -2, "KEYS");
    PushStringList(lua, invocation.arguments);
    lua_setfield(lua, -2, "ARGV");
    PushEnvironment(lua);
    lua_setfenv(lua, -2);
    status = lua_pcall(lua, 0, 1, handler);
    LeaveEnvironment(lua);
  }
  if (status == LUA_ERRERR) Budget::Of(lua).Exceed(Limit::kNesting);
  Budget::Of(lua).Check();
  if (status == 0) {
    PopReply(lua, {out, invocation.version, self.calls_.version, invocation.max_reply_bytes});
  } else {
    const Uninterruptible section;
    RespWriter(out, invocation.version).Error(lua_tostring(lua, -1));
  }
  return 0;
}

Limit Interpreter::Run(const Invocation& invocation, std::string& out) {
  if (budget_ == nullptr) {
    budget_ = std::make_unique<Budget>(limits_);
    const int status = budget_->Prepare(OpenLibraries, this);
    REQUIRE(status == 0);
  }
  calls_.commands = &invocation.commands;
  calls_.version = RespVersion::k2;
  random_ = Mix(++seed_);
  const std::size_t size_before = out.size();
  Running running{*this, invocation, out};
  if (budget_->Run(RunProtected, &running, invocation.max_time) != 0)
    budget_->NoteExceeded(Limit::kMemory);
  const Limit exceeded = budget_->exceeded();
  if (exceeded != Limit::kNone) out.resize(size_before);
  if (budget_->is_retired() || budget_->used_bytes() > kMaxKeptBytes) budget_.reset();
  if (calls_.reply.capacity() > kMaxKeptReplyBytes) std::string().swap(calls_.reply);
  return exceeded;
}

std::string Interpreter::ErrorOf(Limit limit) const {
  switch (limit) {
    case Limit::kTime:
      return absl::StrCat("TOOBIG not applied: the script exceeded its time limit of ",
                          limits_.time.ns / Milliseconds(1).ns,
                          " ms; do less in one script, or raise script_timeout_ms");
    case Limit::kMemory:
      return absl::StrCat(
          "TOOBIG not applied: the script exceeded its memory limit of ", limits_.bytes >> 20,
          " MiB, or its reply is too large; do less in one script, or raise script_memory_mb");
    case Limit::kNesting:
      return "TOOBIG not applied: the script exceeded the nesting limit of calls, patterns, JSON "
             "or "
             "replies (stack overflow)";
    case Limit::kNone:
      break;
  }
  UNREACHABLE("a limit was exceeded");
}

std::string CompileError(std::string_view source, const Limits& limits) {
  Budget budget({kTimeToCheckSyntax, limits.bytes, limits.step_clock});
  const auto compile = [](lua_State* lua) {
    return LoadScript(lua, *static_cast<std::string_view*>(lua_touserdata(lua, 1))) == 0
               ? 0
               : lua_error(lua);
  };
  if (budget.Run(compile, &source, kTimeToCheckSyntax) == 0 || budget.exceeded() != Limit::kNone)
    return "";
  return absl::StrCat(kCompileErrorPrefix, lua_tostring(budget.lua(), -1));
}

}  // namespace quorate::script
