#include "engine/host/state_table.h"

#include <algorithm>
#include <utility>

#include "engine/base/check.h"

namespace quorate::host {

State& StateTable::AddLive(const MapSpace& space) {
  REQUIRE(!groups_.contains(space.group));
  return groups_[space.group].emplace_back(space, State::Stage::kLive);
}

State& StateTable::AddOpening(const MapSpace& space) {
  REQUIRE(Find(space) == nullptr);
  std::list<State>& states = groups_[space.group];
  State* const former = states.empty() ? nullptr : &states.back();
  State& state = states.emplace_back(space, State::Stage::kOpening);
  if (former != nullptr) {
    former->stage_ = State::Stage::kBeingReplaced;
    state.must_merge_ = std::exchange(former->must_merge_, {});
  }
  return state;
}

bool StateTable::Retire(const MapSpace& space) {
  State* const state = Find(space);
  if (state != nullptr) state->stage_ = State::Stage::kBeingReplaced;
  return state != nullptr;
}

void StateTable::Erase(const MapSpace& space) {
  const auto found = groups_.find(space.group);
  if (found == groups_.end()) return;
  with_read_fault_.erase(space);
  found->second.remove_if([&](const State& state) { return state.space() == space; });
  if (found->second.empty()) groups_.erase(found);
}

ReadFault& StateTable::MarkUnreadable(State& state, MonoTime now) {
  if (state.is_given_up()) return state.read_fault();
  REQUIRE(state.is_in_use());
  state.condition_ = State::Condition::kUnreadable;
  if (!state.read_fault_) state.read_fault_ = ReadFault{now};
  with_read_fault_[state.space()] = &state;
  return state.read_fault();
}

void StateTable::ForgetReadFault(State& state) {
  if (state.condition() == State::Condition::kUnreadable) state.MarkReadable();
  state.read_fault_.reset();
  with_read_fault_.erase(state.space());
}

void StateTable::Discard(GroupId group) {
  for (State& state : groups_.at(group)) {
    if (!state.is_given_up()) ForgetReadFault(state);
    if (state.is_in_use()) state.condition_ = State::Condition::kDiscarded;
    state.must_merge_ = {};
  }
}

State* StateTable::Find(const MapSpace& space) {
  const auto found = groups_.find(space.group);
  if (found == groups_.end()) return nullptr;
  for (State& state : found->second) {
    if (state.space() == space) return &state;
  }
  return nullptr;
}

State* StateTable::Opening(GroupId group) {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return nullptr;
  State& newest = found->second.back();
  return newest.stage() == State::Stage::kOpening ? &newest : nullptr;
}

const StateMachine* StateTable::Machine(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return nullptr;
  const State& oldest = found->second.front();
  return oldest.machine_ ? &*oldest.machine_ : nullptr;
}

StateMachine* StateTable::UsableMachine(GroupId group) {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return nullptr;
  State& oldest = found->second.front();
  return oldest.machine_ && !oldest.is_discarded() ? &*oldest.machine_ : nullptr;
}

std::vector<MapSpace> StateTable::SpacesInUse() const {
  std::vector<MapSpace> spaces;
  for (const auto& [group, states] : groups_) {
    for (const State& state : states) {
      if (state.is_in_use()) spaces.push_back(state.space());
    }
  }
  std::sort(spaces.begin(), spaces.end());
  return spaces;
}

std::vector<MapSpace> StateTable::Predecessors(const MapSpace& space) const {
  std::vector<MapSpace> spaces;
  for (const State& state : groups_.at(space.group)) {
    if (state.space() == space) break;
    spaces.push_back(state.space());
  }
  return spaces;
}

std::vector<const StateMachine*> StateTable::UsableMachines() const {
  std::vector<const StateMachine*> machines;
  for (const auto& [group, states] : groups_) {
    const State& oldest = states.front();
    if (oldest.machine_ && !oldest.is_discarded()) machines.push_back(&*oldest.machine_);
  }
  return machines;
}

}  // namespace quorate::host
