#include "engine/raft/quorum.h"

#include <algorithm>
#include <limits>

namespace quorate {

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
                  const NodeSet& recovering, const NodeSet& on_lost_branch) {
  if (recovering.empty()) return MajorityIndex(voters, reached);
  Index by_all = MajorityIndex(voters, reached);
  for (const NodeId voter : voters) {
    if (!Contains(on_lost_branch, voter)) by_all = std::min(by_all, reached(voter));
  }
  const auto trusted = [&](NodeId voter) {
    return Contains(recovering, voter) ? Index() : reached(voter);
  };
  return std::max(by_all, MajorityIndex(voters, trusted));
}

VoteResult QuorumVote(const NodeSet& voters, absl::FunctionRef<Ballot(NodeId)> ballot,
                      const NodeSet& recovering) {
  if (recovering.empty()) return MajorityVote(voters, ballot);
  const auto has_any = [&](Ballot wanted) {
    return std::ranges::any_of(voters, [&](NodeId voter) { return ballot(voter) == wanted; });
  };
  const VoteResult by_majority = MajorityVote(voters, [&](NodeId voter) {
    return Contains(recovering, voter) ? Ballot::kNo : ballot(voter);
  });
  if (by_majority == VoteResult::kWon || has_any(Ballot::kNo)) return by_majority;
  return has_any(Ballot::kMissing) ? VoteResult::kPending : VoteResult::kWon;
}

}  // namespace

Index CommittedIndex(const Configuration& configuration, absl::FunctionRef<Index(NodeId)> reached,
                     const NodeSet& recovering, const NodeSet& on_lost_branch) {
  const Index incoming = QuorumIndex(configuration.incoming, reached, recovering, on_lost_branch);
  if (!configuration.joint()) return incoming;
  return std::min(incoming,
                  QuorumIndex(configuration.outgoing, reached, recovering, on_lost_branch));
}

VoteResult Tally(const Configuration& configuration, absl::FunctionRef<Ballot(NodeId)> ballot,
                 const NodeSet& recovering) {
  const VoteResult incoming = QuorumVote(configuration.incoming, ballot, recovering);
  if (!configuration.joint() || incoming == VoteResult::kLost) return incoming;
  const VoteResult outgoing = QuorumVote(configuration.outgoing, ballot, recovering);
  if (outgoing == VoteResult::kLost) return outgoing;
  return incoming == VoteResult::kWon ? outgoing : incoming;
}

bool IsQuorum(const Configuration& configuration, absl::FunctionRef<bool(NodeId)> in,
              const NodeSet& recovering) {
  const auto ballot = [&](NodeId node) { return in(node) ? Ballot::kYes : Ballot::kNo; };
  return Tally(configuration, ballot, recovering) == VoteResult::kWon;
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
