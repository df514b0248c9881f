// sim/cli/corpus.h — the runs that an exploration keeps for the next one.
//
// Model: a directory with a file corpus-I.json for each shard I. An entry names a scenario, a seed and a variation; its
//   coverage is learned by running it again, so a corpus outlives changes to the code and to the scenario. A shard reads
//   the files whose number is its own modulo the number of shards, and writes one. So shards may share the directory.
// Stored: corpus format 1, described in docs/simulate/explore.md. Errors: InvalidArgument, naming the file.
#pragma once
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/cli/summary.h"
#include "sim/explore/explorer.h"

namespace quorate::sim {

class Corpus {
 public:
  static constexpr std::size_t kMaxRuns = 256;  // of each shard

  // Without a directory, nothing is loaded or saved. `scenarios` must outlive the corpus.
  Corpus(std::string directory, const std::vector<Scenario>& scenarios, Shard shard)
      : directory_(std::move(directory)), scenarios_(scenarios), shard_(shard) {}

  // The first entries that belong to one of the scenarios. All others stay for `Save`.
  absl::StatusOr<std::vector<RunPlan>> Load(std::size_t max_runs);
  // Replaces this shard's file with `runs`, followed by its entries that were not loaded.
  absl::Status Save(const std::vector<RunPlan>& runs) const;

 private:
  struct Entry {
    std::string scenario;  // its name
    std::uint64_t seed = 0;
    Variation variation;
  };

  static absl::StatusOr<std::vector<Entry>> ReadFile(const std::string& path);
  std::string PathOf(std::uint64_t shard) const;

  const std::string directory_;
  const std::vector<Scenario>& scenarios_;
  const Shard shard_;
  std::vector<Entry> unused_;
};

}  // namespace quorate::sim
