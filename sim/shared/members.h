// sim/shared/members.h — who may have a say in each group, as far as the whole cluster knows.
//
// Model: for each group the last configuration that some node knows to be committed (*settled*), and every one behind
//   it that anybody has appended, whether its log still holds it or not, until something is known to be committed at
//   its index: one of those may be on its way in a message, or in the log of whoever comes back. All of them together
//   *may be in force*. What a run owes (who is healed, what stands still, who serves) is owed to nodes
//   that are a quorum in each of them.
// A node that is no member of the system group (a spare that nobody has asked in, or one that was put out) does not know which
//   groups there are, or will not for long.
// Where the cluster is to have other members, every group goes there by itself, after the end of chaos, too: what lies on its way may be
//   in force as well.
// Who has a say in a group whose drop somebody has applied is of no concern any more.
// Invariants: what is settled never goes back.
// Errors: none. Cost: O(1) a step as long as nothing changes.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "engine/raft/raft.h"
#include "sim/check/catalogue_check.h"

namespace quorate::sim {

// Whether the nodes for which `in` holds are a majority of `voters`; of nobody they are.
template <class In>
bool HasMajority(const NodeSet& voters, const In& in) {
  std::size_t count = 0;
  for (const NodeId voter : voters) count += in(voter) ? 1 : 0;
  return voters.empty() || 2 * count > voters.size();
}

// Adds the sets that lie between two sets of voters: the new voters join one by one, and then the others leave in any order.
void AddVoterSetsBetween(const NodeSet& from, const NodeSet& to, std::vector<NodeSet>& sets);

class Members {
 public:
  struct Settled {
    Configuration before;
    Configuration now;
    bool returned = false;  // somebody is a member who was one before and was none in between
  };

  // `first`: of the new cluster. `catalogue` must outlive this.
  Members(std::size_t nodes, const NodeSet& first, const CatalogueCheck& catalogue);

  // After a step of a node. Says what was settled by it.
  std::optional<Settled> OnStep(const Raft& raft);

  // The system group, and those that are known and not gone, ascending.
  std::vector<GroupId> groups() const;
  // Every set of voters that has to agree in one of the configurations that may be in force. Of a group that is not
  // known: the members of the new cluster.
  std::vector<NodeSet> VoterSets(GroupId group) const;
  // Only those that some log has held, without the way to the members that are wanted.
  std::vector<NodeSet> LoggedVoterSets(GroupId group) const;
  // Those that some log has held since the configuration in force at this index.
  std::vector<NodeSet> VoterSetsSince(GroupId group, Index index) const;
  // The members that the cluster is to have; empty until the first change of them.
  NodeSet wanted() const;
  // The same, also by changes that are logged and not yet applied.
  std::vector<NodeSet> MaybeWanted() const;
  // Whether it is a member in all that may be in force, or in any of it.
  bool IsSureMember(GroupId group, NodeId node) const;
  bool MayBeMember(GroupId group, NodeId node) const;

 private:
  struct Book {
    Index at;
    Index committed;  // as far as anybody knows
    Configuration settled;
    std::map<EntryId, Configuration> later;
    NodeSet gone;                              // were members
    std::multimap<Index, Configuration> past;  // those that have left `later`
    std::set<Index> settled_at;
  };

  const CatalogueCheck& catalogue_;
  NodeSet everybody_;
  NodeSet first_;
  std::map<GroupId, Book> books_;
};

}  // namespace quorate::sim
