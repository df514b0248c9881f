// sim/scenario/variation.h — how a run differs from the one that its seed alone would give.
//
// Model: a redraw gives a few of the scenario's random settings other values. A branch leaves the run as it is up to a
//   moment, and makes other random choices after it. An early end heals the cluster before the scenario's horizon. A
//   scenario, a seed and a variation determine a run.
// Stored: the text form appears in replay commands and corpus files: "redraw:SALT", "KIND:NANOSECONDS:SALT" and
//   "end:NANOSECONDS", separated by commas. Errors: InvalidArgument.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::sim {

enum class BranchKind : std::uint8_t {
  kPlain,
  kFault,    // and one to three of the scenario's random faults strike soon after
  kThinned,  // and each later scheduled fault or scripted deviation is left out with probability 1/2
};

struct Branch {
  BranchKind kind = BranchKind::kPlain;
  std::int64_t at_ns = 0;  // events up to and including this time are unchanged
  std::uint64_t salt = 0;
  friend auto operator<=>(const Branch&, const Branch&) = default;
};

struct Variation {
  std::vector<std::uint64_t> redraws;  // salts
  std::vector<Branch> branches;        // in ascending order of time
  std::int64_t end_ns = 0;             // of the chaos phase; 0: the scenario's horizon

  bool empty() const { return redraws.empty() && branches.empty() && end_ns == 0; }
  // The same run up to the time of `branch`. Branches at or after that time are dropped.
  Variation With(const Branch& branch) const;
  // The seed that draws the setting with this key.
  std::uint64_t SeedOfSetting(std::uint64_t seed, std::uint64_t key) const;
  friend auto operator<=>(const Variation&, const Variation&) = default;
};

std::string Render(const Variation& variation);
// The empty text is the empty variation.
absl::StatusOr<Variation> ParseVariation(std::string_view text);

}  // namespace quorate::sim
