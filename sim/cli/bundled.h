// sim/cli/bundled.h — the scenarios that come with the program: the standard suite and the examples.
//
// Errors: NotFound with one line that says what is missing.
#pragma once
#include <string>

#include "absl/status/statusor.h"
#include "sim/cli/cli.h"

namespace quorate::sim {

// The directory with `smoke/` and `examples/`: in the program's own prefix, in the checkout that built it, or else
// `configured`, where the build was told to install it.
std::string FindBundledScenarios(const std::string& configured);
absl::StatusOr<std::string> StandardSuitePath(const CliWorld& world);
// If the examples are not installed, one for `test` is written to the directory `scratch`, unless that is empty.
absl::StatusOr<std::string> ExamplePath(const CliWorld& world, const std::string& name,
                                        const std::string& scratch = "");

}  // namespace quorate::sim
