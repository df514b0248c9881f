// storage/state/rocks_suspicions.h — tells damage in one RocksDB database from wrong reads that pass.
//
// Model: a failed checksum only makes its file *suspect*, and the reader gets an error that may pass. The file is then read again,
//   past the page cache. If it reads right, nothing has happened. If it fails at the same place for the confirmation time, the
//   database is damaged, and from then on each failure counts at once. So does one that names no file.
// Limits: 16 files. Threads: any, but one at a time rechecks.
#pragma once
#include <atomic>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "engine/base/time.h"
#include "storage/state/rocks_status.h"

namespace quorate {

class DamageSuspicions {
 public:
  explicit DamageSuspicions(DamageListener on_damage) : on_damage_(std::move(on_damage)) {}

  // It is 0 at first, which makes each failure damage. An owner that raises it must call `Recheck` while there is an `error`.
  void SetConfirmationTime(Duration time) { confirmation_time_ = time; }
  Duration confirmation_time() const { return confirmation_time_; }

  // Turns a DataLoss into Unavailable, or reports it to the listener. Other results stay as they are.
  absl::Status Judge(absl::Status read);
  // For damage that has made RocksDB give up, whether or not it lasts.
  void Confirm(const absl::Status& damage);
  // Unavailable while a file is suspect.
  absl::Status error() const;
  // `verify` reads the whole file, of which it gets the name without the directory.
  void Recheck(absl::FunctionRef<absl::Status(const std::string& file)> verify);

 private:
  struct Suspicion {
    std::string error;
    MonoTime since;
  };

  const DamageListener on_damage_;
  std::atomic<Duration> confirmation_time_ = Duration();
  std::atomic<bool> is_confirmed_ = false;
  mutable std::mutex mutex_;
  std::map<std::string, Suspicion> suspects_;  // by file
};

}  // namespace quorate
