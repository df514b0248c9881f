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

#include <map>
#include "engine/service/context.h"
#include "engine/service/shown_versions.h"

namespace quorate::service {

// The writes of a batch have the same options.
struct WriteOptions {
  Scope scope;
  Copies copies = kOneCopy;
  bool uses_fallback = false;
  friend bool operator==(const WriteOptions&, const WriteOptions&) = default;
};

struct PendingWrite {
  Ticket ticket;
  OwnedTxn txn;
  std::size_t txns = 1;  // more in a run
  TxnSummary summary;
  std::size_t bytes = 0;               // encoded
  std::size_t expected_bytes = 0;      // of the values that it returns
  Payload at_least = {};               // a token that the client brought
  Payload seen = {};                   // its connection's token
  std::vector<Payload> replaced = {};  // that connection's tokens of earlier eras (seen_tokens.h)
  std::optional<WriteId> request_id = {};
  bool is_alone = false;        // it is sent, and refused, by itself
  bool starts_version = false;  // in its batch
};

// A range counts as two values.
inline std::size_t ValuesReturnedBy(const TxnSummary& summary) {
  return summary.values_returned + (summary.has_range ? 2 : 0);
}

// How a transaction is written.
enum class WritePath : std::uint8_t { kLog, kEventual };
WritePath PathOf(const Context& context, const WriteOptions& options);

// Whether every member can apply the transaction.
inline bool MayLog(const Context& context, const TxnSummary& summary) {
  return !summary.needs_version8() || context.replica().cluster_version() >= kClusterVersion8;
}

class Writes {
 public:
  // Whether `Add` would put it into the batch that the previous write with these options went into.
  bool JoinsOpenBatch(const Context& context, const WriteOptions& options,
                      const PendingWrite& write, const Footprint& footprint) const;
  void Add(const Context& context, const WriteOptions& options, PendingWrite&& write,
           const Footprint& footprint);
  // The client of the write that was just added is shown the versions of these keys.
  void ShowVersions(const WriteOptions& options, const Footprint& footprint);
  // Sends the open batches.
  void Flush(const Context& context);

  void OnOutcome(const Context& context, Ticket batch, const Outcome& outcome);
  void OnWakeup(const Context& context, Ticket batch);
  void OnBudget(const Context& context, Ticket batch, bool is_granted);

 private:
  // Named by the ticket of its first write.
  struct WriteBatch {
    WriteOptions options;
    std::vector<PendingWrite> writes = {};
    std::vector<PendingWrite> queued = {};  // of a split batch: sent one at a time, from the back
    std::size_t txns = 0;
    std::size_t bytes = 0;
    std::size_t operations = 0;
    std::size_t values_returned = 0;
    std::size_t expected_bytes = 0;
    std::size_t refreshes = 0;                  // if it becomes an origin entry
    std::vector<std::uint32_t> open_keys = {};  // of its field changes, which are copied only once
    std::unique_ptr<ShownVersions> shown = {};  // since its last new version
    MonoTime since = {};
    SwitchRetries retries = {};
    // Of the attempt in flight:
    std::optional<Mode> assumed_mode = {};
    std::uint64_t started_ms = 0;

    void Append(PendingWrite&& write);
    std::size_t NewRefreshesOf(const PendingWrite& write, const Footprint& footprint) const;
    void CountRefreshes(const PendingWrite& write, const Footprint& footprint);
    // Makes each transaction a write of its own, under the ticket of its run.
    void DissolveRuns();
  };

  void Send(const Context& context, WriteBatch batch);
  void SendNow(const Context& context, WriteBatch batch);
  static Payload TokenFor(const Context& context, const WriteBatch& batch);
  void OnRefused(const Context& context, WriteBatch batch, const Outcome& outcome);
  void OnDone(const Context& context, WriteBatch batch, const Outcome& outcome);
  void Split(const Context& context, WriteBatch batch);
  void FinishAll(const Context& context, WriteBatch batch, const Result& result);
  void SendNextQueued(const Context& context, const WriteOptions& options,
                      std::vector<PendingWrite> queued);
  void Sleep(const Context& context, WriteBatch batch, MonoTime until);
  WriteBatch Take(Ticket batch);

  std::vector<WriteBatch> open_;       // at most one for each set of options
  std::map<Ticket, WriteBatch> sent_;  // or sleeping, or waiting for the budget
};

}  // namespace quorate::service
