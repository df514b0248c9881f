// Rows of strong namespaces that are over: whoever leads the namespace's log writes the date into it once there is a row to
// whom it matters. The next leader does so by itself: none of this is owed.
#include <algorithm>

#include "engine/kv/expire.h"
#include "engine/replica.h"

namespace quorate {
namespace {

constexpr Duration kLookAgain = Seconds(1);  // the date may be agreed on anew meanwhile

}  // namespace

void Replica::NoteNextExpiry(GroupId group, Generation generation, std::uint64_t next_expiry_ms) {
  const Raft* raft = Find(group);
  if (raft == nullptr || raft->log().start().generation != generation) return;
  expiries_.SetNext(group, next_expiry_ms);
}

std::uint64_t Replica::NextExpiryOf(GroupId group) const { return expiries_.NextOf(group); }

// The state store is flushed lazily. Without the record, a node that restarts alone would not know that the entry is
// committed, and its stale reads would show the keys again.
void Replica::NoteExpired(StepContext& context, GroupId group) {
  const Raft* raft = Find(group);
  if (raft == nullptr) return;
  const std::optional<std::uint64_t> time_ms = expiries_.OnApplied(group, raft->applied());
  if (!time_ms) return;
  clock_.RaiseFloor(*time_ms, context.now.mono);
  if (!raft->replays())
    expiries_.SetWrite(group, context.out.Record(ActInMode{group, raft->applied()}));
}

// Before writes are logged: the wakeup may come later in this iteration of the event loop.
void Replica::ExpireRowsIfDue(StepContext& context) {
  if (context.now.mono >= expiry_wakeup_) ExpireRows(context);
}

void Replica::ExpireRows(StepContext& context) {
  const bool due = context.now.mono >= expiry_wakeup_;
  if (due) expiry_wakeup_ = kNever;
  const auto look = [&](GroupId group) {
    expiry_wakeup_ = std::min(expiry_wakeup_, ExpireRowsOf(context, group));
  };
  if (due) {
    for (const auto& one : expiries_.next()) look(one.first);
  } else if (!expiries_.next().empty()) {
    for (const GroupId group : touched_) look(group);
  }
}

// Returns when to look again at the latest.
MonoTime Replica::ExpireRowsOf(StepContext& context, GroupId group) {
  Raft* raft = Find(group);
  const std::uint64_t next = NextExpiryOf(group);
  if (next == 0 || raft == nullptr || !raft->leads() || raft->mode().mode != Mode::kStrong)
    return kNever;
  const MonoTime now = context.now.mono;
  const WallTime date = clock_.DateAt(context.now);
  const Duration left = TimeLeft(next, date);
  if (left > Duration()) return now + std::min(left, kLookAgain);
  // A date that no majority has agreed on may lie far ahead, and what is over stays so.
  if (!clock_.verified() || space_ == Space::kLow) return now + kLookAgain;
  raft->ProposeOwn(context, EntryKind::kExpire, Payload(Encode(Expire{MillisOf(date)})));
  return now + kLookAgain;
}

}  // namespace quorate
