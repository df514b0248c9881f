#include "sim/check/eras/clients.h"

#include <optional>
#include <string>

#include "engine/kv/txn.h"

namespace quorate::sim {

void EraClients::OnRequest(NodeId node, const ClientRequest& request) {
  const EraId* const latest = record_.history.Latest(request.group);
  if (latest == nullptr) return OnWriteBeforeEra(node, request);
  Requests& requests = nodes_[node];
  requests.writes_before_era.erase(request.id);  // of an earlier boot
  requests.pending.insert_or_assign(
      request.id, Request{request, *latest, record_.history.At(*latest).acknowledged_by_majority});
}

void EraClients::OnWriteBeforeEra(NodeId node, const ClientRequest& request) {
  nodes_[node].writes_before_era.insert_or_assign(request.id,
                                                  std::pair(request.group, request.payload));
}

void EraClients::OnQuery(NodeId node, RequestId request, std::uint64_t time_ms) {
  std::map<RequestId, Request>& pending = nodes_[node].pending;
  const auto found = pending.find(request);
  if (found == pending.end()) return;
  found->second.time_ms = time_ms;
  checkers_.convergence.CheckMayServe(node, found->second.era);
}

void EraClients::OnReply(NodeId node, RequestId request, const Outcome& outcome) {
  Requests& requests = nodes_[node];
  if (const auto early = requests.writes_before_era.extract(request))
    MarkRetimed(node, early.mapped().first, early.mapped().second, outcome);
  const auto found = requests.pending.extract(request);
  if (!found || outcome.kind != OutcomeKind::kDone) return;
  Request& pending = found.mapped();
  // A later strong era served it. RequestCheck checks its place in the log.
  if (outcome.token.empty() && outcome.serial != Index()) return;
  // A deferred read. The client's side checks that none reaches a client.
  if (pending.request.kind != RequestKind::kWrite && outcome.result.empty()) return;

  const EraHistory& history = record_.history;
  const GroupId group = pending.request.group;
  const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
  Token shown;
  const bool is_well_formed = reply.ok() &&
                              history.DecodeToken(group, outcome.token.bytes(), shown) &&
                              history.IsKnown({group, shown.era});
  verdicts_.Expect(
      Check::kWellFormedAnswer, is_well_formed || !history.IsTracked(pending.era),
      [&] { return PrefixOf(node, pending.era) + "a response without a reply or a token"; });
  if (!is_well_formed) return;
  const EraReplica replica = record_.ReplicaOf(node, {group, shown.era});
  if (replica.era.is_dropped) return;
  // The node lags, or there was a switch since the request arrived.
  if (replica.id != pending.era) pending.quorum_floor = {};
  CheckReply(replica, pending, *reply, shown.seen);
}

void EraClients::OnScanned(NodeId node, EraId id, const Payload& query, const KvReply& reply,
                           const VersionVector& merged, std::uint64_t time_ms) {
  CheckRead(record_.ReplicaOf(node, id), {query.bytes(), time_ms, Check::kMergeOfVector}, reply,
            record_.history.Expand(id, merged), {}, nullptr);
}

void EraClients::OnRestored(EraId id, const VersionVector& held) {
  for (auto& [node, requests] : nodes_) {
    for (auto& [request, pending] : requests.pending) {
      if (pending.era == id) pending.quorum_floor.Meet(held);
    }
  }
}

void EraClients::MarkRetimed(NodeId node, GroupId group, const Payload& command,
                             const Outcome& outcome) {
  Token shown;
  if (outcome.token.empty() || !record_.history.DecodeToken(group, outcome.token.bytes(), shown))
    return;
  RecordedEra* const era = record_.history.Find({group, shown.era});
  TxnBatch batch;
  if (era == nullptr || !TxnBatchOf(command.bytes()) ||
      !DecodeTxnBatch(command.bytes().substr(1), batch))
    return;
  const std::optional<OriginAt> dot = era->entries.AcknowledgedBy(node, shown.seen);
  for (const Txn& txn : batch.txns) {
    for (const std::string& key : ShapeOf(txn).refreshed) era->entries.MarkRetimed(dot, key);
  }
}

void EraClients::CheckReply(const EraReplica& replica, const Request& pending, const KvReply& reply,
                            const VersionVector& shown) {
  const ClientRequest& request = pending.request;
  Token token;
  record_.history.DecodeToken(request.group, request.token.bytes(), token);
  checkers_.tokens.CheckEra(replica, token.era);
  const VersionVector seen = token.era == replica.id.era
                                 ? record_.holders.OwedToClient(replica.id, token.seen)
                                 : VersionVector();
  if (request.kind == RequestKind::kWrite) return CheckWrite(replica, request, reply, shown, seen);
  CheckRead(replica, {request.payload.bytes(), pending.time_ms}, reply, shown, seen,
            request.read_level == ReadLevel::kQuorum ? &pending.quorum_floor : nullptr);
}

void EraClients::CheckRead(const EraReplica& replica, const EraQuery& query, const KvReply& reply,
                           const VersionVector& shown, const VersionVector& seen,
                           const VersionVector* quorum_floor) {
  if (record_.planted.MayBeAt(replica.node, replica.id.group)) return;
  checkers_.tokens.CheckRead(replica, seen, quorum_floor, shown);
  checkers_.durability.CheckShown(replica, shown);
  checkers_.results.CheckRead(replica, query, reply, shown);
}

void EraClients::CheckWrite(const EraReplica& replica, const ClientRequest& request,
                            const KvReply& reply, const VersionVector& shown,
                            const VersionVector& seen) {
  const std::optional<OriginAt> dot = replica.era.entries.AcknowledgedBy(replica.node, shown);
  if (checkers_.acknowledgements.CheckStored(replica, dot, request.copies)) {
    checkers_.results.CheckWrite(replica, request.payload.bytes(), reply, *dot, seen);
    checkers_.tokens.CheckBlindWrites(replica, request.payload.bytes(), *dot, seen);
    checkers_.tokens.CheckWrite(replica, *dot, seen, shown);
  }
  if (dot) checkers_.acknowledgements.OnAcknowledged(replica, *dot, request.copies);
}

}  // namespace quorate::sim
