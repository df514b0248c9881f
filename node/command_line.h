// node/command_line.h — the subcommands of quorate-node.
#pragma once
#include <string_view>
#include <vector>

namespace quorate {

// Runs the subcommand that `arguments` names, and returns the exit code. `arguments` excludes the program's name.
int RunCommandLine(std::vector<std::string_view> arguments);

}  // namespace quorate
