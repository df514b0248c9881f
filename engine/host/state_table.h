// engine/host/state_table.h — the states of all namespaces on this node.
//
// Model: a namespace has one state, and more while a snapshot replaces it. A snapshot that is still being received or
//   rebuilt is not listed. The table reads and writes no rows.
// Invariants: all states of a namespace but the newest are being replaced. Only the oldest may be open: the caller erases
//   the predecessors of a state before it opens that.
#pragma once
#include <list>
#include <map>
#include <vector>

#include "engine/host/state.h"

namespace quorate::host {

class StateTable {
 public:
  // A live state that was found at boot. Requires: the namespace has none yet.
  State& AddLive(const MapSpace& space);
  // An opening state, which replaces the namespace's others. Requires: it is not listed yet.
  State& AddOpening(const MapSpace& space);
  // Its deletion is queued. Returns false if it is not listed.
  bool Retire(const MapSpace& space);
  // Does nothing if it is not listed.
  void Erase(const MapSpace& space);

  // A state that was given up keeps its condition. Requires: it is in use, or was given up.
  ReadFault& MarkUnreadable(State& state, MonoTime now);
  // Makes it readable, unless it is discarded.
  void ForgetReadFault(State& state);
  // Discards all of the group's states that are in use: a new one would have to continue the work of the old.
  // Only those that were given up keep their read fault.
  void Discard(GroupId group);

  // These return nullptr if there is none.
  State* Find(const MapSpace& space);
  State* Opening(GroupId group);
  const StateMachine* Machine(GroupId group) const;
  // As `Machine`, but not of a discarded state.
  StateMachine* UsableMachine(GroupId group);

  // The namespace's states that were added before this one.
  std::vector<MapSpace> Predecessors(const MapSpace& space) const;
  // These are in ascending order.
  std::vector<MapSpace> SpacesInUse() const;
  std::vector<const StateMachine*> UsableMachines() const;
  const std::map<MapSpace, State*>& with_read_fault() const { return with_read_fault_; }

 private:
  std::map<GroupId, std::list<State>> groups_;  // the oldest first; no list is empty
  std::map<MapSpace, State*> with_read_fault_;
};

}  // namespace quorate::host
