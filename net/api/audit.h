// net/api/audit.h — records who ran a destructive or administrative operation, for every protocol.
//
// Model: an adapter opens an `AuditEntry` when it starts the operation, and finishes it with the outcome. Each entry is
//   logged once. One that is destroyed unfinished, because its client has disconnected, has an unknown outcome.
// Threads: one.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/api/call.h"
#include "net/api/late_losses.h"

namespace quorate::api {

struct AuditedAction {
  const char* operation;  // a stable name; docs/reference/log-events.md lists them
  std::string name_space = std::string(kWholeCluster);
  std::string detail = {};
  std::vector<LateLoss> losses = {};
};

// nullopt: it changes nothing, or is a transaction. The functions below describe the transactions that are audited.
std::optional<AuditedAction> ActionOf(const NodeContext& node, const service::Request& request);
AuditedAction FlushAction(std::string name_space);
AuditedAction RangeDeleteAction(std::string name_space, std::string_view start,
                                std::string_view end);
inline constexpr const char* kIfBranchRuns = ", if its branch of the transaction ran";
AuditedAction CompactAction(std::string name_space, std::int64_t revision);
// A negative limit is unchanged.
AuditedAction HistoryAction(std::string name_space, std::int64_t max_revisions,
                            std::int64_t max_bytes);
AuditedAction TransferAction(std::string name_space, NodeId target);

// The first range delete among the operations that run if the compares hold; nullptr: there is none.
const DeleteRangeOp* FindRangeDelete(const Txn& txn);

struct AuditRecord {
  Caller caller;
  AuditedAction action;
  const char* outcome = "done";  // or "refused", or "unknown"
  std::string why = {};
  bool may_be_applied = true;
};

class AuditEntry {
 public:
  // `node` must outlive the entry.
  AuditEntry(const NodeContext& node, Caller caller, AuditedAction action);
  ~AuditEntry();
  AuditEntry(const AuditEntry&) = delete;
  AuditEntry& operator=(const AuditEntry&) = delete;

  // The first of these calls counts.
  void Succeed();
  void Fail(ErrorOutcome outcome, std::string why);
  void Fail(const Error& error) { Fail(error.outcome, error.message()); }
  // Also recognizes the results that are no error, but report that nothing was changed.
  void Finish(const service::Result& result);

 private:
  const NodeContext& node_;
  std::optional<AuditRecord> record_;  // until it is logged
};

// For an operation that this node has completed at once.
void AuditDone(const Call& call, AuditedAction action);

}  // namespace quorate::api
