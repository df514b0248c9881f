// engine/eventual/figures.h — how far the replicas of an eventual namespace are apart, as one of them sees it.
//
// Model: what each member lacks of all that this node knows somebody to hold; told by vectors, so a moment old.
// Errors: none.
#pragma once
#include <cstdint>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/base/strong.h"
#include "engine/base/time.h"

namespace quorate {

struct MemberLag {
  NodeId member;
  bool reachable = false;
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;  // that these take in this node's logs
  Duration time;            // the age of the oldest one (lag_tracker.h)
  friend bool operator==(const MemberLag&, const MemberLag&) = default;
};

struct EraFigures {
  std::vector<MemberLag> members;  // all of them, by node
  // Whatever was written longer ago than this is everywhere. Who cannot be heard may have written ever since he was.
  Duration convergence_lag;
  // Deleted rows and old entries are kept because of this member: it cannot be reached, or lacks entries. 0 = nobody.
  NodeId keeps_waste;
  // Whose rows are others than those of most members, though they hold the same entries: damage.
  absl::InlinedVector<NodeId, 8> damaged;
  friend bool operator==(const EraFigures&, const EraFigures&) = default;
};

}  // namespace quorate
