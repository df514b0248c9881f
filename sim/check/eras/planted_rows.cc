#include "sim/check/eras/planted_rows.h"

#include <algorithm>

namespace quorate::sim {

void PlantedRows::OnPlanted(NodeId node, GroupId group) {
  planted_.emplace(node, group);
  ever_planted_.insert(group);
}

void PlantedRows::OnStateSent(NodeId node, GroupId group) {
  if (MayBeAt(node, group)) spread_.insert(group);
}

void PlantedRows::OnStateReplaced(NodeId node, GroupId group) {
  planted_.erase({node, group});
  if (HasSpread(group)) replaced_since_spread_.emplace(node, group);
}

void PlantedRows::OnWiped(NodeId node) {
  const auto is_of_node = [node](const auto& replica) { return replica.first == node; };
  std::erase_if(planted_, is_of_node);
  std::erase_if(replaced_since_spread_, is_of_node);
}

bool PlantedRows::MayBeEverywhere(EraId id) const {
  const RecordedEra* const era = history_.Find(id);
  if (era == nullptr) return false;
  if (era->has_corrupt_refresh) return true;
  if (!HasSpread(id.group) || era->configurations.empty()) return false;
  return std::ranges::all_of(era->configurations.back().Members(), [&](NodeId member) {
    return disks_.Find(member) == nullptr || era->IsAbsent(member) ||
           planted_.contains({member, id.group}) ||
           replaced_since_spread_.contains({member, id.group});
  });
}

}  // namespace quorate::sim
