#include "engine/service/history_keeper.h"

#include <algorithm>

#include "engine/history/merged_cursor.h"
#include "engine/request/admission.h"

namespace quorate::service {
namespace {

constexpr std::size_t kTrimPages = 2;  // of max_range_rows

std::uint64_t InMillis(Duration span) { return static_cast<std::uint64_t>(span.ns / 1'000'000); }

// The age at which the leader logs the lease's next `Age`.
std::uint64_t NextLoggedAge(const Context& context, const history::Lease& lease) {
  const std::uint64_t every =
      std::max<std::uint64_t>(InMillis(context.limits.lease_checkpoint_every), 1);
  return std::min(lease.ttl_ms, lease.elapsed_ms + every);
}

MonoTime PlusMillis(MonoTime now, std::uint64_t ms) {
  return now + Milliseconds(static_cast<std::int64_t>(ms));
}

}  // namespace

void LeaseTimers::Schedule(std::int64_t lease, Timer& timer, MonoTime due) {
  due_.erase({timer.due, lease});
  timer.due = due;
  due_.emplace(due, lease);
}

void LeaseTimers::Forget(std::int64_t lease) {
  const auto timer = timers_.find(lease);
  if (timer == timers_.end()) return;
  due_.erase({timer->second.due, lease});
  timers_.erase(timer);
}

void LeaseTimers::Tick(const Context& context, const Raft& raft) {
  const Duration elapsed = context.now.mono - ticked_at_;
  const bool was_paused =
      elapsed > context.options.election_timeout_min + context.options.election_timeout_max;
  const bool has_leader = raft.leader() != NodeId();
  const bool is_outage = !timers_.empty() && (was_paused || !has_leader || !had_leader_);
  SOMETIMES(is_outage, "lease.clock_stopped");
  if (is_outage) outage_ = outage_ + elapsed;
  ticked_at_ = context.now.mono;
  had_leader_ = has_leader;
}

bool LeaseTimers::Follow(const Context& context, const StateMachine& machine) {
  const MonoTime now = context.now.mono - outage_;
  if (std::exchange(term_, machine.applied().term) != term_) {
    grace_until_ = now + admission::RecoveryTime(context.options);
    // Former leaders may have logged a greater age than this node has counted.
    seen_serial_ = 0;
  }
  const history::State& state = *machine.history();
  const history::StagedTable table(machine.stored());
  ForgetRevoked(context, table, state.leases);
  if (seen_serial_ >= state.lease_serial) return true;
  history::TableCursor cursor(table, "t");
  std::size_t count = 0;
  for (bool has_row = cursor.Seek(history::NumberedKey('s', seen_serial_ + 1)); has_row;
       has_row = cursor.Next()) {
    if (++count > context.options.leases_at_once) return false;
    const auto id = static_cast<std::int64_t>(history::NumberIn(cursor.value()));
    const std::optional<history::Lease> lease = table.FindLease(id);
    if (!lease) break;
    seen_serial_ = lease->serial;
    const auto known = timers_.find(id);
    if (known != timers_.end() && known->second.serial == lease->serial &&
        known->second.elapsed_ms + InMillis(now - known->second.since) >= lease->elapsed_ms)
      continue;
    Forget(id);
    Timer& timer = timers_[id] = {lease->serial, now, lease->elapsed_ms};
    Schedule(id, timer, PlusMillis(now, NextLoggedAge(context, *lease) - lease->elapsed_ms));
  }
  // After a failed read it tries again with the next change.
  if (table.status().ok()) seen_serial_ = state.lease_serial;
  return true;
}

// A follower never looks at its timers, so it would keep those of revoked leases for ever.
void LeaseTimers::ForgetRevoked(const Context& context, const history::StagedTable& table,
                                std::uint64_t leases) {
  for (std::size_t i = 0; i < context.options.leases_at_once && timers_.size() > 2 * leases; ++i) {
    const auto next = timers_.upper_bound(last_checked_);
    last_checked_ = (next == timers_.end() ? timers_.begin() : next)->first;
    if (!table.FindLease(last_checked_) && table.status().ok()) Forget(last_checked_);
  }
}

history::Steps LeaseTimers::TakeDue(const Context& context, const StateMachine& machine,
                                    std::size_t max_count) {
  const MonoTime now = context.now.mono - outage_;
  const history::StagedTable table(machine.stored());
  const KvLimits& kv = context.options.kv;
  history::Steps steps;
  Size revoked;
  for (std::size_t i = 0; i < context.options.leases_at_once && NextDue() <= context.now.mono &&
                          steps.size() < max_count && revoked.rows < kv.max_range_rows &&
                          revoked.bytes < kv.max_txn_bytes;
       ++i) {
    const std::int64_t id = due_.begin()->second;
    Timer& timer = timers_.at(id);
    Schedule(id, timer, now + context.options.heartbeat);
    const std::optional<history::Lease> lease = table.FindLease(id);
    if (!table.status().ok()) break;
    if (!lease || lease->serial != timer.serial) {
      Forget(id);
      continue;
    }
    const std::uint64_t elapsed_ms = timer.elapsed_ms + InMillis(now - timer.since);
    const std::uint64_t next_ms = NextLoggedAge(context, *lease);
    const bool expires = elapsed_ms >= lease->ttl_ms;
    if (elapsed_ms < next_ms) {
      Schedule(id, timer, PlusMillis(now, next_ms - elapsed_ms));
    } else if (expires && now < grace_until_ && !std::exchange(timer.had_grace, true)) {
      SOMETIMES(true, "lease.grace_after_election");
      Schedule(id, timer, grace_until_);
    } else {
      if (expires) revoked += {lease->keys, lease->bytes};
      steps.emplace_back(history::Age{id, timer.serial, elapsed_ms});
    }
  }
  return steps;
}

void HistoryKeeper::Advance(const Context& context) {
  for (auto due = wakeups_.begin(); due != wakeups_.end() && due->first <= context.now.mono; ++due)
    changed_.insert(due->second);
  for (const GroupId group : std::exchange(changed_, {})) Look(context, group);
}

void HistoryKeeper::SetWakeup(GroupId group, Kept& kept, MonoTime at) {
  if (kept.wakeup == at) return;
  wakeups_.erase({kept.wakeup, group});
  kept.wakeup = at;
  if (at != kNever) wakeups_.emplace(at, group);
}

// A node that becomes the leader applies an entry of its own, and so looks again.
void HistoryKeeper::Look(const Context& context, GroupId group) {
  const StateMachine* const machine = context.host.machine(group);
  const Raft* const raft = context.replica().group(group);
  // The leases of a backup start to age when its restore ends.
  const bool has_history = machine != nullptr && raft != nullptr && machine->history() != nullptr &&
                           !context.replica().catalogue().restores().contains(group);
  if (const auto found = kept_.find(group); found != kept_.end()) {
    SetWakeup(group, found->second, kNever);
    // No lease can be renewed in an eventual era, so none ages.
    if (!has_history || found->second.era != machine->mode().era) kept_.erase(found);
  }
  if (!has_history) return;
  Kept& kept = kept_.try_emplace(group, Kept{machine->mode().era}).first->second;
  kept.leases.Tick(context, *raft);
  if (!kept.leases.Follow(context, *machine)) changed_.insert(group);
  const MonoTime tick = kept.leases.NextTick(context.options);
  SetWakeup(group, kept, tick);
  if (!raft->leads() || context.host.stopped() || kept.is_in_flight) return;
  if (context.now.mono < kept.paused_until)
    return SetWakeup(group, kept, std::min(tick, kept.paused_until));
  Send(context, *machine, kept);
  if (!kept.is_in_flight) SetWakeup(group, kept, std::min(tick, kept.leases.NextDue()));
}

void HistoryKeeper::Send(const Context& context, const StateMachine& machine, Kept& kept) {
  history::Steps steps = kept.leases.TakeDue(context, machine, context.limits.max_batch_txns);
  const history::State& state = *machine.history();
  const std::uint64_t trimmed_at_once = kTrimPages * context.options.kv.max_range_rows;
  if (!state.spans.is_on()) {
    history::StartSpans start{trimmed_at_once};
    // Several changes must fit into a page.
    start.max_inline_bytes =
        std::min<std::uint64_t>(start.max_inline_bytes, context.options.kv.max_range_bytes / 8);
    steps.emplace_back(start);
  }
  if (state.NeedsTrim(history::Signed(machine.revision())))
    steps.emplace_back(history::Trim{trimmed_at_once});
  if (steps.empty()) return;
  TxnBatchWriter command(context.clock);
  for (const history::Step& step : steps) command.Add(HistoryOpOf(step));
  const GroupId group = machine.space().group;
  context.engine.Send(
      Part::kKeeper, {ConnectionId(), group.value()},
      RequestIn({group, Mode::kStrong}, RequestKind::kWrite, std::move(command).Finish()),
      context.now.mono);
  kept.is_in_flight = true;
}

void HistoryKeeper::OnOutcome(const Context& context, Ticket ticket, const Outcome& outcome) {
  const GroupId group(static_cast<std::uint32_t>(ticket.number));
  const auto kept = kept_.find(group);
  if (kept == kept_.end()) return;
  ReplyHead head;
  const bool is_done = outcome.kind == OutcomeKind::kDone &&
                       DecodeReplyHead(outcome.result.bytes(), head) &&
                       head.status == ReplyStatus::kOk;
  kept->second.is_in_flight = false;
  if (!is_done) kept->second.paused_until = context.now.mono + context.options.heartbeat;
  changed_.insert(group);
}

}  // namespace quorate::service
