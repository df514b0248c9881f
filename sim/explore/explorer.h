// sim/explore/explorer.h — chooses the next run of an exploration from the coverage of the earlier ones.
//
// Model: a run is either fresh (a new seed, of a scenario that has reached rare marks for few events) or derived from the
//   example of a rare feature: it branches off near the moment of the sighting, or redraws some settings. A feature counts as
//   rarer the fewer runs have reached it after their last branch, and the fewer have been derived from it.
// Invariants: pure. The same calls in the same order give the same runs.
// Cost: memory grows with the number of distinct features, which the marks and node states bound.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "sim/explore/sightings.h"
#include "sim/scenario/scenario.h"

namespace quorate::sim {

struct RunPlan {
  std::uint64_t file = 0;  // position in the list of scenarios
  std::uint64_t seed = 0;
  Variation variation = {};
  friend auto operator<=>(const RunPlan&, const RunPlan&) = default;
};

class Explorer {
 public:
  // The runs of `corpus` come first. `scenarios` must not be empty, and must outlive the explorer.
  Explorer(const std::vector<Scenario>& scenarios, std::vector<RunPlan> corpus);

  // `fresh_seed` must differ between calls. It also keys the decision.
  RunPlan Next(std::uint64_t fresh_seed);
  // Runs are derived only from those that passed.
  void Learn(const RunPlan& plan, std::uint64_t events, const std::vector<Sighting>& sightings,
             bool has_passed);
  // The runs that reach the rarest features, rarest first.
  std::vector<RunPlan> Corpus(std::size_t max_runs) const;

 private:
  class Dice;
  struct Feature {
    std::uint64_t runs = 0;
    std::uint64_t picks = 0;
    std::shared_ptr<const RunPlan> example;  // null until a run that has it passes
    std::int64_t at_ns = 0;                  // in the example
  };
  struct FeatureTable {
    std::vector<Feature> features;
    absl::btree_map<std::uint64_t, std::size_t> positions;  // by key
  };
  struct FileYield {  // moving sums over its fresh runs
    std::uint64_t reward = 0;
    std::uint64_t events = 0;
  };

  std::uint64_t PickFile(Dice& dice) const;
  Feature* PickFeature(Dice& dice);
  RunPlan Derive(const Feature& feature, Dice& dice) const;

  const std::vector<Scenario>& scenarios_;
  const std::vector<RunPlan> corpus_;
  std::array<FeatureTable, kFeatureClasses> tables_;
  std::vector<FileYield> yields_;
  std::uint64_t planned_ = 0;
  std::uint64_t learned_ = 0;
};

}  // namespace quorate::sim
