#include "engine/replica/strip_driver.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/kv/expire.h"
#include "engine/kv/own_query.h"

namespace quorate {
namespace {

constexpr Duration kStripEvery = Milliseconds(500);
constexpr Duration kStripQueryTimeout = Seconds(10);  // the host may drop a query

}  // namespace

void StripDriver::Drive(ReplicaContext& context, const EraTable& eras) {
  const auto& expiring = context.step.expiries.next();
  if (context.step.now.mono >= wakeup_) {
    wakeup_ = kNever;
    for (const auto& one : expiring) Check(context, eras, one.first);
  } else if (!expiring.empty()) {
    for (const GroupId group : context.groups.touched()) Check(context, eras, group);
  }
}

void StripDriver::Check(ReplicaContext& context, const EraTable& eras, GroupId group) {
  wakeup_ = std::min(wakeup_, DriveGroup(context, eras, group));
}

MonoTime StripDriver::DriveGroup(ReplicaContext& context, const EraTable& eras, GroupId group) {
  StepContext& step = context.step;
  const std::uint64_t next_ms = step.expiries.NextOf(group);
  if (next_ms == 0) return kNever;
  const EraSlot* const slot = eras.Current(context.groups, group);
  const Raft* const raft = context.groups.Find(group);
  if (slot == nullptr || !raft->leads() || raft->state_fault() != StateFault::kNone) return kNever;
  const Phase phase = raft->mode().phase;
  if (phase == Phase::kFenced || phase == Phase::kDraining) return kNever;
  const MonoTime now = step.now.mono;
  const MonoTime later = now + kStripEvery;
  // An unverified time may be far ahead, and a value cannot be brought back.
  if (!step.clock.verified()) return later;
  const std::uint64_t upto_ms =
      MillisOf(WallTime{step.clock.DateAt(step.now).ns - step.options.era.clock.bound.ns});
  if (!IsOver(next_ms, upto_ms)) return later;

  Progress& progress = groups_[group];
  if (progress.term != raft->term()) progress = {.term = raft->term()};
  if (raft->applied() < progress.entry) return later;
  if (progress.query != PortRequest() && now < progress.asked_at + kStripQueryTimeout) return later;
  const bool continues = progress.entry != Index() && next_ms <= progress.upto_ms;
  if (!continues && progress.upto_ms != 0 && now < progress.asked_at + kStripEvery)
    return progress.asked_at + kStripEvery;
  const std::uint64_t written = slot->era.core().removable.count();
  if (!continues) progress.pace.StartRun(written);
  const std::uint64_t rows = progress.pace.NextRows(written, step.options.era);
  // A switch compares the replicas' rows, which a Strip changes.
  INVARIANT(raft->leads() && raft->mode().fence == Index());
  INVARIANT(next_ms != 0 && next_ms <= upto_ms);
  progress.upto_ms = upto_ms;
  progress.asked_at = now;
  progress.query = step.last_port_request = Next(step.last_port_request);
  step.out.Emit(RunQuery{.id = progress.query,
                         .group = group,
                         .after_applied = {},
                         .items = {{kOwnQuery, StripQuery(upto_ms, rows)}}});
  return later;
}

bool StripDriver::OnAnswered(ReplicaContext& context, const EraTable& eras,
                             const Answered& answered) {
  const auto found = groups_.find(answered.group);
  if (found == groups_.end() || found->second.query != answered.id) return false;
  Raft& raft = context.groups.at(answered.group);
  Payload entry = answered.answers.front().reply;
  std::optional<Strip> strip = DecodeStrip(entry.bytes());
  const EraSlot* const slot = eras.Current(context.groups, answered.group);
  if (strip) {
    strip->may_delete = slot != nullptr && !HasUnnamedEntries(slot->era.core());
    entry = Payload(Encode(*strip));
  }
  const bool is_proposed = raft.ProposeOwn(context.step, EntryKind::kStrip, std::move(entry));
  found->second.query = {};
  found->second.entry = is_proposed ? raft.log().last().index : Index();
  return true;
}

}  // namespace quorate
