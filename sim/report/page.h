// sim/report/page.h — a run or a history as one HTML page that needs no network.
//
// Model: the page is page.html with page.css, page.js and the data as JSON. The script treats all data as text.
//   The layout of the data is described at the top of page.js.
// Errors: none.
#pragma once
#include <optional>
#include <string>

#include "sim/history/formats.h"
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
// Draws the counterexample, if the report has one.
std::string RenderHistoryPage(const CheckReport& report, const std::string& title);

}  // namespace quorate::sim
