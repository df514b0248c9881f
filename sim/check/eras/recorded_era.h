// sim/check/eras/recorded_era.h — the record of one eventual era: its members, entries and acknowledged writes.
//
// Model: a version vector names a set of entries, and so determines a state: their merge. It is computed
//   here key by key, without the engine's code.
//   Members can change during an era. A rule about members is met if any one of its configurations meets it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "sim/check/eras/created_entries.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {

// One eventual era of a namespace.
struct EraId {
  GroupId group;
  std::uint32_t era = 0;
  friend constexpr auto operator<=>(const EraId&, const EraId&) = default;
};

// The start of a violation's text: "n1 g4 era 0: ".
std::string PrefixOf(NodeId node, EraId era);

// Beyond every index of a Raft log.
inline constexpr Index kAllApplied{~std::uint64_t{0}};

struct AcknowledgedWrite {
  OriginAt dot;
  std::size_t copies;  // on disks, when it was acknowledged
  bool needs_quorum = false;
};

// Whether `test` is true of more than half of the voters.
bool IsTrueOfMajority(const Configuration& members, const auto& test) {
  const auto count = std::ranges::count_if(members.incoming, test);
  return 2 * static_cast<std::size_t>(count) > members.incoming.size();
}

struct RecordedEra {
  // ---- members. `test` takes a node ID.
  bool AllMembers(const auto& test) const {
    return std::ranges::any_of(configurations, [&](const Configuration& one) {
      return std::ranges::all_of(one.Members(), test);
    });
  }
  bool MajorityOfVoters(const auto& test) const {
    return std::ranges::any_of(
        configurations, [&](const Configuration& one) { return IsTrueOfMajority(one, test); });
  }
  bool AtLeastVoters(std::size_t count, const auto& test) const {
    return std::ranges::any_of(configurations, [&](const Configuration& one) {
      return static_cast<std::size_t>(std::ranges::count_if(one.incoming, test)) >= count;
    });
  }
  // Whether the era's latest switch leaves the node out.
  bool IsAbsent(NodeId node) const { return Contains(latest_mode.absent, node); }
  bool WasRestored(NodeId node) const { return Contains(restored, node); }
  // Only such a node can hold acknowledged writes that the cut lacks.
  bool IsAbsentOrRestored(NodeId node) const { return IsAbsent(node) || WasRestored(node); }
  // The current members, except for the absentees.
  NodeSet Participants() const;

  // ---- merges
  // The write that wins a key once exactly `merged` is merged, perhaps a delete; nullptr: none. After
  // a restore, it can depend on the removals of rows that are applied, and so on `applied`.
  const CreatedWrite* LatestWrite(const WritesByKey::value_type& key, const VersionVector& merged,
                                  Index applied = kAllApplied) const;
  // The key's row, perhaps expired, for each index that the node may have applied; nullptr: no row.
  std::vector<const CreatedWrite*> PossibleRows(const VersionVector& merged,
                                                const std::string& key) const;
  // What the next era begins with.
  EraOutcome MergeOfCut() const;
  // Whether the node that created `write` had merged `other`, unless that was garbage-collected.
  bool Sees(const CreatedWrite& write, const CreatedWrite& other) const;

  Index began;  // 0: with the namespace
  std::optional<Index> ended;
  bool is_dropped = false;  // some node has dropped the namespace, which ends all checks
  std::vector<Configuration> configurations;  // since it began, in order
  ModeState latest_mode;
  VersionVector cut;            // that it has ended with
  VersionVector named_by_cuts;  // also by those of aborted switches
  NodeSet restored;             // from an old copy of their disks
  NodeSet unaware;              // those of them that acted before they noticed it

  CreatedEntries entries;
  EraCoverage coverage;
  Stamp horizon;                        // tombstones are collected up to here
  std::uint64_t expired_ms = 0;         // every node has removed the rows that expire by then
  std::uint64_t latest_expired_ms = 0;  // some node may have
  bool has_corrupt_refresh = false;     // a refresh has repeated a planted value

  std::vector<AcknowledgedWrite> acknowledged;
  VersionVector acknowledged_by_majority;  // a majority held them when they were acknowledged
};

}  // namespace quorate::sim
