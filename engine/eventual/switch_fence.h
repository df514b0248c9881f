// engine/eventual/switch_fence.h — the phase of a switch to strong at this node, and what that phase forbids.
//
// Model: kOpen → kPredrain → kFenced → kDraining, as the Raft log says. An abort returns to kOpen, and a snapshot can
//   bring any phase. switch_progress.h has the conditions under which the switch may advance and complete.
//   A fenced node accepts only the entries that the Raft log names, so no peer can move it past the cut of a logged `Complete`.
//   While the era is fenced, reads hide no further expired keys. What any member has hidden has therefore expired by the
//   time at which the next era begins.
// Invariants: there is a fence index only in kFenced and kDraining; without one, this node reports kWriting.
// Source: docs/internals/mode_switch.md.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/eventual/era_context.h"
#include "engine/eventual/log_set.h"
#include "engine/eventual/peer_reports.h"

namespace quorate {

class SwitchFence {
 public:
  enum class Phase : std::uint8_t {
    kOpen,      // there is no switch
    kPredrain,  // writes slow down while the members catch up
    kFenced,    // no writes, and no entries from peers
    kDraining,  // no writes; the entries of the cut are accepted, whatever their timestamps
  };
  // The switch, as the Raft log describes it.
  struct Status {
    Phase phase = Phase::kOpen;
    Index fence = {};        // from kFenced on: the Raft entry that has stopped writes
    VersionVector cut = {};  // in kDraining: the entries with which the next era begins
    NodeSet absent = {};     // the members that the switch leaves out
  };
  // How far this node has come behind the fence.
  enum class Drain : std::uint8_t {
    kWriting,  // its log may still grow, or is not durable
    kClosed,   // it writes no more, and all that it holds is durable
    kDrained,  // its state is also the merge of exactly what it holds
  };

  // Returns whether the fence was set, lifted or replaced, or draining has begun or ended.
  bool Follow(const Status& status);
  // Returns whether it has changed, so that the peers need a report. Requires: is_fenced.
  bool SetDrain(Drain drain);
  // The entry that completes the switch has arrived, and the logs hold exactly its cut.
  void OnComplete() { is_complete_ = true; }
  // At the end of each step.
  void FollowReadTime(const EraContext& context) {
    // During the replay of the Raft log, the node does not know yet whether it is fenced.
    if (!is_fenced() && !context.only_wanted) read_time_ms_ = context.read_time_ms;
  }
  // Whether a write must be refused, so that a lagging peer catches up. Requires: kPredrain.
  bool ThrottlesWrites(const EraContext& context, const LogSet& logs, const PeerReports& reports);

  Phase phase() const { return phase_; }
  bool is_fenced() const { return index_ != Index(); }
  bool is_draining() const { return phase_ == Phase::kDraining; }
  bool is_complete() const { return is_complete_; }
  // 0: not fenced.
  Index index() const { return index_; }
  const VersionVector& cut() const { return cut_; }
  const NodeSet& absent() const { return absent_; }
  // What the members hold together, except absentees. It is final once all are closed.
  VersionVector HeldByParticipants(const LogSet& logs, const PeerReports& reports) const;
  // Reads hide the keys that expired by this time; 0: none.
  std::uint64_t read_time_ms() const { return read_time_ms_; }

  void CheckInvariants() const;
  friend bool operator==(const SwitchFence&, const SwitchFence&) = default;

 private:
  struct Pace {              // of the own log, since throttling began
    OriginSeq written;       // then
    OriginSeq arrived;       // then, at the slowest peer
    OriginSeq latest;        // now, at the slowest peer
    MonoTime advanced_at{};  // when `latest` last rose
    friend bool operator==(const Pace&, const Pace&) = default;
  };

  Phase phase_ = Phase::kOpen;
  Index index_;
  VersionVector cut_;
  NodeSet absent_;
  Drain drain_ = Drain::kWriting;
  bool is_complete_ = false;
  std::optional<Pace> pace_;
  std::uint64_t read_time_ms_ = 0;
};

const char* NameOf(SwitchFence::Phase phase);

}  // namespace quorate
