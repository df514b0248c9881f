// storage/recovery/salvage_replay.h — applies the survivors' logs to a salvaged state, and steps over what they lack.
//
// Model: entries are applied as a node would apply them. After a loss, a command whose session is gone still takes effect,
//   once. If the lost entries held a mode switch, the eras of later writes show it, and the mode follows those from then on.
//   The survivors' late writes are decided last, as their drains would have done.
// Errors: the stores' and the state machine's; the first one ends the replay.
#pragma once
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "engine/kv/state_machine.h"
#include "storage/recovery/salvage_origins.h"

namespace quorate {

class SalvageReplay {
 public:
  // `state` was made of `base`. The references must outlive the replay.
  SalvageReplay(SalvagedState state, const StateCopy& base, const MergedLog& log,
                const KvLimits& limits);
  SalvageReplay(const SalvageReplay&) = delete;
  SalvageReplay& operator=(const SalvageReplay&) = delete;

  // Both take eventual writes that no log has from `copies`.
  absl::Status AdvanceTo(const KvMeta& position, std::span<const StateCopy> copies);
  absl::Status Finish(std::span<const StateCopy> copies);

  const SalvagedState& state() const { return state_; }
  const StateCopy& base() const { return base_; }
  bool has_skipped_entries() const { return state_.losses.size() > losses_of_base_; }

 private:
  void ApplyUpTo(Index last);
  void SkipGap(Index limit);
  // Brings the state to the era and the eventual writes that the entry expects. false: it must not be applied.
  bool PrepareFor(const Entry& entry);
  void MergeTo(std::uint32_t era, const VersionVector& target);
  void MergeCut(const VersionVector& cut);
  void MergeAll();
  void DecideLateWrites(const SurvivingLog& log, const RecoveredOrigin& held);
  void ForceEra(std::uint32_t era);
  void Apply(const Entry& entry);
  Entry WithoutSession(const Entry& entry);
  bool is_eventual() const { return state_.meta.mode.mode == Mode::kEventual; }
  OriginMerge origins() { return {state_, log_, copies_, limits_}; }

  SalvagedState state_;
  const StateCopy& base_;
  const MergedLog& log_;
  const KvLimits& limits_;
  const std::size_t losses_of_base_;
  std::span<const StateCopy> copies_;
  std::optional<StateMachine> machine_;  // reopened once `state_.meta` differs from its own
  std::set<std::pair<SessionId, SessionSeq>> detached_;
  bool is_mode_inferred_;
  absl::Status status_;
};

}  // namespace quorate
