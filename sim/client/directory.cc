#include "sim/client/directory.h"

#include <algorithm>

namespace quorate::sim {

Directory::Directory(Shared& shared)
    : shared_(shared), namespaces_(shared.config.namespaces.size()) {
  const RunConfig& config = shared.config;
  for (std::uint32_t node = 1; node <= shared.nodes; ++node) nodes_.emplace_back(node);
  for (std::size_t i = 0; i < namespaces_.size(); ++i) {
    namespaces_[i].standing = {config.namespaces[i].mode, 0, 0};
    if (config.cluster.late_namespaces == 0 || i == 0 || i % 2 == 1) continue;
    const TimeConfig& time = config.time;
    const std::int64_t latest_ns = (time.horizon_ns + config.chaos_cut_ns) * 3 / 4;
    namespaces_[i].create_at = std::min(
        time.horizon_ns - 1, Choice(shared.seed, "admin.create", i)
                                 .Between(time.warm_up_ns, std::max(time.warm_up_ns, latest_ns)));
  }
  OnCreated(0, kDefaultNamespace);
}

std::optional<std::size_t> Directory::Find(const std::string& name) const {
  for (std::size_t i = 0; i < namespaces_.size(); ++i) {
    if (shared_.config.namespaces[i].name == name) return i;
  }
  return std::nullopt;
}

std::optional<std::size_t> Directory::FirstUnknown() const {
  for (std::size_t i = 0; i < namespaces_.size(); ++i) {
    if (!namespaces_[i].group) return i;
  }
  return std::nullopt;
}

bool Directory::IsJudged(std::size_t name_space) const {
  return std::ranges::any_of(shared_.config.checks.linearizable, [&](const std::string& name) {
    return name == "*" || name == shared_.config.namespaces[name_space].name;
  });
}

std::optional<std::vector<GroupId>> Directory::Judged() const {
  std::vector<GroupId> judged;
  bool all = true;
  for (std::size_t i = 0; i < namespaces_.size(); ++i) {
    all = all && IsJudged(i);
    if (const std::optional<GroupId> group = GroupOf(i); group && IsJudged(i))
      judged.push_back(*group);
  }
  if (all) return std::nullopt;
  return judged;
}

void Directory::OnCreated(std::size_t name_space, GroupId group) {
  Namespace& known = namespaces_[name_space];
  if (known.last_group != group)
    known.standing = {shared_.config.namespaces[name_space].mode, 0, 0};
  known.last_group = known.group = group;
  if (!IsJudged(name_space)) shared_.serial.Exempt(group);
}

void Directory::OnDropped(std::size_t name_space, GroupId group) {
  Namespace& known = namespaces_[name_space];
  if (known.group != group || group == kDefaultNamespace) return;
  known.group.reset();
  known.create_at = shared_.now();
  has_dropped_ = true;
}

void Directory::OnStanding(std::size_t name_space, GroupId group, const Standing& standing) {
  Standing& known = namespaces_[name_space].standing;
  if (IsCurrent(name_space, group) && standing.epoch > known.epoch) known = standing;
}

NodeId Directory::MemberFor(GroupId group, NodeId node) const {
  auto found = members_.find(group);
  if (found == members_.end())
    found = members_.find(kSystemGroup);  // a new group starts with those
  if (found == members_.end() || found->second.empty()) return node;
  const std::vector<NodeId>& members = found->second;
  if (std::ranges::contains(members, node)) return node;
  return members[node.value() % members.size()];
}

// Mostly a new node replaces a member, and preferably one that has lost its disk.
ChangeMembers Directory::DrawMembers(std::uint64_t bits) const {
  const CatalogueModel& model = shared_.catalogue.model();
  const auto draw = [&bits](std::uint64_t below) {
    bits = Mix(bits);
    return Below(bits, below);
  };
  const auto is_lost = [this](NodeId node) {
    return shared_.budget.Is(shared_.EndpointOf(node), Hurt::kWiped);
  };
  std::vector<NodeId> there;
  std::vector<NodeId> gone;
  std::vector<NodeId> fresh;
  for (std::uint32_t number = 1; number <= shared_.nodes; ++number) {
    const NodeId node(number);
    (model.IsWanted(node) ? there : model.WasWanted(node) ? gone : fresh).push_back(node);
  }
  const auto any_of = [&](const std::vector<NodeId>& nodes) {
    return nodes[static_cast<std::size_t>(draw(nodes.size()))];
  };
  ChangeMembers change;
  const std::uint64_t form = draw(8);
  if (form == 0 && !gone.empty()) {  // it is declared lost, or is added again, which must fail
    change = {.add = {}, .place = {}, .remove = any_of(gone), .lost = true};
    if (!is_lost(change.remove)) change = {change.remove, "", NodeId(), false};
    return change;
  }
  const auto lost = std::find_if(there.begin(), there.end(), is_lost);
  change.remove = lost != there.end() && form > 1 ? *lost : any_of(there);
  change.lost = is_lost(change.remove) || form == 4;  // perhaps wrongly
  if (!fresh.empty()) change.add = any_of(fresh);
  const std::size_t members =
      shared_.nodes - static_cast<std::size_t>(shared_.config.cluster.spares);
  const bool few = there.size() <= members;
  if (form == 2 && change.add != NodeId()) {
    change.remove = NodeId();
    change.lost = false;
  } else if (form == 3 && there.size() > 2) {  // whether or not the others are up
    change.add = NodeId();
  } else if (fresh.empty() && few) {  // no member can be spared, so this changes nothing
    change = {.add = change.remove, .place = {}, .remove = {}, .lost = false};
  }
  return change;
}

}  // namespace quorate::sim
