// engine/kv/tombstone_runs.h — key ranges of one namespace that are known to hold nothing but tombstones.
//
// Model: a queue's consumer starts each range before the keys that it has deleted. In an eventual namespace those stay as
//   tombstones for seconds, or for as long as a member is away. A range that starts within a *run* continues at its end.
// Invariants: runs are disjoint, and none contains a row with a value, even an expired one. They are local to the replica, so
//   only queries use them.
// Limits: `max_tombstone_runs`, of which the least recently used is dropped; bounds of at most `max_run_key_bytes`.
#pragma once
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/map_port.h"
#include "engine/options.h"

namespace quorate {

class TombstoneRuns {
 public:
  explicit TombstoneRuns(const KvLimits& limits)
      : max_runs_(limits.max_tombstone_runs), max_key_bytes_(limits.max_run_key_bytes) {}

  // The end of the run that contains `key` or ends at it; nullptr: there is none. Valid until the next change.
  const std::string* EndOfRunAt(std::string_view key) const;
  // No key with from <= key < to has a value.
  void Add(std::string_view from, std::string_view to);
  // Must see every write of the namespace's state.
  void OnWrite(std::span<const MapChange> changes);

 private:
  struct Run {
    std::string from;
    std::string to;  // excluded
  };
  std::size_t max_runs_;
  std::size_t max_key_bytes_;
  std::vector<Run> runs_;  // the most recently used last
};

}  // namespace quorate
