// sim/cli/process_clock.h — the simulator's side of the clock library (sim/preload/clock_page.h), for one program.
//
// Model: the library and the page are files in memory, which the program opens through /proc. So nothing has to be installed.
// Units: virtual nanoseconds.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "sim/cli/process_tree.h"
#include "sim/cli/supervised_process.h"

namespace quorate::sim {

struct ClockPage;

class ProcessClock {
 public:
  // The name of the page among a process's mappings.
  static constexpr const char* kMapping = "quorate-clock-page";

  struct Timers {
    std::optional<std::int64_t> first_ns = {};
    std::optional<std::int64_t> first_set_now_ns =
        {};                          // of those that were set at the current time
    bool awaits_descriptor = false;  // any of them
  };

  // `ports`: the simulator's.
  static absl::StatusOr<std::unique_ptr<ProcessClock>> Make(std::uint64_t random_seed,
                                                            std::array<std::uint16_t, 2> ports);
  ~ProcessClock();
  ProcessClock(const ProcessClock&) = delete;
  ProcessClock& operator=(const ProcessClock&) = delete;

  void AddTo(SupervisedProcess::Environment& environment) const;
  void SetTime(std::int64_t now_ns);
  Timers timers() const;
  bool has_due_timer() const;
  bool has_other_peers() const;
  // Interrupts the threads whose deadline has come, and frees the timers of those that are gone. Returns whether any was due.
  bool Fire(const ProcessTree::Look& look);

 private:
  ProcessClock() = default;

  Fd file_;
  ClockPage* page_ = nullptr;
};

}  // namespace quorate::sim
