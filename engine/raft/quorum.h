// engine/raft/quorum.h — the arithmetic of majorities, joint ones too.
//
// Model: pure functions over a configuration and what is known of each voter. A joint decision needs both
//   majorities; learners never count. An empty voter set agrees to everything.
//   While nodes are untrusted (recovery.h), a quorum of a voter set is a majority that counts none of them, or all voters.
// Source: Raft dissertation 4.3; tested against a naive reference and etcd-io/raft's published vectors.
#pragma once
#include <cstddef>
#include <cstdint>

#include "absl/functional/function_ref.h"
#include "engine/raft/configuration.h"

namespace quorate {

enum class VoteResult : std::uint8_t { kPending, kLost, kWon };
enum class Ballot : std::uint8_t { kMissing, kNo, kYes };

// The nodes that have said in their latest reply that they complete no majority.
struct Untrusted {
  struct Flags {
    bool is_recovering = false;
    bool is_waiting = false;
  };
  static Flags FlagsOf(const auto& reply) { return {reply.is_recovering, reply.is_waiting}; }

  // Returns whether a flag is set.
  bool Note(NodeId node, Flags flags);
  // Returns whether the node was listed.
  bool Forget(NodeId node);

  NodeSet all;
  NodeSet recovering;  // those that know their disk to be old; the others only wait
  friend bool operator==(const Untrusted&, const Untrusted&) = default;
};

constexpr std::size_t MajorityOf(std::size_t voters) { return voters / 2 + 1; }

// The greatest index that a majority of `voters` has reached. Of no voters: the greatest index there is.
Index MajorityIndex(const NodeSet& voters, absl::FunctionRef<Index(NodeId)> reached);
VoteResult MajorityVote(const NodeSet& voters, absl::FunctionRef<Ballot(NodeId)> ballot);

// The same over the quorums of both voter sets.
Index CommittedIndex(const Configuration& configuration, absl::FunctionRef<Index(NodeId)> reached,
                     const NodeSet& untrusted = {});
VoteResult Tally(const Configuration& configuration, absl::FunctionRef<Ballot(NodeId)> ballot,
                 const NodeSet& untrusted = {});
// Whether the nodes for which `in` says true are a quorum.
bool IsQuorum(const Configuration& configuration, absl::FunctionRef<bool(NodeId)> in,
              const NodeSet& untrusted = {});
// Whether `nodes` include a majority of either voter set.
bool HasMajorityIn(const Configuration& configuration, const NodeSet& nodes);

}  // namespace quorate
