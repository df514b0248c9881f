#include "sim/client/outage_steps.h"

#include <vector>

#include "sim/history/late_model.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

bool IsInShare(const Shared& shared, const char* key, std::uint32_t client, std::int64_t parts) {
  return parts > 0 && Happens(parts, Prf(shared.seed.value, NameKey(key), ClientKey(client), 0));
}

// Now and then it names a node that is up, or too many.
std::vector<NodeId> DrawAbsentees(const ClientContext& context, GroupId group, NodeId asked,
                                  Choice& choice) {
  const Shared& shared = context.shared;
  std::vector<NodeId> absentees;
  for (const auto& machine : context.machines) {
    const Endpoint here = shared.EndpointOf(asked);
    const Endpoint there = shared.EndpointOf(machine->id());
    const bool is_unreachable = !machine->serving() || machine->paused() ||
                                context.wire.net().IsCut(here, there) ||
                                context.wire.net().IsCut(there, here);
    if (shared.members.MayBeMember(group, machine->id()) &&
        (is_unreachable || choice.Below(4 * shared.nodes) == 0))
      absentees.push_back(machine->id());
  }
  return absentees;
}

NodeId DrawLeaderless(const ClientContext& context, GroupId group, NodeId otherwise,
                      Choice& choice) {
  std::vector<NodeId> nodes;
  for (const auto& machine : context.machines) {
    const Raft* const raft = machine->serving() ? machine->replica()->group(group) : nullptr;
    if (raft != nullptr && raft->leader() == NodeId()) nodes.push_back(machine->id());
  }
  return nodes.empty() || choice.Below(8) == 0 ? otherwise : nodes[choice.Below(nodes.size())];
}

}  // namespace

bool Stays(const ClientContext& context, std::uint32_t client) {
  return context.phase == ClientContext::Phase::kChaos &&
         IsInShare(context.shared, "client.stays", client,
                   context.shared.config.workload.stay_parts);
}

void DrawOutageOptions(const ClientContext& context, std::uint32_t client, GroupId group,
                       ScriptedOperation& step) {
  using Order = ScriptedLateOrder::Kind;
  const Shared& shared = context.shared;
  const WorkloadConfig& work = shared.config.workload;
  if (std::holds_alternative<KeyTxn>(step.what) || std::holds_alternative<Read>(step.what)) {
    step.is_pinned = IsInShare(shared, "client.pinned", client, work.pinned_parts);
    return;
  }
  Choice choice(shared.seed, "client.outage",
                Mix(ClientKey(client)) ^ static_cast<std::uint64_t>(shared.now()));
  if (auto* const request = std::get_if<ScriptedSwitch>(&step.what)) {
    if (context.directory.StandingOf(step.name_space).mode == Mode::kStrong) {
      request->force = choice.Chance(work.switch_force_parts);
    } else if (choice.Chance(work.switch_without_parts)) {
      request->without = DrawAbsentees(context, group, step.node, choice);
    }
  } else if (auto* const order = std::get_if<ScriptedLateOrder>(&step.what)) {
    order->kind = static_cast<Order>(
        PickWeighted({work.allow_fallback, work.deny_fallback, work.start_fallback,
                      work.clear_late_writes, work.lww_hashes},
                     choice.Bits()));
    if (order->kind == Order::kAllowFallback) order->after_ns = choice.From(work.fallback_after_ns);
    if (order->kind == Order::kLwwHashes && choice.Below(8) == 0)
      order->kind = Order::kStrongHashes;
    if (order->kind == Order::kStartFallback)
      step.node = DrawLeaderless(context, group, step.node, choice);
  }
}

service::Request RequestOf(const ScriptedLateOrder& order, const Shared& shared, GroupId group) {
  using enum ScriptedLateOrder::Kind;
  if (order.kind == kStartFallback) return service::StartFallback{group};
  if (order.kind == kLwwHashes || order.kind == kStrongHashes)
    return service::ChangeCatalogue{SetLwwHashes{group, order.kind == kLwwHashes}};
  if (order.kind != kClear)
    return service::ChangeFallback{group, order.kind == kAllowFallback, Duration{order.after_ns}};
  const ReferenceModel* const model = shared.serial.model(group);
  return service::ClearLateWrites{group, model == nullptr ? 0 : model->late().now().listed};
}

service::SwitchNamespace WithOptions(service::SwitchNamespace request,
                                     const ScriptedSwitch& options) {
  if (request.mode == Mode::kEventual) {
    request.force = options.force;
  } else {
    for (const NodeId node : options.without) Insert(request.absent, node);
  }
  return request;
}

bool MayOweLateWrites(const Shared& shared, GroupId group) {
  const ReferenceModel* const model = shared.serial.model(group);
  return model != nullptr && model->late().now().is_open();
}

}  // namespace quorate::sim
