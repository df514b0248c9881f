#include "storage/log/patient_files.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

// The scrub repeats a failed step within a few seconds.
constexpr Duration kMaxGapBetweenAttempts = Seconds(5);

}  // namespace

absl::StatusOr<std::string> PatientFiles::Attempt(FaultKind& kind, const Extent& extent,
                                                  Reader read) {
  std::optional<Failure>& failure = kind.failure;
  const auto note_success = [&](absl::StatusOr<std::string> bytes) {
    if (failure && bytes.ok() && extent.id == failure->last.id && extent.at <= failure->last.at &&
        extent.at + extent.size >= failure->last.at + failure->last.size)
      failure.reset();
    return bytes;
  };
  const MonoTime begun = failure ? disk_->Now() : MonoTime();
  absl::StatusOr<std::string> bytes = read();
  if (!absl::IsUnavailable(bytes.status())) return note_success(std::move(bytes));
  if (policy_.report) policy_.report(bytes.status());
  if (!disk_->ReadsNewFile()) {
    failure.reset();
    return bytes;
  }
  // An outage may have ended just before the new file was read.
  bytes = read();
  if (!absl::IsUnavailable(bytes.status())) return note_success(std::move(bytes));
  const MonoTime now = disk_->Now();
  const bool goes_on =
      failure && begun - failure->last_at < std::max(kind.patience, kMaxGapBetweenAttempts);
  const MonoTime since = goes_on ? failure->since : now;
  failure = {since, now, extent};
  if (now - since < kind.patience) return bytes;
  return absl::DataLossError(bytes.status().message());
}

absl::StatusOr<std::string> PatientFiles::Read(std::uint32_t id, std::uint64_t at,
                                               std::size_t size) {
  for (;; disk_->Pause()) {
    absl::StatusOr<std::string> bytes =
        Attempt(errors_, {id, at, size}, [&] { return files_->Read(id, at, size); });
    if (!absl::IsUnavailable(bytes.status())) return bytes;
  }
}

absl::StatusOr<std::string> PatientFiles::ReadUncached(std::uint32_t id, std::uint64_t at,
                                                       std::size_t size) {
  return Attempt(errors_, {id, at, size}, [&] { return files_->ReadUncached(id, at, size); });
}

absl::StatusOr<std::string> PatientFiles::ReadVerified(const Extent& extent, Cache cache,
                                                       IsIntact is_intact) {
  Cache next = cache;
  absl::Status last;  // of the last read
  const auto read = [&]() -> absl::StatusOr<std::string> {
    absl::StatusOr<std::string> bytes =
        SegmentFiles::ReadVerified(extent, std::exchange(next, Cache::kBypass), is_intact);
    last = bytes.status();
    if (bytes.ok()) return bytes;
    if (last.message() != kMismatch) return absl::AbortedError("");  // `errors_` has judged it
    return absl::UnavailableError(
        absl::StrCat(disk_->PathOf(extent.id), ", byte ", extent.at, ": ", kMismatch));
  };
  for (;; disk_->Pause()) {
    absl::StatusOr<std::string> bytes = Attempt(mismatches_, extent, read);
    if (bytes.ok()) return bytes;
    if (!absl::IsUnavailable(bytes.status())) bytes = last;
    if (cache == Cache::kBypass || !absl::IsUnavailable(bytes.status())) return bytes;
  }
}

}  // namespace quorate
