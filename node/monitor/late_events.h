// node/monitor/late_events.h — logs fallback and late writes.
//
// Model: it compares each namespace with the last look, so a state that is shorter than the interval may not be logged.
//   After a start it logs the conditions that hold, but not the writes that were decided before.
// Threads: one.
#pragma once
#include <map>
#include <string>

#include "engine/api/late_summary.h"
#include "engine/replica.h"
#include "node/journal.h"

namespace quorate {

class LateEvents {
 public:
  explicit LateEvents(Journal& journal) : journal_(journal) {}

  void Look(const Replica& replica, MonoTime now);

 private:
  void LogConditions(const std::string& name, const LateSummary& old, const LateSummary& late);
  void LogCounts(const std::string& name, const LateSummary& old, const LateSummary& late);

  Journal& journal_;
  MonoTime look_at_;
  std::map<GroupId, LateSummary> seen_;
};

}  // namespace quorate
