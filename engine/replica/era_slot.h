// engine/replica/era_slot.h — one eventual era of one namespace, with the members that this node assumes for it.
#pragma once
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "engine/eventual/era.h"

namespace quorate {

using EraKey = std::pair<GroupId, std::uint32_t>;

struct EraSlot {
  GroupId group;
  Era era;
  NodeSet members = {};  // of the applied configuration and of later ones
  // Identifies the latest configuration and that of an incoming snapshot, as of the last update of `members`.
  std::pair<Index, Index> seen = {};
  NodeSet voters = {};
  std::uint64_t members_epoch = 0;
  std::vector<OriginId> writers = {};  // the voters' origins; 0: one is not known yet
  std::optional<Collect> planned =
      {};  // a garbage collection that waits for the state store's scan

  EraKey key() const { return {group, era.era()}; }
};

}  // namespace quorate
