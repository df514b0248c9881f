// net/script/sandbox.h — the global variables of one run of a script.
//
// Model: scripts share a Lua state, but no table. Each run gets an empty environment, and an empty stand-in for each
//   library that it uses. These forward reads to the shared tables, and refuse writes. What a script puts into them with
//   rawset is gone after its run.
#pragma once
#include <lua.hpp>

namespace quorate::script {

// Once. Pops the table of globals that runs may read, and adds `loadstring` to it.
void InstallSandbox(lua_State* lua);
// Pops a table of this run's own variables, such as KEYS, and pushes its environment.
void PushEnvironment(lua_State* lua);
// Forgets the run.
void LeaveEnvironment(lua_State* lua);

}  // namespace quorate::script
