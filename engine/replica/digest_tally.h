// engine/replica/digest_tally.h — the state digests that the replicas of one strong namespace reported, and what follows from them.
//
// Model: replicas that have applied the same index must have the same digest. A digest wins at an index when a majority of the
//   voters has it. A replica that received its state as a snapshot only repeats its source, so the two count as one witness
//   until the copy is confirmed. Without a winner no replica is condemned.
// Invariants: at most `max_samples` are kept for each member, those of the highest indexes.
// Time: none. Errors: none. Threads: none.
#pragma once
#include <cstddef>
#include <map>
#include <optional>

#include "engine/base/bytes.h"
#include "engine/raft/configuration.h"

namespace quorate {

class DigestTally {
 public:
  struct Sample {
    Digest digest;
    NodeId witness;  // the replica itself, or the source of its unconfirmed snapshot
  };
  enum class Verdict : std::uint8_t {
    kOpen,       // no digest has a majority so far
    kConfirmed,  // this replica's digest has a majority, or all members have it
    kDiverged,   // another digest has a majority
  };

  DigestTally(NodeId self, std::size_t max_samples) : self_(self), max_samples_(max_samples) {}

  // Records a member's digest at `index`, this replica's included, in place of an earlier one.
  void Add(NodeId member, Index index, Sample sample);
  std::optional<Sample> Find(NodeId member, Index index) const;
  // Forgets the nodes that are not members.
  void Keep(const Configuration& members);

  // Compares this replica's sample at `index` with the others there. kOpen if it has none.
  Verdict Compare(const Configuration& members, Index index);
  // Whether `member` has reported this replica's digest at `index`.
  bool Agrees(NodeId member, Index index) const;
  // The members whose digest at that index is known to differ from this replica's.
  std::size_t CountDiffering(Index index) const;
  // The members whose digest differed from this replica's at the last index where both were known.
  NodeSet Disagreeing(const Configuration& members) const;

 private:
  struct Member {
    std::map<Index, Sample> samples;
    Index compared_at;
    bool differs = false;
  };

  bool HasMajority(const NodeSet& voters, Index index, Digest digest) const;

  NodeId self_;
  std::size_t max_samples_;
  std::map<NodeId, Member> members_;
};

}  // namespace quorate
