#include "sim/check/invariants/damage.h"

#include <algorithm>

namespace quorate::sim {

namespace {

struct StoreRead {
  bool ok;
  bool failure_is_fatal;
};

// nullopt unless the input is the result of work on the state store.
std::optional<StoreRead> StateReadOf(const ObservedStep& step) {
  const auto keeps_state = [&](GroupId group) {
    const GroupView* view = step.After(group);
    return view != nullptr && !view->has_lost_state;
  };
  if (const auto* in = step.InputAs<StateDamaged>()) return {{false, keeps_state(in->group)}};
  if (const auto* in = step.InputAs<GenerationSwitched>())
    return {{in->ok, keeps_state(in->group)}};
  if (const auto* in = step.InputAs<Prepared>()) return {{in->ok, true}};
  if (const auto* in = step.InputAs<WasteFound>()) return {{in->ok, true}};
  if (const auto* in = step.InputAs<Merged>()) return {{in->ok, true}};
  if (const auto* in = step.InputAs<Applied>()) return {{in->ok, true}};
  if (const auto* in = step.InputAs<Answered>()) return {{in->ok, true}};
  if (const auto* in = step.InputAs<SnapshotOpened>()) return {{in->ok, false}};
  if (const auto* in = step.InputAs<ChunkRead>()) return {{in->ok, false}};
  if (const auto* in = step.InputAs<ChunkInstalled>()) return {{in->ok, false}};
  if (const auto* in = step.InputAs<RebuildStepDone>()) return {{in->ok, false}};
  return std::nullopt;
}

void CheckStoreRead(const ObservedStep& step, StoreRead read, bool damaged) {
  if (damaged) {
    step.node.Expect(Check::kCorruptionStops, !read.ok, "is told by ", NameOf(*step.input),
                     " the content of a corrupt row");
  }
  if (read.ok || !read.failure_is_fatal) return;
  step.node.Expect(Check::kCorruptionStops, step.whole.stopped, "continues after ",
                   NameOf(*step.input), " told it that its store cannot be read");
}

}  // namespace

void DamageCheck::OnBoot(NodeId node) {
  nodes_[node.value()].damaged_log_reads.clear();
  nodes_[node.value()].read_damaged_state = false;
}

void DamageCheck::OnLogRead(const GhostNode& node, PortRequest request, bool damaged, bool ok) {
  node.Expect(Check::kCorruptionStops, !damaged || !ok, "reads corrupt data from its log as valid");
  if (damaged) nodes_[node.id.value()].damaged_log_reads.insert(request);
}

void DamageCheck::OnMapRead(const GhostNode& node, bool damaged, bool ok) {
  node.Expect(Check::kCorruptionStops, !damaged || !ok,
              "reads corrupt data from its state store as valid");
  if (damaged) nodes_[node.id.value()].read_damaged_state = true;
}

void DamageCheck::OnRebuildStep(const ObservedStep& step, const RebuildStep& work) {
  auto& copies = nodes_[step.node.id.value()].copies_of_diverged_rows;
  if (std::holds_alternative<rebuild::Begin>(work.operation)) {
    copies.erase({work.group, work.generation});
    return;
  }
  const auto* const frame = step.InputAs<FrameReceived>();
  const bool takes_page = std::holds_alternative<rebuild::Fill>(work.operation) ||
                          std::holds_alternative<rebuild::TakeRows>(work.operation);
  const bool is_diverged =
      std::holds_alternative<rebuild::CopyRows>(work.operation)
          ? eras_.planted.MayBeAt(step.node.id, work.group)
          : takes_page && frame != nullptr && eras_.planted.MayBeAt(frame->from, work.group);
  if (is_diverged) copies.emplace(work.group, work.generation);
}

void DamageCheck::OnSwitched(NodeId node, const GenerationSwitched& switched) {
  if (nodes_[node.value()].copies_of_diverged_rows.erase({switched.group, switched.generation}) > 0)
    eras_.planted.OnPlanted(node, switched.group);
}

void DamageCheck::OnStep(const ObservedStep& step) {
  GhostNode& node = step.node;
  State& state = nodes_[node.id.value()];
  // The step that finds a hole can also fill it and end the repair.
  const bool repairs_log = state.is_repairing_log || step.whole.is_repairing_log;
  state.is_repairing_log = step.whole.is_repairing_log;
  if (step.input == nullptr) {
    // Otherwise the first work on the state store must report the damage.
    if (step.whole.stopped || std::ranges::any_of(step.views, &GroupView::has_lost_state))
      state.read_damaged_state = false;
  } else if (const auto* read = step.InputAs<LogRead>()) {
    // Entries that were compacted or truncated during the read are no longer needed.
    const bool needed = node.ReplicaOf(read->group).written().At(read->first) != nullptr;
    CheckStoreRead(step, {read->ok, needed && !repairs_log},
                   state.damaged_log_reads.erase(read->id) > 0);
  } else if (const auto* run = step.InputAs<OriginRead>()) {
    const GhostReplica& replica = node.ReplicaOf(run->group);
    const bool needed = !replica.dropped && run->era >= replica.last_view.era;
    CheckStoreRead(step, {run->ok, needed && !repairs_log && !eras_.disks.HasLostState(node.id)},
                   state.damaged_log_reads.erase(run->id) > 0);
  } else if (const std::optional<StoreRead> work = StateReadOf(step)) {
    CheckStoreRead(step, *work, std::exchange(state.read_damaged_state, false));
  }
}

}  // namespace quorate::sim
