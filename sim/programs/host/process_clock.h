// sim/programs/host/process_clock.h — the simulator's side of the clock library (sim/programs/preload/clock_page.h).
//
// Model: the library and the pages are files in memory, which the program opens through /proc. So nothing has to be installed.
//   Other users cannot do that, so root preloads a copy of the library (process_access.h).
// Units: virtual nanoseconds.
#pragma once
#include <array>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/programs/host/process_tree.h"
#include "sim/programs/host/supervised_process.h"

namespace quorate::sim {

struct ClockPage;
struct RunPage;

// Copies the library into the directory, and lets any user load it from there. Does nothing if programs cannot change their user.
void PublishClockLibrary(const std::string& directory);

// The time and the date, which all programs of a run share. Files that change after it is made get simulated dates.
class RunClock {
 public:
  // `epoch_ms`: the Unix time at the start of the run.
  explicit RunClock(std::int64_t epoch_ms);
  ~RunClock();
  RunClock(const RunClock&) = delete;
  RunClock& operator=(const RunClock&) = delete;

  // Whether any program has listened on a socket.
  bool has_listeners() const;

 private:
  friend class ProcessClock;

  const Fd file_;
  RunPage* const page_;  // nullptr: it could not be made
};

// The timers of one program.
class ProcessClock {
 public:
  // The name of the page among a process's mappings.
  static constexpr const char* kMapping = "quorate-clock-page";

  struct Timers {
    std::optional<std::int64_t> first_ns = {};
    std::optional<std::int64_t> first_set_now_ns =
        {};  // of those that were set at the current time
  };

  // `run` must outlive it. `ports`: the simulator's.
  static absl::StatusOr<std::unique_ptr<ProcessClock>> Make(const RunClock& run,
                                                            std::uint64_t random_seed,
                                                            std::array<std::uint16_t, 2> ports);
  ~ProcessClock();
  ProcessClock(const ProcessClock&) = delete;
  ProcessClock& operator=(const ProcessClock&) = delete;

  // `directory`: where the library may have been published.
  void AddTo(SupervisedProcess::Environment& environment, const std::string& directory) const;
  // Of the whole run.
  void SetTime(std::int64_t now_ns);
  // Of this program's wall clock.
  void SetError(std::int64_t error_ns);
  // So that SIM.SLEEP lasts no less on the program's clock, which can be a little ahead.
  void OnCommand(const std::vector<std::string>& arguments);
  Timers timers() const;
  bool has_due_timer() const;
  bool has_other_peers() const;
  // In any program of the run.
  bool has_real_alarms() const;
  bool WasRefusedAt(std::uint16_t port) const;
  // Until the release, a thread that reads anything waits. The second returns whether they were held.
  void HoldReaders();
  bool ReleaseReaders();
  // Whether a thread waits for a server outside the simulation, on a connection that had traffic within this real time.
  bool AwaitsOutsider(std::chrono::nanoseconds limit) const;
  // Interrupts the threads whose deadline has come, and frees the timers of those that are gone. Returns whether any was due.
  bool Fire(const ProcessTree::Look& look);

 private:
  explicit ProcessClock(const RunClock& run);

  const RunClock& run_;
  const Fd file_;
  ClockPage* const page_;
  std::int64_t lead_ns_ = 0;  // kept until its next command
};

}  // namespace quorate::sim
