// net/api/readiness.h — whether a node should get clients: its disk syncs, and all its replicas serve and have caught up.
#pragma once
#include <string>
#include <vector>

#include "net/api/alarm_text.h"
#include "net/api/call.h"

namespace quorate {

struct ReadinessCheck {
  std::string what;
  const char* problem = nullptr;  // nullptr: none
};

// The disk, the catalogue, and each namespace. If any is in fallback: the disk, and only those.
std::vector<ReadinessCheck> CheckReadiness(const NodeContext& node);
bool IsReady(const NodeContext& node);
// The disk, the catalogue, and each eventual namespace. None of these needs a quorum.
std::vector<ReadinessCheck> CheckEventualReadiness(const NodeContext& node);

AlarmReport ReportOf(const NodeContext& node, const Alarm& alarm, const AlarmCase& one);

}  // namespace quorate
