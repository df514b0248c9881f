#include "sim/phases/copies.h"

#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate::sim {
namespace {

struct EntryName {
  std::uint32_t era = 0;
  OriginId origin;  // 0: the Raft log
  std::uint64_t number = 0;
  Term term;
  friend auto operator<=>(const EntryName&, const EntryName&) = default;
};

// What one member has of one namespace.
struct Copy {
  NodeId node;
  bool is_voter = false;
  const StateMachine* state = nullptr;  // nullptr: it has no intact one
  std::map<EntryName, bool> entries;    // whether each is readable
  Index start;
  std::vector<OriginRow> origins;

  bool HasInState(const EntryName& entry) const {
    if (state == nullptr) return false;
    if (entry.origin == OriginId()) return state->applied().index.value() >= entry.number;
    return state->mode().era > entry.era ||
           (state->mode().era == entry.era &&
            state->merged().Of(entry.origin).value() >= entry.number);
  }
  bool HasCompacted(const EntryName& entry) const {
    if (entry.origin == OriginId()) return start.value() >= entry.number;
    if (state != nullptr && state->mode().era > entry.era) return true;
    return std::ranges::any_of(origins, [&](const OriginRow& row) {
      return row.era == entry.era && row.origin == entry.origin &&
             row.dropped.seq.value() >= entry.number;
    });
  }
  bool Lacks(const EntryName& entry) const {
    return !entries.contains(entry) && !HasCompacted(entry);
  }
};

Copy CopyOf(Shared& shared, const Machine& machine, GroupId group) {
  const Raft& raft = *machine.replica()->group(group);
  Copy copy;
  copy.node = machine.id();
  copy.is_voter = std::ranges::all_of(shared.members.VoterSets(group), [&](const NodeSet& voters) {
    return Contains(voters, machine.id());
  });
  if (machine.HasIntactState(group)) copy.state = machine.host()->machine(group);
  copy.start = raft.log().start().entry.index;
  const std::uint32_t seed = SeedOf(machine.replica()->identity());
  // An unreadable entry has no row at all once the log has moved to another generation.
  for (Index at = Next(copy.start); at <= raft.log().last().index; at = Next(at))
    copy.entries[{0, {}, at.value(), raft.log().TermAt(at).value_or(Term())}] = false;
  for (const auto& [key, value] : machine.disk().log.rows()) {
    const std::optional<LogKey> row = ParseLogKey(key);
    if (!row || row->tag < LogTag::kOrigins || row->group != group) continue;
    if (row->tag == LogTag::kOrigins) {
      const auto origins = DecodeOrigins(Unseal(key, value, seed).value_or(""));
      if (origins) copy.origins = origins->origins;
    } else if (row->tag == LogTag::kEntry) {
      const Term term = raft.log().TermAt(row->index).value_or(Term());
      copy.entries[{0, {}, row->index.value(), term}] = machine.disk_damage().IsReadable(key, seed);
    } else if (row->tag == LogTag::kOriginEntry && row->era >= raft.mode().era) {
      copy.entries[{row->era, row->origin, row->seq.value(), {}}] =
          machine.disk_damage().IsReadable(key, seed);
    }
  }
  return copy;
}

bool IsLost(const Shared& shared, GroupId group, const std::vector<Copy>& copies,
            const EntryName& entry) {
  const auto any = [&](const auto& holds) { return std::ranges::any_of(copies, holds); };
  if (any([&](const Copy& one) { return one.entries.contains(entry) && one.entries.at(entry); }))
    return false;
  const auto lacks = [&](NodeId node) {
    return any([&](const Copy& one) { return one.node == node && one.Lacks(entry); });
  };
  const std::vector<NodeSet> voter_sets = shared.members.VoterSets(group);
  if (entry.origin == OriginId() && std::ranges::all_of(voter_sets, [&](const NodeSet& voters) {
        return HasMajority(voters, lacks);
      }))
    return false;
  if (!any([&](const Copy& one) { return one.is_voter && one.HasInState(entry); })) return true;
  if (entry.origin == OriginId() || any([&](const Copy& one) { return one.HasCompacted(entry); }))
    return false;
  for (std::uint32_t number = 1; number <= shared.nodes; ++number) {
    const NodeId node(number);
    if (shared.members.MayBeMember(group, node) &&
        !any([&](const Copy& one) { return one.node == node && !one.Lacks(entry); }))
      return true;
  }
  return false;
}

std::optional<std::string> FindLostDataOf(Shared& shared, const Machines& machines, GroupId group) {
  std::vector<Copy> copies;
  Index compacted;
  for (const auto& machine : machines) {
    if (!machine->running() || machine->damaged() || machine->replica()->group(group) == nullptr ||
        !shared.members.IsSureMember(group, machine->id()))
      continue;
    copies.push_back(CopyOf(shared, *machine, group));
    compacted = std::max(compacted, copies.back().start);
  }
  const auto can_serve = [&](const Copy& one) {
    const Raft& raft = *machines[shared.EndpointOf(one.node)]->replica()->group(group);
    return one.is_voter && one.state != nullptr && raft.log().last().index >= compacted;
  };
  const auto needs_state = [](const Copy& one) { return one.state == nullptr; };
  if (std::ranges::any_of(copies, needs_state) && std::ranges::none_of(copies, can_serve))
    return absl::StrCat("the state of group ", group.value());
  for (const Copy& copy : copies) {
    for (const auto& [entry, is_readable] : copy.entries) {
      if (is_readable || !IsLost(shared, group, copies, entry)) continue;
      return absl::StrCat(
          "entry ", entry.number,
          entry.origin == OriginId() ? "" : absl::StrCat(" of origin ", entry.origin.value()),
          " of group ", group.value());
    }
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> FindLostData(Shared& shared, const Machines& machines) {
  for (const GroupId group : shared.members.groups()) {
    if (group == kSystemGroup) continue;
    if (std::optional<std::string> lost = FindLostDataOf(shared, machines, group))
      return "no intact copy is left of " + *lost;
  }
  return std::nullopt;
}

}  // namespace quorate::sim
