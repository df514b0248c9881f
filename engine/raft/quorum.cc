#include "engine/raft/quorum.h"

#include <algorithm>
#include <limits>

namespace quorate {

bool Untrusted::Note(NodeId node, Flags flags) {
  if (flags.is_recovering) Insert(recovering, node);
  if (!flags.is_recovering && !flags.is_waiting) return false;
  Insert(all, node);
  return true;
}

bool Untrusted::Forget(NodeId node) {
  if (all.empty() || !Contains(all, node)) return false;
  Remove(all, node);
  Remove(recovering, node);
  return true;
}

Index MajorityIndex(const NodeSet& voters, absl::FunctionRef<Index(NodeId)> reached) {
  if (voters.empty()) return Index(std::numeric_limits<std::uint64_t>::max());
  // Sorted downwards by insertion: a handful of voters, and nothing is allocated.
  absl::InlinedVector<Index, 8> sorted;
  for (const NodeId voter : voters) {
    const Index index = reached(voter);
    std::size_t at = sorted.size();
    sorted.push_back(index);
    for (; at > 0 && sorted[at - 1] < index; --at) sorted[at] = sorted[at - 1];
    sorted[at] = index;
  }
  return sorted[MajorityOf(voters.size()) - 1];
}

VoteResult MajorityVote(const NodeSet& voters, absl::FunctionRef<Ballot(NodeId)> ballot) {
  if (voters.empty()) return VoteResult::kWon;
  std::size_t yes = 0;
  std::size_t missing = 0;
  for (const NodeId voter : voters) {
    switch (ballot(voter)) {
      case Ballot::kYes:
        ++yes;
        break;
      case Ballot::kMissing:
        ++missing;
        break;
      case Ballot::kNo:
        break;
    }
  }
  const std::size_t needed = MajorityOf(voters.size());
  if (yes >= needed) return VoteResult::kWon;
  return yes + missing >= needed ? VoteResult::kPending : VoteResult::kLost;
}

namespace {

Index QuorumIndex(const NodeSet& voters, absl::FunctionRef<Index(NodeId)> reached,
                  const NodeSet& untrusted) {
  if (untrusted.empty()) return MajorityIndex(voters, reached);
  Index by_all = MajorityIndex(voters, reached);
  for (const NodeId voter : voters) by_all = std::min(by_all, reached(voter));
  const auto trusted = [&](NodeId voter) {
    return Contains(untrusted, voter) ? Index() : reached(voter);
  };
  return std::max(by_all, MajorityIndex(voters, trusted));
}

VoteResult QuorumVote(const NodeSet& voters, absl::FunctionRef<Ballot(NodeId)> ballot,
                      const NodeSet& untrusted) {
  if (untrusted.empty()) return MajorityVote(voters, ballot);
  const auto has_any = [&](Ballot wanted) {
    return std::ranges::any_of(voters, [&](NodeId voter) { return ballot(voter) == wanted; });
  };
  const VoteResult by_majority = MajorityVote(voters, [&](NodeId voter) {
    return Contains(untrusted, voter) ? Ballot::kNo : ballot(voter);
  });
  if (by_majority == VoteResult::kWon || has_any(Ballot::kNo)) return by_majority;
  return has_any(Ballot::kMissing) ? VoteResult::kPending : VoteResult::kWon;
}

}  // namespace

Index CommittedIndex(const Configuration& configuration, absl::FunctionRef<Index(NodeId)> reached,
                     const NodeSet& untrusted) {
  const Index incoming = QuorumIndex(configuration.incoming, reached, untrusted);
  if (!configuration.joint()) return incoming;
  return std::min(incoming, QuorumIndex(configuration.outgoing, reached, untrusted));
}

VoteResult Tally(const Configuration& configuration, absl::FunctionRef<Ballot(NodeId)> ballot,
                 const NodeSet& untrusted) {
  const VoteResult incoming = QuorumVote(configuration.incoming, ballot, untrusted);
  if (!configuration.joint() || incoming == VoteResult::kLost) return incoming;
  const VoteResult outgoing = QuorumVote(configuration.outgoing, ballot, untrusted);
  if (outgoing == VoteResult::kLost) return outgoing;
  return incoming == VoteResult::kWon ? outgoing : incoming;
}

bool IsQuorum(const Configuration& configuration, absl::FunctionRef<bool(NodeId)> in,
              const NodeSet& untrusted) {
  const auto ballot = [&](NodeId node) { return in(node) ? Ballot::kYes : Ballot::kNo; };
  return Tally(configuration, ballot, untrusted) == VoteResult::kWon;
}

bool HasMajorityIn(const Configuration& configuration, const NodeSet& nodes) {
  const auto is_majority = [&](const NodeSet& voters) {
    const auto count =
        std::ranges::count_if(voters, [&](NodeId voter) { return Contains(nodes, voter); });
    return static_cast<std::size_t>(count) >= MajorityOf(voters.size());
  };
  return is_majority(configuration.incoming) || is_majority(configuration.outgoing);
}

}  // namespace quorate
