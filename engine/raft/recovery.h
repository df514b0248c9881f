// engine/raft/recovery.h — whether a replica may have forgotten its promises, and whether a leader has forgotten the group's.
//
// Model: a node that returns from an old copy of its disk has forgotten votes and acknowledgements, and may not know that. It
//   completes no majority (quorum.h) until it holds a *barrier*: a committed entry that was appended after its start.
//
//     stage          quorums    clients    next stage
//     kWaiting       untrusted  served     barrier: kConfirmed; timeout: kUnconfirmed; old disk: kRecovering
//     kUnconfirmed   trusted    served     old disk: kRecovering, unless it has seen a commit in a new term
//     kRecovering    untrusted  refused    barrier: kApplying
//     kApplying      trusted    refused    the barrier is applied: kConfirmed
//     kConfirmed     trusted    served     old disk: kApplying
//
//   Beyond the fault model, a leader may lack what this replica knows to be committed. The replica is then *contradicted*: it
//   ignores that leader, and takes no snapshot until the operator allows it.
// Source: docs/internals/old-disks.md.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/base/time.h"
#include "engine/record.h"

namespace quorate {

class Recovery {
 public:
  enum class Stage : std::uint8_t { kWaiting, kUnconfirmed, kRecovering, kApplying, kConfirmed };

  explicit Recovery(const RecoveredGroup& group)
      : stage_(group.hard.is_recovering ? Stage::kRecovering : Stage::kWaiting),
        term_at_boot_(group.hard.term),
        is_contradicted_(group.is_contradicted) {
    if (group.is_restored) restored_revision_ = group.restored_revision;
  }

  // ---- an old disk here
  void EndWait() {
    if (stage_ == Stage::kWaiting) stage_ = Stage::kUnconfirmed;
  }
  // `committed`: the term of the last committed entry. A commit that this node has helped with cannot be undone. If the node
  // stopped counting after one, the group would depend on the peer that has revealed the disk, which may contradict the leader.
  void OnOldDisk(Term committed, MonoTime now) {
    if (stage_ == Stage::kUnconfirmed && committed > term_at_boot_) return DoubtWrites(now);
    stage_ = barrier_ == Index() ? Stage::kRecovering : Stage::kApplying;
  }
  // Requires: `entry` was appended after this node had reported that it is untrusted.
  void OnBarrierCommitted(Index entry) {
    if (is_trusted()) return;
    barrier_ = entry;
    stage_ = stage_ == Stage::kWaiting ? Stage::kConfirmed : Stage::kApplying;
  }
  void OnBarrierApplied() {
    REQUIRE(stage_ == Stage::kApplying);
    stage_ = Stage::kConfirmed;
  }

  Stage stage() const { return stage_; }
  bool is_waiting() const { return stage_ == Stage::kWaiting; }
  bool is_recovering() const { return stage_ == Stage::kRecovering; }
  bool is_trusted() const { return !is_waiting() && !is_recovering(); }
  // It knows that its disk is old, and its state may still be.
  bool may_have_forgotten() const { return is_recovering() || stage_ == Stage::kApplying; }
  Index barrier() const { return barrier_; }  // 0: none yet

  // ---- old disks on most nodes
  // nullopt: the node was not started as restored (`RecoveredGroup::is_restored`), or a leader has since restarted the history.
  std::optional<Revision> restored_revision() const { return restored_revision_; }
  bool is_restored() const { return restored_revision_.has_value(); }
  void OnHistoryRestarted() { restored_revision_.reset(); }
  void DoubtWrites(MonoTime now) { writes_doubted_at_ = now; }
  // When this node last saw that acknowledged writes may be lost; nullopt: not in this boot.
  std::optional<MonoTime> writes_doubted_at() const { return writes_doubted_at_; }

  // ---- a leader that has lost committed entries
  void OnContradiction(Term term) {
    is_contradicted_ = true;
    ignored_term_ = term;
  }
  void ClearContradiction() {
    is_contradicted_ = false;
    ignored_term_.reset();
  }
  bool is_contradicted() const { return is_contradicted_; }
  bool IgnoresLeaderOf(Term term) const { return ignored_term_ == term; }

  friend bool operator==(const Recovery&, const Recovery&) = default;

 private:
  Stage stage_;
  Term term_at_boot_;
  Index barrier_;
  std::optional<Revision> restored_revision_;
  std::optional<MonoTime> writes_doubted_at_;
  bool is_contradicted_;
  std::optional<Term> ignored_term_;
};

}  // namespace quorate
