// sim/phases/copies.h — whether damage has left an intact copy of everything.
//
// Model: it looks at the rows on the disks of the nodes that run, and knows nothing of how they would repair them. An
//   unreadable entry has a copy if a member can read the same entry, or an intact state of a voter holds its effect.
//   A Raft entry that a majority lacks needs none, because it is not committed. An entry of an origin that a member
//   lacks needs a copy in some log, unless a member has compacted it.
#pragma once
#include <optional>
#include <string>

#include "sim/faults/faults.h"

namespace quorate::sim {

// Describes something of which no intact copy is left; nullopt: there is nothing.
std::optional<std::string> FindLostData(Shared& shared, const Machines& machines);

}  // namespace quorate::sim
