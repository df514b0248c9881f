// engine/repair/state_merge.h — the steps that rebuild an eventual state from damaged states at different positions.
//
// Model: a row of an eventual era depends only on the writes of its key, and on the applied index. The new state starts as a
//   copy of this node's, with gaps. For each *donor*, in ascending order of the applied index, the merge
//     1. catches up: it merges all that the donor has merged, and applies the Raft log up to the donor's index;
//     2. takes the donor's rows for the gaps, and confirms that the donor has not changed meanwhile;
//     3. merges again what the donor lacks. That leaves all other rows as they are.
//   Step 3 brings no deleted key back: a collection covers only entries that the donor had merged before it applied it.
//   Donors that have applied less come last, and count only if the Raft entries that they lack change no row.
// Invariants: after step 3, each row outside the remaining gaps is that of an intact replica at the same position.
// Source: docs/internals/repair.md.
#pragma once
#include <deque>
#include <optional>
#include <variant>
#include <vector>

#include "engine/rebuild_step.h"
#include "engine/repair/message.h"

namespace quorate {

class EventualMerge {
 public:
  struct Donor {
    NodeId node;
    Payload meta;
    StatePosition position;
  };
  // Answered by `OnRows`.
  struct FetchRows {
    NodeId from;
    Payload range;  // empty: the meta row
  };
  // Answered by `OnEntries`.
  struct FetchEntries {
    NodeId from;  // 0: this node
    LogPosition first;
  };
  struct End {
    bool is_complete = false;
  };
  // An operation is answered by `OnStepDone`.
  using Action = std::variant<rebuild::Operation, FetchRows, FetchEntries, End>;

  // Leaves out the members that cannot be donors for a state at `own`. All of them may supply entries.
  EventualMerge(StatePosition own, const std::vector<Donor>& members);

  bool has_donors() const { return !donors_.empty(); }
  // Requires: has_donors().
  NodeId donor() const { return donors_.front().node; }
  const StatePosition& position() const { return at_; }

  Action Start() { return CatchUp(); }
  Action OnStepDone(const RebuildStepDone& done);
  Action OnRows(const Payload& bytes);
  // An empty batch: that node cannot supply them.
  Action OnEntries(LogBatch batch);

 private:
  enum class Phase : std::uint8_t { kCatchUp, kTake, kConfirm, kRewind, kMergeAgain };

  Action CatchUp();
  Action NextDonor();
  Action MergeAgain();
  // The next entry on the way to `goal_` and the donor's index.
  std::optional<LogPosition> NextEntry() const;

  StatePosition at_;
  std::deque<Donor> donors_;  // the current one first
  std::vector<NodeId> members_;
  std::size_t members_asked_ = 0;  // for the next entry
  VersionVector goal_;
  Phase phase_ = Phase::kCatchUp;
  bool has_gaps_ = true;
};

}  // namespace quorate
