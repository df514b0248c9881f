#include "engine/service/waits.h"

#include <algorithm>
#include <utility>

#include "engine/service/fallback_gate.h"

namespace quorate::service {
namespace {

// The entry that has ended the token's era without some members, or 0. These lack the era's writes until they hold it.
Index EndWithAbsentees(const Raft& raft, const Payload& token) {
  Token seen;
  if (raft.late().eras.empty() || token.empty() || !Decode(token.bytes(), seen)) return {};
  const LateEra* const era = raft.late().Find(seen.era);
  return era != nullptr && ModeOfEra(raft.mode(), seen.era) == Mode::kEventual ? era->since
                                                                               : Index();
}

// A token may not show that its connection has such writes. An eventual era serves the connection before they are decided, and
// then no longer names them. After a restore, their numbers may be those of another branch, which is in the cut.
// A restored node may also have written by fallback in an era that is closed.
bool DrainsClosedOrEarlierEra(const Replica& replica, GroupId group) {
  const LateBacklog pending = replica.late().Pending(group);
  if (pending.has_earlier_era || pending.entries == 0) return pending.has_earlier_era;
  const Raft& raft = *replica.group(group);
  return replica.era(group) != nullptr || !raft.late().IsOpen(raft.mode().era);
}

}  // namespace

void Waits::ForReplicas(const Context& context, Ticket ticket, const AwaitReplicas& request,
                        GroupId group, const Payload& token, Index logged) {
  const Raft* const raft = context.replica().group(group);
  const Index commit = std::max(logged, raft == nullptr ? Index() : raft->commit());
  const Holders holders{group, token, commit, request.count};
  Add(context, ticket, {holders, request.timeout ? context.now.mono + *request.timeout : kNever});
}

void Waits::ForCatalogue(const Context& context, Ticket ticket, Result result) {
  Add(context, ticket,
      {std::move(result), context.now.mono + context.options.election_timeout_max});
}

void Waits::Add(const Context& context, Ticket ticket, Wait wait) {
  if (TryFinish(context, ticket, wait)) return;
  SOMETIMES(std::holds_alternative<Holders>(wait.what), "service.waited_for_replicas");
  due_ = std::min(due_, std::max(wait.until, next_poll_));
  waits_.emplace(ticket, std::move(wait));
}

void Waits::Shorten(ConnectionId connection, MonoTime until) {
  for (auto wait = waits_.lower_bound({connection, 0});
       wait != waits_.end() && wait->first.connection == connection; ++wait) {
    wait->second.until = std::min(wait->second.until, until);
    due_ = std::min(due_, std::max(until, next_poll_));
  }
}

bool Waits::TryFinish(const Context& context, Ticket ticket, Wait& wait) {
  const Replica& replica = context.replica();
  const bool is_due = context.now.mono >= wait.until;
  if (auto* const result = std::get_if<Result>(&wait.what)) {
    if (!is_due && replica.group(kSystemGroup)->applied() < result->outcome.serial) return false;
    context.Finish(ticket, std::move(*result));
    return true;
  }
  auto& wanted = std::get<Holders>(wait.what);
  const Raft* const raft = replica.group(wanted.group);
  // A late write is replicated by the entry that decides it.
  const bool is_late = NamesLateWrites(replica, wanted.group, wanted.token) ||
                       DrainsClosedOrEarlierEra(replica, wanted.group);
  if (std::exchange(wanted.is_late, is_late) && raft != nullptr)
    wanted.commit = std::max(wanted.commit, raft->commit());
  if (raft != nullptr)
    wanted.commit = std::max(wanted.commit, EndWithAbsentees(*raft, wanted.token));
  // A replica that lags behind the connection's writes does not know which voters have committed them.
  const bool is_unknown = is_late || (raft != nullptr && raft->commit() < wanted.commit);
  const std::size_t count =
      is_unknown ? 0 : replica.HoldersOf(wanted.group, wanted.token, wanted.commit);
  const bool may_learn_more = raft != nullptr && !replica.removal().is_removed() &&
                              (is_unknown || raft->mode().mode == Mode::kEventual || raft->leads());
  if (!is_due && may_learn_more && std::cmp_less(count, wanted.count)) return false;
  Result result = Done();
  result.body = Replicas{.count = count};
  context.Finish(ticket, std::move(result));
  return true;
}

void Waits::Poll(const Context& context) {
  constexpr Duration kPausePerWait = Microseconds(2);
  if (context.now.mono < next_poll_) {
    due_ = waits_.empty() ? kNever : next_poll_;
    return;
  }
  due_ = kNever;
  for (auto wait = waits_.begin(); wait != waits_.end();) {
    if (TryFinish(context, wait->first, wait->second)) {
      wait = waits_.erase(wait);
    } else {
      due_ = std::min(due_, (wait++)->second.until);
    }
  }
  next_poll_ = context.now.mono + kPausePerWait * static_cast<std::int64_t>(waits_.size());
}

}  // namespace quorate::service
