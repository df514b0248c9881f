// sim/check/eras/clients.h — matches each reply of an eventual era with its request, and passes both to the checkers.
//
// Reported ids: ANSWER-2 a successful reply has a result, and the token of a known era.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "engine/effect.h"
#include "engine/input.h"
#include "sim/check/eras/acknowledgements.h"
#include "sim/check/eras/convergence.h"
#include "sim/check/eras/durability.h"
#include "sim/check/eras/results.h"
#include "sim/check/eras/tokens.h"

namespace quorate::sim {

class EraClients {
 public:
  struct ReplyCheckers {
    AcknowledgementCheck& acknowledgements;
    ConvergenceCheck& convergence;
    DurabilityCheck& durability;
    EraResultCheck& results;
    EraTokenCheck& tokens;
  };
  EraClients(Verdicts& verdicts, EraRecord& record, const ReplyCheckers& checkers)
      : verdicts_(verdicts), record_(record), checkers_(checkers) {}

  // The node's namespace is eventual.
  void OnRequest(NodeId node, const ClientRequest& request);
  // It is not eventual, but may be by the time of the reply.
  void OnWriteBeforeEra(NodeId node, const ClientRequest& request);
  // The node reads its state for the request, and hides the rows that expire by `time_ms`.
  void OnQuery(NodeId node, RequestId request, std::uint64_t time_ms);
  void OnReply(NodeId node, RequestId request, const Outcome& outcome);
  // The simulator itself has run a query on a state that has applied all committed entries.
  void OnScanned(NodeId node, EraId id, const Payload& query, const KvReply& reply,
                 const VersionVector& merged, std::uint64_t time_ms = 0);

  // The node has crashed or booted.
  void OnRequestsLost(NodeId node) { nodes_[node].pending.clear(); }
  void OnWiped(NodeId node) { nodes_.erase(node); }
  // A restored disk holds only `held`, so a majority may no longer hold anything else.
  void OnRestored(EraId id, const VersionVector& held);

 private:
  struct Request {
    ClientRequest request;
    EraId era;                   // the latest when it arrived
    VersionVector quorum_floor;  // what a majority had acknowledged then
    std::uint64_t time_ms = 0;   // of its query
  };
  struct Requests {
    std::map<RequestId, Request> pending;
    std::map<RequestId, std::pair<GroupId, Payload>> writes_before_era;
  };

  void MarkRetimed(NodeId node, GroupId group, const Payload& command, const Outcome& outcome);
  void CheckReply(const EraReplica& replica, const Request& pending, const KvReply& reply,
                  const VersionVector& shown);
  void CheckRead(const EraReplica& replica, const EraQuery& query, const KvReply& reply,
                 const VersionVector& shown, const VersionVector& seen,
                 const VersionVector* quorum_floor);
  void CheckWrite(const EraReplica& replica, const ClientRequest& request, const KvReply& reply,
                  const VersionVector& shown, const VersionVector& seen);

  Verdicts& verdicts_;
  EraRecord& record_;
  ReplyCheckers checkers_;
  std::map<NodeId, Requests> nodes_;
};

}  // namespace quorate::sim
