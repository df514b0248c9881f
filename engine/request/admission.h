// engine/request/admission.h — whether a node can serve a request now, later or not at all. Changes no state.
#pragma once
#include <optional>

#include "engine/replica/context.h"
#include "engine/request/request_table.h"

namespace quorate::admission {

// Why a new request is refused without being stored.
std::optional<Refusal> WhyRefused(const ReplicaContext& context, const RequestTable& table,
                                  const ClientRequest& request);
// Whether the request is sent to the leader in every mode, because only the log or its leader can answer it.
bool NeedsLeader(const ClientRequest& request);

// The value for `PendingRequest::estimate`.
std::optional<Duration> ClockEstimate(const StepContext& step, const ClientRequest& request);
// Whether the request must wait until the node has cluster time.
bool WaitsForClock(const StepContext& step, const Raft& raft, const PendingRequest& pending);
// Whether the estimate of cluster time, from which an expiry time was computed, has proved wrong.
bool IsMisestimated(const StepContext& step, const PendingRequest& pending);

// After this long, a fault that needs no operator has healed: there is a leader, and it has disk space.
Duration RecoveryTime(const Options& options);
// Whether the group has no leader, and this node hears no majority that could elect one.
bool IsPartitioned(const ReplicaContext& context, GroupId group);

}  // namespace quorate::admission
