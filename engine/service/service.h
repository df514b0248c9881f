// engine/service/service.h — the request path between protocol adapters and the engine's host.
//
// Model: adapters submit typed requests on connections and take typed results. The service decides everything in between:
//   order, batching, tokens, watches, retries across a mode switch and backpressure. It is pure, like the rest of the engine,
//   so the simulator runs it too. In each event-loop iteration the driver
//     1. lets adapters `Submit`, and feeds `TakeRequests` to the host;
//        In between it starts to run the round of `TakeRound`, if there is one, and later calls `OnRoundRun`;
//     2. runs the host, which answers through `ClientsPort`;
//     3. calls `Advance`, and lets adapters take the results of the connections that `TakeReady` names.
// Threads: one.
#pragma once
#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <map>
#include <set>
#include "engine/service/connection.h"
#include "engine/service/history_keeper.h"
#include "engine/service/long_reads.h"
#include "engine/service/watch_hub.h"
#include "engine/service/write_budget.h"

namespace quorate::service {

class Service final : public ServiceApi, public ClientsPort, private ResultSink {
 public:
  // `options`: those of the host. `observer` may be nullptr.
  Service(const Options& options, const Limits& limits, OutcomeObserver* observer = nullptr);
  ~Service() override;
  // Once, before the first `TakeRequests`. The host must outlive the service's use.
  void Attach(const Host& host);
  // Without a loader, every read is evaluated at once. It must outlive the service's use.
  void SetLoader(RowLoader& loader) { parts_.reads.SetLoader(loader); }

  // ---- ServiceApi
  ConnectionId Open() override;
  void Close(ConnectionId id) override;
  const Connection& connection(ConnectionId id) const override { return At(id).connection; }
  std::optional<Standing> Select(ConnectionId id, const Scope& scope) override;
  void SetScope(ConnectionId id, const Scope& scope) override { At(id).connection.SetScope(scope); }
  void SetStaleReads(ConnectionId id, bool reads_stale) override;
  void JoinRestore(ConnectionId id, RestoreId restore) override {
    At(id).connection.JoinRestore(restore);
  }
  void LimitWaits(ConnectionId id, Duration limit, MonoTime now) override;
  void Submit(ConnectionId id, Request&& request) override;
  bool Extend(ConnectionId id, const TxnOp& op) override {
    return At(id).connection.Extend(op, options_);
  }
  std::optional<Result> TakeResult(ConnectionId id) override;
  WatchHub& watches() override { return watches_; }
  const WatchHub& watches() const { return watches_; }

  // ---- for the driver
  // Connections in which a request has finished since the last call.
  std::vector<ConnectionId> TakeReady();
  std::vector<ClientRequest> TakeRequests(Now now);
  std::shared_ptr<Round> TakeRound(Now now);
  void OnRoundRun(const Round& round, MonoTime now) { parts_.procedures.OnRoundRun(round, now); }
  void Advance(Now now);
  // Whether `TakeRequests`, `Advance` or `TakeReady` has something to do now.
  bool HasWork() const {
    return !startable_.empty() || engine_.has_requests() || !outcomes_.empty() || !ready_.empty() ||
           long_reads_.HasWork() || watches_.HasWork() || keeper_.HasWork() ||
           parts_.procedures.HasWork() || parts_.reads.HasWork();
  }
  // When the next iteration is due at the latest.
  MonoTime NextWakeup() const {
    return std::min({engine_.NextWakeup(), parts_.waits.NextWakeup(), watches_.NextWakeup(),
                     keeper_.NextWakeup(), parts_.procedures.NextWakeup(),
                     parts_.reads.NextWakeup(), long_reads_.NextWakeup(), claimed_until_});
  }
  // Engine requests that are unanswered, or that wait to be sent. Procedures count as one.
  std::size_t requests_in_flight() const {
    return engine_.size() + parts_.reads.loading_batches() + (parts_.procedures.empty() ? 0 : 1);
  }
  const WriteBudget& write_budget() const { return budget_; }
  const LongReads& long_reads() const { return long_reads_; }

  // ---- ClientsPort
  void Answer(RequestId request, const Outcome& outcome) override;
  bool HasRoomFor(RequestId read) override;
  void Expect(RequestId read, std::size_t bytes) override;
  bool MayAwaitLoad(RequestId read) override;
  void AwaitLoad(RequestId read, std::uint64_t load) override;
  history::Feed* FeedOf(GroupId group) override { return watches_.FeedOf(group); }
  void OnStateChanged(GroupId group) override;

 private:
  struct Tracked {
    Tracked(ConnectionId id, const Limits& limits, BlockPool& pool)
        : connection(id, limits, pool) {}
    Connection connection;
    bool is_startable = false;
    bool is_ready = false;
  };

  Context ContextAt(Now now);
  Tracked* Find(ConnectionId id) const;
  Tracked& At(ConnectionId id) const;
  void MarkStartable(ConnectionId id, Tracked& tracked);
  void OnOutcome(const Context& context, const Sender& sender, const Outcome& outcome);
  void StartQueuedWrites(const Context& context);
  void OnWakeup(const Context& context, const Sender& sender);
  void RetryClaimed();
  void FollowRestores();
  void Finish(Ticket ticket, Result&& result) override;
  void Defer(Ticket ticket) override;
  void Rewind(Ticket ticket, Restart restart) override;

  const Options options_;
  const Limits limits_;
  OutcomeObserver* const observer_;
  const Host* host_ = nullptr;
  EngineQueue engine_;
  WriteBudget budget_;
  SharedParts parts_;
  Acknowledged acknowledged_;
  LongReads long_reads_{options_.election_timeout_max};
  WatchHub watches_{options_, limits_, acknowledged_};
  HistoryKeeper keeper_;
  BlockPool pool_;  // for the connections' requests
  ConnectionId last_connection_;
  std::vector<std::pair<ConnectionId, std::unique_ptr<Tracked>>> connections_;  // by ID
  mutable std::array<Tracked*, 1024> found_ =
      {};  // the last result of `Find`, by the ID's remainder
  std::vector<ConnectionId> startable_;
  std::vector<ConnectionId> ready_;
  std::set<ConnectionId> claimed_;  // their next write waits for a claim
  MonoTime claimed_until_ = kNever;
  std::map<GroupId, RestoreId> restores_;             // as of the last `Advance`
  std::vector<std::pair<Sender, Outcome>> outcomes_;  // since the last `Advance`
  std::size_t evaluated_bytes_ = 0;                   // likewise
};

}  // namespace quorate::service
