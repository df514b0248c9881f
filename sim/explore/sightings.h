// sim/explore/sightings.h — the coverage of one run that guides an exploration, and when it was reached.
//
// Model: a feature is a mark reached for the 1st, 8th or 64th time, a mark reached soon after another one, or the abstract
//   state of a node. A sighting is the first time that a run has a feature.
// Invariants: observes only. Keys depend on names, not addresses, so every build gives the same sightings.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/container/btree_map.h"

namespace quorate::sim {

enum class FeatureClass : std::uint8_t { kMark, kMarkPair, kNodeState };
inline constexpr std::size_t kFeatureClasses = 3;

struct Sighting {
  FeatureClass feature_class = FeatureClass::kMark;
  std::uint64_t key = 0;
  std::int64_t at_ns = 0;
};

class SightingRecorder {
 public:
  // Two marks are a pair if the second follows within `pair_window_ns`.
  explicit SightingRecorder(std::int64_t pair_window_ns) : pair_window_ns_(pair_window_ns) {}

  // The run appends to these during an event. Names are string literals.
  std::vector<const char*>& new_marks() { return new_marks_; }
  std::vector<std::uint32_t>& new_node_states() { return new_node_states_; }
  // Nothing counts after the chaos phase, where a branch could add no fault.
  void EndEvent(std::int64_t now_ns, bool is_in_chaos);

  // In the order of time.
  const std::vector<Sighting>& sightings() const { return sightings_; }

 private:
  struct SeenMark {
    std::uint64_t key = 0;
    std::uint64_t count = 0;
    std::int64_t last_ns = 0;
    std::vector<bool> has_followed = {};  // by position in `marks_`
  };

  void AddSightings(std::int64_t now_ns);
  SeenMark& MarkNamed(const char* name);
  void AddPairs(SeenMark& second, std::int64_t now_ns);

  const std::int64_t pair_window_ns_;
  std::vector<const char*> new_marks_;
  std::vector<std::uint32_t> new_node_states_;
  std::vector<SeenMark> marks_;
  absl::btree_map<const char*, std::size_t> positions_;  // a name may have several addresses
  std::vector<Sighting> sightings_;
};

}  // namespace quorate::sim
