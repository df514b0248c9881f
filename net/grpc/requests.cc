#include "net/grpc/requests.h"

#include <utility>

#include "net/api/management.h"
#include "net/transport/address.h"

namespace quorate::rpc {
namespace {

bool IsWildcard(std::string_view host) { return host == "0.0.0.0" || host == "::"; }

// Without a lookup, which could block.
bool IsLocalOnly(const Endpoint& at) {
  const std::optional<Address> address = NumericAddress(at);
  return address ? address->is_loopback : at.host == "localhost";
}

}  // namespace

std::optional<GroupId> GroupOf(const Rpc& rpc) {
  return rpc.node().view.FindNamespace(rpc.name_space());
}

std::optional<GroupId> FindGroup(Rpc& rpc) {
  std::expected<GroupId, Error> group = api::FindNamespace(rpc.node(), rpc.name_space());
  if (group) return *group;
  if (api::IsUnknown(group) && rpc.AwaitCatalogue()) return std::nullopt;
  Error error = group.error();
  if (error.code == ErrorCode::kNoNamespace)
    error.text = "ns=" + ShownText(rpc.name_space()) + ": the namespace does not exist";
  rpc.Fail(error);
  return std::nullopt;
}

void AskOrFail(Rpc& rpc, const service::Scope& scope, service::Request request,
               std::function<void(service::Result&)> then) {
  const std::optional<SizeLimit> limit = ExceededLimit(rpc.node(), request);
  rpc.Ask(scope, std::move(request),
          [&rpc, limit, then = std::move(then)](service::Result& result) {
            // A call states the mode that it requires each time, so it has no earlier choice that a switch could outdate.
            Outcome& outcome = result.outcome;
            if (outcome.refusal == Refusal::kWrongEpoch) outcome.refusal = Refusal::kWrongMode;
            if (result.failure == service::Failure::kOptionsNeedMode) result.failure = {};
            if (const std::optional<Error> error = ResultError(rpc.node(), result))
              return rpc.Fail(NamingLimit(rpc.node(), *error, limit));
            then(result);
          });
}

std::optional<history::Result> TakeHistoryResult(service::Result& result) {
  std::optional<history::Result> decoded;
  auto* const txn = std::get_if<TxnResult>(&result.body);
  if (!result.is_done() || txn == nullptr || txn->results.size() != 1) return decoded;
  std::optional<std::string>& encoded = txn->results[0].value;
  const bool is_result = encoded && Decode(*encoded, decoded.emplace());
  REQUIRE(is_result);
  encoded.reset();
  return decoded;
}

void AskHistory(Rpc& rpc, std::span<const history::Step> steps, bool reads_stale,
                std::function<void(const service::Result&, history::StepResult&)> then) {
  const std::optional<GroupId> group = FindGroup(rpc);
  if (!group) return;
  rpc.Ask(
      {*group, Mode::kStrong, reads_stale}, service::Execute{OwnedTxn::OfHistory(steps)},
      [&rpc, then = std::move(then)](service::Result& result) {
        std::optional<history::Result> done = TakeHistoryResult(result);
        const Refusal refusal = result.outcome.refusal;
        if (done && done->status == history::Status::kOk) return then(result, done->steps.at(0));
        if (done) return rpc.Fail(HistoryError(done->status));
        if (refusal == Refusal::kWrongEpoch || refusal == Refusal::kWrongMode)
          return rpc.Fail(HistoryNeedsStrongMode());
        rpc.Fail(
            ResultError(rpc.node(), result).value_or(HistoryError(history::Status::kMalformed)));
      });
}

// Members on different machines usually use the same port.
std::string GrpcAddressOf(const Rpc& rpc, NodeId member) {
  const NodeContext& node = rpc.node();
  const ProtocolSettings& settings = node.settings;
  if (const auto given = settings.grpc_addresses.find(member);
      given != settings.grpc_addresses.end())
    return Render(given->second);
  const auto other = node.members.find(member);
  const auto own = node.members.find(settings.node);
  const absl::StatusOr<Endpoint> listener = ParseEndpoint(settings.grpc_listen);
  if (!listener.ok()) return "";
  if (member != settings.node) {
    const bool is_elsewhere = other != node.members.end() && own != node.members.end() &&
                              other->second.host != own->second.host;
    return is_elsewhere ? Render(Endpoint{other->second.host, listener->port}) : "";
  }
  if (!IsWildcard(listener->host)) return Render(*listener);
  // A certificate is more likely to name the peer host than the address that the client has reached.
  const bool has_host =
      own != node.members.end() && !IsWildcard(own->second.host) && !IsLocalOnly(own->second);
  return has_host ? Render(Endpoint{own->second.host, listener->port}) : rpc.peer().local_address;
}

}  // namespace quorate::rpc
