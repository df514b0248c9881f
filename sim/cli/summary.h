// sim/cli/summary.h — what a suite of simulations adds up to.
//
// Model: records come in the order of their numbers; only sums and what went wrong are kept.
//   Nothing in a summary depends on real time, on the machine, or on how many workers there were.
//   The summary of one shard is that of its own runs; a merge of all shards (merge.h) is that of the suite.
// Gates: each mark that a file requires is reached by some run of that file (from its `marks.after_runs` on);
//   `marks.min_share`; the bounds of `checks.clients`; if strict, no warning. Of a shard nothing is asked: its share of the
//   runs need not reach what all of them must.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/cli/coverage_tally.h"
#include "sim/cli/exit_code.h"
#include "sim/cli/feature_meetings.h"
#include "sim/cli/record.h"
#include "sim/shrink/edits.h"

namespace quorate::sim {

// A run that did not pass.
struct Finding {
  std::uint64_t number = 0;
  std::uint64_t file = 0;
  std::uint64_t seed = 0;
  Severity severity = Severity::kPass;
  std::string
      checker;  // "I-7"; "ASSERT", "CRASH", "TIME", "DETERMINISM"; empty if it is no failure
  std::string what;
  std::uint64_t event = 0;
  std::string replay{};             // the line that repeats it, if another machine told it
  std::optional<RunSize> shrunk{};  // of the first of its kind: how small it became
  Variation variation{};
  std::string known_limit{};  // these two are only read from the reports of earlier releases
  std::string known_loss{};
};

// Equal for failures of one kind: severity and checker; no seed, node or time.
std::string FingerprintOf(const Finding& finding);

struct MarkCount {
  std::uint64_t runs = 0;
  std::uint64_t times = 0;
  friend bool operator==(const MarkCount&, const MarkCount&) = default;
};

// One kind of mistake in users' programs (sim/programs/scenario/hazard_kinds.h), with the first run that showed it.
struct HazardCount {
  std::uint64_t runs = 0;
  std::uint64_t number = 0;
  std::uint64_t seed = 0;
  std::string example = {};

  void Add(const HazardCount& more);
};

// The run with the longest write gap; of equal ones, that with the lowest seed.
struct LongestGap {
  std::int64_t ns = -1;
  std::uint64_t seed = 0;

  void Add(const LongestGap& more) {
    if (more.ns > ns || (more.ns == ns && more.seed < seed)) *this = more;
  }
};

// What became of one entry of a schedule.
struct EntryOutcomes {
  std::string entry;       // "schedule[1] (crash at 2s)"
  Counters outcomes = {};  // runs, by RunResult::outcomes
};

struct FileSummary {
  std::string file;  // as it was named on the command line
  std::string path;  // from the root, so that a line with it works anywhere
  Digest hash;       // of its text
  std::uint64_t weight = kDefaultWeight;
  std::vector<std::string> required_marks;
  std::uint64_t marks_after_runs = 0;
  std::map<std::string, std::int64_t> mark_shares;
  std::uint64_t runs = 0;
  std::uint64_t events = 0;
  std::string beyond_model;  // as in RunResult
  std::map<Severity, std::uint64_t> by_severity;
  std::map<std::string, MarkCount> marks;
  std::map<std::string, MarkCount> faults;  // `runs`: in which it was configured
  Counters warnings;                        // the runs that gave each
  std::map<std::string, HazardCount> hazards;
  std::vector<EntryOutcomes> schedule;  // empty for a resolved scenario, which is a record
  std::uint64_t schedule_after_runs = 1;
  FiguresByNamespace clients;
  ClientBounds client_bounds;
  std::map<std::string, LongestGap> longest_gaps;  // of the namespaces that miss their bound
};

// For the entries of the schedule that took effect in no run; one line for each reason.
std::vector<std::string> WarningsOfSchedule(const FileSummary& file);

// Which program made the runs.
struct Origin {
  std::string program = "quorate-sim";  // as a shell finds it
  std::string version;
  std::string commit;
  std::vector<std::string> options;  // that make the same run another one: what was left out
  std::string example{};             // the bundled example that ran; empty: scenario files
  bool is_exploration =
      false;  // coverage chose the runs, so their shares mean nothing and no gate applies
  std::vector<std::string> programs{};  // the options that name those of `test`
};

struct RunLine {  // for JUnit
  std::uint64_t number = 0;
  std::uint64_t file = 0;
  std::uint64_t seed = 0;
  Variation variation{};
};

// A run that was done twice, and why.
struct TwinRun {
  std::uint64_t number = 0;
  bool sampled = false;  // by its seed
  bool failed = false;
};

// A share of a suite: the runs whose number is `index` modulo `of`.
struct Shard {
  std::uint64_t index = 0;
  std::uint64_t of = 1;
  friend bool operator==(const Shard&, const Shard&) = default;
};

// What is kept of all runs.
struct SuiteTotals {
  Origin origin;
  std::uint64_t seeds = 0;     // how many runs the suite is to have, those of all shards together
  std::optional<Shard> shard;  // if these are the runs of one
  std::vector<FileSummary> files;
  std::vector<RunLine> runs;      // in the order of their numbers
  std::vector<Finding> findings;  // the same; those of second runs behind the others
  std::uint64_t events = 0;
  std::int64_t virtual_ns = 0;
  std::uint64_t twins = 0;
  std::vector<TwinRun> twin_runs;
  bool out_of_time = false;  // fewer runs were made than were asked for, for want of time
  bool interrupted = false;  // fewer, because somebody interrupted
  Counters injected;
  Counters aimed;
  Counters checked;
  Counters operations;
  Counters ignored;
  Counters known_limits;  // these two are only read from the reports of earlier releases
  Counters known_losses;
  std::map<std::string, MarkCount> marks;
  CoverageTally coverage;
  // nullopt: merged from a shard report that has no record of them.
  std::optional<FeatureMeetings> meetings = FeatureMeetings();
  // Of the digests of all runs, each under its number: equal suites have equal ones, and those of all shards of a
  // suite add up to that of the whole.
  Digest digest;
};

class Summary {
 public:
  Summary(const std::vector<Scenario>& scenarios, Origin origin, std::uint64_t seeds);
  explicit Summary(SuiteTotals totals) : totals_(std::move(totals)) {}

  void Add(const RunRecord& record);
  // A run whose second execution was not like the first.
  void AddTwinMismatch(const RunRecord& record, std::string what);
  void AddTwins(std::uint64_t checked) { totals_.twins += checked; }
  // It is to be done twice.
  void NoteTwin(const TwinRun& run) { totals_.twin_runs.push_back(run); }
  void SetShrunk(std::size_t finding, const RunSize& size) {
    totals_.findings[finding].shrunk = size;
  }
  void set_programs(std::vector<std::string> options) {
    totals_.origin.programs = std::move(options);
  }
  void set_shard(const Shard& shard) { totals_.shard = shard; }
  // Fewer runs were made than were asked for, for want of time.
  void set_out_of_time() { totals_.out_of_time = true; }
  // Fewer, because somebody interrupted.
  void set_interrupted() { totals_.interrupted = true; }

  // Warnings count as missed gates.
  void set_strict() { is_strict_ = true; }

  // Mistakes of the programs, and then why the runs of a scenario may prove little; one line each. A shard has none.
  std::vector<std::string> Warnings() const;
  // Of all scenarios together.
  FiguresByNamespace Clients() const;
  // What the gates say, one line each; empty if all are met.
  std::vector<std::string> MissedGates() const;
  // The requirements that are not met, but need more runs, or a fair sample, to count. One line each; a shard has none.
  std::vector<std::string> NotJudged() const;
  ExitCode exit_code() const;

  const SuiteTotals& totals() const { return totals_; }
  const std::optional<Shard>& shard() const { return totals_.shard; }
  const std::vector<FileSummary>& files() const { return totals_.files; }
  const std::vector<RunLine>& runs() const { return totals_.runs; }
  // Failures first in the order of their numbers, as everything.
  const std::vector<Finding>& findings() const { return totals_.findings; }
  std::uint64_t count(Severity severity) const;
  std::uint64_t failures() const;
  std::uint64_t events() const { return totals_.events; }
  std::int64_t virtual_ns() const { return totals_.virtual_ns; }
  std::uint64_t twins() const { return totals_.twins; }
  bool out_of_time() const { return totals_.out_of_time; }
  bool interrupted() const { return totals_.interrupted; }
  const Origin& origin() const { return totals_.origin; }
  const Counters& injected() const { return totals_.injected; }
  const Counters& checked() const { return totals_.checked; }
  const Counters& operations() const { return totals_.operations; }
  // Violations that were passed over, by checker id.
  const Counters& ignored() const { return totals_.ignored; }
  const std::map<std::string, MarkCount>& marks() const { return totals_.marks; }
  const CoverageTally& coverage() const { return totals_.coverage; }
  std::uint64_t runs_asked_for() const { return totals_.seeds; }
  Digest digest() const { return totals_.digest; }

 private:
  SuiteTotals totals_;
  bool is_strict_ = false;
};

}  // namespace quorate::sim
