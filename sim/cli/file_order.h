// sim/cli/file_order.h — which file of a suite each run belongs to.
//
// Model: the k-th run of a file is due at k / weight, and runs are numbered in that order. So every file runs once before any
//   runs twice, files of equal weight take turns, and a longer suite begins with the runs of a shorter one.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

namespace quorate::sim {

class FileOrder {
 public:
  // Requires: there is a file, and each has a positive `weight`.
  template <class File>
  explicit FileOrder(const std::vector<File>& files) {
    for (std::uint64_t file = 0; file < files.size(); ++file) {
      for (std::uint64_t k = 0; k < files[file].weight; ++k) cycle_.push_back({file, k});
    }
    std::ranges::stable_sort(cycle_, [&files](const Run& a, const Run& b) {
      return a.k * files[b.file].weight < b.k * files[a.file].weight;
    });
  }

  std::uint64_t FileOf(std::uint64_t number) const { return cycle_[number % cycle_.size()].file; }

 private:
  struct Run {
    std::uint64_t file;
    std::uint64_t k;
  };
  std::vector<Run> cycle_;
};

}  // namespace quorate::sim
