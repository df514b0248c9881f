// engine/eventual/local_state.h — the condition of this node's state store in an era, which decides whether it serves clients.
//
// Model: kNoState → kReplaying → kReady, and back to kNoState if the state is discarded. A snapshot that replaces a
//   ready state leaves it ready. Divergence is no stage: it outlasts a discard, and ends with the next state.
// Errors: a transition from the wrong stage is an assertion.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/eventual/coverage.h"
#include "engine/eventual/log_set.h"

namespace quorate {

class LocalState {
 public:
  enum class Stage : std::uint8_t {
    kNoState,  // the store is in another era, or was discarded; entries are logged and passed on, but not merged
    kReplaying,  // it is merging what the logs held when it was opened
    kReady,
  };

  LocalState() = default;
  // At boot, with what the logs hold. Requires: the stage is not kReady.
  LocalState(Stage stage, VersionVector replay_to);

  // The store is in this era from now on, and has to merge what the logs hold. Requires: kNoState.
  void Open(const LogSet& logs);
  // Becomes ready if the replay has ended. Returns whether it did so now.
  bool CheckReplay(const LogSet& logs);
  // Requires: has_state.
  void Discard();
  // Its rows differ from those of most members. Requires: has_state, and not has_diverged.
  void MarkDiverged();
  // A new state has arrived. Requires: has_state.
  void ClearDiverged();
  // nullopt: the state is being replaced.
  void SetRows(std::optional<Digest> rows) { rows_ = rows; }
  void SetApplied(Index applied) { applied_ = applied; }
  void SetCoverage(const Coverage& coverage) { coverage_ = coverage; }
  void SetRedo(const std::vector<OriginAt>& redo) { coverage_.redo = redo; }
  void SetWanted(const VersionVector& entries) { wanted_ = entries; }

  Stage stage() const { return stage_; }
  bool has_state() const { return stage_ != Stage::kNoState; }
  bool is_ready() const { return stage_ == Stage::kReady; }
  bool has_diverged() const { return has_diverged_; }
  bool MayServe() const { return stage_ == Stage::kReady && !has_diverged_; }
  // A report during the replay would describe a state that is behind. A node without a state cannot mislead its peers.
  bool MayReport() const { return stage_ != Stage::kReplaying; }
  const Coverage& coverage() const { return coverage_; }
  // The digest of all rows; nullopt: not known.
  const std::optional<Digest>& rows() const { return rows_; }
  // The last Raft entry that the state has applied; 0: not known.
  Index applied() const { return applied_; }
  // What an incoming snapshot has merged. The logs need these entries before it is installed.
  const VersionVector& wanted() const { return wanted_; }

  friend bool operator==(const LocalState&, const LocalState&) = default;

 private:
  Stage stage_ = Stage::kNoState;
  bool has_diverged_ = false;
  VersionVector replay_to_;  // what the logs held when the state was opened
  Coverage coverage_;
  std::optional<Digest> rows_;
  Index applied_;
  VersionVector wanted_;
};

const char* NameOf(LocalState::Stage stage);

}  // namespace quorate
