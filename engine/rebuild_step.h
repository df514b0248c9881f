// engine/rebuild_step.h — the work on the state store that rebuilding a lost state needs.
//
// Model: the replica decides (repair/state_rebuild.h), and the host does one step at a time (repair/state_builder.h). The new state is
//   filled in a generation that nobody reads. Ranges, pages and meta rows are opaque to the steps' carriers.
#pragma once
#include <variant>
#include <vector>

#include "engine/eventual/entry.h"
#include "engine/eventual/vector.h"
#include "engine/mode/mode.h"
#include "engine/raft/types.h"

namespace quorate {
namespace rebuild {

// Returns the readable rows of a range of the step's generation, for a peer. For an empty `range`, the meta row.
struct ReadRows {
  Payload range;
  friend bool operator==(const ReadRows&, const ReadRows&) = default;
};
// The new state is that of a namespace just created.
struct Begin {
  ModeState birth;
  friend bool operator==(const Begin&, const Begin&) = default;
};
// Copies some more readable rows, and notes the unreadable ranges as *gaps*. Done: all are copied.
struct CopyRows {
  Generation source;
  friend bool operator==(const CopyRows&, const CopyRows&) = default;
};
// The new state is to become the one that this meta row describes. For a peer's, every key is a gap. Done: it is.
struct SetTarget {
  Payload meta;
  bool is_own = false;
  friend bool operator==(const SetTarget&, const SetTarget&) = default;
};
// Writes a peer's page over the range that was returned last, and returns the next range to fetch, if any. An empty
// `page` returns to the first gap. Done: the rows match the target's digests.
struct Fill {
  Payload page;
  friend bool operator==(const Fill&, const Fill&) = default;
};
// Applies the next entries of the Raft log.
struct Replay {
  EntryList entries;
  friend bool operator==(const Replay&, const Replay&) = default;
};
// Merges the next entries of an origin.
struct Merge {
  WriterId origin;
  std::vector<OriginEntry> entries;
  friend bool operator==(const Merge&, const Merge&) = default;
};
// Reads some more of the new state back, as for a snapshot. Done: it is complete and correct.
struct Verify {
  friend bool operator==(const Verify&, const Verify&) = default;
};
// Deletes the new state. It has no result.
struct Discard {
  friend bool operator==(const Discard&, const Discard&) = default;
};
// As `Fill`, for a donor in the same eventual era, whose rows need match no digest. What the donor cannot read remains a gap.
struct TakeRows {
  Payload page;
  friend bool operator==(const TakeRows&, const TakeRows&) = default;
};
// The rows that were taken hold only this much of the era, so the later entries must be merged again. Done: no gap is left.
struct Rewind {
  VersionVector merged;
  friend bool operator==(const Rewind&, const Rewind&) = default;
};

using Operation = std::variant<ReadRows, Begin, CopyRows, SetTarget, Fill, Replay, Merge, Verify,
                               Discard, TakeRows, Rewind>;

}  // namespace rebuild

// What a state contains of the logs.
struct StatePosition {
  EntryId applied;
  ModeState mode = {};
  VersionVector merged = {};  // during a rebuild, without the entries that await a second merge
  friend bool operator==(const StatePosition&, const StatePosition&) = default;
};

// An effect, answered by `RebuildStepDone`.
struct RebuildStep {
  PortRequest id;
  GroupId group;
  Generation generation;
  rebuild::Operation operation;
  friend bool operator==(const RebuildStep&, const RebuildStep&) = default;
};

struct RebuildStepDone {
  PortRequest id;
  GroupId group;
  bool ok = false;
  bool is_done = false;
  Payload bytes = {};
  StatePosition position = {};  // of the new state
  friend bool operator==(const RebuildStepDone&, const RebuildStepDone&) = default;
};

}  // namespace quorate
