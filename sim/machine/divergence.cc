#include "sim/machine/divergence.h"

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "engine/late/table.h"
#include "engine/rows/meta.h"
#include "engine/rows/row.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

constexpr const char* kStrayPrefix = "\xff\xffstray";
// A snapshot's sender checks that there is one index row for each tombstone and expiry time. The
// tombstone index would have the stray row collected, so it is listed as expiring in the year 2096.
constexpr std::uint64_t kNeverDueMs = 4'000'000'000'000;

// A rebuild does list it as a tombstone. With the lowest rank, its collection leaves no marker for late writes.
std::string StrayValue() {
  return EncodeRow({.version = {.era = 0, .ord = 1, .origin = 0},
                    .flags = kRowTombstone | kRowLate,
                    .value = {},
                    .late_rank = EncodeLateRank({})});
}

std::vector<MapSpace> SpacesOf(const MapStore& map) {
  return map.Spaces().value_or(std::vector<MapSpace>());
}

bool ReadMeta(const MapStore& map, const MapSpace& space, KvMeta& meta) {
  const auto stored = map.Get(space, Table::kMeta, kMetaKey);
  return stored.ok() && stored->has_value() && DecodeMeta(**stored, meta);
}

}  // namespace

std::optional<GroupId> ChangeEventualRow(MapStore& map) {
  for (const MapSpace& space : SpacesOf(map)) {
    KvMeta meta;
    if (!ReadMeta(map, space, meta) || meta.mode.mode != Mode::kEventual) continue;
    const auto page = map.Scan(space, Table::kRow, {}, std::nullopt, {.rows = 64, .bytes = 4096});
    if (!page.ok()) continue;
    for (const MapRow& row : page->rows) {
      RowView view;
      if (!DecodeRow(row.value, view) || view.value.empty()) continue;
      std::string other = row.value;
      other.back() = static_cast<char>(other.back() ^ 1);
      meta.row_digest += DigestOfMapRow(Table::kRow, row.key, other) -
                         DigestOfMapRow(Table::kRow, row.key, row.value);
      const MapChange changes[] = {{Table::kRow, row.key, other},
                                   {Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)}};
      if (!map.Write(space, changes).ok() || !map.Flush().ok()) return std::nullopt;
      return space.group;
    }
  }
  return std::nullopt;
}

std::optional<GroupId> AddStrayRow(MapStore& map, NodeId node) {
  // Two nodes never diverge in the same way.
  const std::string key = absl::StrCat(kStrayPrefix, node.value());
  for (const MapSpace& space : SpacesOf(map)) {
    KvMeta meta;
    if (!ReadMeta(map, space, meta) || meta.mode.mode != Mode::kStrong) continue;
    const auto stray = map.Get(space, Table::kRow, key);
    if (!stray.ok() || stray->has_value()) continue;
    meta.row_digest += DigestOfMapRow(Table::kRow, key, StrayValue());
    ++meta.row_count;
    const std::vector<MapChange> changes = {
        {Table::kRow, key, StrayValue()},
        {Table::kExpiry, ExpiryKey(kNeverDueMs, key), std::string()},
        {Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)}};
    if (!map.Write(space, changes).ok() || !map.Flush().ok()) return std::nullopt;
    return space.group;
  }
  return std::nullopt;
}

std::uint64_t DigestOfStrayRows(const MemKv& map, const MapSpace& space) {
  const std::string table = TablePrefix(space, Table::kRow);
  const std::string prefix = table + kStrayPrefix;
  std::uint64_t sum = 0;
  for (auto row = map.rows().lower_bound(prefix);
       row != map.rows().end() && row->first.starts_with(prefix); ++row)
    sum += DigestOfMapRow(Table::kRow, row->first.substr(table.size()), StrayValue());
  return sum;
}

bool HasDiverged(const Raft& raft, const MemKv& map) {
  return DigestOfStrayRows(map, {raft.group(), raft.log().start().generation}) != 0;
}

void CheckDiscarded(Verdicts& verdicts, const Replica& replica, const MemKv& map) {
  for (const GroupId group : replica.touched()) {
    const Raft* const raft = replica.group(group);
    if (raft == nullptr || raft->state_fault() != StateFault::kDiverged || !raft->needs_state())
      continue;
    verdicts.Expect(Check::kSameState, HasDiverged(*raft, map), [&] {
      return absl::StrCat("n", replica.self().value(), " g", group.value(),
                          ": discards a state that has not diverged");
    });
  }
}

void CheckNotServed(Verdicts& verdicts, const Replica& replica) {
  for (const Effect& effect : replica.last_effects()) {
    const auto* const query = std::get_if<RunQuery>(&effect);
    const Raft* const raft = query == nullptr ? nullptr : replica.group(query->group);
    if (raft == nullptr) continue;
    verdicts.Expect(Check::kSameState, raft->state_fault() == StateFault::kNone, [&] {
      return absl::StrCat("n", replica.self().value(), " g", query->group.value(),
                          ": reads from a state that it has discarded");
    });
  }
}

std::optional<NodeId> FindUnrepaired(std::span<const ReplicaOnDisk> replicas,
                                     const Configuration& members) {
  std::optional<NodeId> diverged;
  std::set<NodeId> witnesses;
  for (const auto& [raft, map] : replicas) {
    if (HasDiverged(*raft, *map)) {
      diverged = raft->self();
    } else if (members.IsVoter(raft->self())) {
      witnesses.insert(raft->rows_of() == NodeId() ? raft->self() : raft->rows_of());
    }
  }
  const bool is_outvoted =
      !members.joint() && witnesses.size() > 1 && 2 * witnesses.size() > members.incoming.size();
  return is_outvoted ? diverged : std::nullopt;
}

}  // namespace quorate::sim
