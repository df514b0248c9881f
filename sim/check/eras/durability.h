// sim/check/eras/durability.h — checks that a node relies only on entries that are durable on its disk.
//
// Reported ids: SW-20b it sends, reports, merges and shows only durable entries · SW-9 after a restart it
//   holds all that it has reported · I-33 a boot finds exactly what was durable.
#pragma once
#include "engine/eventual/message.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class DurabilityCheck {
 public:
  explicit DurabilityCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  void CheckRecovered(const EraReplica& replica, const VersionVector& found);
  // These two also accept an era that is not known. They require `disk.durable` to list it.
  void CheckSent(NodeId node, EraId id, const OriginDisk& disk, const EraEntries& entries);
  void CheckReported(NodeId node, EraId id, const OriginDisk& disk, const VersionVector& reported);
  void CheckMerged(const EraReplica& replica, const VersionVector& merged);
  void CheckShown(const EraReplica& replica, const VersionVector& shown);

 private:
  Verdicts& verdicts_;
};

}  // namespace quorate::sim
