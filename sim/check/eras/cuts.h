// sim/check/eras/cuts.h — checks the members of a switch to strong, and the cut that ends an era.
//
// Reported ids: SW-4 the participants are a majority, and the cut has all that they have reported holding,
//   and only entries that were created · SW-3 a node acts with the members of a committed configuration.
//   fences.h checks the rest of SW-3.
#pragma once
#include <string>

#include "sim/check/eras/record.h"
#include "sim/check/violation.h"

namespace quorate::sim {

// The text of a violation by a cut.
std::string EndsWithout(EraId id, const VersionVector& cut, const std::string& missing);

class CutCheck {
 public:
  CutCheck(Verdicts& verdicts, const EraRecord& record) : verdicts_(verdicts), record_(record) {}

  void CheckMembers(NodeId node, EraId id, const Configuration& members);
  // These require that the era has ended.
  void CheckParticipants(EraId id);
  void CheckHasReported(EraId id);
  void CheckWasCreated(EraId id);

 private:
  Verdicts& verdicts_;
  const EraRecord& record_;
};

}  // namespace quorate::sim
