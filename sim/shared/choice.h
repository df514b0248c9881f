// sim/shared/choice.h — the run's random choices, each keyed by place, entity and count.
//
// Model: a `Choice` is one (site, entity) with its own counter: its nth answer is Prf(seed, site, entity, n),
//   whatever else was chosen in the meantime. So taking a client, a node or a fault out of a run leaves
//   every other choice as it was. After a branch (sim/scenario/variation.h), its salt changes every answer.
// Invariants: a site's name is stored in the outcomes of seeds: never rename one, never use one twice for
//   different questions of the same entity.
// Units: probabilities in parts of 2^32; times in nanoseconds. Errors: none.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "sim/scenario/draw.h"

namespace quorate::sim {

// Set by the last branch that a run has passed.
struct BranchState {
  std::uint64_t salt = 0;  // 0 before the first
  bool is_thinned = false;

  // Whether the scheduled fault or scripted deviation with this key is left out.
  bool Omits(std::uint64_t key) const { return is_thinned && (Mix(salt, key) & 1U) != 0; }
};
inline constexpr BranchState kUnbranched;

// The choices of a plain number ignore branches. Those that a resolved scenario makes again must do so.
struct ChoiceSeed {
  ChoiceSeed(std::uint64_t seed, const BranchState& state = kUnbranched)
      : value(seed), branch(&state) {}

  std::uint64_t value;
  const BranchState* branch;
};

class Choice {
 public:
  Choice() = default;
  Choice(ChoiceSeed seed, std::string_view site, std::uint64_t entity)
      : base_(Mix(Mix(Mix(seed.value) ^ NameKey(site)) ^ entity)), branch_(seed.branch) {}

  std::uint64_t Bits() { return At(count_++); }
  // 0 <= result < n. Requires: n > 0.
  std::uint64_t Below(std::uint64_t n) { return quorate::Below(Bits(), n); }
  // low <= result <= high. Requires: low <= high.
  std::int64_t Between(std::int64_t low, std::int64_t high) {
    REQUIRE(low <= high);
    return low + static_cast<std::int64_t>(Below(static_cast<std::uint64_t>(high - low) + 1));
  }
  // True in `parts` of 2^32 cases. Asks even when the answer is certain, so that the count stays what it was.
  bool Chance(std::int64_t parts) { return Happens(parts, Bits()); }
  std::int64_t From(const Dist& dist) { return Sample(dist, Bits()); }
  // The nth answer, whatever was asked before.
  std::uint64_t At(std::uint64_t n) const { return Mix(base_ ^ branch_->salt ^ n); }
  std::uint64_t count() const { return count_; }

 private:
  std::uint64_t base_ = 0;
  std::uint64_t count_ = 0;
  const BranchState* branch_ = &kUnbranched;
};

// The distribution cut at `bound`.
Dist Bounded(Dist dist, std::int64_t bound);

inline std::string NodeName(NodeId node) { return "n" + std::to_string(node.value()); }
inline std::string ClientName(std::uint64_t client) { return "c" + std::to_string(client); }

}  // namespace quorate::sim
