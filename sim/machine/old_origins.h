// sim/machine/old_origins.h — an old copy of a disk that makes Raft forget nothing.
//
// Model: the origin logs and the state of an eventual namespace are taken from an image, and all other rows stay. That is
//   what a restored node has once its leaders have sent it the missing Raft entries.
#pragma once
#include <vector>
#include "sim/check/eras.h"
#include "sim/shared/shared.h"
#include "storage/mem_kv.h"

namespace quorate::sim {

struct DiskImage {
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
                                        const DiskImage& old, DiskImage& disk);
// The same for fallback logs, under the current states. Tells the checker, and returns whether any log has lost entries.
bool RestoreFallbackLogs(Shared& shared, const Identity& identity, const DiskImage& old,
                         DiskImage& disk);

}  // namespace quorate::sim
