#include "net/script/libraries.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <string_view>

#include "engine/base/prf.h"
#include "net/script/binary.h"
#include "net/script/budget.h"
#include "net/script/patterns.h"

extern "C" {
int luaopen_bit(lua_State* lua);    // NOLINT(readability-identifier-naming)
int luaopen_cjson(lua_State* lua);  // NOLINT(readability-identifier-naming)
}

namespace quorate::script {
namespace {

constexpr double kMaxShiftedItems = 1 << 23;
constexpr std::size_t kMaxKeptJsonBufferBytes = std::size_t{1} << 20;

// ---- wrapping ------------------------------------------------------------------------------------------

// A wrapper has the original's one upvalue, and the original as its second. It calls the original in its own frame, so
// that error messages name the script's line and the function.
int CallOriginal(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(2))(lua); }

// In the table on top of the stack.
void Wrap(lua_State* lua, const char* name, lua_CFunction wrapper) {
  lua_getfield(lua, -1, name);
  if (lua_getupvalue(lua, -1, 1) == nullptr) lua_pushnil(lua);
  lua_insert(lua, -2);
  lua_pushcclosure(lua, wrapper, 2);
  lua_setfield(lua, -2, name);
}

// Replaces the table on top of the stack with one that has only these fields.
void KeepOnly(lua_State* lua, std::initializer_list<const char*> names) {
  lua_newtable(lua);
  for (const char* const name : names) {
    lua_getfield(lua, -2, name);
    lua_setfield(lua, -2, name);
  }
  lua_remove(lua, -2);
}

void PushLibrary(lua_State* lua, lua_CFunction open) {
  lua_pushcfunction(lua, open);
  lua_call(lua, 0, 1);
}

// ---- base functions ------------------------------------------------------------------------------------

// As in Redis, the error of a command arrives as a string.
int ProtectedCall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int status = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  Budget::Of(lua).Check();
  luaL_checkstack(lua, 1, "too many results");
  if (status != 0 && lua_istable(lua, -1)) {
    lua_getfield(lua, -1, "err");
    lua_remove(lua, lua_isstring(lua, -1) != 0 ? -2 : -1);
  }
  lua_pushboolean(lua, status == 0 ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// The handler runs after the stack is unwound. Lua would run it inside the hook, where nothing checks the time.
int ProtectedCallWithHandler(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_insert(lua, 1);
  const int status = lua_pcall(lua, 0, LUA_MULTRET, 0);
  Budget::Of(lua).Check();
  luaL_checkstack(lua, 2, "too many results");
  if (status != 0) {
    lua_pushvalue(lua, 1);
    lua_insert(lua, 2);
    lua_pcall(lua, 1, 1, 0);
    Budget::Of(lua).Check();
  }
  lua_pushboolean(lua, status == 0 ? 1 : 0);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

// Lua computes the count in an int, which can overflow.
int Unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const lua_Integer first = luaL_optint(lua, 2, 1);
  const lua_Integer last = luaL_optint(lua, 3, static_cast<int>(lua_objlen(lua, 1)));
  if (last - first >= LUAI_MAXCSTACK || last == INT32_MAX)
    return luaL_error(lua, "too many results to unpack");
  return CallOriginal(lua);
}

// The collector's settings would outlast the script.
int CollectGarbage(lua_State* lua) {
  Budget::Of(lua).Check();
  const std::string_view option = luaL_optstring(lua, 1, "collect");
  if (option == "collect" || option == "count" || option == "step") return CallOriginal(lua);
  lua_pushinteger(lua, 0);
  return 1;
}

// ---- string, table, math and bit -----------------------------------------------------------------------

int Repeat(lua_State* lua) {
  std::size_t size = 0;
  luaL_checklstring(lua, 1, &size);
  const int count = luaL_checkint(lua, 2);
  if (size == 0) {
    lua_settop(lua, 1);
    return 1;
  }
  Budget& budget = Budget::Of(lua);
  if (count > 0 && size * static_cast<std::size_t>(count) > budget.free_bytes())
    budget.Exceed(Limit::kMemory);
  return CallOriginal(lua);
}

// table.insert and table.remove. A small table can have a huge length, or get a very negative position.
template <int kArguments>
int Shift(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const auto length = static_cast<double>(lua_objlen(lua, 1));
  const bool has_position = lua_gettop(lua) >= kArguments && !lua_isnil(lua, 2);
  const double shifted = has_position ? length - luaL_checkint(lua, 2) : 0;
  if (shifted > kMaxShiftedItems || length >= INT32_MAX) Budget::Of(lua).Exceed(Limit::kMemory);
  if (shifted > LUAI_MAXCSTACK) Budget::Of(lua).Check();
  return CallOriginal(lua);
}

// Upvalue: the script's order, or nil.
int IsLess(lua_State* lua) {
  Budget::Of(lua).Check();
  if (lua_isnil(lua, lua_upvalueindex(1))) {
    lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    return 1;
  }
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 2, 1);
  return 1;
}

int Sort(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 2);
  if (!lua_isnil(lua, 2)) luaL_checktype(lua, 2, LUA_TFUNCTION);
  lua_pushcclosure(lua, IsLess, 1);
  return CallOriginal(lua);
}

std::uint64_t& RandomState(lua_State* lua) {
  return *static_cast<std::uint64_t*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

int Random(lua_State* lua) {
  const double fraction = std::ldexp(static_cast<double>(Mix(++RandomState(lua)) >> 11), -53);
  const int count = lua_gettop(lua);
  if (count > 2) return luaL_error(lua, "wrong number of arguments");
  if (count == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  const double low = count == 2 ? luaL_checkint(lua, 1) : 1;
  const double high = luaL_checkint(lua, count);
  if (low > high) return luaL_argerror(lua, count, "interval is empty");
  lua_pushnumber(lua, low + std::floor(fraction * (high - low + 1)));
  return 1;
}

int SeedRandom(lua_State* lua) {
  RandomState(lua) = Mix(static_cast<std::uint64_t>(luaL_checkinteger(lua, 1)));
  return 0;
}

// The library negates the number of digits, and the least int then overruns its buffer.
int ToHex(lua_State* lua) {
  if (!lua_isnoneornil(lua, 2)) {
    const double digits = luaL_checknumber(lua, 2);
    lua_pushnumber(lua, std::isnan(digits) ? 0 : std::clamp(digits, -8.0, 8.0));
    lua_replace(lua, 2);
  }
  return CallOriginal(lua);
}

// ---- cjson ---------------------------------------------------------------------------------------------

// Lua does not collect garbage when an allocation fails, and a text can grow forty-fold when it is decoded.
int DecodeJson(lua_State* lua) {
  constexpr std::size_t kMaxGrowth = 48;
  if (lua_type(lua, 1) == LUA_TSTRING &&
      lua_objlen(lua, 1) > Budget::Of(lua).free_bytes() / kMaxGrowth)
    lua_gc(lua, LUA_GCCOLLECT, 0);
  return CallOriginal(lua);
}

int ConfigureJson(lua_State* lua) {
  Budget::Of(lua).Retire();
  return CallOriginal(lua);
}

void PushJson(lua_State* lua) {
  PushLibrary(lua, luaopen_cjson);
  lua_pushnil(lua);
  lua_setfield(lua, -2, "new");  // its functions would not be wrapped
  Wrap(lua, "decode", DecodeJson);
  for (const char* const name :
       {"decode_invalid_numbers", "decode_max_depth", "encode_invalid_numbers",
        "encode_keep_buffer", "encode_max_depth", "encode_number_precision", "encode_sparse_array"})
    Wrap(lua, name, ConfigureJson);
}

void PushStrings(lua_State* lua) {
  PushLibrary(lua, luaopen_string);
  KeepOnly(lua, {"byte", "char", "format", "len", "lower", "rep", "reverse", "sub", "upper"});
  Wrap(lua, "rep", Repeat);
  AddPatternFunctions(lua);
  // The methods of strings:
  lua_pushliteral(lua, "");
  lua_getmetatable(lua, -1);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 2);
}

void PushMath(lua_State* lua, std::uint64_t* random) {
  PushLibrary(lua, luaopen_math);
  for (const luaL_Reg& function :
       {luaL_Reg{"random", Random}, luaL_Reg{"randomseed", SeedRandom}}) {
    lua_pushlightuserdata(lua, random);
    lua_pushcclosure(lua, function.func, 1);
    lua_setfield(lua, -2, function.name);
  }
}

}  // namespace

// cjson calls these in place of malloc, realloc and free (meson.build). Its buffers would leak when Lua raises an error.
extern "C" void* QuorateJsonMalloc(std::size_t size) {
  return Budget::Current().ReallocateJsonBuffer(nullptr, size);
}

// Only the encoder's buffer grows, and cjson keeps it for the next call.
extern "C" void* QuorateJsonRealloc(void* block, std::size_t size) {
  if (size > kMaxKeptJsonBufferBytes) Budget::Current().Retire();
  return Budget::Current().ReallocateJsonBuffer(block, size);
}

extern "C" void QuorateJsonFree(void* block) { Budget::Current().ReallocateJsonBuffer(block, 0); }

void PushLibraries(lua_State* lua, std::uint64_t* random) {
  PushLibrary(lua, luaopen_base);
  KeepOnly(lua, {"_VERSION", "assert", "collectgarbage", "error", "gcinfo", "getmetatable",
                 "ipairs", "next", "pairs", "rawequal", "rawget", "rawset", "select",
                 "setmetatable", "tonumber", "tostring", "type", "unpack"});
  Wrap(lua, "collectgarbage", CollectGarbage);
  Wrap(lua, "unpack", Unpack);
  const luaL_Reg calls[] = {
      {"pcall", ProtectedCall}, {"xpcall", ProtectedCallWithHandler}, {nullptr, nullptr}};
  luaL_register(lua, nullptr, calls);

  PushStrings(lua);
  lua_setfield(lua, -2, "string");
  PushLibrary(lua, luaopen_table);
  KeepOnly(lua, {"concat", "foreach", "foreachi", "getn", "insert", "maxn", "remove", "sort"});
  Wrap(lua, "insert", Shift<3>);
  Wrap(lua, "remove", Shift<2>);
  Wrap(lua, "sort", Sort);
  lua_setfield(lua, -2, "table");
  PushMath(lua, random);
  lua_setfield(lua, -2, "math");
  PushLibrary(lua, luaopen_bit);
  Wrap(lua, "tohex", ToHex);
  lua_setfield(lua, -2, "bit");
  PushJson(lua);
  lua_setfield(lua, -2, "cjson");
  PushMessagePackLibrary(lua);
  lua_setfield(lua, -2, "cmsgpack");
  PushStructLibrary(lua);
  lua_setfield(lua, -2, "struct");
}

}  // namespace quorate::script
