// engine/service/context.h — what the parts of the service share: the view of the node, and the way to the engine.
//
// Model: a part sends an engine request or sleeps on behalf of a client's request, named by its `Ticket`. The service
//   hands the outcome, or the wake-up, back to that part.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include <map>
#include "engine/api/request.h"
#include "engine/host.h"

namespace quorate::service {

struct Ticket {
  ConnectionId connection;
  std::uint64_t number = 0;  // of the request on its connection
  friend constexpr auto operator<=>(const Ticket&, const Ticket&) = default;
};

enum class Part : std::uint8_t { kReads, kWrites, kSequences, kCalls, kKeeper };

struct Sender {
  Part part = Part::kReads;
  Ticket ticket;
  bool is_read = false;
  MonoTime since;
  GroupId group = {};
};

class EngineQueue {
 public:
  void Send(Part part, Ticket ticket, ClientRequest request, MonoTime now);
  void Sleep(Part part, Ticket ticket, MonoTime until);

  std::vector<ClientRequest> TakeRequests() { return std::exchange(requests_, {}); }
  // nullptr: it was answered.
  const Sender* Find(RequestId request) const;
  std::optional<Sender> TakeSender(RequestId request);
  // One whose sleep has ended.
  std::optional<Sender> TakeDue(MonoTime now);

  bool has_requests() const { return !requests_.empty(); }
  std::size_t size() const { return in_flight_.size() + sleeping_.size(); }
  MonoTime NextWakeup() const { return sleeping_.empty() ? kNever : sleeping_.begin()->first; }

 private:
  RequestId last_;
  std::vector<ClientRequest> requests_;
  std::map<RequestId, Sender> in_flight_;
  std::multimap<MonoTime, Sender> sleeping_;
};

// Where results go. A ticket of a closed connection is ignored.
class ResultSink {
 public:
  virtual ~ResultSink() = default;
  // Answers the next `result.txns` transactions of the request.
  virtual void Finish(Ticket ticket, Result&& result) = 0;
  // The read, or the rest of its run, was not evaluated.
  virtual void Defer(Ticket ticket) = 0;
  // This request of a sequence, and the later ones, have had no effect and start again.
  enum class Restart : std::uint8_t { kAsBefore, kSeparately };
  virtual void Rewind(Ticket ticket, Restart restart) = 0;
};

// How far this node's clients know each strong namespace's log to be. The leader acknowledges a write before a follower has
// applied it, so the follower's state may be behind its own replies.
class Acknowledged {
 public:
  void Raise(GroupId group, Index index) {
    Index& known = indexes_[group];
    known = std::max(known, index);
  }
  Index Of(GroupId group) const {
    const auto found = indexes_.find(group);
    return found == indexes_.end() ? Index() : found->second;
  }
  void Forget(GroupId group) { indexes_.erase(group); }

 private:
  std::map<GroupId, Index> indexes_;
};

class WriteBudget;

struct Context {
  const Host& host;
  const Options& options;
  const Limits& limits;
  Now now;
  TxnClock clock;
  EngineQueue& engine;
  ResultSink& sink;
  WriteBudget& budget;
  const Acknowledged& acknowledged;

  const Replica& replica() const { return host.replica(); }
  void Finish(Ticket ticket, Result&& result, std::size_t txns = 1) const {
    result.clock = clock;
    result.txns = txns;
    sink.Finish(ticket, std::move(result));
  }
  void Finish(Ticket ticket, const Result& result, std::size_t txns = 1) const {
    Finish(ticket, Result(result), txns);
  }
};

TxnClock ClockOf(const Replica& replica, Now now);
// Whether the group's mode may be reported without the engine: a restart cannot take it back.
bool IsModeDurable(const Replica& replica, GroupId group);
// The token that covers both.
// With a replica, the result omits the writers that are sealed in that namespace.
Payload MergeTokens(const Payload& a, const Payload& b, const Replica* replica = nullptr,
                    GroupId group = {});

ClientRequest RequestIn(const Scope& scope, RequestKind kind, std::string payload);
// The command or query that is a batch of this transaction alone.
std::string BatchOf(const TxnClock& clock, const Txn& txn);

Result Done();
// The outcome without its payload. A refusal for the mode that the scope requires is reported as kWrongEpoch.
Result ResultOf(const Scope& scope, const Outcome& outcome);

// Decides whether a request that a mode switch or undecided late writes have held up is sent again. It is, until the request timeout.
class SwitchRetries {
 public:
  // When to send it again; nullopt: the outcome is final.
  std::optional<MonoTime> Next(const Context& context, const Scope& scope, const Outcome& outcome);

 private:
  MonoTime first_refused_at_ = kNever;
};

}  // namespace quorate::service
