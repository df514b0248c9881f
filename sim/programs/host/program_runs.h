// sim/programs/host/program_runs.h — what `quorate-sim test` adds to a suite: runs of users' programs, and their recordings.
//
// Model: each run is recorded as a resolved scenario, which replays without the programs. A run is repeated by starting the
//   programs again, so a difference between the two recordings shows which program is not deterministic.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/cli/args.h"
#include "sim/cli/record.h"

namespace quorate::sim {

// Holds the runs' directories. At its end it waits for the supervisors of workers that were stopped.
class ProgramSandbox {
 public:
  ProgramSandbox();
  ~ProgramSandbox();
  ProgramSandbox(const ProgramSandbox&) = delete;
  ProgramSandbox& operator=(const ProgramSandbox&) = delete;

  // Empty: it could not be made.
  const std::string& directory() const { return directory_; }

 private:
  std::string directory_;
};

// Gives the scenario its programs. InvalidArgument: it is a resolved one that does not fit them.
absl::Status AttachPrograms(const ProgramCommands& commands, Scenario& scenario);
// The options that name them.
std::vector<std::string> OptionsOf(const ProgramCommands& commands);

// As RunOnce, with the programs of the scenario.
RunResult RunWithPrograms(const Scenario& scenario, const RunConfig& config, std::uint64_t seed,
                          const RunSettings& settings);
// In a worker. A program that exceeds a limit ends it as out of time.
RunRecord RecordPrograms(const Scenario& scenario, std::uint64_t seed);
// In a worker. Runs the programs as in the recording of their failure, but without any fault, and describes the outcome.
std::string RerunWithoutFaults(const Scenario& scenario, const std::string& recording);
// Whether the run was in lockstep, so that its seed has to give the same run again.
bool MustRepeat(const ProgramCommands& commands, const RunRecord& record);
// Of two runs with one seed; nullopt: they are equal, but for values that may be random and the timers of runtimes.
std::optional<std::string> DifferenceOfPrograms(const RunRecord& first, const RunRecord& second);

// The recordings of a suite's failures. All are kept on disk. Of each kind, the one with the fewest faults is also at hand:
// it shrinks with the fewest runs.
class FailureRecordings {
 public:
  struct Recorded {
    std::uint64_t number = 0;  // of the run
    std::uint64_t seed = 0;
    std::uint64_t file = 0;
    std::size_t faults = 0;
    std::string scenario = {};
  };

  // `sandbox`: the directory of a ProgramSandbox.
  explicit FailureRecordings(const std::string& sandbox) : directory_(sandbox + "/recordings") {}

  // Ignores a run without a recording.
  void Add(const std::string& kind, const RunRecord& record);
  // nullptr: no run of that kind has a recording.
  const Recorded* Find(const std::string& kind) const;
  // Copies all of that kind into the directory, as seed-N.json.
  absl::Status CopyAll(const std::string& kind, const std::string& to) const;

 private:
  const std::string directory_;
  absl::Status error_;  // of the first that could not be written
  std::map<std::string, Recorded> by_kind_;
};

}  // namespace quorate::sim
