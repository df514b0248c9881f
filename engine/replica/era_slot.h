// engine/replica/era_slot.h — one eventual era of one namespace, with the members that this node assumes for it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/eventual/era.h"
#include "engine/version.h"

namespace quorate {

using EraKey = std::pair<GroupId, std::uint32_t>;

struct EraSlot {
  GroupId group;
  Era era;
  NodeSet members = {};  // of the applied configuration and of later ones
  // As of the last update of `members`: the latest configuration, that of an incoming snapshot, whether the first is applied,
  // and whether the node may have forgotten one.
  std::tuple<Index, Index, bool, bool> seen = {};
  NodeSet voters = {};
  std::uint64_t members_epoch = 0;
  std::vector<OriginId> writers = {};  // the voters' origins; 0: one is not known yet
  std::optional<Collect> planned =
      {};  // a garbage collection that waits for the state store's scan

  EraKey key() const { return {group, era.era()}; }
};

// Whether the era follows the rules of cluster version 7. A node whose catalogue lags may already hold entries of that version.
inline bool HasLogPerBoot(ClusterVersion version, const Era& era) {
  const VersionVector& have = era.logs().have();
  const auto has_boot = [](const OriginAt& at) { return at.origin.boot != BootId(); };
  return version >= kClusterVersion7 || have.seal() != Index() ||
         std::ranges::any_of(have.origins(), has_boot);
}

}  // namespace quorate
