#include "sim/report/history_page.h"

#include <algorithm>
#include <vector>

#include "sim/report/page_data.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

std::string RenderHistoryPage(const CheckReport& report, const std::string& title) {
  PageData data;
  const bool fails = report.verdict == SearchVerdict::kViolation;
  data.Set("kind", "history");
  data.Set("title", title);
  data.Set("verdict", fails ? "fail" : "other");
  data.Set("headline", fails ? "The history is not linearizable."
                       : report.verdict == SearchVerdict::kUnknown
                           ? "The search reached its limit, so the verdict is unknown."
                           : "The history is linearizable.");
  data.Set("finding", report.counterexample.substr(0, report.counterexample.find('\n')));
  data.Set("footer", Cat(report.operations, " operations in the format ", NameOf(report.format),
                         ". The axis is the position in the history."));
  std::vector<WitnessOp> witness = report.witness;
  std::sort(witness.begin(), witness.end(),
            [](const WitnessOp& a, const WitnessOp& b) { return a.call < b.call; });
  for (const WitnessOp& op : witness) {
    std::string_view text = op.text;
    const std::string_view process = TakeWord(text);
    text.remove_prefix(std::min(text.find("] ") + 2, text.size()));
    const std::int64_t flags = op.role == WitnessOp::Role::kContext ? kContextFlag
                               : op.role == WitnessOp::Role::kPart  ? kSliceFlag
                                                                    : kSliceFlag | kViolationFlag;
    const bool is_open = op.ret == kForever;
    data.AddRow("operations",
                {static_cast<std::int64_t>(op.call),
                 is_open ? kStillOpen : static_cast<std::int64_t>(op.ret), data.Text(process), 0,
                 flags, data.Text(text), data.Text(""), data.Text("")});
  }
  return data.Page();
}

}  // namespace quorate::sim
