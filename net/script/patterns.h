// net/script/patterns.h — string.find, match, gmatch and gsub of Lua 5.1, within a script's budget.
//
// Lua's own matcher cannot be interrupted and recurses without a limit, so one pattern could run for hours or overflow
// the stack.
// Source: the Lua 5.1 reference manual, section 5.4.
#pragma once
#include <lua.hpp>

namespace quorate::script {

// Sets the four functions in the table on top of the stack.
void AddPatternFunctions(lua_State* lua);

}  // namespace quorate::script
