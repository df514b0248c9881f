#include "engine/eventual/switch_fence.h"

#include <algorithm>
#include <utility>

namespace quorate {

bool SwitchFence::Follow(const Status& status) {
  const bool was_draining = is_draining();
  phase_ = status.phase;
  absent_ = status.absent;
  if (phase_ != Phase::kPredrain) pace_.reset();
  const Index index = phase_ >= Phase::kFenced ? status.fence : Index();
  if (index == index_ && is_draining() == was_draining) return false;
  index_ = index;
  cut_ = status.cut;
  drain_ = Drain::kWriting;
  return true;
}

bool SwitchFence::SetDrain(Drain drain) {
  REQUIRE(is_fenced());
  return std::exchange(drain_, drain) != drain;
}

// Two entries must reach the slowest peer for each new one, so that it catches up. A peer that takes none has another
// problem than the pace, and the leader does not let the switch wait for it.
bool SwitchFence::ThrottlesWrites(const EraContext& context, const LogSet& logs,
                                  const PeerReports& reports) {
  REQUIRE(phase_ == Phase::kPredrain);
  const OriginSeq end = logs.own_log().last().seq;
  OriginSeq slowest = end;
  for (const PeerReport& peer : reports.peers()) {
    if (peer.is_up && !Contains(absent_, peer.node))
      slowest = std::min(slowest, peer.have.Of(logs.own()));
  }
  if (!pace_ || slowest < pace_->latest)  // a slower peer has reconnected
    pace_ = {.written = end, .arrived = slowest, .latest = slowest, .advanced_at = context.now};
  if (slowest > pace_->latest) {
    pace_->latest = slowest;
    pace_->advanced_at = context.now;
  }
  const std::uint64_t max_lag = context.options.predrain_lag / context.members.size();
  const std::uint64_t written = end.value() - pace_->written.value();
  const std::uint64_t arrived = slowest.value() - pace_->arrived.value();
  const bool throttles = end.value() - slowest.value() > max_lag &&
                         written * 2 > max_lag + arrived &&
                         context.now - pace_->advanced_at <= context.options.resend_most;
  SOMETIMES(throttles, "mode.writes_held_back");
  return throttles;
}

VersionVector SwitchFence::HeldByParticipants(const LogSet& logs,
                                              const PeerReports& reports) const {
  VersionVector held = logs.have();
  for (const PeerReport& peer : reports.peers()) {
    if (!Contains(absent_, peer.node)) held.Join(peer.have);
  }
  return held;
}

void SwitchFence::CheckInvariants() const {
  INVARIANT(!is_fenced() || phase_ >= Phase::kFenced);
  INVARIANT(is_fenced() || drain_ == Drain::kWriting);
  INVARIANT(!pace_ || phase_ == Phase::kPredrain);
}

const char* NameOf(SwitchFence::Phase phase) {
  switch (phase) {
    case SwitchFence::Phase::kOpen:
      return "open";
    case SwitchFence::Phase::kPredrain:
      return "predrain";
    case SwitchFence::Phase::kFenced:
      return "fenced";
    case SwitchFence::Phase::kDraining:
      return "draining";
  }
  UNREACHABLE("the phase of a fence");
}

}  // namespace quorate
