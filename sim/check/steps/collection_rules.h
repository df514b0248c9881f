// sim/check/steps/collection_rules.h — what a collection or a release must wait for.
//
// Reported id: STEP-5. Source: docs/internals/eventual.md, Garbage collection.
#pragma once
#include "sim/check/steps/group_step.h"

namespace quorate::sim {

// Of one era, over all nodes.
struct CollectionLedger {
  std::map<NodeId, std::uint64_t>
      epochs;  // the latest configuration under which a node has reported
  std::map<WriterId, std::vector<Stamp>> stamps;  // of each entry
  std::map<OriginAt, VersionVector> refreshes;    // what each had seen
  std::map<NodeId, VersionVector> floors;  // what a node has promised that its later refreshes see
};

class CollectionRules {
 public:
  void OnStep(const GroupStep& step, std::map<EraId, CollectionLedger>& ledgers);

 private:
  void OnAppend(const GroupStep& step, const AppendOrigin& append, CollectionLedger& ledger);

  // In this boot. A snapshot may have less, but writes wait until it has caught up.
  VersionVector merged_;
  VersionVector floor_;  // what this boot has promised, also in reports that have not arrived
  std::optional<Stamp> horizon_at_fence_;
  VersionVector released_;  // by the entries that it has applied
};

}  // namespace quorate::sim
