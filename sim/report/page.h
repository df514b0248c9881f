// sim/report/page.h — a run as one HTML page.
#pragma once
#include <optional>
#include <string>

#include "sim/report/failure_report.h"
#include "sim/report/timeline.h"

namespace quorate::sim {

struct PageHeading {
  std::string title;    // which run it is
  std::string verdict;  // a sentence, if there is no failure
  std::string footer;   // how to repeat it
};

std::string RenderRunPage(const Timeline& timeline, const std::optional<FailureReport>& failure,
                          const PageHeading& heading);

}  // namespace quorate::sim
