// sim/programs/client/headline.h — the error in the output of a program that has failed, as one line.
//
// Model: test runners and runtimes print a summary or a stack trace after the error, so their formats are tried first:
//   pytest, Jest, PHP, Go, Rust and Ruby. Then comes the last line that names an error or exception, if only a trace or a
//   summary follows it, and then the last line that is not indented.
#pragma once
#include <string>
#include <string_view>

namespace quorate::sim {

// Without terminal colours. Empty if the output has no text.
std::string HeadlineOf(std::string_view output);

}  // namespace quorate::sim
