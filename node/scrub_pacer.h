// node/scrub_pacer.h — decides when one store's scrub takes its next step.
//
// Model: a pass is a series of steps, one in flight at a time, spaced to keep a rate. Slow steps mean a busy disk or CPU, and
//   are spaced further apart. A pause follows each pass. A requested pass runs at full speed and begins after the request,
//   so a pass that has begun is first finished at full speed.
// Threads: one.
#pragma once
#include <cstdint>
#include <string>

#include "engine/base/time.h"
#include "net/api/call.h"
#include "storage/kv.h"

namespace quorate {

class ScrubPacer {
 public:
  // `bytes_per_second` 0: only requested passes run.
  ScrubPacer(std::uint64_t bytes_per_second, Duration pause, MonoTime first_pass);

  // When the next step is due; kNever while one is in flight.
  MonoTime NextTimer() const;
  void BeginStep(MonoTime now);
  void EndStep(const ScrubStep& step, Now now);
  // If a requested pass is running, its report continues.
  void RequestPass();

  const ScrubReport& report() const { return report_; }
  std::uint64_t total_bytes() const { return total_bytes_; }
  // When the last pass ended that could check every file; 0 if none has.
  WallTime last_full_pass() const { return last_full_pass_; }

 private:
  const std::uint64_t bytes_per_second_;
  const Duration pause_;
  MonoTime next_step_;
  MonoTime step_began_;
  bool is_in_step_ = false;
  bool is_in_pass_ = false;
  bool has_skipped_ = false;  // in this pass
  int requested_passes_ = 0;
  ScrubReport report_;
  std::uint64_t total_bytes_ = 0;
  WallTime last_full_pass_;
};

}  // namespace quorate
