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

void ScheduledFaults::OnMarks() {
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
  Apply(id, entry);
}

bool ScheduledFaults::Apply(FaultId id, const ScheduleEntry& entry) {
  if (shared_.trace.textual()) TraceEntry(entry);
  const std::string name = NameOf(entry.action);
  if (ActiveFault fault{id}; injector_.Begin(fault, entry.action, entry.for_ns)) {
    shared_.injected.Add("scheduled." + name);
    injector_.Keep(std::move(fault), entry.for_ns);
    return true;
  }
  if (shared_.trace.textual()) shared_.trace.Say("scheduled " + name + " finds nothing to do");
  return false;
}

// Reports read this line: `scheduled n2 {"at": "3s", "do": "pause", …}`.
void ScheduledFaults::TraceEntry(const ScheduleEntry& entry) {
  const auto target = [&](const auto& action) -> std::string {
    if constexpr (requires { NodeRef(action.node); }) {
      const std::optional<NodeId> node = injector_.Resolve(action.node);
      return node ? NodeName(*node) : "nobody";
    }
    return "-";
  };
  shared_.trace.Say("scheduled " + std::visit(target, entry.action) + " " + WriteEntry(entry));
}

}  // namespace quorate::sim
