// sim/check/upgrade.h — the cluster version, against what each process supports.
//
// Reported ids: VER-1 a node writes or forwards something of a cluster version before that version is committed ·
//   VER-2 a leader logs a version although a member is not linked with it as a process that supports it.
// Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <map>
#include <set>
#include <utility>

#include "engine/replica.h"
#include "net/peer/frame.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class UpgradeCheck {
 public:
  explicit UpgradeCheck(Verdicts& verdicts) : verdicts_(verdicts) {}

  void OnBoot(NodeId node, BootNumber boot, ClusterVersion supported);
  // `committed`: the highest version that any node has applied.
  void OnStep(const Replica& replica, const Input& input, const Effects& effects,
              ClusterVersion committed);
  void OnBatchLeft(const Replica& replica, const BatchFrame& batch);

 private:
  // The first entry of a new cluster needs only a majority of its founders.
  enum class Absentees : std::uint8_t { kNeeded, kExcused };

  void CheckRecord(const Replica& replica, const LogRecord& record);
  void CheckEntry(const Replica& replica, GroupId group, const Entry& entry);
  void CheckProposal(const Replica& replica, ClusterVersion proposed, Absentees absentees);
  void ExpectRaised(const Replica& replica, ClusterVersion needed, const char* what);

  Verdicts& verdicts_;
  std::map<std::pair<NodeId, BootNumber>, ClusterVersion> supported_;
  std::map<NodeId, std::map<NodeId, BootNumber>> links_;  // of each node; itself included
  std::set<std::pair<Term, ClusterVersion>> proposed_;
  ClusterVersion committed_ = kClusterVersion1;
};

}  // namespace quorate::sim
