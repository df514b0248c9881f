// sim/cli/outputs.h — the files that a suite leaves behind.
//
// Model: that they can be written is found out before the first run, without changing what stands there; they are
//   written at the end.
// Errors: InvalidArgument with one line, `path: reason`.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "sim/cli/args.h"
#include "sim/cli/summary.h"
#include "sim/programs/host/program_runs.h"

namespace quorate::sim {

// Creates the missing directories above a file. `CheckWritable` and `WriteText` do so too.
absl::Status CreateDirectoryOf(const std::string& path);
// A file that can be written; what stands there is left alone.
absl::Status CheckWritable(const std::string& path);
// Each output is another file than those that are read. Empty names are none.
absl::Status CheckApart(const std::vector<std::string>& read,
                        const std::vector<std::string>& outputs);
absl::Status WriteText(const std::string& path, const std::string& text);
// Creates the directories of all outputs, and changes no file.
absl::Status CheckOutputs(const RunArgs& args);
// --json and --junit.
absl::Status WriteReports(const RunArgs& args, const Summary& summary, std::uint64_t first_seed);
// Replaces an earlier JUnit report by one that fails with this message. Any other file is left alone: it may be an input.
void FailJUnit(const std::string& path, const std::string& message);
// One folder below `out` for each kind of failure: the scenario, its runs, trace, history, engine's case, story and page of
// the first of them, made by `program`. Those that were there before and are not of this run are named
// on standard error.
absl::Status WriteArtifacts(const RunArgs& args, const std::string& out, const Summary& summary,
                            const std::vector<Scenario>& scenarios, const std::string& program,
                            const FailureRecordings& recordings);

}  // namespace quorate::sim
