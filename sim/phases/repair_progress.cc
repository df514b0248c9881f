#include "sim/phases/repair_progress.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

std::optional<std::string> RepairProgress::MissingRepair() {
  const bool scrubs = shared_.now() >= scrub_at_;
  if (scrubs)
    scrub_at_ = shared_.now() + 4 * shared_.config.cluster.options.election_timeout_max.ns;
  std::optional<std::string> missing;
  for (const NodeId node : core_.nodes()) {
    Machine& machine = core_.At(node);
    // A node that was removed from a namespace gets no snapshot of it.
    const std::vector<GroupId> groups = core_.Groups();
    const auto is_member = [&](GroupId group) { return shared_.members.IsSureMember(group, node); };
    const auto has_bad_block = [&](GroupId group) {
      return is_member(group) && machine.disk_faults().damage().IsInState(group);
    };
    // It may be added again later, and must not bring an unnoticed bad block along.
    const auto is_damaged = [&](GroupId group) {
      return machine.disk_faults().damage().IsInState(group);
    };
    if (scrubs && !std::ranges::all_of(groups, is_member) &&
        std::ranges::any_of(groups, is_damaged))
      machine.StartScrub();
    if (std::ranges::all_of(groups, is_member) ? !machine.NeedsRepair()
                                               : std::ranges::none_of(groups, has_bad_block))
      continue;
    missing = NodeName(node) + " has not repaired its damage";
    if (scrubs) machine.StartScrub();
  }
  return missing;
}

std::optional<std::string> RepairProgress::MissingRecovery() const {
  for (const NodeId node : core_.nodes()) {
    if (!IsRecovering(shared_, node) || !core_.At(node).serving()) continue;
    for (const GroupId group : core_.Groups()) {
      const Raft* const raft = core_.At(node).replica()->group(group);
      if (!shared_.members.IsSureMember(group, node) || core_.CannotKnow(group, node)) continue;
      // Only a watermark or a new entry ends the unlimited wait of a rolled-back node in an eventual namespace.
      if (raft != nullptr && raft->recovery().is_waiting() && raft->mode().mode == Mode::kEventual)
        continue;
      if (shared_.invariants.cluster().IsRecovering(node, group) ||
          (raft != nullptr && raft->recovery().may_have_forgotten()))
        return absl::StrCat(NodeName(node), " is still recovering in group ", group.value());
    }
  }
  return std::nullopt;
}

std::optional<std::string> RepairProgress::MissingSeal() const {
  const auto is_down = [this](const PeerReport& peer) {
    return !core_.Has(peer.node) || !core_.At(peer.node).serving();
  };
  for (const GroupId group : core_.Groups()) {
    for (const NodeId node : core_.nodes()) {
      const Era* const era =
          core_.At(node).serving() ? core_.At(node).replica()->era(group) : nullptr;
      // Without one of the members, old logs may have to wait.
      if (era == nullptr || !shared_.members.IsSureMember(group, node) ||
          !era->reports().AreAllUp() || std::ranges::any_of(era->reports().peers(), is_down))
        continue;
      const auto& listed = era->logs().have().origins();
      const auto origin_of = [](const OriginAt& at) { return at.origin.origin; };
      if (std::ranges::adjacent_find(listed, {}, origin_of) != listed.end())
        return absl::StrCat("n", node.value(), " still has the logs ", Render(era->logs().have()),
                            " of group ", group.value());
    }
  }
  return std::nullopt;
}

void CheckStatesAreKept(const Machines& machines) {
  const auto was_hit = [](const auto& machine) { return !machine->disk().hit_states().empty(); };
  if (std::ranges::none_of(machines, was_hit)) return;
  for (const auto& machine : machines) machine->disk_faults().CheckStatesAreKept();
}

}  // namespace quorate::sim
