// sim/check/upgrade.h — the cluster version, against what each process supports.
//
// Reported ids: VER-1 a node uses something of version 8 before that is committed, or a cluster begins without a version ·
//   VER-2 a leader logs a version although a member is not linked with it as a process that supports it.
// Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <map>
#include <set>
#include <utility>

#include "engine/replica.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class UpgradeCheck {
 public:
  explicit UpgradeCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnBoot(NodeId node, BootNumber boot, ClusterVersion supported);
  // `committed`: the highest version that any node has applied.
  void OnStep(const Replica& replica, const Input& input, const Effects& effects,
              ClusterVersion committed);

 private:
  // The first entry of a new cluster needs only a majority of its founders.
  enum class Absentees : std::uint8_t { kNeeded, kExcused };

  void CheckEntry(const Replica& replica, GroupId group, Index index, const Entry& entry);
  void CheckProposal(const Replica& replica, ClusterVersion proposed, Absentees absentees);
  void ExpectVersion8(const Replica& replica, const char* what);

  Verdicts& verdicts_;
  std::map<std::pair<NodeId, BootNumber>, ClusterVersion> supported_;
  std::map<NodeId, std::map<NodeId, BootNumber>> links_;  // of each node; itself included
  std::set<std::pair<Term, ClusterVersion>> proposed_;
  ClusterVersion committed_ = kBaseClusterVersion;
};

}  // namespace quorate::sim
