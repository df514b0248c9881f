#include "engine/peer/sleepers.h"

#include <algorithm>

#include "engine/base/prf.h"

namespace quorate {
namespace {

std::uint64_t KeyOf(GroupId group, const Sleepers::Sleeper& sleeper) {
  return Mix(group.value(), sleeper.term.value());
}

MonoTime SilentFrom(const Sleepers::Common& common) { return std::max(common.heard, common.since); }

}  // namespace

void Sleepers::Put(GroupId group, const Sleeper& sleeper, MonoTime now) {
  const auto known = sleepers_.find(group);
  if (known != sleepers_.end() && known->second == sleeper) return;
  Remove(group);
  sleepers_.emplace(group, sleeper);
  for (const NodeId peer : sleeper.with) {
    Common& common = SideOf(sleeper)[peer];
    common.digest += KeyOf(group, sleeper);
    ++common.groups;
    common.since = std::max(common.since, now);
  }
}

void Sleepers::Remove(GroupId group) {
  const auto known = sleepers_.find(group);
  if (known == sleepers_.end()) return;
  ByPeer& side = SideOf(known->second);
  for (const NodeId peer : known->second.with) {
    const auto common = side.find(peer);
    common->second.digest -= KeyOf(group, known->second);
    if (--common->second.groups == 0) side.erase(common);
  }
  sleepers_.erase(known);
}

Sleepers::Common Sleepers::Of(const ByPeer& peers, NodeId peer) {
  const auto found = peers.find(peer);
  return found == peers.end() ? Common() : found->second;
}

void Sleepers::Hear(ByPeer& peers, NodeId peer, MonoTime now) {
  const auto found = peers.find(peer);
  if (found != peers.end()) found->second.heard = now;
}

std::vector<GroupId> Sleepers::With(NodeId peer) const {
  std::vector<GroupId> groups;
  for (const auto& [group, sleeper] : sleepers_) {
    if (Contains(sleeper.with, peer)) groups.push_back(group);
  }
  return groups;
}

std::vector<GroupId> Sleepers::With(NodeId peer, NodeId leader) const {
  std::vector<GroupId> groups = With(peer);
  std::erase_if(groups, [&](GroupId group) { return sleepers_.at(group).leader != leader; });
  return groups;
}

std::vector<GroupId> Sleepers::SilentSince(MonoTime time) const {
  std::vector<GroupId> groups;
  for (const auto& [group, sleeper] : sleepers_) {
    const ByPeer& side = sleeper.leader == self_ ? followers_ : leaders_;
    const bool silent = std::any_of(sleeper.with.begin(), sleeper.with.end(), [&](NodeId peer) {
      return SilentFrom(Of(side, peer)) <= time;
    });
    if (silent) groups.push_back(group);
  }
  return groups;
}

MonoTime Sleepers::LongestSilence() const {
  MonoTime first = kNever;
  for (const ByPeer* side : {&followers_, &leaders_}) {
    for (const auto& one : *side) first = std::min(first, SilentFrom(one.second));
  }
  return first;
}

}  // namespace quorate
