#include "node/scrub_pacer.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// A step that reads little still opens a file or wakes a thread.
constexpr std::uint64_t kMinScrubStepCost = std::uint64_t{64} << 10;
// Steps take at most this fraction of the time, unless the rate would fall below the fraction after it.
constexpr std::int64_t kScrubTimeDivisor = 200;
constexpr std::int64_t kMinScrubRateDivisor = 16;

}  // namespace

ScrubPacer::ScrubPacer(std::uint64_t bytes_per_second, Duration pause, MonoTime first_pass)
    : bytes_per_second_(bytes_per_second), pause_(pause), next_step_(first_pass) {}

MonoTime ScrubPacer::NextTimer() const {
  if (is_in_step_) return kNever;
  if (requested_passes_ > 0) return MonoTime{};
  return bytes_per_second_ == 0 ? kNever : next_step_;
}

void ScrubPacer::BeginStep(MonoTime now) {
  is_in_step_ = is_in_pass_ = true;
  step_began_ = now;
}

void ScrubPacer::EndStep(const ScrubStep& step, Now now) {
  is_in_step_ = false;
  total_bytes_ += step.bytes;
  has_skipped_ = has_skipped_ || !(step.damage.ok() || absl::IsDataLoss(step.damage));
  if (report_.is_running) {
    report_.bytes += step.bytes;
    if (!step.damage.ok() && ++report_.errors == 1)
      report_.first_error = std::string(step.damage.message());
  }
  const std::uint64_t cost_us = std::max<std::uint64_t>(step.bytes, kMinScrubStepCost) * 1'000'000 /
                                std::max<std::uint64_t>(bytes_per_second_, 1);
  const Duration at_full_rate = Microseconds(static_cast<std::int64_t>(cost_us));
  next_step_ = now.mono + std::clamp((now.mono - step_began_) * kScrubTimeDivisor, at_full_rate,
                                     at_full_rate * kMinScrubRateDivisor);
  if (!step.ends_pass) return;
  is_in_pass_ = false;
  next_step_ = std::max(next_step_, now.mono + pause_);
  if (!std::exchange(has_skipped_, false)) last_full_pass_ = now.wall;
  requested_passes_ = std::max(requested_passes_ - 1, 0);
  report_.is_running = requested_passes_ > 0;
}

void ScrubPacer::RequestPass() {
  if (!report_.is_running) report_ = ScrubReport();
  report_.is_running = true;
  requested_passes_ = is_in_pass_ ? 2 : 1;
}

}  // namespace quorate
