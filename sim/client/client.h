// sim/client/client.h — one simulated client. It takes steps, from its workload or from a script, on a connection to a node.
//
// Model: an *operation* is a request that the client waits for: a key operation, which the history records, or one that
//   manages the cluster. If it is safe, the client sends it again on a new connection, to the same node or another, until
//   it is answered or its time is over; the earlier attempts stay open. A write is safe to repeat only with a request ID.
//   Outcomes: ok; fail if every attempt was certainly not applied; otherwise info.
//   The other steps form *pipelines*: the client does not wait for their results, and may read slowly or disconnect.
// Invariants: every key operation is told to the recorder and the serial-point check at its beginning and its end.
// Violations: LIVE-2 a request of the serve phase that is refused, or an operation that is not answered in time.
// Units: virtual nanoseconds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "sim/client/directory.h"
#include "sim/client/operation.h"
#include "sim/client/shared_tokens.h"
#include "sim/client/workload.h"
#include "sim/machine/machine.h"
#include "sim/network/messages.h"
#include "sim/network/wire.h"

namespace quorate::sim {

// What the clients of a run share.
struct ClientContext {
  enum class Phase : std::uint8_t { kChaos, kHolding, kServing };

  Shared& shared;
  Wire& wire;
  const std::vector<std::unique_ptr<Machine>>& machines;
  Directory directory;
  Phase phase = Phase::kChaos;
  std::int64_t serving_since = 0;  // 0: not yet
  std::int64_t serve_bound_ns = 0;
  // An evicted session would apply a retry again.
  bool are_sessions_kept = true;
  std::uint32_t sockets = 0;
  SharedTokens tokens = {};
  // Until `AreNamespacesReady` first holds in the chaos phase, only the administrator acts.
  bool awaits_namespaces = false;

  // Whether every namespace exists and has a leader.
  bool AreNamespacesReady() const;
};

class Client {
 public:
  Client(ClientContext& context, std::uint32_t number);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // ---- where its steps come from; at most one of these
  void Follow(const ScriptedOperation* step) { script_.push_back(step); }
  void DrawFrom(Workload workload, bool has_session);
  // As `DrawFrom`, but it acts only in bursts.
  void DrawInBursts(Workload workload, bool has_session);
  // It creates the namespaces that are unknown.
  void Administer() { is_administrator_ = true; }

  // Plans its next step, unless it has none or waits for an operation.
  void ScheduleTurn();
  void Burst(NodeId node, std::size_t name_space);
  // An operation of the schedule, which is sent once. `mode`: of a switch.
  void Issue(const ScriptedOperation& step, std::optional<Mode> mode);
  // From now on, `reply` is the first result of its latest `Issue`, or else of any request.
  void KeepReply() { keeps_reply_ = true; }
  const std::optional<service::Result>& reply() const { return reply_; }
  // On a connection of its own, without waiting for the result.
  void SendAndForget(NodeId node, ClientRequestItem item);

  // These return false if the event was overtaken.
  bool OnTurn(const Event& event);
  bool OnTimeout(const Event& event);
  bool OnAnswer(const ClientAnswer& answer);

  // The context's phase has become kHolding, or kServing.
  void OnHold();
  void OnServe();

  NodeId node() const { return node_; }
  const std::optional<ClientOperation>& operation() const { return operation_; }

 private:
  struct Aim {
    NodeId node{};
    std::size_t name_space = 0;
    std::int64_t operations_left = 0;
  };
  struct Pipelined {
    ConnectionRequest::Kind kind = {};
    bool is_judged = false;
    ClientStatistics::Request request = {};
  };

  bool is_serving() const { return context_.serving_since != 0; }
  std::int64_t TimeoutNs() const;
  NodeId PickNode();
  // One in its own zone, if there is any.
  NodeId PickNearNode();
  NodeId MemberFor(GroupId group, NodeId node) const;
  std::vector<ScriptedOperation> DrawSteps();
  std::optional<ScriptedOperation> DrawOperation();
  void Take(const ScriptedOperation& step, std::vector<ClientRequestItem>& pipeline);

  // ---- connections
  std::shared_ptr<Socket> NewSocket(NodeId node);
  void Send(const std::shared_ptr<Socket>& socket, std::vector<ClientRequestItem> items);
  void Disconnect();
  void MaybeAddSharedToken(GroupId group, DataRequest& data);

  // ---- pipelines
  void AddToPipeline(const ScriptedOperation& step, std::vector<ClientRequestItem>& pipeline);
  void OnPipelinedResult(const service::Result& result);

  // ---- operations
  void Begin(const ScriptedOperation& step, std::optional<Mode> mode);
  void Attempt();
  void SetTimer();
  void OnResult(const service::Result& result, NodeId node);
  void OnRefused(const service::Result& result, NodeId node);
  void Judge(EdgeChecks::Served::How how, Refusal refusal = Refusal::kNone);
  void Finish(OutcomeClass outcome, const service::Result* result, NodeId node);
  void CountOutcome(const ClientOperation& operation, OutcomeClass outcome,
                    const service::Result* result);
  void FinishManagement(const ClientOperation& operation, const service::Result& result);
  // Where the operation is written down; nullptr: nowhere.
  ScriptedOperation* Recorded() const;

  ClientContext& context_;
  Shared& shared_;
  const std::uint32_t number_;
  NodeId node_;
  Choice gap_, move_, other_node_, retry_, go_on_, burst_operations_;
  std::uint32_t timer_ = 0;  // which event counts

  std::deque<const ScriptedOperation*> script_;
  std::optional<Workload> workload_;
  std::optional<Aim> aim_;
  bool is_administrator_ = false;
  bool has_session_ = false;
  bool keeps_reply_ = false;
  std::optional<service::Result> reply_;

  Reader reader_;
  std::shared_ptr<Socket> socket_;
  std::deque<Pipelined> pipelined_;  // whose results are due on `socket_`
  std::optional<ClientOperation> operation_;
  std::map<GroupId, SessionSeq> last_seq_;
  std::map<GroupId, Token> seen_;  // what its results have shown
};

}  // namespace quorate::sim
