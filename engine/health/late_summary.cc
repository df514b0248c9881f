#include "engine/api/late_summary.h"

#include "absl/strings/str_cat.h"
#include "engine/health/health_monitor.h"

namespace quorate {

LateSummary SummarizeLate(const Replica& replica, GroupId group) {
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || raft->late().empty()) return {};
  const LateState& state = raft->late();
  const LateBacklog pending = replica.late().Pending(group);
  return {.is_used = true,
          .allows_fallback = state.fallback.is_allowed,
          .fallback_after_ms = state.fallback.after_ms,
          .owed_by = state.Debtors(),
          .list_records = state.list.count,
          .list_bytes = state.list.bytes,
          .applied_total = state.applied,
          .listed_total = state.listed,
          .unreadable_total = state.lost,
          .unreadable_since_clear = state.lost - state.lost_cleared,
          .fallback = replica.fallback().StatusOf(group),
          .pending_entries = pending.entries,
          .pending_bytes = pending.bytes};
}

const char* FallbackPhaseName(FallbackPhase phase) {
  switch (phase) {
    case FallbackPhase::kOff:
      return "off";
    case FallbackPhase::kActive:
      return "active";
    case FallbackPhase::kDraining:
      return "draining";
    case FallbackPhase::kBlocked:
      return "blocked";
  }
  UNREACHABLE("a phase is in the list");
}

std::string NodeIdsText(const NodeSet& nodes) {
  std::string text;
  for (const NodeId node : nodes) absl::StrAppend(&text, text.empty() ? "" : ",", node.value());
  return text;
}

}  // namespace quorate
