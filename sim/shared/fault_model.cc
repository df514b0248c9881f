#include "sim/shared/fault_model.h"

#include <algorithm>
#include <set>

#include "engine/base/match.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/old_disks.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

// A node that restarts more often than it remembers boots, before it meets a peer, cannot notice its rollback.
constexpr std::size_t kMinPastBootsForRollback = 32;

// The cluster must also remember where the logs of a node's past boots end, or a copy's new entries would count as delivered.
bool RemembersPastLogs(const Options& options) {
  return std::min(options.era.max_sealed_ends, options.kv.max_fallback_cursors) >=
         kMinPastBootsForRollback;
}

bool AreMinority(const NodeSet& nodes, const std::vector<NodeSet>& voter_sets) {
  return std::ranges::all_of(voter_sets, [&](const NodeSet& voters) {
    return HasMajority(voters, [&](NodeId voter) { return !Contains(nodes, voter); });
  });
}

// The keys' rows, and the indexes that follow from them.
bool IsMergedByKey(Table table) {
  return table == Table::kRow || table == Table::kTombstone || table == Table::kExpiry;
}

NodeSet UnionOfNodes(NodeSet nodes, const NodeSet& more) {
  for (const NodeId node : more) Insert(nodes, node);
  return nodes;
}

// The members that the cluster may be heading for once any of the pending changes are applied, in any order.
std::vector<NodeSet> WithPendingChanges(std::vector<NodeSet> wanted,
                                        const std::vector<ChangeMembers>& pending) {
  for (std::size_t i = 0; i < wanted.size(); ++i) {
    for (const ChangeMembers& change : pending) {
      NodeSet next = wanted[i];
      Remove(next, change.remove);
      if (change.add != NodeId()) Insert(next, change.add);
      if (!next.empty() && !std::ranges::contains(wanted, next)) wanted.push_back(std::move(next));
    }
  }
  return wanted;
}

}  // namespace

// What is unreadable of one group.
struct FaultModel::GroupDamage {
  GroupId group;
  std::vector<DiskCopy> copies = {};
  NodeSet fragile = {};  // as a whole, or in an origin log
  NodeSet with_bad_state = {};
  std::map<std::uint64_t, NodeSet> bad_entries = {};  // of the Raft log, by index
};

bool FaultModel::Outlook::IsFragile(NodeId node) const {
  return Contains(record.fragile, node) || disks.at(node).is_fragile;
}

FaultModel::Outlook FaultModel::Now() const {
  Outlook outlook{record_, {}};
  for (const auto& [id, node] : nodes_) outlook.disks.emplace(id, node.read_disk());
  return outlook;
}

void FaultModel::Add(const Risk& risk, Record& record) {
  if (const auto* const rollback = std::get_if<risk::Rollback>(&risk)) {
    Insert(record.fragile, rollback->node);
    if (rollback->needs_witnesses) Insert(record.need_witnesses, rollback->node);
    if (!std::ranges::contains(record.copies, rollback->applied))
      record.copies.push_back(rollback->applied);
  } else if (const auto* const change = std::get_if<ChangeMembers>(&risk)) {
    if (change->lost) Insert(record.fragile, change->remove);
    record.pending.push_back(*change);
  }
}

bool FaultModel::Allows(const Risk& risk) const {
  if (config_.budget.over_budget) return true;
  if (const auto* const to_strong = std::get_if<risk::SwitchToStrong>(&risk))
    return !invariants_.eras().record.planted.MayBeEverywhere({to_strong->group, to_strong->era});
  Outlook outlook = Now();
  Add(risk, outlook.record);
  // A new voter has not heard the node that was rolled back.
  const bool may_add_voter = Unprotected().empty();
  const Match apply{
      [&](const risk::Damage& damage) {
        Disk& disk = outlook.disks.at(damage.node);
        disk.rows.bad_log_keys.insert_range(damage.log_keys);
        disk.rows.bad_map_keys.insert_range(damage.map_keys);
        disk.is_fragile |= damage.hits_files;
        return true;
      },
      [&](const risk::DiskLoss& loss) {
        outlook.disks.at(loss.node).is_fragile = true;
        return true;
      },
      [&](const risk::Rollback& rollback) {
        // The copy of this node would not know what it has heard of the others.
        NodeSet others = Unprotected();
        Remove(others, rollback.node);
        return rollback.is_copy_usable && others.empty() &&
               RemembersPastLogs(config_.cluster.options) &&
               (!rollback.needs_witnesses || IsNoticed(rollback, outlook));
      },
      [](const risk::LyingSync&) { return false; },
      [&](const risk::VoterChange& voters) {
        outlook.change = voters;
        return may_add_voter || voters.change.voters.empty();
      },
      [](const risk::SwitchToStrong&) { return true; },
      [&](const ChangeMembers& change) { return may_add_voter || change.add == NodeId(); }};
  return std::visit(apply, risk) && std::ranges::all_of(members_.groups(), [&](GroupId group) {
           return IsSurvivable(outlook, group);
         });
}

bool FaultModel::Admit(const Risk& risk) {
  if (!Allows(risk)) {
    ++withheld_;
    return false;
  }
  Add(risk, record_);
  const auto* const rollback = std::get_if<risk::Rollback>(&risk);
  if (rollback != nullptr && rollback->needs_witnesses && !config_.budget.over_budget) {
    for (const auto& [id, node] : nodes_) node.sync_watermarks();
  }
  return true;
}

void FaultModel::OnAnswered(const ChangeMembers& change) {
  const auto pending = std::ranges::find(record_.pending, change);
  REQUIRE(pending != record_.pending.end());
  record_.pending.erase(pending);
}

NodeSet FaultModel::Unprotected() const {
  NodeSet nodes;
  for (const NodeId node : invariants_.old_disks().unnoticed()) {
    if (Contains(record_.need_witnesses, node)) nodes.push_back(node);
  }
  return nodes;
}

bool FaultModel::IsNoticed(const risk::Rollback& rollback, const Outlook& outlook) const {
  if (config_.cluster.options.max_past_boots < kMinPastBootsForRollback) return false;
  NodeSet voters;
  for (const GroupId group : members_.groups()) {
    for (const NodeSet& set : VoterSets(outlook, group)) voters = UnionOfNodes(voters, set);
  }
  return std::ranges::all_of(voters, [&](NodeId voter) {
    const Disk& disk = outlook.disks.at(voter);
    return voter == rollback.node || disk.is_lost ||
           invariants_.old_disks().HasHeardSinceCopy(
               voter, rollback.node, disk.is_running ? Memory::kProcess : Memory::kDisk);
  });
}

std::vector<NodeSet> FaultModel::VoterSets(const Outlook& outlook, GroupId group) const {
  std::vector<NodeSet> sets = members_.LoggedVoterSets(group);
  if (outlook.change && outlook.change->group == group) {
    const ChangeMembersAction& change = outlook.change->change;
    for (std::size_t i = 0, logged = sets.size(); i < logged; ++i) {
      NodeSet voters = sets[i];
      for (const NodeId node : change.voters) Insert(voters, node);
      for (const NodeId node : change.learners) Remove(voters, node);
      for (const NodeId node : change.removed) Remove(voters, node);
      sets.push_back(std::move(voters));
    }
  }
  std::vector<NodeSet> wanted = members_.MaybeWanted();
  // Before the first change of the cluster's members, no group heads anywhere.
  if (members_.wanted().empty() && !outlook.record.pending.empty())
    wanted.append_range(members_.LoggedVoterSets(kSystemGroup));
  wanted = WithPendingChanges(std::move(wanted), outlook.record.pending);
  for (const NodeSet& from : std::vector(sets)) {
    for (const NodeSet& to : wanted) AddVoterSetsBetween(from, to, sets);
  }
  for (const std::map<GroupId, Index>& applied : outlook.record.copies) {
    const auto since = applied.find(group);
    sets.append_range(
        members_.VoterSetsSince(group, since == applied.end() ? Index() : since->second));
  }
  return sets;
}

FaultModel::GroupDamage FaultModel::DamageOf(const Outlook& outlook, GroupId group) {
  GroupDamage damage{group};
  const auto is_of_group = [group](const std::string& key) {
    const std::optional<MapSpace> space = ParseMapSpace(key);
    return space && space->group == group;
  };
  for (const auto& [node, disk] : outlook.disks) {
    if (outlook.IsFragile(node)) Insert(damage.fragile, node);
    // The catalogue is metadata of the log, which each node keeps twice.
    if (group == kSystemGroup || disk.is_lost) continue;
    if (std::ranges::any_of(disk.rows.bad_map_keys, is_of_group))
      Insert(damage.with_bad_state, node);
    std::optional<DiskCopy> copy = ReadCopy(node, disk.rows, group);
    if (!copy) continue;
    for (const auto& [name, log] : copy->logs) {
      for (const std::uint64_t number : log.holes)
        Insert(name == DiskCopy::kRaftLog ? damage.bad_entries[number] : damage.fragile, node);
    }
    damage.copies.push_back(*std::move(copy));
  }
  return damage;
}

bool FaultModel::IsSurvivable(const Outlook& outlook, GroupId group) const {
  const GroupDamage damage = DamageOf(outlook, group);
  const NodeSet fragile = UnionOfNodes(damage.fragile, damage.with_bad_state);
  if (fragile.empty() && damage.bad_entries.empty()) return true;
  const std::vector<NodeSet> sets = VoterSets(outlook, group);
  if (!AreMinority(fragile, sets)) {
    const auto is_current = [&](const NodeSet& voters) { return voters == sets.front(); };
    return damage.fragile.empty() && damage.bad_entries.empty() &&
           std::ranges::all_of(sets, is_current) && CanRebuild(outlook, damage, sets.front());
  }
  const auto is_entry_safe = [&](const auto& entry) {
    return AreMinority(UnionOfNodes(fragile, entry.second), sets);
  };
  return std::ranges::all_of(damage.bad_entries, is_entry_safe) &&
         std::ranges::none_of(damage.copies, [&](const DiskCopy& copy) {
           return HasLostOnlyCopy(damage, sets, copy);
         });
}

bool FaultModel::HasLostOnlyCopy(const GroupDamage& damage, const std::vector<NodeSet>& sets,
                                 const DiskCopy& copy) const {
  const EraRecord& eras = invariants_.eras().record;
  NodeSet sound = sets.front();
  const auto is_unsure = [&](NodeId node) {
    return Contains(damage.fragile, node) || Contains(damage.with_bad_state, node) ||
           !std::ranges::all_of(sets, [node](const NodeSet& set) { return Contains(set, node); });
  };
  sound.erase(std::ranges::remove_if(sound, is_unsure).begin(), sound.end());
  for (const auto& [name, log] : copy.logs) {
    const EraId era{damage.group, name.first};
    // What an era has ended without is a late write. A node reports the loss of one, and continues.
    if (name == DiskCopy::kRaftLog || log.holes.empty() || eras.history.CutOf(era) != nullptr)
      continue;
    const OriginAt last{name.second, OriginSeq(*log.holes.rbegin())};
    if (std::ranges::none_of(sound, [&](NodeId node) { return eras.disks.Holds(node, era, last); }))
      return true;
  }
  return false;
}

bool FaultModel::HasLostOnlyCopy(NodeId node) const {
  const Outlook outlook = Now();
  return std::ranges::any_of(members_.groups(), [&](GroupId group) {
    const GroupDamage damage = DamageOf(outlook, group);
    const auto copy = std::ranges::find(damage.copies, node, &DiskCopy::node);
    return copy != damage.copies.end() && HasLostOnlyCopy(damage, VoterSets(outlook, group), *copy);
  });
}

// The voter that has applied the most cannot have changed a row since it was damaged, so a peer's copy completes its state. An
// eventual state may instead merge any version of the row, and some member of each majority has the latest that was compacted.
bool FaultModel::CanRebuild(const Outlook& outlook, const GroupDamage& damage,
                            const NodeSet& voters) {
  std::vector<const DiskCopy*> copies;
  for (const DiskCopy& copy : damage.copies) {
    if (Contains(voters, copy.node) && copy.state) copies.push_back(&copy);
  }
  if (copies.size() != voters.size()) return false;
  const bool can_merge = std::ranges::all_of(copies, [&](const DiskCopy* copy) {
    return copy->state->is_eventual && copy->state->era == copies.front()->state->era;
  });
  const auto has_donor = [&](const DiskCopy& own, const std::string& row) {
    NodeSet lacking;
    bool has_same_row = false;
    for (const DiskCopy* const other : copies) {
      if (other->state->bad_rows.contains(row)) Insert(lacking, other->node);
      has_same_row |=
          HasIdenticalRow(outlook.disks.at(own.node).rows, {damage.group, own.generation}, row,
                          outlook.disks.at(other->node).rows, {damage.group, other->generation});
    }
    const auto table = static_cast<Table>(row.front());
    const bool is_merged = can_merge && IsMergedByKey(table);
    return table == Table::kLost ||
           (table != Table::kMeta && AreMinority(lacking, {voters}) && (is_merged || has_same_row));
  };
  return std::ranges::all_of(copies, [&](const DiskCopy* copy) {
    return std::ranges::all_of(copy->state->bad_rows,
                               [&](const std::string& row) { return has_donor(*copy, row); });
  });
}

}  // namespace quorate::sim
