#include "engine/eventual/local_state.h"

#include <utility>

namespace quorate {

LocalState::LocalState(Stage stage, VersionVector replay_to)
    : stage_(stage), replay_to_(std::move(replay_to)) {
  REQUIRE(stage != Stage::kReady);
}

void LocalState::Open(const LogSet& logs) {
  REQUIRE(stage_ == Stage::kNoState);
  stage_ = Stage::kReplaying;
  replay_to_ = logs.have();
}

bool LocalState::CheckReplay(const LogSet& logs) {
  if (stage_ != Stage::kReplaying || !logs.merged().Covers(replay_to_)) return false;
  stage_ = Stage::kReady;
  return true;
}

void LocalState::Discard() {
  REQUIRE(has_state());
  stage_ = Stage::kNoState;
  rows_.reset();
  coverage_ = {};
}

void LocalState::MarkDiverged() {
  REQUIRE(has_state());
  REQUIRE(!has_diverged_);
  has_diverged_ = true;
}

void LocalState::ClearDiverged() {
  REQUIRE(has_state());
  has_diverged_ = false;
}

const char* NameOf(LocalState::Stage stage) {
  switch (stage) {
    case LocalState::Stage::kNoState:
      return "no-state";
    case LocalState::Stage::kReplaying:
      return "replaying";
    case LocalState::Stage::kReady:
      return "ready";
  }
  UNREACHABLE("the stage of an era's state");
}

}  // namespace quorate
