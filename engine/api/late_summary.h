// engine/api/late_summary.h — late writes and fallback in one namespace, as one node reports them.
#pragma once
#include <cstdint>
#include <string>

#include "engine/api/fallback_status.h"
#include "engine/raft/configuration.h"

namespace quorate {

struct LateSummary {
  bool is_used = false;  // false: the namespace has never had either, and the rest is empty
  // Replicated, as far as this node has applied it.
  bool allows_fallback = false;
  std::uint64_t fallback_after_ms = 0;
  NodeSet owed_by = {};
  std::uint64_t list_records = 0;
  std::uint64_t list_bytes = 0;
  std::uint64_t applied_total = 0;
  std::uint64_t listed_total = 0;
  std::uint64_t unreadable_total = 0;  // log entries
  std::uint64_t unreadable_since_clear = 0;
  // Of this node.
  FallbackStatus fallback = {};
  std::uint64_t pending_entries = 0;
  std::uint64_t pending_bytes = 0;

  bool involves_fallback() const {
    return allows_fallback || fallback.phase != FallbackPhase::kOff;
  }
};

const char* FallbackPhaseName(FallbackPhase phase);
// "3,4"
std::string NodeIdsText(const NodeSet& nodes);

}  // namespace quorate
