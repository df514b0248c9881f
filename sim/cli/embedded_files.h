// sim/cli/embedded_files.h — the files that `test` needs, inside the program, so that a copy of it works alone.
//
// Model: sim/embed_files.py writes the definition.
#pragma once
#include <optional>
#include <string_view>

namespace quorate::sim {

// "quorate-clock.so", or an example for `test` such as "application.json". nullopt: there is no such file.
std::optional<std::string_view> EmbeddedFile(std::string_view name);

}  // namespace quorate::sim
