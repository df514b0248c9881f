// sim/client/directory.h — what the clients of a run know of its namespaces and nodes.
//
// Model: every client learns from every other's answers. Namespaces are numbered as in the scenario. One that was dropped
//   is unknown until it has been created again, as another group.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/catalogue.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Directory {
 public:
  explicit Directory(Shared& shared);

  // ---- namespaces
  // nullopt: not created yet, or dropped.
  std::optional<GroupId> GroupOf(std::size_t name_space) const {
    return namespaces_[name_space].group;
  }
  std::optional<std::size_t> Find(const std::string& name) const;
  // The first that is unknown; nullopt: all are known.
  std::optional<std::size_t> FirstUnknown() const;
  // It is not created before then.
  std::int64_t CreationTimeOf(std::size_t name_space) const {
    return namespaces_[name_space].create_at;
  }
  const Standing& StandingOf(std::size_t name_space) const {
    return namespaces_[name_space].standing;
  }
  // Whether the namespace has not been created again since it was that group.
  bool IsCurrent(std::size_t name_space, GroupId group) const {
    return namespaces_[name_space].last_group == group;
  }
  // Whose histories must be linearizable, as the scenario says; nullopt: all.
  std::optional<std::vector<GroupId>> Judged() const;

  void OnCreated(std::size_t name_space, GroupId group);
  void OnDropped(std::size_t name_space, GroupId group);
  void OnStanding(std::size_t name_space, GroupId group, const Standing& standing);
  // Whether a namespace has become unknown since the last call.
  bool TakeDropped() { return std::exchange(has_dropped_, false); }

  // ---- nodes
  const std::vector<NodeId>& nodes() const { return nodes_; }
  void UseOnly(std::vector<NodeId> nodes) { nodes_ = std::move(nodes); }
  void SetMembers(GroupId group, std::vector<NodeId> nodes) { members_[group] = std::move(nodes); }
  // The node, or if it need not know the group, another one.
  NodeId MemberFor(GroupId group, NodeId node) const;
  ChangeMembers DrawMembers(std::uint64_t bits) const;

 private:
  struct Namespace {
    std::optional<GroupId> group;
    std::optional<GroupId> last_group;
    std::int64_t create_at = 0;
    Standing standing;
  };

  bool IsJudged(std::size_t name_space) const;

  Shared& shared_;
  std::vector<Namespace> namespaces_;
  bool has_dropped_ = false;
  std::vector<NodeId> nodes_;
  std::map<GroupId, std::vector<NodeId>> members_;
};

}  // namespace quorate::sim
