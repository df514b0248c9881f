// engine/replica/log_budget.h — keeps all logs of a node, and their caches, within one byte budget each.
//
// Model: a sweep adds up the Raft logs and origin logs, and limits the largest ones to an equal share.
//     caches above 3/4 of their budget  are trimmed to that at once
//     logs above 1/4 of the budget      lose what every member has, after `EraOptions::collect_every`
//     logs above 3/4 of the budget      lose that at once, and what lagging members lack beyond 1/2 of the budget
//   So do much smaller logs of an idle node, which lets the store give back its spare files.
//   Trimming a log needs a flush of the state store, and small flushes make its compactions write more.
//   While the disk is short of space, logs above 1/32 of the budget do not wait, and lagging members get 1/8 of the budget.
//   A sweep runs whenever the node has written a small fraction of a budget.
// Limits: entries stay, beyond the budget, while no majority has them, while they are not applied, and while they follow a
//   snapshot that is being transferred (engine/raft/retention.h).
#pragma once
#include <cstdint>
#include <vector>

#include "engine/replica/context.h"
#include "engine/replica/era_table.h"

namespace quorate {

// The largest share for which the sizes, each capped at it, add up to at most `total`. kNoByteLimit: they do uncapped.
std::uint64_t FairShare(std::vector<std::uint64_t> sizes, std::uint64_t total);

class LogBudget {
 public:
  // Tells the logs how large the entries on disk are.
  static void Recover(const Recovered& recovered, GroupSet& groups, EraTable& eras);

  void OnWrite(const Persist& persist);
  void RequestSweep() { is_requested_ = true; }
  // Before the groups and eras finish a step.
  void SweepIfDue(ReplicaContext& context, EraTable& eras);
  MonoTime NextWakeup() const { return trim_at_; }

 private:
  void TrimCaches(ReplicaContext& context, EraTable& eras);
  void TrimLogs(ReplicaContext& context, EraTable& eras);

  std::uint64_t written_ = 0;              // since the last sweep
  std::uint64_t written_since_timer_ = 0;  // since `trim_at_` was set
  bool is_requested_ = true;
  MonoTime trim_at_ = kNever;
};

}  // namespace quorate
