// sim/cli/candidates.h — runs that may fail as a given one did, in worker processes, within a limit of work.
//
// Model: everything that is simulated for shrinking is simulated here, none of it in the process that asks: a run that
//   dies, hangs or takes longer than anybody has time for costs its own worker and nothing else. A run comes back from
//   its worker as the text of a resolved scenario, and a candidate counts only if its text repeats its failure.
// Work: counted in events, of the runs that are delivered. Those come in order, so the result depends neither on the
//   machine's speed nor on the number of workers.
// Time: real time only ends a run that hangs, or a search that exceeds `deadline_s`. A part of that is kept for looking
//   at what was found; the last look may take a second more, or `rerun_limit_s`. After an interruption it still gets its second.
// Errors: NotFound: the run does not fail; DeadlineExceeded, Cancelled: it did not end in time.
#pragma once
#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/cli/cli.h"
#include "sim/cli/pool.h"
#include "sim/report/failure_report.h"
#include "sim/shrink/fingerprint.h"
#include "sim/shrink/shrinker.h"

namespace quorate::sim {

struct ShrinkTask {
  const Scenario& scenario;
  std::uint64_t seed = 0;
  std::uint64_t jobs = 1;
  std::uint64_t work_s = 30;     // in units of the events that one core simulates in about a second
  std::uint64_t deadline_s = 0;  // of real time; 0: far more than that work takes
  bool quiet = false;            // no progress
  std::string folder{};  // not empty: where trace, history and engine's case of the smallest go
  std::string page{};    // not empty: where its page goes
  std::uint64_t rerun_limit_s = 0;
  // What is smallest so far, about once a second if it has changed; may be empty.
  std::function<void(const RunConfig&, const Failure&)> keep{};
  // Not empty: the run as its programs made it, which they may not do again.
  std::string recording{};
};

class Candidates {
 public:
  Candidates(const ShrinkTask& task, const CliWorld& world);

  struct Resolved {
    RunConfig config;
    Failure failure;
    Fingerprint fingerprint;
    Moments moments;
  };
  // The run that the task names; from then on its fingerprint is the one that counts.
  absl::StatusOr<Resolved> First();
  // The variant (elsewhere.h) that fails in that way after the fewest events, if that is far fewer than `before`;
  // looked for in a fifth of the work.
  std::optional<std::uint64_t> LookElsewhere(const RunSize& before);
  // That variant, if there is time.
  std::optional<Resolved> Elsewhere(std::uint64_t nth);
  // A run of a simpler scenario (scenario_edits.h) that fails in the same way, with fewer faults than `start`, which is
  // the variant `nth` if there is one. Looked for until half of the work is done. Sets `seed` to that of the run.
  std::optional<Resolved> OfSimplerScenario(const Resolved& start, std::optional<std::uint64_t> nth,
                                            std::uint64_t& seed);

  bool MustStop() const { return work_ >= max_work_ || IsCutShort(); }
  // By real time or an interruption, so the result may not repeat.
  bool IsCutShort() const;
  std::optional<Shrinker::Found> Evaluate(const std::vector<RunConfig>& candidates);
  // Of `count` candidates, whether each fails in that way; nullopt: it was not tried, or did not end.
  std::vector<std::optional<bool>> EvaluateAll(
      std::size_t count, const std::function<RunConfig(std::uint64_t)>& candidate);
  struct Rerun {
    Failure failure;
    std::string report;
  };
  // Runs it once more as its scenario file says, and writes the task's files and page; nullopt: there was no time, and
  // none of these files is left. Internal: it fails in another way, or not at all.
  absl::StatusOr<std::optional<Rerun>> LookAt(const RunConfig& config,
                                              const Conditions& conditions);

  void Tell(const ShrinkProgress& progress);
  void EndProgress() const;
  // Those of all kinds.
  std::uint64_t runs() const { return runs_; }

 private:
  using Clock = std::chrono::steady_clock;

  std::chrono::milliseconds Spent() const;
  // How much of the time is left until `share` of its end, at most.
  PoolLimits Until(std::chrono::milliseconds end, std::uint64_t most_jobs) const;
  absl::StatusOr<Resolved> Resolve(const RunConfig& config, std::uint64_t seed,
                                   const PoolLimits& limits);
  // The run that a file with this one would describe.
  absl::StatusOr<RunConfig> AsWritten(const RunConfig& config) const;
  absl::StatusOr<RunConfig> ReadResolved(std::string_view text) const;
  RunRecord RerunInWorker(const RunConfig& config, const Conditions& conditions) const;
  // Stops once `work_` has reached `max_work`.
  void RunThem(std::uint64_t count, const PoolLimits& limits, std::uint64_t max_work,
               PoolWork work);
  std::uint64_t WorkOf(const RunRecord& record) const;
  void Keep(const RunConfig& config, const Failure& failure);
  void Show(bool at_once);

  const ShrinkTask& task_;
  const CliWorld& world_;
  const std::uint64_t max_work_;
  std::uint64_t work_ = 0;
  const Clock::time_point start_;
  const std::chrono::milliseconds deadline_;
  const std::chrono::milliseconds search_until_;  // then what is left of faults is looked at
  const std::chrono::milliseconds look_until_;    // then the smallest run
  std::chrono::milliseconds candidate_limit_;     // of one run
  std::optional<Fingerprint> wanted_;
  ShrinkProgress progress_;
  bool sized_ = false;  // the progress has a size
  std::optional<std::chrono::milliseconds> shown_;
  std::chrono::milliseconds keep_next_{0};
  std::uint64_t runs_ = 0;
};

}  // namespace quorate::sim
