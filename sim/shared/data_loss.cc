#include "sim/shared/data_loss.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "sim/check/eras.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

bool HasDamagedState(const DiskCopy& copy) { return !copy.state || !copy.state->bad_rows.empty(); }

bool IsSureVoter(const CopyContext& context, NodeId node) {
  return std::ranges::all_of(context.voter_sets,
                             [node](const NodeSet& voters) { return Contains(voters, node); });
}

// The keys of one eventual era can be merged, whatever their versions. Sessions and histories cannot.
// `copies`: without the bad rows that have an identical copy. For a key, only a digest could prove that, and a merge has none.
bool CanBeMerged(std::vector<DiskCopy> copies, const std::vector<DiskCopy>& stored,
                 const CopyContext& context) {
  const auto needs_identical_copy = [](const std::string& row) {
    const auto table = static_cast<Table>(row.front());
    return table == Table::kSession || table == Table::kSessionReply || IsHistoryTable(table) ||
           table == Table::kLate;
  };
  std::uint64_t compacted = 0;
  for (const DiskCopy& copy : copies) compacted = std::max(compacted, copy.logs.at({}).start);
  std::set<std::uint32_t> eras;
  for (DiskCopy& copy : copies) {
    if (!copy.state) continue;
    if (!copy.state->is_eventual || copy.logs.at({}).last < compacted ||
        std::ranges::any_of(copy.state->bad_rows, needs_identical_copy)) {
      copy.state.reset();
    } else {
      eras.insert(copy.state->era);
      const DiskCopy& whole = *std::ranges::find(stored, copy.node, &DiskCopy::node);
      for (const std::string& row : whole.state->bad_rows) {
        if (static_cast<Table>(row.front()) == Table::kRow) copy.state->bad_rows.insert(row);
      }
    }
  }
  return eras.size() == 1 && !FindLoss(copies, context);
}

// Whether the state can be brought to the end of an era: it has nothing beyond the cut, and the logs have all that it lacks.
// A vector omits the sealed logs, so those count as present.
bool CanReachCut(const DiskCopy::State& state, std::uint32_t era, const VersionVector& cut,
                 const std::vector<DiskCopy>& copies) {
  const VersionVector merged = state.era == era ? state.merged : VersionVector();
  if (cut.seal() == Index() && !cut.Covers(merged)) return false;
  for (const OriginAt& last : cut.origins()) {
    for (std::uint64_t seq = merged.Of(last.origin).value() + 1; seq <= last.seq.value(); ++seq) {
      const auto holds = [&](const DiskCopy& copy) {
        const auto log = copy.logs.find({era, last.origin});
        return log != copy.logs.end() && log->second.start < seq && seq <= log->second.last;
      };
      if (std::ranges::none_of(copies, holds)) return false;
    }
  }
  return true;
}

// A crash may take the state back this far.
void RollBackToLogStart(DiskCopy& copy) {
  copy.state->applied = Index(copy.logs.at({}).start);
  copy.state->merged = {};
  for (const OriginRow& row : copy.origins.origins) {
    if (row.era == copy.state->era && !row.skipped)
      copy.state->merged.Raise(row.origin, row.dropped.seq);
  }
}

}  // namespace

void DataLoss::Judge(NodeId node, std::string_view fault, absl::FunctionRef<void()> inject) {
  const Disks earlier = ReadDisks();
  // A hole that a new member lacks counts as a loss until it is compacted, and must not hide this fault's loss.
  const auto find_losses_without_earlier_holes = [&] {
    Disks disks = ReadDisks();
    for (auto& [id, disk] : disks) {
      for (const std::string& key : earlier.at(id).rows.bad_log_keys)
        disk.rows.bad_log_keys.erase(key);
    }
    return FindLosses(disks);
  };
  const auto record = [&](GroupId group, const std::string& lost) {
    excuses_[group] =
        absl::StrCat(" copy is left of ", lost, " of group ", group.value(), " since ",
                     std::string(fault), " on n", node.value(), " at event ", verdicts_.event());
  };
  const Losses before = FindLosses(earlier);
  const Losses before_without_holes = before.empty() ? before : find_losses_without_earlier_holes();
  for (auto& [group, excuse] : excuses_) {
    if (!before.contains(group)) excuse.clear();
  }
  inject();
  for (const auto& [group, lost] : FindLosses(ReadDisks())) {
    if (!before.contains(group)) record(group, lost);
  }
  if (!before.empty()) {
    for (const auto& [group, lost] : find_losses_without_earlier_holes()) {
      if (!before_without_holes.contains(group) && excuses_[group].empty()) record(group, lost);
    }
  }
  if (!disks_.contains(node)) return;
  const Disk disk = disks_.at(node)();
  for (const std::string& key : disk.rows.bad_map_keys) {
    if (const std::optional<MapSpace> space = ParseMapSpace(key)) OnStateHit(node, *space);
  }
}

std::map<GroupId, DataLoss::Loss> DataLoss::Excuses() const {
  const Disks disks = ReadDisks();
  std::map<GroupId, Loss> excuses;
  if (excuses_.empty()) return excuses;
  const Losses losses = FindLosses(disks);

  for (const auto& [group, excuse] : excuses_) {
    if (excuse.empty() || !losses.contains(group)) continue;
    const Exempt limit = LimitOfLoss(disks, group);
    if (limit == Exempt::kMergedWrite && MustRecoverFromRows(disks, group)) continue;
    excuses[group] = {limit, (limit == Exempt::kLastCopy ? "no intact" : "no usable") + excuse};
  }
  return excuses;
}

bool DataLoss::MayStop() const {
  if (!Excuses().empty()) return true;
  const Disks disks = ReadDisks();
  // A copy that has saved the namespace since may have come too late for this node.
  return !excuses_.empty() && std::ranges::none_of(FindLosses(disks), [&](const auto& one) {
    return LimitOfLoss(disks, one.first) == Exempt::kMergedWrite &&
           MustRecoverFromRows(disks, one.first);
  });
}

bool DataLoss::MustRecoverFromRows(const Disks& disks, GroupId group) const {
  const CopyContext context = ContextOf(group);
  std::vector<DiskCopy> copies = CopiesOf(disks, group);
  for (DiskCopy& copy : copies) {
    if (HasDamagedState(copy) || !IsSureVoter(context, copy.node)) continue;
    if (const CreatedLogs* const logs = invariants_.eras().PlainLogsOf({group, copy.state->era}))
      FillGapsFromRows(disks.at(copy.node).rows, group, *logs, copy);
  }
  return !FindLoss(copies, context);
}

// Lifts one restriction of the product after the other.
Exempt DataLoss::LimitOfLoss(const Disks& disks, GroupId group) const {
  const std::vector<DiskCopy> copies = CopiesOf(disks, group);
  CopyContext context = ContextOf(group);
  context.members.clear();
  if (!FindLoss(copies, context)) return Exempt::kMergedWrite;
  context.counts_learners = true;
  if (!FindLoss(copies, context)) return Exempt::kLearnerCopy;
  context.voter_sets.clear();
  if (!FindLoss(copies, context)) return Exempt::kUndecidedEntry;
  return ExistsOnAnyDisks(disks, group) ? Exempt::kOfflineCopy : Exempt::kLastCopy;
}

bool DataLoss::ExistsOnAnyDisks(const Disks& disks, GroupId group) const {
  std::vector<DiskCopy> copies;
  for (const auto& [node, disk] : disks) {
    if (std::optional<DiskCopy> copy = ReadCopy(node, disk.rows, group))
      copies.push_back(*std::move(copy));
  }
  CopyContext context = ContextOf(group);
  context.members.clear();
  context.voter_sets.clear();
  return !FindLoss(copies, context);
}

bool DataLoss::HasAllData() const {
  const Disks disks = ReadDisks();
  return std::ranges::all_of(members_.groups(), [&](GroupId group) {
    return group == kSystemGroup || ExistsOnAnyDisks(disks, group);
  });
}

void DataLoss::CheckStatesAreKept() {
  if (hit_states_.empty()) return;
  const Disks disks = ReadDisks();
  for (const GroupId group : members_.groups()) {
    for (const DiskCopy& copy : CopiesOf(disks, group)) {
      const std::string gap = FindGapBeforeLogs(copy).value_or("");
      verdicts_.Expect(Check::kStateIsKept, gap.empty(), [&] {
        return absl::StrCat("n", copy.node.value(), " has ", gap, " of group ", group.value(),
                            " neither in its log nor in its state");
      });
    }
  }
}

std::map<GroupId, DataLoss::Loss> DataLoss::FindLimitsOfRebuild(ClusterVersion version) const {
  const Disks disks = ReadDisks();
  std::map<GroupId, Loss> found;
  for (const GroupId group : members_.groups()) {
    if (group == kSystemGroup || MustRebuild(disks, group, version)) continue;
    const std::string states = absl::StrCat("each usable state of group ", group.value());
    found[group] = version < kClusterVersion5
                       ? Loss{Exempt::kOldClusterVersion,
                              states + " is damaged, and the cluster is below version 5"}
                       : Loss{Exempt::kChangedRows,
                              states + " has lost a row that no other holds in the same version"};
  }
  return found;
}

bool DataLoss::MustRebuild(const Disks& disks, GroupId group, ClusterVersion version) const {
  const CopyContext context = ContextOf(group);
  const std::vector<DiskCopy> all = CopiesOf(disks, group);
  // A node may compact its log before it has found its bad rows. Any other loss is the nodes' fault.
  std::vector<DiskCopy> whole = all;
  for (DiskCopy& copy : whole) {
    if (copy.state) copy.state->bad_rows.clear();
  }
  if (FindLoss(whole, context)) return true;
  std::vector<DiskCopy> repaired = all;
  std::uint32_t last_era = 0;
  for (const DiskCopy& copy : all)
    last_era = std::max(last_era, copy.state ? copy.state->era : last_era);
  // An unreadable state may have been the only one that had passed the cut.
  if (std::ranges::any_of(all, [](const DiskCopy& copy) { return !copy.state; })) ++last_era;
  for (DiskCopy& copy : repaired) {
    // The state of an absentee only supplies rows.
    for (std::uint32_t era = 0; copy.state && era < last_era; ++era) {
      const VersionVector* const cut = invariants_.eras().CutOf({group, era});
      if (cut != nullptr && era >= copy.state->era && !CanReachCut(*copy.state, era, *cut, all))
        copy.state.reset();
    }
    if (copy.state && version >= kClusterVersion5) {
      const bool is_replayed = std::ranges::any_of(all, [&](const DiskCopy& other) {
        return IsSureVoter(context, other.node) &&
               ReplayRestoresRows(disks.at(other.node).rows, group, other, copy);
      });
      std::erase_if(copy.state->bad_rows, [&](const std::string& key) {
        return is_replayed || std::ranges::any_of(all, [&](const DiskCopy& other) {
                 return HasIdenticalRow(disks.at(copy.node).rows, {group, copy.generation}, key,
                                        disks.at(other.node).rows, {group, other.generation});
               });
      });
    }
  }
  if (version >= kClusterVersion5 && CanBeMerged(repaired, all, context)) return true;
  for (DiskCopy& copy : repaired) {
    if (HasDamagedState(copy)) copy.state.reset();
  }
  return !FindLoss(repaired, context);
}

bool DataLoss::IsWithinBudget(const Hit& hit, std::size_t max_states) const {
  Disks disks = ReadDisks();
  DiskRows& rows = disks.at(hit.node).rows;
  rows.bad_log_keys.insert(hit.log_keys.begin(), hit.log_keys.end());
  rows.bad_map_keys.insert(hit.map_keys.begin(), hit.map_keys.end());
  return std::ranges::all_of(members_.groups(), [&](GroupId group) {
    const std::vector<DiskCopy> all = CopiesOf(disks, group);
    std::vector<DiskCopy> intact = all;
    const std::size_t damaged = std::erase_if(intact, [&](const DiskCopy& copy) {
      return HasDamagedState(copy) || disks.at(copy.node).may_discard(group) ||
             (hit.fails_reads && copy.node == hit.node);
    });
    if (damaged == 0) return true;
    const CopyContext context = ContextOf(group);
    const auto has_intact_majority = [&](const NodeSet& voters) {
      return HasMajority(voters, [&](NodeId voter) {
        return std::ranges::count(intact, voter, &DiskCopy::node) > 0;
      });
    };
    if (max_states == 0 ? !std::ranges::all_of(context.voter_sets, has_intact_majority)
                        : damaged > max_states)
      return false;
    std::ranges::for_each(intact, RollBackToLogStart);
    return !intact.empty() && (!FindLoss(intact, context) || FindLoss(all, context));
  });
}

bool DataLoss::WouldLoseLastCopy(const Hit& hit) const {
  Disks disks = ReadDisks();
  DiskRows& rows = disks.at(hit.node).rows;
  rows.bad_log_keys.insert(hit.log_keys.begin(), hit.log_keys.end());
  rows.bad_map_keys.insert(hit.map_keys.begin(), hit.map_keys.end());
  return std::ranges::any_of(members_.groups(), [&](GroupId group) {
    return group != kSystemGroup && FindLoss(CopiesOf(disks, group), ContextOf(group)) &&
           !FindLoss(CopiesOf(ReadDisks(), group), ContextOf(group));
  });
}

DataLoss::Disks DataLoss::ReadDisks() const {
  Disks disks;
  for (const auto& [node, read] : disks_) disks.emplace(node, read());
  return disks;
}

// The catalogue is metadata of the log, which each node keeps twice.
std::vector<DiskCopy> DataLoss::CopiesOf(const Disks& disks, GroupId group) const {
  std::vector<DiskCopy> copies;
  for (const auto& [node, disk] : disks) {
    if (group == kSystemGroup || disk.is_lost || !members_.MayBeMember(group, node)) continue;
    std::optional<DiskCopy> copy = ReadCopy(node, disk.rows, group);
    if (copy && disk.has_lost_states) copy->state.reset();
    if (copy) copies.push_back(*std::move(copy));
  }
  return copies;
}

CopyContext DataLoss::ContextOf(GroupId group) const {
  NodeSet members;
  NodeSet recovering;
  for (const auto& one : disks_) {
    if (invariants_.IsRecovering(one.first, group)) Insert(recovering, one.first);
    if (members_.MayBeMember(group, one.first)) Insert(members, one.first);
  }
  return {.voter_sets = members_.LoggedVoterSets(group),
          .members = members,
          .committed = invariants_.committed(group),
          .term = [this, group](NodeId node,
                                Index index) { return invariants_.term(node, group, index); },
          .committed_term =
              [this, group](Index index) { return invariants_.committed_term(group, index); },
          .recovering = recovering};
}

DataLoss::Losses DataLoss::FindLosses(const Disks& disks) const {
  Losses losses;
  for (const GroupId group : members_.groups()) {
    if (group == kSystemGroup) continue;
    const std::vector<DiskCopy> copies = CopiesOf(disks, group);
    std::optional<std::string> lost = FindLoss(copies, ContextOf(group));
    if (lost) losses[group] = *std::move(lost);
  }
  return losses;
}

}  // namespace quorate::sim
