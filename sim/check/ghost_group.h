// sim/check/ghost_group.h — what is true of one Raft group in the whole cluster.
//
// Model: every entry that was ever made, by (index, term), with the digest of its whole prefix;
//   the one sequence of committed entries and the term of the leader that committed each first;
//   the digest of the state machine at each applied index.
// Invariants: a committed entry never changes. Index 0, term 0, is known and committed from the beginning.
// Cost: O(1) a look-up while logs agree, O(log n) where they do not.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/raft/types.h"
#include "sim/check/ghost_disk.h"

namespace quorate::sim {

// A configuration (nullptr if unknown) and the index of its entry.
using ConfigurationAtIndex = std::pair<Index, const Configuration*>;

class GroupGhost {
 public:
  GroupGhost();

  // ---- entries ----------------------------------------------------------------------------------------
  // nullptr: nobody ever made such an entry (or it was forgotten, see `forgotten`).
  const GhostEntry* Find(EntryId entry) const;
  // Requires: !Find({index, entry.term}).
  void Make(Index index, const GhostEntry& entry);
  // By term, the last entry that was made.
  const std::map<Term, Index>& newest() const { return newest_; }
  // Everything below this index is not known any more.
  Index forgotten() const { return base_; }
  void ForgetBelow(Index index);
  // A group that is found with a past nobody saw: that past counts as committed.
  void Adopt(EntryId start);

  // ---- commitment -------------------------------------------------------------------------------------
  Index committed() const { return committed_; }
  // nullptr: not committed, or forgotten.
  const GhostEntry* Committed(Index index) const;
  // Extends the committed sequence by one. Requires: index = committed + 1 and the entry is known.
  void Commit(Index index, Term entry_term, Term by);
  // What was committed since the last call was so at that true time.
  void DateCommits(std::int64_t now_ns);
  // The greatest index that was committed by then; 0 if that is longer ago than `kDated`.
  Index CommittedBy(std::int64_t then_ns) const;
  // The greatest index whose commitment was by a leader of a term below `term`.
  Index CommittedBefore(Term term) const;
  // Whether a leader may have committed it unobserved, in the step in which it dropped the group.
  bool CommitIsUnseen(Index index) const { return dropped && index > committed_; }
  // Also true for a forgotten index, whose entry was compared when it was committed.
  bool MayBeCommitted(EntryId entry) const;

  // Some node was told that the namespace is gone: nobody needs to hold anything of it any more.
  bool dropped = false;

  std::set<Term> terms;  // that some replica has been in

  // ---- configurations ---------------------------------------------------------------------------------
  std::map<EntryId, Configuration> configurations;  // that were ever appended
  std::vector<EntryId> placed;                      // those of them that were committed
  // The last configuration in the committed log through `index`.
  ConfigurationAtIndex CommittedConfiguration(Index index) const;

  // ---- state machines ---------------------------------------------------------------------------------
  // The digest first seen at this applied index; nullopt: none yet.
  std::optional<Digest> MachineAt(Index index) const;
  void SetMachine(Index index, Digest digest);

 private:
  struct Run {
    Index upto;
    Term by;
  };
  Index base_;                    // of `first_`
  std::deque<GhostEntry> first_;  // one a index: the committed one, else the first that was made
  std::map<EntryId, GhostEntry> others_;
  std::map<Term, Index> newest_;
  Index committed_;
  std::vector<Run> runs_;
  static constexpr std::int64_t kDated = 8'000'000'000;
  std::deque<std::pair<std::int64_t, Index>> dated_;  // committed_ from then on
  Index machine_base_;
  std::deque<std::optional<Digest>> machines_;
};

}  // namespace quorate::sim
