// engine/eventual/own_writes.h — a client's write, from its admission to its reply. Decides when it is acknowledged.
//
// Model: 1. The write is *queued* until the state has merged what its client has seen, and the clock can issue a timestamp.
//      Otherwise it could lose to a write that it is meant to replace.
//   2. It gets its timestamp, and the state machine *prepares* its entry.
//   3. The entry is appended to the own log. From then on the write spreads, whatever its client is told.
//   4. `Acknowledge` replies once enough replicas hold the entry durably. Only voters count, except for "all copies".
// Invariants: writes are in the order of their timestamps, and those being prepared come last; each write gets one reply;
//   writes are queued or prepared only while the state is ready.
// Changes in the core: issues timestamps, and lets the fence measure the pace of writes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>

#include "engine/eventual/era_core.h"

namespace quorate {

class OwnWrites {
 public:
  // kNone: the write may be queued. `pending` counts the era's unanswered writes and reads.
  static EraRefusal CheckAdmission(const EraContext& context, EraCore& core, const EraWrite& write,
                                   std::size_t pending);
  void Enqueue(EraContext& context, EraCore& core, EraWrite write);
  // At the end of each step: starts to prepare the queued writes that can, and refuses those that never will.
  void StartQueued(EraContext& context, EraCore& core);
  // Each of these ends the oldest preparation, and requires its timestamp. `seq`: the number of the write's entry.
  void OnPrepared(Stamp stamp, OriginSeq seq, Payload reply);
  void OnRefused(EraContext& context, Stamp stamp, EraRefusal refusal);
  // At the end of each step: replies to the writes that have enough copies, or have timed out.
  void Acknowledge(EraContext& context, const EraCore& core);

  // The era has got a state. Writes wait a little for a cluster time that does not rest on this node's clock alone.
  void OnStateOpened(const EraContext& context);
  // Refuses the writes that are not in the log. The others are acknowledged as usual.
  void OnStateDiscarded(EraContext& context);
  void RefuseQueued(EraContext& context, EraRefusal refusal);
  // The era ends here. With kSwitched, a logged write is part of the next era, or becomes a late write.
  void Abandon(EraContext& context, const EraCore& core, EraRefusal refusal);

  // The writes that may still be appended.
  std::size_t preparing() const { return preparing_; }
  // The writes that have no reply.
  std::size_t pending() const { return queued_.size() + deadlines_.size(); }
  // Whether some write has left the queue, and has not ended.
  bool has_started() const { return !started_.empty(); }
  bool AwaitsPeers() const;
  // The least floor of the refreshes that are not durable yet; nullopt: there are none.
  std::optional<VersionVector> RefreshFloor(const LogSet& logs) const;
  MonoTime NextWakeup() const;

  void CheckInvariants(const EraCore& core) const;
  friend bool operator==(const OwnWrites&, const OwnWrites&) = default;

 private:
  enum class Stage : std::uint8_t {
    kPreparing,  // → kLogged, or kTimedOut
    kTimedOut,   // it has its reply, but is still being prepared; → kAnswered
    kLogged,     // it waits for its copies; → kAnswered
    kAnswered,   // a refresh stays until its entry is durable
  };
  struct Write {
    Stage stage = Stage::kPreparing;
    OriginSeq seq = {};  // 0 until it is logged
    RequestId request;
    Copies copies = kOneCopy;
    MonoTime deadline;
    Stamp stamp;
    bool is_time_verified = true;
    VersionVector seen;  // by the client
    Payload reply = {};
    std::optional<VersionVector> refresh_floor = {};

    bool has_reply() const { return stage == Stage::kTimedOut || stage == Stage::kAnswered; }
    friend bool operator==(const Write&, const Write&) = default;
  };

  bool MayRefresh(const EraContext& context, const LogSet& logs, const VersionVector& floor) const;
  void Prepare(EraContext& context, HybridClock& clock, const EraWrite& write);
  std::deque<Write>::iterator EndPreparation(Stamp stamp);
  void Reply(EraContext& context, const EraCore& core, Write& write, EraRefusal refusal);

  std::deque<EraWrite> queued_;
  std::deque<Write> started_;
  std::size_t preparing_ = 0;                       // the last ones of `started_`
  std::set<std::pair<MonoTime, Stamp>> deadlines_;  // of the started writes without a reply
  MonoTime stamp_at_ = kNever;  // when the clock can issue a timestamp for a queued write
  MonoTime verified_by_{};      // until then writes wait for a verified cluster time
};

}  // namespace quorate
