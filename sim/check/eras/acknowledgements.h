// sim/check/eras/acknowledgements.h — checks that an acknowledged eventual write is stored, and is not lost.
//
// Reported ids: SW-7 it is an entry, has the requested copies, and stays on a disk or is in the era's cut.
//   Only a write that an absentee or a restored node holds may be outside the cut (late_writes.h follows
//   it from there) · MEMBER-3 after a removal, a remaining member holds it.
//   Copies are also counted for a write that is acknowledged after its era has ended, because the cut is
//   not on the absentees' disks. A node that has dropped the era's logs counts with what it held then.
//   A lost, wiped or restored disk excuses the copies that it held.
#pragma once
#include <optional>

#include "engine/input.h"
#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class AcknowledgementCheck {
 public:
  AcknowledgementCheck(Verdicts& verdicts, EraRecord& record)
      : verdicts_(verdicts), record_(record) {}

  // The node acknowledges a write with the entry `dot`. Returns whether that entry exists.
  bool CheckStored(const EraReplica& replica, std::optional<OriginAt> dot, Copies copies);
  // Checks the write against the cut if it must be in there already, and otherwise records it.
  void OnAcknowledged(const EraReplica& replica, OriginAt dot, Copies copies);

  void CheckNewEntry(const EraReplica& replica, OriginAt dot);
  void CheckLogsDropped(NodeId node, EraId id);
  // After a member has been removed.
  void CheckHandover(EraId id);
  // After the era has ended.
  void CheckCut(EraId id);
  // At the end of the run.
  void CheckNoneIsLost();

 private:
  bool HasCopies(const EraReplica& replica, OriginAt dot, Copies copies) const;
  bool MayBeLate(EraId id, const NodeSet& participants, const AcknowledgedWrite& write);

  Verdicts& verdicts_;
  EraRecord& record_;
};

}  // namespace quorate::sim
