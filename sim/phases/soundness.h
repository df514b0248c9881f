// sim/phases/soundness.h — which nodes and links were free of faults during some span of a run.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

namespace quorate::sim {

struct Soundness {
  std::vector<bool> nodes;          // by endpoint
  std::vector<std::uint32_t> with;  // the nodes to which the link was sound both ways, as bits

  bool IsLinked(std::size_t a, std::size_t b) const { return a == b || (with[a] >> b & 1) != 0; }
  bool IsWhole() const {
    const std::uint32_t everybody = (std::uint32_t{1} << nodes.size()) - 1;
    for (std::size_t at = 0; at < nodes.size(); ++at) {
      if (!nodes[at] || (with[at] | std::uint32_t{1} << at) != everybody) return false;
    }
    return true;
  }
  // Extends the span by that of `later`.
  void Extend(const Soundness& later) {
    for (std::size_t at = 0; at < nodes.size(); ++at) {
      nodes[at] = nodes[at] && later.nodes[at];
      with[at] &= later.with[at];
    }
  }
};

}  // namespace quorate::sim
