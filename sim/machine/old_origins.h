// sim/machine/old_origins.h — what an old copy of a disk does to the origin logs.
//
// Model: for a fork alone, the origin logs and the state of an eventual namespace are taken from an image, and all other rows stay. That is
//   what a restored node has once its leaders have sent it the missing Raft entries.
#pragma once
#include <vector>
#include "sim/check/eras.h"
#include "sim/shared/shared.h"
#include "storage/mem_kv.h"

namespace quorate::sim {

struct StoreImages {
  KvImage log;
  KvImage map;
};

struct RestoredEra {
  EraId era;
  VersionVector held = {};
  VersionVector dropped = {};
};

// Takes each namespace in `disk` back to `old` for which ADR 20 promises a repair.
std::vector<RestoredEra> RestoreOrigins(Shared& shared, const Identity& identity,
                                        const StoreImages& old, StoreImages& disk);
// The same for fallback logs, under the current states. Tells the checker, and returns whether any log has lost entries.
bool RestoreFallbackLogs(Shared& shared, const Identity& identity, const StoreImages& old,
                         StoreImages& disk);
void ReportFork(Shared& shared, NodeId node, const RestoredEra& restored);
// For a whole disk that goes back from `now` to `old`. Tells the checkers, and excuses each namespace for which ADR 20 promises no repair.
void ForgetOrigins(Shared& shared, const Identity& identity, const StoreImages& old,
                   const StoreImages& now);

}  // namespace quorate::sim
