// sim/explore/probability_curve.h — decides where to branch a failing run in order to find the step that made it fail.
//
// Model: a moment is a time at which the run did something. The curve gives, for some moments, the share of branches after
//   that moment that fail in the same way. It starts with evenly spaced moments, then keeps halving the interval with the
//   largest rise. A fault in that interval is tried first, because the rise is often there.
// Invariants: pure. The last moment has the share 1.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace quorate::sim {

class ProbabilityCurve {
 public:
  static constexpr std::size_t kMaxPoints = 24;

  // `moments`: ascending and not empty. `branches` are run at each point. The evenly spaced moments end at `chaos_end_ns`.
  ProbabilityCurve(std::vector<std::int64_t> moments, const std::set<std::int64_t>& fault_times,
                   std::uint64_t branches, std::int64_t chaos_end_ns = INT64_MAX);

  // nullopt: the curve is complete.
  std::optional<std::int64_t> NextMoment() const;
  void Add(std::int64_t moment, std::uint64_t failures);

  // The failures at each measured moment.
  std::map<std::int64_t, std::uint64_t> Points() const;

 private:
  std::size_t PositionOf(std::int64_t time) const;
  std::size_t Split(std::size_t low, std::size_t high) const;

  const std::vector<std::int64_t> moments_;
  const std::uint64_t branches_;
  const std::int64_t even_end_ns_;
  std::vector<std::size_t> around_faults_;  // positions of faults and of the moments before them
  std::map<std::size_t, std::uint64_t> failures_;  // by position
};

}  // namespace quorate::sim
