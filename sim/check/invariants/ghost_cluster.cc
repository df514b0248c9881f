#include "sim/check/invariants/ghost_cluster.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

GhostReplica& GhostReplica::Peer(NodeId id) const { return node.cluster.Node(id).ReplicaIn(slot); }

std::optional<std::uint64_t> GhostReplica::PrefixOf(const GroupImage& image, Index index) const {
  if (index >= image.start().entry.index) return image.PrefixAt(index);
  const GhostEntry* committed = ghost.Committed(index);
  if (committed == nullptr) return std::nullopt;
  return committed->prefix;
}

ConfigurationAtIndex GhostReplica::ConfigurationAt(Index index) const {
  const GroupImage& image = written();
  const std::vector<Index>& placed = image.configurations();
  for (auto at = placed.rbegin(); at != placed.rend(); ++at) {
    if (*at > index) continue;
    const auto found = ghost.configurations.find(EntryId{*at, *image.TermAt(*at)});
    return {*at, found == ghost.configurations.end() ? nullptr : &found->second};
  }
  return {image.start().configuration_index, &image.start().configuration};
}

bool GhostReplica::HasWrittenCommitted(Index index) const {
  const GhostEntry* committed = ghost.Committed(index);
  return committed != nullptr && written().PrefixAt(index) == committed->prefix;
}

bool GhostReplica::HasNewCommittedEntry() const {
  const GroupImage& image = written();
  Index last = std::min(image.last(), ghost.committed());
  while (last > image.start().entry.index && !HasWrittenCommitted(last)) last = Before(last);
  const std::optional<Term> term = image.TermAt(last);
  if (!term || last == Index()) return false;
  const std::map<Term, Index>& newest = forgotten.back().newest;
  return !newest.contains(*term) || last > newest.at(*term);
}

bool GhostReplica::HoldsOrForgot(Index index, std::optional<std::uint64_t> prefix) const {
  return PrefixOf(durable(), index) == prefix ||
         std::ranges::any_of(forgotten, [&](const ForgottenLog& log) {
           return PrefixOf(log.image, index) == prefix;
         });
}

bool GhostReplica::CountsAsHolder(Index index, std::optional<std::uint64_t> prefix) const {
  return (PrefixOf(durable(), index) == prefix && !IsRecovering()) ||
         std::ranges::any_of(forgotten, [&](const ForgottenLog& log) {
           return !log.was_recovering && PrefixOf(log.image, index) == prefix;
         });
}

void GhostReplica::Drop(PersistSeq seq) {
  if (!dropped) was_recovering_at_drop = IsRecovering();
  ghost.dropped = dropped = true;
  has_view = false;
  node.disk.DropGroup(seq, slot);
}

void GhostReplica::Remember(const GroupView& view) {
  if (view.term != last_view.term) ghost.terms.insert(view.term);
  last_view = view;
  last_view.configuration = nullptr;  // the engine owns it
  has_view = true;
}

GhostReplica& GhostNode::ReplicaOf(GroupId group) {
  std::uint32_t slot = 0;
  for (const GroupId known : cluster.groups_) {
    if (known == group) return ReplicaIn(slot);
    ++slot;
  }
  cluster.AddGroup(group);
  return ReplicaIn(slot);
}

GhostReplica& GhostNode::ReplicaIn(std::uint32_t slot) {
  while (slot >= replicas.size()) cluster.AddReplica(*this);
  return *replicas[slot];
}

void GhostNode::Boot(const Identity& recovered, BootNumber number) {
  identity = recovered;
  boot = number;
  ever_booted = true;
  wiped = false;
  for (const auto& replica : replicas) {
    replica->has_view = false;
    replica->dropped = false;  // a replayed catalogue creates the namespace and drops it again
  }
}

void GhostNode::Crash() {
  disk.Restart();
  for (const auto& replica : replicas) replica->has_view = false;
}

void GhostNode::Restore() {
  REQUIRE(copy.has_value());
  for (std::uint32_t slot = 0; slot < cluster.groups().size(); ++slot) {
    GhostReplica& replica = ReplicaIn(slot);
    replica.forgotten.push_back(
        {replica.durable(), replica.IsRecovering(), replica.ghost.newest()});
  }
  disk.Restore(*copy);
}

std::optional<std::uint32_t> GhostCluster::FindSlot(GroupId group) const {
  const auto found = std::ranges::find(groups_, group);
  if (found == groups_.end()) return std::nullopt;
  return static_cast<std::uint32_t>(found - groups_.begin());
}

void GhostCluster::ForgetCompacted(std::uint32_t slot) {
  Index least(~std::uint64_t{0});
  for (const auto& node : nodes_) {
    if (!node->has_known_disk()) continue;
    const GroupImage& durable = node->disk.durable(slot);
    const GroupImage& written = node->disk.written(slot);
    if (!durable.exists || !written.exists) return;  // it may still receive the first entries
    least = std::min({least, durable.start().entry.index, written.start().entry.index});
    if (!node->copy) continue;
    if (slot >= node->copy->size()) return;
    least = std::min(least, (*node->copy)[slot].start().entry.index);
  }
  ghosts_[slot].ForgetBelow(least);
}

Index GhostCluster::Committed(GroupId group) const {
  const auto slot = FindSlot(group);
  return slot ? ghost(*slot).committed() : Index();
}

bool GhostCluster::MayHoldDurably(NodeId id, GroupId group, Index index) {
  const GhostReplica& replica = Node(id).ReplicaOf(group);
  if (replica.node.wiped || replica.ghost.dropped) return true;
  const GhostEntry* entry = replica.ghost.Committed(index);
  const auto holds = [&](const GroupImage& image) {
    return index <= image.start().entry.index ||
           (index <= image.last() && (entry == nullptr || image.PrefixAt(index) == entry->prefix));
  };
  return holds(replica.durable()) ||
         std::ranges::any_of(replica.forgotten, holds, &ForgottenLog::image);
}

bool GhostCluster::IsRecovering(NodeId id, GroupId group) {
  return FindSlot(group) && Node(id).ReplicaOf(group).IsRecovering();
}

std::optional<Generation> GhostCluster::WrittenGeneration(NodeId id, GroupId group) {
  if (!FindSlot(group)) return std::nullopt;
  const GroupImage& image = Node(id).ReplicaOf(group).written();
  return image.exists ? std::optional(image.start().generation) : std::nullopt;
}

std::optional<Term> GhostCluster::WrittenTerm(NodeId id, GroupId group, Index index) {
  if (!FindSlot(group)) return std::nullopt;
  return Node(id).ReplicaOf(group).written().TermAt(index);
}

Term GhostCluster::WithoutSkips(GroupId group, Term term) const {
  const auto slot = FindSlot(group);
  if (!slot) return term;
  const std::set<Term>& terms = ghost(*slot).terms;
  return Term(static_cast<std::uint64_t>(
      std::distance(terms.upper_bound(Term()), terms.upper_bound(term))));
}

void GhostCluster::AddNode() {
  const NodeId id(static_cast<std::uint32_t>(nodes_.size()));
  const Reporter reporter(verdicts_, absl::StrCat("n", id.value(), " "));
  nodes_.push_back(std::make_unique<GhostNode>(GhostNode{reporter, *this, id, options_}));
}

void GhostCluster::AddGroup(GroupId group) {
  groups_.push_back(group);
  ghosts_.emplace_back();
}

void GhostCluster::AddReplica(GhostNode& node) {
  const auto slot = static_cast<std::uint32_t>(node.replicas.size());
  const GroupId group = groups_[slot];
  const std::string name = group == kSystemGroup ? "sys" : absl::StrCat("g", group.value());
  const Reporter reporter(verdicts_, absl::StrCat("n", node.id.value(), " ", name, ": "));
  node.replicas.push_back(std::make_unique<GhostReplica>(
      GhostReplica{reporter, node, ghosts_[slot], group, slot, replica_count_++}));
}

}  // namespace quorate::sim
