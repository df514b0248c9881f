// engine/service/reads.h — reads, from batching to their results.
//
// Model: the reads that start in one event-loop iteration with the same options, on any connections, share one query, which
//   is evaluated at one state. A connection has reads in at most one batch at a time, so a later read never shows an older
//   state. A few bytes of a read can ask for megabytes, so the state machine stops after a limit (txn_batch.h). The
//   remaining reads are *deferred*: their connections send them again once they have buffer space.
//   Reads of rows that are not cached form batches of their own, which are sent once a load (row_loader.h) has cached the rows.
//   To the engine they are merely later requests, so the disk delays no other connection. If the host finds that a batch
//   needs further rows from the disk, the batch waits for their load and is sent again, a few times at most.
//   In a namespace that fits into the cache, keys are examined only for a while after a miss. The host notices the next one.
// Limits: if no load finishes for `election_timeout_max`, the waiting batches read the disk from the event loop. So a node whose
//   reads hang stops responding, and its peers replace it as leader and raise the alarm.
#pragma once
#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <map>
#include "engine/base/block_pool.h"
#include "engine/row_loader.h"
#include "engine/service/context.h"

namespace quorate::service {

struct ReadOptions {
  Scope scope;
  RequestKind kind = RequestKind::kRead;
  ReadLevel level = ReadLevel::kLocal;
  Duration max_lag = {};
  std::optional<Mode> required_mode = {};  // by the scope, or by the read itself
  friend bool operator==(const ReadOptions&, const ReadOptions&) = default;
};

struct PendingRead {
  Ticket ticket;
  ReadOptions options;
  OwnedTxn txn;
  Payload at_least = {};   // a token that the client brought, which this node may not have reached
  bool has_range = false;  // which can take long without returning much
  std::size_t txns = 1;    // more in a run
  bool reads_range = false;  // also of a history
  std::size_t bytes = EncodedSize(*txn);

  void KeepLast(std::size_t count) {
    txn.KeepLast(txns = count);
    bytes = EncodedSize(*txn);
  }
  bool is_batchable() const { return !has_range && at_least.empty(); }
};
using PendingReads = std::deque<PendingRead, PoolAllocator<PendingRead>>;

class Reads {
 public:
  // Puts the first reads of one connection into one batch, and returns how many: at least one, and no more once they have
  // `max_count` transactions.
  // `token`: what the connection has seen. `result_bytes`: the expected size of each result. `replaced`: see seen_tokens.h.
  std::size_t Add(const Context& context, const PendingReads& reads, std::size_t max_count,
                  const Payload& token, std::size_t result_bytes,
                  std::span<const Payload> replaced = {});
  // Closes the open batches, and sends all that need not wait for a load.
  void Flush(const Context& context);

  void SetLoader(RowLoader& loader) { loader_ = &loader; }
  bool HasWork() const {
    return !loading_.empty() && loading_.begin()->first <= loader_->last_finished();
  }
  // When `Flush` is due at the latest.
  MonoTime NextWakeup() const { return loading_.empty() ? kNever : hung_at_; }
  std::size_t loading_batches() const { return loading_.size(); }

  // As in `ClientsPort`.
  bool MayAwaitLoad(Ticket batch) const;
  void AwaitLoad(Ticket batch, std::uint64_t load);

  void OnOutcome(const Context& context, Ticket batch, const Outcome& outcome);
  void OnWakeup(const Context& context, Ticket batch);

 private:
  struct Member {
    Ticket ticket;
    std::size_t txns = 0;
  };
  // Named by the ticket of its first read.
  struct ReadBatch {
    ReadOptions options;
    std::uint64_t load = RowLoader::kNoLoad;
    MonoTime closed_at = {};
    std::vector<Member> members = {};
    std::size_t txns = 0;
    TxnBatchWriter query = TxnBatchWriter({});  // while it is open
    std::size_t expected_bytes = 0;
    Payload seen = {};      // by its connections
    Payload replaced = {};  // by them, in earlier eras
    Payload at_least = {};  // of its only member
    ClientRequest request = {};
    SwitchRetries retries = {};
    std::size_t tries_left = 0;  // without the disk
    bool awaits_load = false;    // once its empty result has arrived
  };

  static bool HasRoom(const Context& context, const ReadBatch& batch, const PendingRead& read);
  std::uint64_t StartLoad(const Context& context, const PendingReads& reads, std::size_t max_count);
  void Close(const Context& context, ReadBatch batch);
  static Payload TokenOf(const Replica& replica, const ReadBatch& batch);
  void Send(const Context& context, ReadBatch batch);
  static void Finish(const Context& context, const ReadBatch& batch, const Outcome& outcome);

  RowLoader* loader_ = nullptr;
  std::vector<ReadBatch> open_;                      // at most one for each set of options and load
  std::multimap<std::uint64_t, ReadBatch> loading_;  // by load
  std::uint64_t last_finished_ = 0;                  // as of the last `Flush` with waiting batches
  MonoTime hung_at_;                                 // unless another load finishes before
  std::map<Ticket, ReadBatch> sent_;
  std::uint64_t keys_since_miss_ = 0;  // that were examined
};

}  // namespace quorate::service
