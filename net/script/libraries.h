// net/script/libraries.h — the standard functions and libraries that a script may use.
//
// Model: Lua's own, cjson and bit, from a list of allowed names, and those of binary.h. Functions that could exceed the
//   budget unnoticed, or change something that the next script sees, are wrapped or replaced.
#pragma once
#include <cstdint>
#include <lua.hpp>

namespace quorate::script {

// Pushes a table of the global functions and libraries. `random`: the state of math.random, which must outlive `lua`.
// Scripts must not get hold of this table, or of the libraries in it (sandbox.h).
void PushLibraries(lua_State* lua, std::uint64_t* random);

}  // namespace quorate::script
