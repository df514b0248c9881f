// engine/api/service.h — the service, as protocols use it. engine/service/service.h implements it.
//
// Model: a protocol submits typed requests on connections, and takes their results in the same order. If it does not take
//   them, because its client reads slowly, the connection fills and its reads are deferred.
//   The pipelined commands of a client are mostly alike, and cost less as one request: a *run* of transactions with one
//   operation each. They stay separate transactions, with the same effects and answers as separate requests.
// Invariants: every request or transaction of a run is answered once, unless its connection is closed first.
// Threads: one.
#pragma once
#include <cstddef>
#include <optional>
#include "engine/api/request.h"
#include "engine/api/watch.h"

namespace quorate::service {

// Sees every outcome of the engine except deferrals, for metrics. Changes nothing.
class OutcomeObserver {
 public:
  virtual ~OutcomeObserver() = default;
  virtual void OnRead(const Outcome& outcome, Duration latency) = 0;
  virtual void OnWrite(const Outcome& outcome, Duration latency) = 0;
};

class ConnectionView {
 public:
  virtual ~ConnectionView() = default;
  virtual const Scope& scope() const = 0;
  virtual bool is_full() const = 0;
  virtual bool has_result() const = 0;
  // Every result has been taken.
  virtual bool is_idle() const = 0;
  // As of the last submitted request.
  virtual bool is_watching() const = 0;
  // Of watched keys, requests that have not started, and results.
  virtual std::size_t held_bytes() const = 0;
};

// Every function that takes a connection requires that it is open.
class ServiceApi {
 public:
  virtual ~ServiceApi() = default;
  virtual ConnectionId Open() = 0;
  // Requests that have not started are dropped. Those in flight may still take effect.
  virtual void Close(ConnectionId id) = 0;
  // The reference is valid until the connection is closed.
  virtual const ConnectionView& connection(ConnectionId id) const = 0;
  // Sets the scope of later requests. If the namespace is known to be in another mode than the scope requires, nothing
  // changes, and its status is returned.
  // Without a mode it starts afresh, as for the next user of a pooled connection: fallback need not show the earlier writes.
  virtual std::optional<Standing> Select(ConnectionId id, const Scope& scope) = 0;
  // Only sets the scope.
  virtual void SetScope(ConnectionId id, const Scope& scope) = 0;
  virtual void SetStaleReads(ConnectionId id, bool reads_stale) = 0;
  virtual void JoinRestore(ConnectionId id, RestoreId restore) = 0;
  // For a client that may be gone: the connection's waits, present and future, last at most `limit`.
  virtual void LimitWaits(ConnectionId id, Duration limit, MonoTime now) = 0;
  // Requires for bounded memory: the connection is not full.
  virtual void Submit(ConnectionId id, Request&& request) = 0;
  // Adds a transaction of this operation to the request that was submitted last, if that makes a run: it has no options, has not
  // started, and consists of gets, of puts, of deletes or of field operations like this one. false: the operation needs a request of its own.
  virtual bool Extend(ConnectionId /*id*/, const TxnOp& /*op*/) { return false; }
  // The result of the oldest request, if it has one.
  virtual std::optional<Result> TakeResult(ConnectionId id) = 0;
  virtual WatchApi& watches() = 0;
};

}  // namespace quorate::service
