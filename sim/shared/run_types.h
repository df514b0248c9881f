// sim/shared/run_types.h — the settings and the result of one run.
#pragma once
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "engine/base/bytes.h"
#include "sim/check/violation.h"
#include "sim/explore/sightings.h"
#include "sim/scenario/scenario.h"
#include "sim/shared/abstract_state.h"
#include "sim/shared/client_statistics.h"

namespace quorate::sim {

enum class Verdict : std::uint8_t { kPass, kFail, kUnknown };
inline const char* NameOf(Verdict verdict) {
  switch (verdict) {
    case Verdict::kPass:
      return "pass";
    case Verdict::kFail:
      return "fail";
    case Verdict::kUnknown:
      return "unknown";
  }
  return "?";
}

using Counters = std::map<std::string, std::uint64_t>;

// Outcomes of an entry of the schedule. Any but the first is a reason why it had no effect. Stored in reports.
inline constexpr std::string_view kTookEffect = "took effect";
inline constexpr std::string_view kNeverDue = "the chaos phase ended before it was due";

// How a run beyond the fault model was judged. Stored in reports.
inline constexpr std::string_view kByWeakerPromise = "only the weaker promise is checked";
inline constexpr std::string_view kByAllChecks = "all checks apply, which no store can always pass";

struct RunResult {
  Verdict verdict = Verdict::kUnknown;
  std::optional<Violation> violation;  // with kFail: what was found
  std::string excuse;                  // with kUnknown: what is missing, one line
  std::string beyond_model;            // one of the two texts above; empty inside the model
  std::uint64_t events = 0;            // step inputs, disk completions, client actions
  std::int64_t virtual_ns = 0;         // simulated time
  Digest digest;                       // of the whole trace, rolling
  Counters injected;                   // by kind of fault: "network.drop", "process.crash", …
  Counters aimed;                      // by "STEP FAULT" (sim/faults/aimed.h)
  Counters checked;                    // by checker id: how often it looked
  Counters marks;                      // SOMETIMES, by name
  Counters operations;                 // client operations by outcome: "ok", "fail", "info"
  Counters ignored;                    // by checker id: violations that were passed over
  std::optional<RunConfig> resolved;   // if asked for: the same run without a seed
  FiguresByNamespace clients;
  std::vector<std::string> warnings;  // sim/world/warnings.h
  // Of each entry of the file's schedule (sim/faults/outcomes.h). Empty or missing: the run did not have it.
  std::vector<std::string> outcomes;
  // Of users' programs: an example of each kind (sim/programs/monitor/program_hazards.h).
  std::map<std::string, std::string> hazards;
  AbstractStates states;            // that the cluster was in
  std::vector<Sighting> sightings;  // if asked for
  absl::Status program_error;       // with kUnknown: why a program could not continue
};

class ProgramHost;
struct RecordedRun;

struct RunSettings {
  bool trace = false;  // write one line per event to `trace_to`
  std::ostream* trace_to = nullptr;
  std::ostream* history_to = nullptr;  // not null: the clients' history as JSON lines
  bool resolve = false;                // write down what was decided
  bool record_sightings = false;
  RecordedRun* steps = nullptr;  // not null: what the engines were given (sim/cases/)
  std::string commit;            // what the history's header says about the program,
  std::string scenario;          // and about the scenario: its hash
  // A run that goes on beyond so many events is given up as unknown: for whoever asks only whether it fails before.
  std::uint64_t most_events = std::numeric_limits<std::uint64_t>::max();
  // Not 0: each step of the healing fails after this long. That is no proof of a bug, but finds a known one much sooner.
  std::int64_t max_healing_wait_ns = 0;
  ProgramHost* programs = nullptr;  // nullptr: programs repeat what the script has recorded
};

}  // namespace quorate::sim
