// sim/check/invariants/log.h — logs match, have no gaps and keep their committed entries (I-4,
// I-10, I-14, I-16, I-31, I-44, REPAIR-3). Appends and truncations also update the ghost disk.
#pragma once
#include "sim/check/dates.h"
#include "sim/check/invariants/leaders.h"

namespace quorate::sim {

class LogCheck {
 public:
  LogCheck(LeaderCheck& leaders, Dates& dates) : leaders_(leaders), dates_(dates) {}

  void OnAppend(const ObservedStep& step, PersistSeq seq, const AppendEntries& append);
  static void OnTruncate(const ObservedStep& step, PersistSeq seq, const TruncateSuffix& truncate);
  static void OnRepair(const GhostReplica& replica, const RepairEntries& repair);
  static void OnView(const ObservedStep& step, const GhostReplica& replica, const GroupView& view);
  static void OnLeft(const GhostReplica& replica, const AppendRequest& request);

 private:
  LeaderCheck& leaders_;
  Dates& dates_;
  std::vector<GhostEntry> appended_;  // by the current record
};

}  // namespace quorate::sim
