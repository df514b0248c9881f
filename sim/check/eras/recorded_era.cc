#include "sim/check/eras/recorded_era.h"

#include "absl/strings/str_cat.h"

namespace quorate::sim {

std::string PrefixOf(NodeId node, EraId era) {
  return absl::StrCat("n", node.value(), " g", era.group.value(), " era ", era.era, ": ");
}

NodeSet RecordedEra::Participants() const {
  NodeSet members = configurations.empty() ? NodeSet() : configurations.back().Members();
  for (const NodeId node : latest_mode.absent) Remove(members, node);
  return members;
}

const CreatedWrite* RecordedEra::LatestWrite(const WritesByKey::value_type& key,
                                             const VersionVector& merged, Index applied) const {
  const std::vector<CreatedWrite>& writes = key.second;
  const CreatedWrite* latest = nullptr;
  for (const CreatedWrite& write : writes) {
    if (merged.Holds(write.dot) && (latest == nullptr || latest->IsBefore(write))) latest = &write;
  }
  if (restored.empty() || latest == nullptr || (latest->value && latest->expiry_ms == 0))
    return latest;
  // A restored node's write wins if the later ones were removed before it was covered.
  const std::vector<Index> removed = coverage.RemovedAt(key.first, writes);
  const CreatedWrite* revived = nullptr;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    if (!merged.Holds(writes[i].dot) || (removed[i] != Index() && removed[i] <= applied)) continue;
    if (revived == nullptr || revived->IsBefore(writes[i])) revived = &writes[i];
  }
  if (revived != nullptr && revived != latest) ReachMark("era.key_brought_back");
  return revived == nullptr ? latest : revived;
}

std::vector<const CreatedWrite*> RecordedEra::PossibleRows(const VersionVector& merged,
                                                           const std::string& key) const {
  const auto of_key = entries.writes.find(key);
  if (of_key == entries.writes.end()) return {nullptr};
  const auto row_at = [&](Index applied) {
    const CreatedWrite* const latest = LatestWrite(*of_key, merged, applied);
    return latest != nullptr && latest->value ? latest : nullptr;
  };
  std::vector<const CreatedWrite*> rows = {row_at(Index())};
  if (restored.empty()) return rows;
  for (const Index applied : coverage.Removals()) {
    const CreatedWrite* const row = row_at(applied);
    if (row != rows.back()) rows.push_back(row);
  }
  return rows;
}

EraOutcome RecordedEra::MergeOfCut() const {
  EraOutcome merged;
  for (const auto& of_key : entries.writes) {
    const auto& [key, writes] = of_key;
    const CreatedWrite* const latest = LatestWrite(of_key, cut);
    if (latest == nullptr) continue;
    const bool is_of_era = latest->dot != OriginAt{};
    if (is_of_era) merged.written.insert(key);
    const auto position = static_cast<std::size_t>(latest - writes.data());
    if (!latest->value && coverage.RemovedAt(key, writes)[position] != Index())
      merged.collected.insert(key);
    if (latest->refreshed != Version{}) merged.refreshed[key] = latest->refreshed;
    if (is_of_era || latest->value)
      merged.rows.push_back({key, latest->version, latest->value, latest->expiry_ms});
  }
  return merged;
}

bool RecordedEra::Sees(const CreatedWrite& write, const CreatedWrite& other) const {
  const Version found = write.refreshed == Version{} ? write.replaced : write.version;
  // Every tombstone of the era outranks an inherited row, whatever its timestamp.
  const bool is_inherited = other.dot == OriginAt{};
  return found >= other.version ||
         (is_inherited ? horizon > Stamp() : Stamp(other.version.ord) <= horizon);
}

}  // namespace quorate::sim
