#include "sim/explore/sightings.h"

#include <algorithm>

#include "engine/base/prf.h"

namespace quorate::sim {

void SightingRecorder::EndEvent(std::int64_t now_ns, bool is_in_chaos) {
  if (is_in_chaos) AddSightings(now_ns);
  new_marks_.clear();
  new_node_states_.clear();
}

void SightingRecorder::AddSightings(std::int64_t now_ns) {
  // Looking for the pairs of a frequent mark every time would slow the run down.
  constexpr std::uint64_t kMaxCountForPairs = 32;
  for (const char* name : new_marks_) {
    SeenMark& mark = MarkNamed(name);
    if (mark.count < kMaxCountForPairs) AddPairs(mark, now_ns);
    ++mark.count;
    mark.last_ns = now_ns;
    if (mark.count == 1 || mark.count == 8 || mark.count == 64)
      sightings_.push_back({FeatureClass::kMark, Mix(mark.key, mark.count), now_ns});
  }
  for (const std::uint32_t state : new_node_states_)
    sightings_.push_back({FeatureClass::kNodeState, Mix(state), now_ns});
}

SightingRecorder::SeenMark& SightingRecorder::MarkNamed(const char* name) {
  const auto [position, is_new] = positions_.try_emplace(name);
  if (is_new) {
    const std::uint64_t key = NameKey(name);
    position->second =
        static_cast<std::size_t>(std::ranges::find(marks_, key, &SeenMark::key) - marks_.begin());
    if (position->second == marks_.size()) marks_.push_back({.key = key});
  }
  return marks_[position->second];
}

void SightingRecorder::AddPairs(SeenMark& second, std::int64_t now_ns) {
  second.has_followed.resize(marks_.size());
  for (std::size_t i = 0; i < marks_.size(); ++i) {
    const SeenMark& first = marks_[i];
    if (first.count == 0 || now_ns - first.last_ns > pair_window_ns_ || second.has_followed[i])
      continue;
    second.has_followed[i] = true;
    sightings_.push_back({FeatureClass::kMarkPair, Mix(first.key, second.key), now_ns});
  }
}

}  // namespace quorate::sim
