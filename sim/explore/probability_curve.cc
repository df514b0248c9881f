#include "sim/explore/probability_curve.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace quorate::sim {

ProbabilityCurve::ProbabilityCurve(std::vector<std::int64_t> moments,
                                   const std::set<std::int64_t>& fault_times,
                                   std::uint64_t branches, std::int64_t chaos_end_ns)
    : moments_(std::move(moments)),
      branches_(branches),
      even_end_ns_(std::min(moments_.back(), chaos_end_ns)) {
  failures_[moments_.size() - 1] = branches;
  for (const std::int64_t time : fault_times) {
    const std::size_t position = PositionOf(time);
    if (position > 0) around_faults_.insert(around_faults_.end(), {position - 1, position});
  }
  std::ranges::sort(around_faults_);
}

std::size_t ProbabilityCurve::PositionOf(std::int64_t time) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(moments_, time) - moments_.begin());
}

std::optional<std::int64_t> ProbabilityCurve::NextMoment() const {
  constexpr std::int64_t kEvenPoints = 4;
  // A smaller rise is too close to the sampling error.
  constexpr std::uint64_t kMinRisePercent = 15;
  for (std::int64_t i = 0; i <= kEvenPoints; ++i) {
    const std::size_t position =
        PositionOf(i == kEvenPoints ? even_end_ns_ : even_end_ns_ / kEvenPoints * i);
    if (!failures_.contains(position)) return moments_[position];
  }
  if (failures_.size() > kMaxPoints) return std::nullopt;
  std::optional<std::int64_t> next;
  std::uint64_t largest_rise = branches_ * kMinRisePercent / 100;
  for (auto low = failures_.begin(), high = std::next(low); high != failures_.end(); low = high++) {
    if (high->first - low->first == 1 || high->second <= low->second + largest_rise) continue;
    largest_rise = high->second - low->second;
    next = moments_[Split(low->first, high->first)];
  }
  return next;
}

std::size_t ProbabilityCurve::Split(std::size_t low, std::size_t high) const {
  const auto first = std::ranges::upper_bound(around_faults_, low);
  const auto end = std::ranges::lower_bound(around_faults_, high);
  return first < end ? first[(end - first) / 2] : low + (high - low) / 2;
}

void ProbabilityCurve::Add(std::int64_t moment, std::uint64_t failures) {
  failures_[PositionOf(moment)] = failures;
}

std::map<std::int64_t, std::uint64_t> ProbabilityCurve::Points() const {
  std::map<std::int64_t, std::uint64_t> points;
  for (const auto& [position, failures] : failures_) points[moments_[position]] = failures;
  return points;
}

}  // namespace quorate::sim
