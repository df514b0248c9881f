// sim/machine/old_origins.h — what an old copy of a disk does to the origin logs.
//
// Model: a restore can be limited to the origin logs and the state of each namespace; all other rows then stay. That is what a
//   restored node has once its leaders have sent it the missing Raft entries, so it needs no peer to notice the old disk.
#pragma once
#include "sim/shared/shared.h"
#include "storage/mem_kv.h"

namespace quorate::sim {

struct StoreImages {
  KvImage log;
  KvImage map;
};

// Takes each namespace in `disk` back to `old` if its Raft log continues the old state, and tells the checkers. Returns whether
// any was. Requires: `old` is intact.
bool RestoreOrigins(Shared& shared, const Identity& identity, const StoreImages& old,
                    StoreImages& disk);
// Tells the checkers that a whole disk goes back from `now` to `old`.
void ForgetOrigins(Shared& shared, const Identity& identity, const StoreImages& old,
                   const StoreImages& now);

}  // namespace quorate::sim
