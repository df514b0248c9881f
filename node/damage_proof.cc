#include "node/damage_proof.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "node/clocks.h"
#include "node/journal.h"
#include "storage/log/segment_files.h"

namespace quorate {
namespace {

// The kernel caches wrong bytes like right ones.
void DropCachedPages(const std::string& directory) {
  namespace fs = std::filesystem;
  constexpr auto kOptions = fs::directory_options::follow_directory_symlink |
                            fs::directory_options::skip_permission_denied;
  std::error_code error;
  for (fs::recursive_directory_iterator at(directory, kOptions, error); !error && at != end(at);
       at.increment(error)) {
    if (at.depth() >= 2) at.disable_recursion_pending();
    const Fd file(open(at->path().c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (file.is_open()) posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
  }
}

}  // namespace

void DamageProof::BeginAttempt() {
  if (!is_pending()) return;
  attempt_at_ = ReadClocks().mono;
  DropCachedPages(data_);
  if (!ReadsNewSegment(data_ + "/log")) since_ = ReadClocks().mono;
}

Damage DamageProof::verdict() const {
  const Duration lasted = attempt_at_ - std::min(since_, attempt_at_);
  if (lasted >= period_) return Damage::kProven;
  return lasted * 5 >= period_ ? Damage::kLikely : Damage::kSuspected;
}

void DamageProof::Suspect() { since_ = std::min(since_, ReadClocks().mono); }

void LogReadFaults::Report(const absl::Status& fault) {
  const std::lock_guard<std::mutex> lock(mutex_);
  last_ = fault;
  if (throttle_.Admit(ReadClocks().mono))
    Journal(STDERR_FILENO).Say("storage.unreadable", {{"why", std::string(fault.message())}});
}

absl::Status LogReadFaults::last() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return last_;
}

}  // namespace quorate
