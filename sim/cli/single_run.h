// sim/cli/single_run.h — what `replay`, `report` and `why` share: one run of one scenario, in this process.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/cli/cli.h"
#include "sim/report/failure_report.h"

namespace quorate::sim {

// Loads the example or the file, which must not be one of `outputs`, and creates their directories.
absl::StatusOr<Scenario> LoadForOneRun(const OneRunArgs& args, const CliWorld& world,
                                       const std::vector<std::string>& outputs);
std::string ScenarioLine(const Scenario& scenario, std::uint64_t seed);
ExitCode CodeOfRun(const RunResult& result);

struct TracedRun {
  TimelineReader reader;
  RunResult result;
  std::optional<FailureReport> failure;

  std::string FailureText() const {
    return failure ? RenderFailure(*failure, reader.timeline()) + "\n" : "";
  }
};

TracedRun RunTraced(const Scenario& scenario, std::uint64_t seed, const CliWorld& world);
std::string PageOfRun(const TracedRun& run, const Scenario& scenario, std::uint64_t seed,
                      const CliWorld& world);

}  // namespace quorate::sim
