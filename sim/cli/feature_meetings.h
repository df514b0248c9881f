// sim/cli/feature_meetings.h — which features have happened together in one run.
//
// Model: a feature is a kind of fault that was injected, a kind of operation that completed, or a
//   protocol event such as a snapshot. What a run only configures does not count. Two features
//   meet if one run has both.
// Invariants: adding is commutative and idempotent, so the union of all shards equals the whole.
// Errors: none.
#pragma once
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "sim/world/run.h"

namespace quorate::sim {

// Sorted, each name once. The names appear in reports: do not rename them.
std::vector<std::string> FeaturesOfRun(const RunResult& result);

class FeatureMeetings {
 public:
  void AddRun(const std::vector<std::string>& features);
  void Add(const FeatureMeetings& other);

  // The features that some run had, sorted.
  std::vector<std::string> Features() const;
  // The number of pairs of these.
  std::size_t pairs() const { return ids_.empty() ? 0 : ids_.size() * (ids_.size() - 1) / 2; }
  // Requires: both are among Features(). A feature has met itself.
  bool Met(const std::string& a, const std::string& b) const;
  // The pairs that no run had, sorted.
  std::vector<std::pair<std::string, std::string>> NeverMet() const;

 private:
  std::size_t IdOf(const std::string& feature);

  std::map<std::string, std::size_t> ids_;
  std::vector<std::vector<bool>> met_;  // by the higher ID, then the lower one
};

}  // namespace quorate::sim
