// sim/programs/scenario/program_text.h — `script.programs` of a resolved scenario, and commands as text for people.
//
// Stored: in the strings of a step, "%" and each byte outside printable ASCII is written as "%XX".
//   Versions 1 to 5 are read. A recording keeps its version, but 1 and 2 are written as 3.
// Errors: a complaint with the path, as in reader.cc.
#pragma once
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/programs/scenario/program_script.h"
#include "sim/scenario/json.h"

namespace quorate::sim {

absl::Status ReadPrograms(const std::string& path, const Json& json, ProgramScript& out);
std::string WritePrograms(const ProgramScript& programs);

// "pause", "lost_request", "kill_before", …
const char* NameOf(ProgramFault::Kind kind);
// One line, with long arguments shortened: SET "lock" "3f2a" NX PX 1000
std::string RenderCommand(const std::vector<std::string>& arguments);
// Of a command or an etcd call.
std::string RenderRequest(const ProgramStep& step);
// "c0 loses the reply to its command #4, INCR "hits""
std::string DescribeFault(const ProgramFault& fault, const ProgramScript& programs);
// "1500 ms ahead"
std::string DescribeClockError(std::int64_t error_ns);
// Replaces the hexadecimal escapes of quotes, backslashes and white space with those of C.
std::string WithShortEscapes(const std::string& text);

}  // namespace quorate::sim
