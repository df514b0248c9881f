// engine/replica/era_slot.h — one eventual era of one namespace, with the members that this node assumes for it.
#pragma once
#include <cstdint>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/eventual/era.h"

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

}  // namespace quorate
