// net/grpc/requests.h — what the handlers of both APIs need to send requests to the service and read its results.
#pragma once
#include <functional>
#include <optional>
#include <span>
#include <string>

#include "engine/history/request.h"
#include "net/grpc/rpc.h"

namespace quorate::rpc {

// Of the call's namespace. nullopt: this node does not know it.
std::optional<GroupId> GroupOf(const Rpc& rpc);
// The same, but it fails the call instead, or the handler will run again (`Rpc::AwaitCatalogue`).
std::optional<GroupId> FindGroup(Rpc& rpc);

// As `Rpc::Ask`, but a result that is an error fails the call with the client port's text.
void AskOrFail(Rpc& rpc, const service::Scope& scope, service::Request request,
               std::function<void(service::Result&)> then);

inline Error HistoryNeedsStrongMode() {
  return {ErrorCode::kWrongMode, "revisions and leases need a strong namespace"};
}

// The result of a request to a history. nullopt: it is not done, or was refused for its size or the quota.
std::optional<history::Result> TakeHistoryResult(service::Result& result);
// As `AskOrFail`, for a request to the history of the call's namespace. `then` gets only results that are kOk.
void AskHistory(Rpc& rpc, std::span<const history::Step> steps, bool reads_stale,
                std::function<void(const service::Result&, history::StepResult&)> then);

// Where clients reach a member's gRPC port, as HOST:PORT; empty if that is not known.
std::string GrpcAddressOf(const Rpc& rpc, NodeId member);

}  // namespace quorate::rpc
