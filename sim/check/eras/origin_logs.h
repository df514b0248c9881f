// sim/check/eras/origin_logs.h — checks what a node writes to its origin logs.
//
// Reported ids: SW-20 a log has one writer, no holes and rising timestamps, its copies are equal, and a
//   write sees its node's previous write of the key · I-67 no node accepts an entry that is far ahead of
//   its cluster time, unless a cut names it · FORK-2 only sealed entries are deleted · REPAIR-3 a repair
//   writes the original entry.
// Order: each check comes before the record has the write.
#pragma once
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class OriginLogCheck {
 public:
  OriginLogCheck(Verdicts& verdicts, Duration clock_bound)
      : verdicts_(verdicts), clock_bound_(clock_bound) {}

  // The node's cluster time at the end of the step whose writes follow. Without it, I-67 passes.
  void OnClusterTime(NodeId node, WallTime time, MonoTime now);
  void OnWiped(NodeId node) { clocks_.erase(node); }

  // `end`: of the log so far.
  void CheckAppend(const EraReplica& replica, const AppendOrigin& append, OriginSeq end);
  // The node creates the entry.
  void CheckNewEntry(const EraReplica& replica, OriginAt dot, const OriginEntry& entry);
  EventualWrites CheckAndDecode(OriginAt dot, const OriginEntry& entry);
  void CheckNewWrite(const EraReplica& replica, std::string_view key, const CreatedWrite& write,
                     const std::vector<CreatedWrite>& earlier);
  // The node stores an entry that was created before.
  void CheckCopy(const EraReplica& replica, OriginAt dot, const OriginEntry& entry);
  void CheckRepair(const EraReplica& replica, const RepairOrigin& repair);
  void CheckSkip(const EraReplica& replica, const DropOriginPrefix& skip);
  // A log's new start is beyond its end, but is no skip.
  void CheckStartBeyondEnd(const EraReplica& replica, OriginAt last);
  void CheckDelete(const EraReplica& replica, OriginAt last);

 private:
  struct Clock {
    Duration offset{};             // of the cluster time from the monotonic clock
    std::optional<WallTime> time;  // in this step
  };

  Verdicts& verdicts_;
  Duration clock_bound_;
  std::map<NodeId, Clock> clocks_;
};

}  // namespace quorate::sim
