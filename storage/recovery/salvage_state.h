// storage/recovery/salvage_state.h — makes a consistent state of a copy that may be damaged.
//
// Model: a damaged state keeps its readable keys, and gets the others from other copies (salvage_merge.h). Its indexes, sizes
//   and digests are recomputed. Unless that has restored it exactly, its history is given up. So are its leases and their
//   keys, unless the damage is confined to past changes.
// Errors: the stores'.
#pragma once
#include <span>
#include <string>
#include <vector>

#include "storage/recovery/salvage_source.h"

namespace quorate {

struct SalvagedState {
  OverlaidStore store;  // `lost`: where its rows may be wrong
  MapSpace space;
  KvMeta meta;  // the stored meta row may be out of date
  std::vector<std::string> losses = {};
};

// The result reads from the store of `copy`. `others` are in the order of their positions.
absl::StatusOr<SalvagedState> RepairCopy(const StateCopy& copy, std::span<const StateCopy> others);

}  // namespace quorate
