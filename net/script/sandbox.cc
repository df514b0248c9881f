#include "net/script/sandbox.h"

#include "net/script/budget.h"

namespace quorate::script {
namespace {

// Fields of the registry.
constexpr const char* kRunVariables = "quorate.variables";
constexpr const char* kEnvironmentMetatable = "quorate.environment";

int RefuseWrite(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

// Replaces the value on top of the stack with a protected metatable that has it as __index.
void MakeReadOnlyMetatable(lua_State* lua) {
  lua_createtable(lua, 0, 3);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, RefuseWrite);
  lua_setfield(lua, -2, "__newindex");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
}

// Upvalue: the shared globals, with a metatable in the place of each library.
int ReadGlobal(lua_State* lua) {
  lua_getfield(lua, LUA_REGISTRYINDEX, kRunVariables);
  const int variables = lua_gettop(lua);
  lua_pushvalue(lua, 2);
  lua_rawget(lua, variables);
  if (!lua_isnil(lua, -1)) return 1;
  lua_pushvalue(lua, 2);
  lua_rawget(lua, lua_upvalueindex(1));
  if (lua_isnil(lua, -1))
    return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                      luaL_checkstring(lua, 2));
  if (!lua_istable(lua, -1)) return 1;
  lua_newtable(lua);
  lua_insert(lua, -2);
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, 2);
  lua_pushvalue(lua, -2);
  lua_rawset(lua, variables);
  return 1;
}

int LoadString(lua_State* lua) {
  std::size_t size = 0;
  const char* const source = luaL_checklstring(lua, 1, &size);
  const int status = LoadSource(lua, source, size, luaL_optstring(lua, 2, source));
  Budget::Of(lua).Check();
  if (status != 0) {
    lua_pushnil(lua);
    lua_insert(lua, -2);
    return 2;
  }
  lua_getfield(lua, LUA_REGISTRYINDEX, kRunVariables);
  lua_getfield(lua, -1, "_G");
  lua_setfenv(lua, -3);
  lua_pop(lua, 1);
  return 1;
}

}  // namespace

void InstallSandbox(lua_State* lua) {
  const int globals = lua_gettop(lua);
  lua_pushcfunction(lua, LoadString);
  lua_setfield(lua, globals, "loadstring");
  for (lua_pushnil(lua); lua_next(lua, globals) != 0;) {
    if (lua_istable(lua, -1)) MakeReadOnlyMetatable(lua);
    lua_pushvalue(lua, -2);
    lua_insert(lua, -2);
    lua_rawset(lua, globals);
  }
  lua_pushcclosure(lua, ReadGlobal, 1);
  MakeReadOnlyMetatable(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kEnvironmentMetatable);
  // A compiled function starts with this environment, so it must not be the one that the libraries were opened in.
  lua_newtable(lua);
  lua_replace(lua, LUA_GLOBALSINDEX);
}

void PushEnvironment(lua_State* lua) {
  lua_newtable(lua);
  lua_getfield(lua, LUA_REGISTRYINDEX, kEnvironmentMetatable);
  lua_setmetatable(lua, -2);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, -3, "_G");
  lua_insert(lua, -2);
  lua_setfield(lua, LUA_REGISTRYINDEX, kRunVariables);
}

void LeaveEnvironment(lua_State* lua) {
  lua_pushboolean(lua, 0);
  lua_setfield(lua, LUA_REGISTRYINDEX, kRunVariables);
}

}  // namespace quorate::script
