// etcd's Lease service.
#include <algorithm>
#include <utility>

#include "net/etcd/requests.h"

namespace quorate::rpc {
namespace etcd {
namespace {

constexpr std::int64_t kMinTtlSeconds = 2;
constexpr std::int64_t kMaxTtlSeconds = 9'000'000'000;

std::int64_t WholeSeconds(std::uint64_t ms) { return static_cast<std::int64_t>(ms / 1000); }
// A lease of the native API may be shorter than a second, and 0 would mean that it is gone.
std::int64_t GrantedSeconds(std::uint64_t ms) {
  return std::max<std::int64_t>(WholeSeconds(ms), 1);
}

void ServeGrant(Rpc& rpc, const pb::LeaseGrantRequest& request) {
  if (request.ttl() > kMaxTtlSeconds)
    return rpc.Finish(ServerError(Code::kOutOfRange, "too large lease TTL"));
  const auto seconds = static_cast<std::uint64_t>(std::max(request.ttl(), kMinTtlSeconds));
  const history::Step step = history::Grant{request.id(), 1000 * seconds};
  AskAndReply<pb::LeaseGrantResponse>(rpc, {&step, 1}, false, [](const auto& result, auto& out) {
    out.set_id(result.steps.at(0).number);
    out.set_ttl(GrantedSeconds(result.steps.at(0).ttl_ms));
  });
}

void ServeRevoke(Rpc& rpc, const pb::LeaseRevokeRequest& request) {
  const history::Step step = history::Revoke{request.id()};
  AskAndReply<pb::LeaseRevokeResponse>(rpc, {&step, 1}, false,
                                       [](auto& /*result*/, auto& /*out*/) {});
}

// For a missing lease these methods succeed, and `fill` gets nullptr.
template <class Response, class Fill>
void AskAboutLease(Rpc& rpc, std::int64_t id, const history::Step& step, Fill fill) {
  Ask(rpc, {&step, 1}, false,
      [&rpc, id, fill](history::Result& result, const service::Result& whole) {
        if (result.status != history::Status::kOk &&
            result.status != history::Status::kLeaseNotFound)
          return rpc.Finish(StatusOf(rpc, result.status));
        Response response;
        FillHeader(rpc, history::Signed(std::get<TxnResult>(whole.body).revision),
                   *response.mutable_header());
        response.set_id(id);
        fill(result.steps.empty() ? nullptr : result.steps.data(), whole.clock, response);
        rpc.Reply(response);
      });
}

void ServeKeepAlive(Rpc& rpc, const pb::LeaseKeepAliveRequest& request) {
  AskAboutLease<pb::LeaseKeepAliveResponse>(
      rpc, request.id(), history::Renew{request.id()},
      [](const history::StepResult* lease, const TxnClock& /*clock*/, auto& out) {
        out.set_ttl(lease == nullptr ? 0 : GrantedSeconds(lease->ttl_ms));
      });
}

void ServeTimeToLive(Rpc& rpc, const pb::LeaseTimeToLiveRequest& request) {
  AskAboutLease<pb::LeaseTimeToLiveResponse>(
      rpc, request.id(), history::InspectLease{request.id(), request.keys()},
      [](history::StepResult* lease, const TxnClock& clock, auto& out) {
        if (lease == nullptr) return out.set_ttl(-1);
        const auto renewed_ms = static_cast<std::uint64_t>(lease->number);
        const std::uint64_t age_ms = clock.now_ms - std::min(clock.now_ms, renewed_ms);
        out.set_ttl(WholeSeconds(lease->ttl_ms - std::min(lease->ttl_ms, age_ms)));
        out.set_grantedttl(GrantedSeconds(lease->ttl_ms));
        for (history::KeyValue& row : lease->rows) out.add_keys(std::move(row.key));
      });
}

void ServeLeases(Rpc& rpc, const pb::LeaseLeasesRequest& /*request*/) {
  const history::Step step = history::ListLeases{};
  AskAndReply<pb::LeaseLeasesResponse>(rpc, {&step, 1}, false, [](const auto& result, auto& out) {
    for (const std::int64_t id : result.steps.at(0).leases) out.add_leases()->set_id(id);
  });
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdLeaseMethods() {
  return {MethodOf<etcd::ServeGrant>("etcdserverpb.Lease.LeaseGrant", Access::kWrite),
          MethodOf<etcd::ServeRevoke>("etcdserverpb.Lease.LeaseRevoke", Access::kWrite),
          MethodOf<etcd::ServeKeepAlive>("etcdserverpb.Lease.LeaseKeepAlive", Access::kWrite),
          MethodOf<etcd::ServeTimeToLive>("etcdserverpb.Lease.LeaseTimeToLive", Access::kRead),
          MethodOf<etcd::ServeLeases>("etcdserverpb.Lease.LeaseLeases", Access::kRead)};
}

}  // namespace quorate::rpc
