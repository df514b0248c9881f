// engine/api/request.h — what a connection can ask of the service, and what it gets back.
//
// Model: typed values that know no protocol. Every request yields exactly one `Result`, in the order of submission.
//   The exception is a *run* (service.h), whose transactions may be spread over several.
//   Requests without a `group` apply to the namespace that their connection had selected when they were submitted.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/api/fallback_status.h"
#include "engine/catalogue_command.h"
#include "engine/eventual/conflict.h"
#include "engine/eventual/token.h"
#include "engine/inspection.h"
#include "engine/kv/owned_txn.h"
#include "engine/late/entry.h"
#include "engine/mode/switch.h"
#include "engine/outcome.h"
#include "engine/rows/quota.h"

namespace quorate::service {

using ConnectionId = Strong<struct ConnectionIdTag>;  // from 1, never reused in a boot

// The settings of a connection that a request was submitted under.
struct Scope {
  GroupId group = kDefaultNamespace;
  std::optional<Mode> required_mode = {};
  bool reads_stale = false;
  friend bool operator==(const Scope&, const Scope&) = default;
};

enum class Consistency : std::uint8_t {
  kDefault,  // as the connection has set it
  kLinearizable,
  kQuorum,
  kLocal,
};

// A client's name for one write: a retry with the same one is applied at most once, and gets the first result.
struct WriteId {
  SessionId session;
  SessionSeq seq;
};

// Runs a transaction. This is the only request that reads or writes keys. Result: TxnResult.
// For a request of history/request.h the scope must require the strong mode.
struct Execute {
  OwnedTxn txn;
  // If it only reads:
  Consistency consistency = Consistency::kDefault;
  Duration max_lag = {};
  // It sees at least this (`TokenOf`), besides all that its connection has seen.
  std::optional<Token> at_least = {};
  // If it writes. With a request ID it gets a log entry of its own, and an eventual namespace only answers retries.
  Copies copies = kOneCopy;
  std::optional<WriteId> request_id = {};
  // The client is told the versions in the result, so no later write of those keys may get the same one.
  bool shows_versions = false;
  // Compares the versions of the connection's watched keys first, and stops watching them.
  bool uses_watches = false;
  std::optional<Scope> scope = {};  // instead of the connection's
  // A read of a history that pauses is not completed: the client continues it (history/paged_read.h).
  bool returns_page = false;
};

class Procedure;

// Runs a procedure (procedure.h). Result: a TxnResult without results; kConditionFailed if a watched key has changed.
struct RunProcedure {
  std::shared_ptr<Procedure> procedure;
  bool uses_watches = false;
};

// Records the current versions of keys. For a key that is watched already, the first version counts.
struct Watch {
  std::vector<std::string> keys;
};
struct Unwatch {};

// Waits until `count` other members hold the connection's earlier writes. Result: Replicas.
struct AwaitReplicas {
  std::int64_t count = 0;
  std::optional<Duration> timeout;
};

// Waits until this node knows every namespace whose creation was acknowledged before, at any node.
struct AwaitCatalogue {};

// Result: CatalogueReply, once this node has applied the change too.
struct ChangeCatalogue {
  CatalogueCommand command;
};
// Result: Inspection. Without a leader it is this node's own view.
struct InspectNamespace {
  GroupId group;
};
// Result: ConflictReport.
struct ListConflicts {
  GroupId group;
  ConflictQuery query;
};
// Ends `epoch`, or else the current one. Result: SwitchReply.
struct SwitchNamespace {
  GroupId group;
  Mode mode = Mode::kStrong;
  std::optional<std::uint32_t> epoch;
  NodeSet absent = {};  // these two as in `SwitchMode`
  bool force = false;
};
// Result: QuotaReply.
struct LimitNamespace {
  GroupId group;
  Quota quota;
};
// Result of these three: LateReply.
struct ChangeFallback {
  GroupId group;
  bool is_allowed = false;
  Duration after = {};  // without a leader, until a node starts by itself; 0: never
};
// Result: LateReply.
struct ClearLateWrites {
  GroupId group;
  std::uint64_t upto = 0;  // as in `ClearLateList`
};
// On this node, until it has a leader again. Result: FallbackObstacle.
struct StartFallback {
  GroupId group;
  bool only_checks = false;
};

using Request = std::variant<Execute, RunProcedure, Watch, Unwatch, AwaitReplicas, AwaitCatalogue,
                             ChangeCatalogue, InspectNamespace, SwitchNamespace, LimitNamespace,
                             ListConflicts, ChangeFallback, ClearLateWrites, StartFallback>;

// Why a request is not done, where the reason is the service's and not a `Refusal` of the engine.
enum class Failure : std::uint8_t {
  kNone,
  kResultLost,   // unknown: it was decided, but a retry found its result evicted from the session
  kWatchFailed,  // not applied: an earlier Watch did not succeed
  kOptionsNeedMode,  // not applied: its options contradict the mode that the connection requires
  kTooFewReachable,  // not applied; the body is Replicas
  kContention,       // not applied: other writes kept changing what it had read
  kRestoring,        // not applied: the namespace is reserved for a restore
  kRestoreEnded,     // not applied: the connection's restore does not hold the namespace
};

struct Replicas {
  std::size_t count = 0;
  std::size_t voters = 0;  // of kTooFewReachable
  std::size_t needed = 0;  // likewise
};

struct Result {
  // `result` is empty. `serial` of a transaction is that of its batch.
  Outcome outcome;
  Failure failure = Failure::kNone;
  // Of a request that is done. Its status may still be a refusal by the state machine, such as kOverQuota.
  std::variant<std::monostate, TxnResult, Replicas, CatalogueReply, Inspection, SwitchReply,
               QuotaReply, ConflictReport, LateReply, FallbackObstacle>
      body = {};
  GroupId group = {};
  TxnClock clock = {};           // when it finished
  std::uint64_t started_ms = 0;  // the cluster time that a transaction's relative TTLs count from
  // How many transactions of a run it answers. A TxnResult of several is kOk, and has one operation for each.
  std::size_t txns = 1;

  bool is_done() const { return outcome.kind == OutcomeKind::kDone; }
  // The remaining time to live of a row that a GetOp found. Requires: the row has an expiry time.
  std::uint64_t RemainingMs(const OpResult& row) const {
    const std::uint64_t now_ms = row.version == Version{} ? started_ms : clock.now_ms;
    return row.expiry_ms > now_ms ? row.expiry_ms - now_ms : 0;
  }
};

Result NotApplied(Refusal refusal, Failure failure = Failure::kNone);

using quorate::kLogOrigin;
// For `Execute::at_least`, in either mode. Requires: it is done.
Payload TokenOf(const Outcome& outcome);

// The simulator draws tiny ones. Each must be at least 1.
struct Limits {
  // Of one connection:
  std::size_t max_pipeline = 1024;  // requests, or transactions of runs, whose result was not taken
  std::size_t max_buffered_bytes = std::size_t{4}
                                   << 20;  // of these requests, and as many of their results
  std::size_t max_returned_values = 32;    // by its writes in flight
  // Of the node:
  std::size_t max_evaluated_bytes = std::size_t{8}
                                    << 20;  // of reads between two calls of `Advance`
  std::size_t max_batch_txns = 256;
  // Of large batches of writes in flight, and of the values that they are expected to return.
  std::size_t max_write_bytes = std::size_t{16} << 20;
  std::size_t max_batch_bytes = std::size_t{1} << 20;  // a larger transaction is sent alone
  std::size_t max_long_read_bytes = std::size_t{128} << 20;
  std::size_t max_feed_bytes = std::size_t{32} << 20;  // of recent changes without a history
  Duration lease_checkpoint_every = Seconds(300);
  // Of one watch stream:
  std::size_t max_watch_bytes = std::size_t{256} << 10;  // of messages; the last one may exceed it
  std::size_t max_watches = 100'000;
  Duration watch_progress_every = Seconds(5);
};

}  // namespace quorate::service
