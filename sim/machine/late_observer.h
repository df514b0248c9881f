// sim/machine/late_observer.h — reports late writes to their checkers, the history and the trace.
#pragma once
#include <map>
#include <string_view>
#include <utility>

#include "engine/rows/meta.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

// The group's entries after `before` have been committed. Each late write that they apply becomes an operation of the history.
void ReportLateEntries(Shared& shared, GroupId group, Index before);
void ReportFallbackReply(Shared& shared, NodeId node, std::pair<GroupId, RequestKind> request,
                         const Outcome& outcome);
// `rows`: those of Table::kLate; nullptr: they are not checked.
void ReportLateState(Shared& shared, std::pair<NodeId, GroupId> replica, const KvMeta& meta,
                     const std::map<std::string_view, std::string_view>* rows);

}  // namespace quorate::sim
