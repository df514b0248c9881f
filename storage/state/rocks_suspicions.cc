#include "storage/state/rocks_suspicions.h"

#include <rocksdb/system_clock.h>

#include <string_view>

namespace quorate {
namespace {

constexpr std::size_t kMaxSuspectFiles = 16;

MonoTime SuspicionClock() {
  return {static_cast<std::int64_t>(rocksdb::SystemClock::Default()->NowNanos())};
}

// RocksDB tells the place of an error only in its text, which ends with the path of the file and perhaps an offset. What comes
// before the name of the file, such as a computed checksum, may differ each time. Empty: it names no file.
std::string_view PlaceInError(std::string_view error) {
  for (const std::string_view name : {".sst", "/MANIFEST-", "/CURRENT"}) {
    if (const std::size_t at = error.rfind(name); at != std::string_view::npos)
      return error.substr(error.rfind('/', at) + 1);
  }
  return {};
}

}  // namespace

absl::Status DamageSuspicions::Judge(absl::Status read) {
  if (!absl::IsDataLoss(read)) return read;
  const std::string error(read.message());
  const std::string_view place = PlaceInError(error);
  if (is_confirmed_ || place.empty() || confirmation_time() == Duration()) {
    Confirm(read);
    return read;
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  if (suspects_.size() < kMaxSuspectFiles)
    suspects_.emplace(place.substr(0, place.find_first_of(" :,")),
                      Suspicion{error, SuspicionClock()});
  return absl::UnavailableError(error);
}

void DamageSuspicions::Confirm(const absl::Status& damage) {
  is_confirmed_ = true;
  on_damage_(damage);
}

absl::Status DamageSuspicions::error() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return suspects_.empty() ? absl::OkStatus()
                           : absl::UnavailableError(suspects_.begin()->second.error);
}

void DamageSuspicions::Recheck(absl::FunctionRef<absl::Status(const std::string& file)> verify) {
  std::unique_lock<std::mutex> lock(mutex_);
  const std::map<std::string, Suspicion> suspects = suspects_;
  lock.unlock();
  for (const auto& [file, suspicion] : suspects) {
    const MonoTime begun = SuspicionClock();
    const absl::Status read = verify(file);
    const std::string error(read.message());
    const bool is_wrong = absl::IsDataLoss(read);
    const bool is_same = is_wrong && PlaceInError(error) == PlaceInError(suspicion.error);
    const bool has_lasted = is_same && begun - suspicion.since >= confirmation_time();
    if (has_lasted || (is_wrong && is_confirmed_)) Confirm(read);
    const std::lock_guard<std::mutex> changing(mutex_);
    if (!is_wrong || is_confirmed_) {
      suspects_.erase(file);
    } else if (!is_same) {
      suspects_[file] = {error, SuspicionClock()};
    }
  }
}

}  // namespace quorate
