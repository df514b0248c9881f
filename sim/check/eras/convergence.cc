#include "sim/check/eras/convergence.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void ConvergenceCheck::OnGossip(NodeId node, GroupId group, const EraGossip& gossip) {
  const auto* const report = std::get_if<EraHave>(&gossip.message);
  if (report != nullptr && report->spoiled) known_diverged_.emplace(node, group);
}

void ConvergenceCheck::OnMemoryLost(NodeId node) {
  std::erase_if(known_diverged_, [node](const auto& replica) { return replica.first == node; });
}

bool ConvergenceCheck::CheckHasBegun(NodeId node, EraId id) {
  return verdicts_.Expect(Check::kMergeOfVector, record_.history.IsKnown(id), [&] {
    return PrefixOf(node, id) + "acts in an era that its namespace's log has not begun";
  });
}

void ConvergenceCheck::CheckState(NodeId node, EraId id, const VersionVector& merged, Index applied,
                                  Digest state) {
  if (record_.planted.MayBeAt(node, id.group)) return;
  auto& seen = states_[{id, merged.digest().value, applied}];
  if (std::ranges::find(seen, state) == seen.end()) seen.push_back(state);
  verdicts_.Expect(Check::kMergeOfVector, seen.size() == 1, [&] {
    return absl::StrCat(PrefixOf(node, id), "its state at ", Render(merged), " has digest ",
                        state.value, "; expected ", seen.front().value, ", as first seen there");
  });
}

void ConvergenceCheck::CheckMayServe(NodeId node, EraId id) {
  verdicts_.Expect(Check::kMergeOfVector, !known_diverged_.contains({node, id.group}),
                   [&] { return PrefixOf(node, id) + "serves rows that it knows have diverged"; });
}

void ConvergenceCheck::CheckMode(NodeId node, EraId id, const ModeState& mode) {
  const bool is_valid = mode.given_up != GivenUp::kDiffers || record_.planted.WasEverIn(id.group);
  verdicts_.Expect(Check::kMergeOfVector, is_valid, [&] {
    return absl::StrCat(PrefixOf(node, id), "a switch is aborted because n",
                        mode.blocked_by.value(), " had diverged");
  });
}

void ConvergenceCheck::CheckSwitchStep(GroupId group, const std::optional<SwitchStep>& step) {
  const bool is_valid = !step || step->why != GivenUp::kDiffers || record_.planted.WasEverIn(group);
  verdicts_.Expect(Check::kMergeOfVector, is_valid, [&] {
    return absl::StrCat("g", group.value(), ": a switch is aborted because n",
                        step->blocked_by.value(), " has diverged from other replicas");
  });
}

void ConvergenceCheck::CheckSnapshotRequest(NodeId node, GroupId group) {
  const bool has_reason = MayHaveMissedEntries(node, group) || record_.planted.WasEverIn(group) ||
                          record_.disks.HasLostState(node);
  verdicts_.Expect(Check::kMergeOfVector, has_reason, [&] {
    return absl::StrCat(
        "n", node.value(), " g", group.value(),
        ": requests a snapshot although its state has neither diverged nor missed entries");
  });
}

bool ConvergenceCheck::MayHaveMissedEntries(NodeId node, GroupId group) {
  const OriginDisk* const disk = record_.disks.Find(node);
  for (const auto& [id, era] : record_.history.all()) {
    if (id.group != group) continue;
    const VersionVector sealed = era.coverage.sealed();
    const bool has_sealed = sealed.empty() || (disk != nullptr && disk->durable.contains(id) &&
                                               disk->durable.at(id).Covers(sealed));
    if (!has_sealed) lacked_sealed_.insert(group);
    if (!has_sealed || era.IsAbsentOrRestored(node)) return true;
  }
  return lacked_sealed_.contains(group) || record_.ever_lagged.contains(group);
}

}  // namespace quorate::sim
