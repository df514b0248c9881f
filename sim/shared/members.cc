#include "sim/shared/members.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace quorate::sim {
namespace {

void AddVoterSet(const NodeSet& voters, std::vector<NodeSet>& sets) {
  if (!voters.empty() && !std::ranges::contains(sets, voters)) sets.push_back(voters);
}

void AddVoterSets(const Configuration& configuration, std::vector<NodeSet>& sets) {
  AddVoterSet(configuration.incoming, sets);
  AddVoterSet(configuration.outgoing, sets);
}

NodeSet IdsOfMembers(const CatalogueModel::Members& members) {
  NodeSet ids;
  for (const NodeId node : std::views::keys(members)) Insert(ids, node);
  return ids;
}

}  // namespace

void AddVoterSetsBetween(const NodeSet& from, const NodeSet& to, std::vector<NodeSet>& sets) {
  NodeSet voters = from;
  for (const NodeId node : to) {
    Insert(voters, node);
    AddVoterSet(voters, sets);
  }
  std::vector<NodeSet> remaining = {voters};
  for (const NodeId node : from) {
    if (Contains(to, node)) continue;
    for (std::size_t i = 0, count = remaining.size(); i < count; ++i) {
      NodeSet fewer = remaining[i];
      Remove(fewer, node);
      AddVoterSet(fewer, sets);
      remaining.push_back(std::move(fewer));
    }
  }
}

Members::Members(std::size_t nodes, const NodeSet& first, const CatalogueCheck& catalogue)
    : catalogue_(catalogue), first_(first) {
  for (std::size_t node = 1; node <= nodes; ++node)
    everybody_.push_back(NodeId(static_cast<std::uint32_t>(node)));
}

std::optional<Members::Settled> Members::OnStep(const Raft& raft) {
  const LogStart& start = raft.log().start();
  static const Configuration kNone{};
  if (start.configuration == kNone) return std::nullopt;  // it has not been told yet
  const auto [found, fresh] = books_.try_emplace(raft.group());
  Book& book = found->second;
  if (fresh) {
    book.at = start.configuration_index;
    book.settled = start.configuration;
    book.past.emplace(book.at, book.settled);
    book.settled_at.insert(book.at);
  }
  book.committed = std::max(book.committed, raft.commit());
  if (raft.configuration_index() == book.at && book.later.empty()) return std::nullopt;
  Index at = start.configuration_index;
  const Configuration* settled = &start.configuration;
  for (const PlacedConfiguration& placed : raft.configurations()) {
    if (placed.index <= raft.commit()) {
      at = placed.index;
      settled = &placed.configuration;
    } else if (placed.index > book.committed) {
      book.later.try_emplace(EntryId{placed.index, *raft.log().TermAt(placed.index)},
                             placed.configuration);
    }
  }
  // Something is committed at their index: this, or what overwrote them.
  while (!book.later.empty() && book.later.begin()->first.index <= book.committed) {
    book.past.emplace(book.later.begin()->first.index, book.later.begin()->second);
    book.later.erase(book.later.begin());
  }
  if (at <= book.at) return std::nullopt;
  Settled news{std::move(book.settled), *settled};
  book.at = at;
  book.settled = *settled;
  book.past.emplace(at, *settled);
  book.settled_at.insert(at);
  for (const NodeId node : everybody_) {
    const bool was = news.before.IsMember(node);
    const bool is = news.now.IsMember(node);
    if (was && !is) Insert(book.gone, node);
    news.returned = news.returned || (!was && is && Contains(book.gone, node));
  }
  return news;
}

std::vector<GroupId> Members::groups() const {
  std::vector<GroupId> groups;
  for (const auto& [group, book] : books_) {
    if (group != kSystemGroup && !catalogue_.IsGone(group)) groups.push_back(group);
  }
  groups.push_back(kSystemGroup);
  return groups;
}

std::vector<NodeSet> Members::VoterSets(GroupId group) const {
  std::vector<NodeSet> sets = LoggedVoterSets(group);
  const auto found = books_.find(group);
  if (found == books_.end()) return sets;
  for (const NodeSet& to : MaybeWanted())
    AddVoterSetsBetween(found->second.settled.incoming, to, sets);
  return sets;
}

std::vector<NodeSet> Members::LoggedVoterSets(GroupId group) const {
  const auto found = books_.find(group);
  if (found == books_.end()) return {first_};
  std::vector<NodeSet> sets;
  AddVoterSets(found->second.settled, sets);
  for (const auto& [entry, configuration] : found->second.later) AddVoterSets(configuration, sets);
  return sets;
}

std::vector<NodeSet> Members::VoterSetsSince(GroupId group, Index index) const {
  std::vector<NodeSet> sets = LoggedVoterSets(group);
  const auto found = books_.find(group);
  if (found == books_.end()) return sets;
  const Book& book = found->second;
  const auto next = book.settled_at.upper_bound(index);
  const Index since = next == book.settled_at.begin() ? Index() : *std::prev(next);
  for (auto one = book.past.lower_bound(since); one != book.past.end(); ++one)
    AddVoterSets(one->second, sets);
  return sets;
}

NodeSet Members::wanted() const {
  return IdsOfMembers(catalogue_.model().MembersAt(catalogue_.model().applied()));
}

std::vector<NodeSet> Members::MaybeWanted() const {
  return catalogue_.MaybeWanted() | std::views::transform(IdsOfMembers) |
         std::ranges::to<std::vector>();
}

bool Members::IsSureMember(GroupId group, NodeId node) const {
  const auto found = books_.find(group);
  if (found == books_.end()) return Contains(first_, node);
  const Book& book = found->second;
  return book.settled.IsMember(node) &&
         std::all_of(book.later.begin(), book.later.end(),
                     [node](const auto& one) { return one.second.IsMember(node); });
}

bool Members::MayBeMember(GroupId group, NodeId node) const {
  const auto found = books_.find(group);
  if (found == books_.end()) return Contains(first_, node);
  const Book& book = found->second;
  return book.settled.IsMember(node) ||
         std::any_of(book.later.begin(), book.later.end(),
                     [node](const auto& one) { return one.second.IsMember(node); });
}

}  // namespace quorate::sim
