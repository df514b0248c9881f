// sim/check/invariants/ghost_cluster.h — the ghost state that several checks read.
//
// Model: nodes, groups, and a replica for each pair of them. Each is created on first use and never
//   moves. State that only one check needs belongs to that check.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "engine/options.h"
#include "sim/check/ghost_group.h"
#include "sim/check/invariants/reporter.h"
#include "sim/check/messages.h"
#include "sim/check/places.h"

namespace quorate::sim {

class GhostCluster;
struct GhostNode;

// What a replica held durably when its disk was replaced by an old copy. Its acknowledgements may still count.
struct ForgottenLog {
  GroupImage image;
  bool was_recovering;
  std::map<Term, Index> newest;  // the last entry of each term that existed anywhere
};

// One group at one node.
struct GhostReplica : Reporter {
  const GroupImage& written() const;
  const GroupImage& durable() const;
  GhostReplica& Peer(NodeId id) const;
  // The digest of an image's log through `index`; below its start, that of the committed log.
  std::optional<std::uint64_t> PrefixOf(const GroupImage& image, Index index) const;
  // The last configuration in the written log through `index`.
  ConfigurationAtIndex ConfigurationAt(Index index) const;
  ConfigurationAtIndex ActiveConfiguration() const { return ConfigurationAt(written().last()); }
  // The view after the previous step; nullptr after a boot, a crash or a drop.
  const GroupView* before() const { return has_view ? &last_view : nullptr; }
  bool WasLeaderOf(Term term) const {
    return has_view && last_view.role == Role::kLeader && last_view.term == term;
  }
  // Whether the written log has the committed entry at `index`.
  bool HasWrittenCommitted(Index index) const;
  // Messages may still leave then, but the writes that they depended on are gone.
  bool IsDroppedDurably() const { return dropped && !durable().exists; }
  // It was restored, and its written log has no committed entry that was created since.
  bool IsRecovering() const { return !forgotten.empty() && !HasNewCommittedEntry(); }
  bool HasNewCommittedEntry() const;
  // Whether its disk has the log with this digest through `index`, or had it before a restore.
  bool HoldsOrForgot(Index index, std::optional<std::uint64_t> prefix) const;
  // The same, at a time when it was not recovering.
  bool CountsAsHolder(Index index, std::optional<std::uint64_t> prefix) const;
  void Remember(const GroupView& view);
  void Drop(PersistSeq seq);

  GhostNode& node;
  GroupGhost& ghost;
  const GroupId group;
  const std::uint32_t slot;  // numbers the groups densely
  const std::size_t number;  // numbers all replicas densely
  GroupView last_view{};     // outlives the process; has no configuration
  bool has_view = false;
  bool dropped = false;                   // this boot has dropped the namespace
  bool was_recovering_at_drop = false;    // the drop has deleted the log that would show it
  std::vector<ForgottenLog> forgotten{};  // one for each restore
};

struct GhostNode : Reporter {
  GhostReplica& ReplicaOf(GroupId group);
  GhostReplica& ReplicaIn(std::uint32_t slot);
  bool has_known_disk() const { return ever_booted && !wiped; }
  void Boot(const Identity& recovered, BootNumber number);
  void Crash();
  // Requires: a copy, and no process.
  void Restore();

  GhostCluster& cluster;
  const NodeId id;
  Options options;
  NodeDisk disk{};
  std::optional<std::vector<GroupImage>> copy{};  // of the disk, by slot
  Identity identity{};
  BootNumber boot{};
  bool ever_booted = false;
  bool wiped = false;
  std::optional<MonoTime> now{};
  std::vector<std::unique_ptr<GhostReplica>> replicas{};  // by slot
};

class GhostCluster {
 public:
  GhostCluster(Verdicts& verdicts, const Options& options)
      : verdicts_(verdicts), options_(options) {}

  GhostNode& Node(NodeId id) {
    while (id.value() >= nodes_.size()) AddNode();
    return *nodes_[id.value()];
  }
  // nullopt if the group has not been seen.
  std::optional<std::uint32_t> FindSlot(GroupId group) const;
  const std::vector<GroupId>& groups() const { return groups_; }
  const GroupGhost& ghost(std::uint32_t slot) const { return ghosts_[slot]; }
  // The scenario's options. A node may have its own.
  const Options& options() const { return options_; }
  // Frees the entries that every node has compacted, in the copy of its disk too.
  void ForgetCompacted(std::uint32_t slot);

  // The greatest index known to be committed in the group; 0 if none.
  Index Committed(GroupId group) const;
  // Whether the node's disk holds the committed entry or a later snapshot, or did before a restore. True if its disk
  // was wiped, or the namespace dropped.
  bool MayHoldDurably(NodeId id, GroupId group, Index index);
  // Whether the node was restored, and has since written no committed entry of the group that is newer than the restore.
  bool IsRecovering(NodeId id, GroupId group);
  // The generation of the group in the node's log, as it was written last; nullopt: it holds no such group.
  std::optional<Generation> WrittenGeneration(NodeId id, GroupId group);
  // The term of an entry in the node's log, as it was written last; nullopt: there is none.
  std::optional<Term> WrittenTerm(NodeId id, GroupId group, Index index);
  // What `term` would be if no candidate had skipped any.
  Term WithoutSkips(GroupId group, Term term) const;

  std::int64_t now_ns = 0;  // true time

 private:
  friend GhostNode;
  [[gnu::cold]] void AddNode();
  [[gnu::cold]] void AddGroup(GroupId group);
  [[gnu::cold]] void AddReplica(GhostNode& node);

  Verdicts& verdicts_;
  Options options_;
  std::vector<std::unique_ptr<GhostNode>> nodes_;  // by ID
  std::vector<GroupId> groups_;                    // by slot
  std::deque<GroupGhost> ghosts_;                  // by slot
  std::size_t replica_count_ = 0;
};

inline const GroupImage& GhostReplica::written() const { return node.disk.written(slot); }
inline const GroupImage& GhostReplica::durable() const { return node.disk.durable(slot); }

// A check's own state for each replica.
template <class State>
class PerReplica {
 public:
  State& operator[](const GhostReplica& replica) { return states_[replica.number]; }
  void Reset(const GhostNode& node) {
    for (const auto& replica : node.replicas) (*this)[*replica] = State();
  }

 private:
  Places<State> states_;
};

// One step of a node's engine.
struct ObservedStep {
  // The input, if it is a `T`.
  template <class T>
  const T* InputAs() const {
    return std::get_if<T>(input);
  }
  // The view after the step; nullptr if the step did not touch the group.
  const GroupView* After(GroupId group) const { return ViewOf(views, group); }

  GhostNode& node;
  std::span<const GroupView> views;
  const NodeView& whole;
  const Input* input;  // may be nullptr
};

// Whether the nodes for which `counts` holds are a majority of every voter set.
template <class Counts>
bool IsGhostQuorum(const Configuration& configuration, const Counts& counts) {
  const auto majority = [&](const NodeSet& voters) {
    std::size_t count = 0;
    for (const NodeId voter : voters) count += counts(voter) ? 1 : 0;
    return voters.empty() || 2 * count > voters.size();
  };
  return majority(configuration.incoming) && majority(configuration.outgoing);
}

// Whether, in every voter set, all agree or a majority counts. A recovering node that agrees does not count.
template <class Agrees, class Counts>
bool IsQuorumDespiteRecovery(const Configuration& configuration, const Agrees& agrees,
                             const Counts& counts) {
  const auto suffice = [&](const NodeSet& voters) {
    return 2 * std::ranges::count_if(voters, counts) > std::ssize(voters) ||
           std::ranges::all_of(voters, agrees);
  };
  return suffice(configuration.incoming) && suffice(configuration.outgoing);
}

}  // namespace quorate::sim
