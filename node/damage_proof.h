// node/damage_proof.h — tells damage from wrong reads that pass, before a node repairs its log or exits for good.
//
// Model: a failed check only raises a suspicion. It is proven by an attempt that fails too, and that began
//   `damage_confirm_ms` later; all that time, a new file in the data directory must have read back right.
// Threads: one, except for `LogReadFaults`.
#pragma once
#include <cstdint>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "engine/base/time.h"
#include "node/monitor/log_throttle.h"
#include "node/settings.h"

namespace quorate {

enum class Damage : std::uint8_t {
  kSuspected,
  kLikely,  // after a fifth of the time: enough for a costly step that can be undone
  kProven,
};

class DamageProof {
 public:
  explicit DamageProof(const Settings& settings)
      : data_(settings.data), period_(settings.damage_confirm) {}

  // Under a suspicion, it makes the attempt read from the disk.
  void BeginAttempt();
  // Of damage that the current attempt finds.
  Damage verdict() const;
  void Suspect();
  void Clear() { since_ = kNever; }
  bool is_pending() const { return since_ != kNever; }

 private:
  const std::string data_;
  const Duration period_;
  MonoTime since_ = kNever;
  MonoTime attempt_at_;
};

// Logs the failed and wrong reads of the log store at once, because the thread that meets them waits. Threads: any.
class LogReadFaults {
 public:
  void Report(const absl::Status& fault);
  absl::Status last() const;

 private:
  mutable std::mutex mutex_;
  LogThrottle throttle_;
  absl::Status last_;
};

}  // namespace quorate
