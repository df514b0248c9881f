// sim/report/likelihood.h — how likely a failure was at each time of its run, and the steps at which that rose.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/report/timeline.h"

namespace quorate::sim {

struct LikelihoodPoint {
  std::int64_t at_ns = 0;
  std::uint64_t percent = 0;  // of the branches after this time that fail in the same way
  std::uint64_t event = 0;    // of `step`
  bool is_fault = false;
  // Where the share rose much: the step at this time, or the last fault or step since the point before. Otherwise empty.
  std::string step = {};
  bool is_exact = false;  // nothing else happened since the point before
};

struct Likelihood {
  std::uint64_t branches = 0;  // at each point
  std::vector<LikelihoodPoint> points;
  std::size_t turning_point = 0;  // the point after the largest rise; 0 if there is no rise
  std::string summary;            // sentences about it
};

// `failures`: by time, of `branches` each; not empty. Steps are described with the focus on `group`.
Likelihood ExplainLikelihood(const Timeline& timeline, const std::string& group,
                             const std::map<std::int64_t, std::uint64_t>& failures,
                             std::uint64_t branches);
std::string RenderLikelihood(const Likelihood& likelihood);

}  // namespace quorate::sim
