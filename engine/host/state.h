// engine/host/state.h — one generation of a namespace in the state store, and its life cycle.
//
// Model: the replica's effects change its *stage*, and the disk its *condition*. The disk can fail at any stage.
//
//     new namespace, snapshot --> opening --> live --> being replaced --> deleted
//                                    |         ^ boot        ^
//                                    +-----------------------+
//
//     readable <--> unreadable --> discarded
//        |                            ^
//        +--------- damage -----------+
//
//   Changes that involve a namespace's other states, or the list of read faults, are made through state_table.h.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/kv/state_machine.h"
#include "engine/repair/damage_trap.h"

namespace quorate::host {

// What the fault handler needs to repeat a state's failed read.
struct ReadFault {
  MonoTime since;
  std::optional<FailedRead> read = {};
  bool is_reported = false;  // by the store's own checks
  bool is_given_up = false;
  MonoTime awaits_snapshot_since = {};
};

class State {
 public:
  enum class Stage : std::uint8_t {
    // The replica has switched to it. Clients' work is parked until it is open and has merged what its predecessor has shown.
    kOpening,
    kLive,
    // The replica has switched to a later one, or dropped the namespace. It finishes the work that was queued before.
    kBeingReplaced,
  };
  enum class Condition : std::uint8_t {
    kReadable,
    kUnreadable,  // a read has met an I/O error, and is being repeated
    kDiscarded,   // no more work is done on it; its rows stay until it is replaced
  };

  State(MapSpace space, Stage stage) : space_(space), stage_(stage) {}

  const MapSpace& space() const { return space_; }
  Stage stage() const { return stage_; }
  Condition condition() const { return condition_; }
  bool is_discarded() const { return condition_ == Condition::kDiscarded; }
  // Whether the node depends on its rows, so that a fault in them matters.
  bool is_in_use() const {
    return !is_discarded() && (stage_ != Stage::kBeingReplaced || machine_);
  }

  // Requires: it is not open yet, and `machine` is of this state.
  void Open(StateMachine&& machine);
  // `former` is about to be replaced by a state of `era`. Requires: opening.
  void InheritFrom(const StateMachine& former, std::uint32_t era);
  // The eventual writes that clients may have seen in its predecessors.
  const VersionVector& must_merge() const { return must_merge_; }
  // Opening to live, if it is open and has merged those.
  bool TryToGoLive();

  // Requires: it is in StateTable::with_read_fault.
  ReadFault& read_fault();
  bool is_given_up() const { return read_fault_ && read_fault_->is_given_up; }
  // Unreadable to readable. The read fault stays, so that an error right afterwards does not restart its clock.
  void MarkReadable();

 private:
  friend class StateTable;

  MapSpace space_;
  Stage stage_;
  Condition condition_ = Condition::kReadable;
  std::optional<StateMachine> machine_;
  VersionVector must_merge_;
  std::optional<ReadFault> read_fault_;
};

}  // namespace quorate::host
