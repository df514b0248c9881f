// engine/service/writes.h — writing transactions, from batching to their results.
//
// Model: the transactions that start in one event-loop iteration, on any connections, share a batch and so one log entry
//   (docs/internals/adr/0012-plain-writes-travel-together.md). A batch runs in order, and is retried as a whole, which
//   keeps the order of each connection. If it is refused for a reason that may concern only some of its transactions, each
//   connection's are sent again one after the other.
// Invariants: a batch is sent again only after an outcome that says it was not applied.
// Limits: a batch waits for the node's write budget (write_budget.h).
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/service/context.h"
#include "engine/service/legacy_write.h"

namespace quorate::service {

struct PendingWrite {
  Ticket ticket;
  std::string txn;
  std::size_t operations = 0;
  std::size_t values_returned = 0;
  std::size_t expected_bytes = 0;  // of those values
  std::size_t refreshes = 0;
  bool is_mergeable = false;
  bool is_only_puts = false;
  bool has_range = false;
};

class Writes {
 public:
  // Whether `Add` would put it into the batch that the scope's previous write went into.
  bool JoinsOpenBatch(const Context& context, const Scope& scope, const PendingWrite& write) const;
  void Add(const Context& context, const Scope& scope, PendingWrite&& write);
  // Sends the open batches.
  void Flush(const Context& context);

  void OnOutcome(const Context& context, Ticket batch, const Outcome& outcome);
  void OnWakeup(const Context& context, Ticket batch);
  void OnBudget(const Context& context, Ticket batch, bool is_granted);

 private:
  // Named by the ticket of its first write.
  struct WriteBatch {
    Scope scope;
    std::vector<PendingWrite> writes = {};
    std::vector<PendingWrite> queued = {};  // of a split batch: sent one at a time, from the back
    std::size_t bytes = 0;
    std::size_t operations = 0;
    std::size_t values_returned = 0;
    std::size_t expected_bytes = 0;
    std::size_t refreshes = 0;
    MonoTime since = {};
    SwitchRetries retries = {};
    // Of the attempt in flight:
    std::optional<Mode> assumed_mode = {};
    std::uint64_t started_ms = 0;
    std::unique_ptr<LegacyWrite> legacy = {};

    void Append(PendingWrite&& write);
  };

  void Send(const Context& context, WriteBatch batch);
  void SendNow(const Context& context, WriteBatch batch);
  void SendLegacy(const Context& context, WriteBatch batch);
  void Continue(const Context& context, WriteBatch batch, LegacyWrite::Step step);
  void OnRefused(const Context& context, WriteBatch batch, const Outcome& outcome);
  void OnDone(const Context& context, WriteBatch batch, const Outcome& outcome);
  void Split(const Context& context, WriteBatch batch);
  void FinishAll(const Context& context, WriteBatch batch, const Result& result);
  void SendNextQueued(const Context& context, const Scope& scope, std::vector<PendingWrite> queued);
  void Sleep(const Context& context, WriteBatch batch, MonoTime until);
  WriteBatch Take(Ticket batch);

  std::vector<WriteBatch> open_;              // at most one for each scope
  absl::btree_map<Ticket, WriteBatch> sent_;  // or sleeping, or waiting for the budget
};

}  // namespace quorate::service
