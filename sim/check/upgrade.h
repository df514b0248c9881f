// sim/check/upgrade.h — the cluster version, against what each process supports.
//
// Reported ids: VER-1 a node writes or forwards something of cluster version 2 before that version is committed ·
//   VER-2 a leader logs version 2 although a member is not linked with it as a process that supports it.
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
  // `is_raised`: some node has applied the entry that raises the version.
  void OnStep(const Replica& replica, const Input& input, const Effects& effects, bool is_raised);

 private:
  void CheckRecord(const Replica& replica, const LogRecord& record, bool is_raised);
  void CheckProposal(const Replica& replica);
  void ExpectRaised(const Replica& replica, bool is_raised, const char* what);

  Verdicts& verdicts_;
  std::map<std::pair<NodeId, BootNumber>, ClusterVersion> supported_;
  std::map<NodeId, std::map<NodeId, BootNumber>> links_;  // of each node; itself included
  std::set<Term> proposed_in_;
};

}  // namespace quorate::sim
