#include "sim/check/conflicts.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/rows/row.h"
#include "sim/history/reference_fields.h"

namespace quorate::sim {
namespace {

// A write is made after its parent, so one pass finds all ancestors. Two boots of a node can give one version to different
// writes, and a parent is known only by its version: then every possible line must lead to `ancestor`.
bool DescendsFrom(const std::vector<CreatedWrite>& writes, const Version& version,
                  const Version& ancestor) {
  std::map<Version, bool> is_found{{version, false}};
  for (auto write = writes.rbegin(); write != writes.rend(); ++write) {
    const auto line = is_found.find(write->version);
    if (line == is_found.end() || write->version <= ancestor) continue;
    line->second = true;
    is_found.try_emplace(write->replaced, false);
  }
  return std::ranges::all_of(is_found,
                             [&](const auto& one) { return one.second || one.first == ancestor; });
}

std::string WriteName(const Version& version) {
  return absl::StrCat("the write of origin ", version.origin, " at ", version.ord);
}

}  // namespace

void ConflictCheck::OnBoot(NodeId node) {
  if (!processes_.insert_or_assign(node, Process()).second) has_restarted_ = true;
}

void ConflictCheck::OnWrite(NodeId node, const MapSpace& space,
                            std::span<const MapChange> changes) {
  const GroupId group = space.group;
  for (const MapChange& change : changes) {
    if (change.table != Table::kLost || change.key.empty()) continue;
    Process& process = processes_[node];
    std::set<std::string>& own =
        process.rebuilt.contains(space) ? process.rebuilt.at(space) : process.positions[group];
    if (!change.value) {
      own.erase(change.key);
    } else if (own.insert(change.key).second) {
      recorded_[group].insert(change.key);
      CheckRecord(node, group, change);
    }
  }
}

void ConflictCheck::CheckRecord(NodeId node, GroupId group, const MapChange& change) {
  const std::string stored = change.value.value_or("");
  Version lost;
  std::string_view name;
  RowView record;
  bool is_real = DecodeTombstoneKey(change.key, lost, name) && DecodeRow(stored, record);
  const std::string key(name);
  const auto* const all = eras_.history.WritesOf({group, record.version.era});
  if (is_real && all == nullptr) return;
  is_real =
      is_real && all->contains(key) && lost.era == record.version.era && lost < record.version;
  if (is_real) {
    const std::vector<CreatedWrite>& writes = all->at(key);
    const auto has_write = [&](const Version& version, bool is_delete) {
      return std::ranges::any_of(writes, [&](const CreatedWrite& one) {
        return one.version == version && !one.value == is_delete;
      });
    };
    is_real = has_write(lost, (record.expiry_ms & 1U) != 0) &&
              has_write(record.version, (record.expiry_ms & 2U) != 0) &&
              !DescendsFrom(writes, record.version, lost);
    // The value of an expired hash or set may be gone already.
    const auto needs_value = [&](const CreatedWrite& one) {
      return one.version != lost ||
             (one.expiry_ms == 0 && ModelCollection::Of(one.value.value_or("")));
    };
    const bool lacks_fields =
        is_real && record.value.empty() && std::ranges::all_of(writes, needs_value);
    verdicts_.Expect(Check::kConflictIsListed, !lacks_fields, [&] {
      return absl::StrCat("n", node.value(), " g", group.value(), ": records that ",
                          WriteName(lost), " of ", key, " has lost, but without its fields");
    });
  }
  verdicts_.Expect(Check::kConflictIsReal, is_real, [&] {
    return absl::StrCat("n", node.value(), " g", group.value(), ": wrongly records that ",
                        WriteName(lost), " of ", key, " lost to ", WriteName(record.version));
  });
}

void ConflictCheck::OnStateReplaced(NodeId node, const MapSpace& space,
                                    const std::map<std::string_view, std::string_view>& stored) {
  Process& process = processes_[node];
  const GroupId group = space.group;
  if (auto rebuilt = process.rebuilt.extract(space))
    process.positions[group].merge(rebuilt.mapped());
  if (process.has_fault || !process.positions.contains(group)) return;
  const bool keeps_all = std::ranges::all_of(
      process.positions[group], [&](const std::string& one) { return stored.contains(one); });
  verdicts_.Expect(Check::kConflictIsListed, keeps_all, [&] {
    return absl::StrCat("n", node.value(), " g", group.value(),
                        ": loses conflict records when it installs a snapshot");
  });
}

// A full log drops its oldest records, even before it has stored them. Any write but the last of a key may have one.
bool ConflictCheck::MayOverflow(GroupId group) const {
  constexpr std::size_t kMaxOverheadBytes = 64;
  std::size_t records = 0;
  std::size_t bytes = 0;
  for (const auto& [era, merged] : merged_) {
    const auto* const all = era.group == group ? eras_.history.WritesOf(era) : nullptr;
    if (all == nullptr) continue;
    for (const auto& [key, writes] : *all) {
      if (writes.size() < 2) continue;
      records += writes.size() - 1;
      for (const CreatedWrite& write : writes)
        bytes += kMaxOverheadBytes + key.size() + (write.value ? write.value->size() : 0);
    }
  }
  return records > max_records_ || bytes > max_bytes_;
}

void ConflictCheck::OnEnd() {
  for (const auto& [era, merged] : merged_) {
    const auto* const all = eras_.history.WritesOf(era);
    if (all == nullptr || MayOverflow(era.group)) continue;
    for (const auto& [key, writes] : *all) CheckLosers(era, key, writes);
  }
}

// A delete or an expired value may have been collected before the next write. After restarts, every replica may have merged
// a write together with its origin's next one, which has seen it.
void ConflictCheck::CheckLosers(EraId era, const std::string& key,
                                const std::vector<CreatedWrite>& writes) {
  const VersionVector& merged = merged_.at(era);
  std::set<Version> excused;
  std::map<std::uint16_t, Version> last_of_origin;
  Version winner;
  Version last_without_seen;
  for (const CreatedWrite& write : writes) {
    excused.insert(write.replaced);
    if (!write.value || write.expiry_ms != 0) excused.insert(write.version);
    if (write.seen.empty()) last_without_seen = std::max(last_without_seen, write.version);
    if (merged.Holds(write.dot)) winner = std::max(winner, write.version);
    if (has_restarted_ && write.is_put())
      excused.insert(std::exchange(last_of_origin[write.version.origin], write.version));
  }
  for (const CreatedWrite& write : writes) {
    if (!write.is_put() || !merged.Holds(write.dot) || write.version <= last_without_seen ||
        write.version == winner || excused.contains(write.version))
      continue;
    // A node's write counts as having seen its earlier ones, even if it has not noticed that it has forgotten them.
    const auto hides = [&](const CreatedWrite& other) {
      return other.version > write.version && other.dot.origin != write.dot.origin &&
             other.dot.origin.origin == write.dot.origin.origin;
    };
    if (eras_.history.IsOfUnawareNode(era, write.dot.origin) && std::ranges::any_of(writes, hides))
      continue;
    const bool is_recorded = recorded_[era.group].contains(TombstoneKey(write.version, key));
    verdicts_.Expect(Check::kConflictIsListed, is_recorded, [&] {
      return absl::StrCat("g", era.group.value(), ": no write of ", key, " saw ",
                          WriteName(write.version), ", but no node has recorded its loss");
    });
  }
}

}  // namespace quorate::sim
