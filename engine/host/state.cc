#include "engine/host/state.h"

#include <algorithm>
#include <utility>

#include "engine/base/check.h"
#include "engine/eventual/era.h"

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

bool State::TryToGoLive(const Era* era) {
  REQUIRE(stage_ == Stage::kOpening);
  if (!machine_) return false;
  for (const OriginAt& at : must_merge_.origins()) {
    // The former state may have shown a branch of a forked log that is longer than the adopted one.
    const bool is_adopted = era != nullptr && era->branches().IsAdopted(at.origin);
    const OriginSeq needed =
        is_adopted ? std::min(at.seq, era->logs().have().Of(at.origin)) : at.seq;
    if (machine_->merged().Of(at.origin) < needed) return false;
  }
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
