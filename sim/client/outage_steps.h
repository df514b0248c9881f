// sim/client/outage_steps.h — what clients and operators do about outages: pinning, fallback, switches without members.
//
// Invariants: a run whose scenario asks for none of this draws nothing here.
#pragma once
#include <cstdint>

#include "sim/client/client.h"

namespace quorate::sim {

// Whether the client keeps to its node, even if that is partitioned.
bool Stays(const ClientContext& context, std::uint32_t client);

// Completes a step that the client's workload has drawn. Like an operator, it looks at which nodes are reachable.
void DrawOutageOptions(const ClientContext& context, std::uint32_t client, GroupId group,
                       ScriptedOperation& step);

service::Request RequestOf(const ScriptedLateOrder& order, const Shared& shared, GroupId group);
// `request` with those of the options that apply to its mode.
service::SwitchNamespace WithOptions(service::SwitchNamespace request,
                                     const ScriptedSwitch& options);
// Whether a token of an earlier era, or of fallback, can name writes that are not decided.
bool MayOweLateWrites(const Shared& shared, GroupId group);

}  // namespace quorate::sim
