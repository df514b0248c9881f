#include "engine/host/state.h"

#include <algorithm>
#include <utility>

#include "engine/base/check.h"

namespace quorate::host {

void State::Open(StateMachine&& machine) {
  REQUIRE(!machine_);
  REQUIRE(machine.space() == space_);
  machine_.emplace(std::move(machine));
}

void State::InheritFrom(const StateMachine& former, std::uint32_t era) {
  REQUIRE(stage_ == Stage::kOpening);
  if (former.mode().era == era) {
    must_merge_.Join(former.merged());
  } else {
    must_merge_ = {};  // all of an era that has ended is part of the next one
  }
}

bool State::TryToGoLive() {
  REQUIRE(stage_ == Stage::kOpening);
  if (!machine_) return false;
  const auto is_merged = [this](const OriginAt& at) { return machine_->merged().Holds(at); };
  if (!std::ranges::all_of(must_merge_.origins(), is_merged)) return false;
  must_merge_ = {};
  stage_ = Stage::kLive;
  return true;
}

ReadFault& State::read_fault() {
  REQUIRE(read_fault_.has_value());
  return *read_fault_;
}

void State::MarkReadable() {
  REQUIRE(condition_ == Condition::kUnreadable);
  condition_ = Condition::kReadable;
}

}  // namespace quorate::host
