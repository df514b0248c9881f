#include "sim/protocols/lock_clients.h"

#include <etcd/election.pb.h>
#include <etcd/lock.pb.h>
#include <etcd/rpc.pb.h>

#include <utility>

#include "sim/history/reference_model.h"
#include "sim/shared/shared.h"

namespace quorate::sim {
namespace {

constexpr const char* kContendedLock = "lock";
constexpr const char* kContendedElection = "election";

// From about one sync to about one election.
std::int64_t LockClientDelay(Choice& choice) {
  const std::int64_t limit_ns = Milliseconds(16).ns << choice.Below(6);
  return choice.Between(1, limit_ns);
}

}  // namespace

LockClients::LockClients(Shared& shared) : shared_(shared), check_(shared.verdicts) {
  for (std::uint32_t number = 0; number < shared.config.workload.lock_clients; ++number)
    clients_.push_back({number, Choice(shared.config.cluster.options.seed, "client.lock", number)});
}

std::vector<LockClients::Call> LockClients::TakeCalls() {
  Verify();
  std::vector<Call> calls;
  for (Client& client : clients_) {
    if (client.next_call_ns <= shared_.now() && client.choice.Below(shared_.nodes) == 0)
      calls.push_back(NextCall(client));
  }
  return calls;
}

LockClients::Call LockClients::NextCall(Client& client) {
  Choice& choice = client.choice;
  if (client.stage == Stage::kAcquiring)
    return choice.Below(12) == 0 ? Revoke(client) : Acquire(client);
  if (client.stage == Stage::kHolding) {
    if (choice.Below(2) == 0) return Release(client);
    return client.campaigns && choice.Below(2) == 0 ? Proclaim(client) : Acquire(client);
  }
  if (client.stage == Stage::kReleased && choice.Below(8) != 0) return Revoke(client);
  client.stage = Stage::kGranting;
  client.lease = ++last_lease_;
  client.campaigns = choice.Below(2) == 0;
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(client.lease);
  request.set_ttl(2);
  return Make(client, Stage::kGranting, "/etcdserverpb.Lease/LeaseGrant",
              request.SerializeAsString());
}

LockClients::Call LockClients::Make(Client& client, Stage ends, const char* path,
                                    std::string request) const {
  client.next_call_ns = shared_.now() + LockClientDelay(client.choice);
  return {client.number, client.lease,       ends,
          path,          std::move(request), shared_.now() + 3 * LockClientDelay(client.choice)};
}

LockClients::Call LockClients::Acquire(Client& client) const {
  if (client.stage == Stage::kHolding) Mark(shared_, "lock.repeated_by_holder");
  if (client.campaigns) {
    v3electionpb::CampaignRequest request;
    request.set_name(kContendedElection);
    request.set_lease(client.lease);
    request.set_value("candidate");
    return Make(client, Stage::kAcquiring, "/v3electionpb.Election/Campaign",
                request.SerializeAsString());
  }
  v3lockpb::LockRequest request;
  request.set_name(kContendedLock);
  request.set_lease(client.lease);
  return Make(client, Stage::kAcquiring, "/v3lockpb.Lock/Lock", request.SerializeAsString());
}

LockClients::Call LockClients::Proclaim(Client& client) const {
  v3electionpb::ProclaimRequest request;
  request.mutable_leader()->ParseFromString(client.grant);
  request.set_value("leader");
  return Make(client, Stage::kIdle, "/v3electionpb.Election/Proclaim", request.SerializeAsString());
}

LockClients::Call LockClients::Release(Client& client) {
  check_.OnReleasing(client.number);
  client.stage = Stage::kReleased;
  if (client.campaigns) {
    v3electionpb::ResignRequest request;
    request.mutable_leader()->ParseFromString(client.grant);
    return Make(client, Stage::kIdle, "/v3electionpb.Election/Resign", request.SerializeAsString());
  }
  v3lockpb::UnlockRequest request;
  request.set_key(client.grant);
  return Make(client, Stage::kIdle, "/v3lockpb.Lock/Unlock", request.SerializeAsString());
}

LockClients::Call LockClients::Revoke(Client& client) const {
  client.stage = Stage::kIdle;
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(client.lease);
  return Make(client, Stage::kIdle, "/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString());
}

void LockClients::OnResponse(const Call& call, const std::string& response) {
  Client& client = clients_[call.client];
  if (call.lease != client.lease || call.stage != client.stage || call.stage == Stage::kIdle)
    return;
  if (call.stage == Stage::kGranting) {
    client.stage = Stage::kAcquiring;
    client.next_call_ns = shared_.now();
    return;
  }
  client.stage = Stage::kHolding;
  if (client.campaigns) {
    v3electionpb::CampaignResponse won;
    won.ParseFromString(response);
    client.grant = won.leader().SerializeAsString();
    check_.OnAcquired(client.number, {kContendedElection, won.leader().key(), client.lease});
  } else {
    v3lockpb::LockResponse won;
    won.ParseFromString(response);
    client.grant = won.key();
    check_.OnAcquired(client.number, {kContendedLock, won.key(), client.lease});
  }
  Mark(shared_, "lock.acquired");
  Verify();
}

void LockClients::Verify() const {
  if (!shared_.has_ghost_state()) return;
  if (const ReferenceModel* const model = shared_.serial.model(kDefaultNamespace))
    check_.Verify(model->history().now(), model->history().revisions());
}

}  // namespace quorate::sim
