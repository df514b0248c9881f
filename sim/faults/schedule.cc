#include "sim/faults/schedule.h"

#include <utility>

#include "sim/scenario/schedule.h"

namespace quorate::sim {

void ScheduledFaults::Start() {
  FaultId id = kFirstScheduledFault;
  for (const ScheduleEntry& entry : shared_.config.schedule) {
    if (const OnMark* on = std::get_if<OnMark>(&entry.when)) waiting_[id] = on;
    if (const AtTime* at = std::get_if<AtTime>(&entry.when))
      shared_.queue.Push(at->at_ns, {.slot = id, .kind = EventKind::kFault});
    ++id;
  }
}

// Each gets a time of its own, at which a resolved scenario repeats it.
void ScheduledFaults::ReleaseHeld() {
  std::int64_t at_ns = shared_.now();
  for (const FaultId id : std::exchange(held_, {})) {
    if (++at_ns >= shared_.config.time.horizon_ns) return;
    shared_.queue.Push(at_ns, {.slot = id, .kind = EventKind::kFault});
    if (shared_.recording != nullptr) shared_.recording->delays[id - kFirstScheduledFault] = at_ns;
  }
}

void ScheduledFaults::AfterEvent() {
  if (!held_.empty() && !clients_.awaits_namespaces()) ReleaseHeld();
  if (std::exchange(marks_seen_, shared_.marks.total()) == shared_.marks.total()) return;
  for (auto one = waiting_.begin(); one != waiting_.end();) {
    const auto [id, on] = *one++;
    if (shared_.marks.CountOf(on->mark.c_str()) < on->nth) continue;
    waiting_.erase(id);
    Inject(id);
  }
}

void ScheduledFaults::Inject(FaultId id) {
  const std::size_t index = id - kFirstScheduledFault;
  const ScheduleEntry& entry = shared_.config.schedule[index];
  const bool is_operation = std::holds_alternative<OperationAction>(entry.action);
  if (injector_.is_frozen() || (!is_operation && shared_.branch.Omits(index))) return;
  if (!clients_.awaits_namespaces()) {
    Apply(id, entry);
    return;
  }
  held_.push_back(id);
  outcomes_.OnHeld(entry);
  if (shared_.recording != nullptr) shared_.recording->delays[index].reset();
}

bool ScheduledFaults::Apply(FaultId id, const ScheduleEntry& entry) {
  const std::optional<NodeId> node = NodeOf(entry.action);
  if (shared_.trace.textual()) {
    // Reports read this line: `scheduled n2 {"at": "3s", "do": "pause", …}`.
    const bool has_node = node != NodeId() && !std::holds_alternative<TransferAction>(entry.action);
    const std::string who = !has_node ? "-" : node ? NodeName(*node) : "nobody";
    shared_.trace.Say("scheduled " + who + " " + WriteEntry(entry));
  }
  ActionOutcomes::Started started = outcomes_.Before(entry, node);
  ActiveFault fault{id};
  const bool has_begun = injector_.Begin(fault, entry.action, entry.for_ns);
  outcomes_.After(std::move(started), fault, has_begun);
  if (has_begun) injector_.Keep(std::move(fault), entry.for_ns);
  return has_begun;
}

std::optional<NodeId> ScheduledFaults::NodeOf(const Action& action) const {
  if (const auto* const transfer = std::get_if<TransferAction>(&action))
    return injector_.Resolve(LeaderOf{transfer->name_space});
  const auto node_of = [&](const auto& one) -> std::optional<NodeId> {
    if constexpr (requires { NodeRef(one.node); }) return injector_.Resolve(one.node);
    return NodeId();
  };
  return std::visit(node_of, action);
}

}  // namespace quorate::sim
