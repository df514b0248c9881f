// The part of formats.h that `quorate verify` links. It needs no JSON.
#include <new>
#include <utility>

#include "sim/history/formats.h"

namespace quorate::sim {

const char* NameOf(HistoryFormat format) {
  switch (format) {
    case HistoryFormat::kOurs:
      return "quorate";
    case HistoryFormat::kJepsenEtcd:
      return "jepsen-etcd";
    case HistoryFormat::kPorcupineKv:
      return "porcupine-kv";
    case HistoryFormat::kJepsenEdn:
      return "jepsen-edn";
  }
  UNREACHABLE("closed list");
}

CheckReport OutOfMemoryReport() {
  CheckReport report;
  report.out_of_memory = true;
  return report;
}

void AddSearchResult(std::vector<Problem> problems, const SearchLimits& limits,
                     CheckReport& report) {
  LinearizabilityResult result = CheckLinearizable(std::move(problems), limits);
  report.verdict = result.verdict;
  report.steps = result.steps;
  report.components = result.components;
  report.undecided = std::move(result.undecided);
  report.out_of_memory = result.out_of_memory;
  if (result.verdict != SearchVerdict::kViolation) return;
  report.found_by = "search";
  report.counterexample = std::move(result.counterexample);
  report.witness = std::move(result.witness);
}

absl::StatusOr<CheckReport> CheckForeign(absl::StatusOr<ForeignHistory> history,
                                         const SearchLimits& limits) {
  if (!history.ok()) return history.status();
  CheckReport report;
  report.format = history->format;
  for (const Problem& problem : history->problems) {
    report.operations += problem.ops.size();
    for (const SearchOp& op : problem.ops) report.infos += op.must ? 0 : 1;
  }
  AddSearchResult(std::move(history->problems), limits, report);
  return report;
}

absl::StatusOr<CheckReport> CheckEdn(std::string_view text) {
  try {
    return CheckForeign(ReadEdnHistory(text), {});
  } catch (const std::bad_alloc&) {
    return OutOfMemoryReport();
  }
}

}  // namespace quorate::sim
