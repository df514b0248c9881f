// sim/report/history_page.h — the result of a linearizability check as one HTML page.
#pragma once
#include <string>

#include "sim/history/formats.h"

namespace quorate::sim {

// Draws the counterexample, if the report has one.
std::string RenderHistoryPage(const CheckReport& report, const std::string& title);

}  // namespace quorate::sim
