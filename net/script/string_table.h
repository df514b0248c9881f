// net/script/string_table.h — interns Lua's strings, in place of the library's luaS_newlstr (meson.build).
//
// Why: Lua 5.1 hashes at most 32 bytes of a string, so similar strings collide, and creating n of them takes n² steps.
// Model: a short string gets the hash that it has in Redis, so that `pairs` and cjson.encode list keys in the same order.
//   A long string gets a seeded hash of all its bytes. So does a short one whose bucket is crowded, which defeats
//   collisions that were made on purpose. Tables use the same hash for their keys.
// Requires: the private data layout of Lua 5.1.5, the last release of 5.1.
#pragma once
#include <cstddef>
#include <lua.hpp>

namespace quorate::script {

// Whether the state has the layout that this module expects.
bool HasExpectedLayout(lua_State* lua);
// The most strings that a search of one bucket passes.
std::size_t LongestBucket(lua_State* lua);

}  // namespace quorate::script
