#include "sim/check/steps/drain_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kDrainRules> kDrainRule;

void CheckLateState(const GroupStep& step) {
  const Raft& raft = step.raft;
  if (raft.mode().mode != Mode::kEventual || raft.replays() || raft.incoming()) return;
  kDrainRule(step, !raft.late().fallback.is_allowed, "allows fallback in an eventual era");
  const auto& logs = step.replica.late().logs();
  const auto first = logs.lower_bound({raft.group(), raft.mode().era});
  kDrainRule(step,
             first == logs.end() || first->first.group != raft.group() ||
                 first->first.era != raft.mode().era,
             "treats the entries of its current era as late writes");
}

}  // namespace

void DrainRules::OnRecovered(const RecoveredGroup& group) {
  replays_to_ = group.acted;
  for (const RecoveredOrigin& log : group.origins) {
    if (log.dropped.seq < log.last.seq) logs_[{log.era, log.origin}] = log.last.seq;
  }
}

void DrainRules::OnStep(const GroupStep& step) {
  FollowWrites(step);
  CheckLateState(step);
  CheckFallbackStart(step);
  step.Proposed([&](Index, const Entry& entry) {
    if (entry.kind == EntryKind::kLate) CheckProposal(step, entry.payload);
  });
  step.Sent<Forward>([&](const Send&, const Forward& forward) {
    for (const ForwardedRequest& request : forward.requests) {
      if (request.kind == EntryKind::kLate) CheckProposal(step, request.payload);
    }
  });
}

void DrainRules::FollowWrites(const GroupStep& step) {
  for (const LogRecord* const record : step.traffic.records) {
    if (const auto* const append = std::get_if<AppendOrigin>(record)) {
      logs_[{append->era, append->origin}] =
          OriginSeq(append->first.value() + append->entries.size() - 1);
    } else if (const auto* const prefix = std::get_if<DropOriginPrefix>(record)) {
      const auto log = logs_.find({prefix->era, prefix->origin});
      if (log != logs_.end() && log->second <= prefix->upto.seq) logs_.erase(log);
    } else if (const auto* const deletion = std::get_if<DeleteOrigin>(record)) {
      logs_.erase({deletion->era, deletion->origin});
    } else if (const auto* const drop = std::get_if<DropEra>(record)) {
      std::erase_if(logs_, [&](const auto& log) { return log.first.first == drop->era; });
    } else if (const auto* const acted = std::get_if<ActInMode>(record)) {
      unsynced_.emplace_back(step.replica.last_write(), acted->index);
    }
  }
  for (; !unsynced_.empty() && unsynced_.front().first <= step.replica.durable_write();
       unsynced_.pop_front())
    replays_to_ = std::max(replays_to_, unsynced_.front().second);
}

// Fallback gives up linearizability, so it needs an operator's order, the policy's timer, or earlier writes that it must show.
void DrainRules::CheckFallbackStart(const GroupStep& step) {
  const Raft& raft = step.raft;
  const FallbackPolicy& policy = raft.late().fallback;
  if (!policy.is_allowed) return;
  for (const OpenRequest* const open : step.traffic.requests)
    was_ordered_ |= open->request.kind == RequestKind::kStartFallback;
  const Duration wait = Milliseconds(static_cast<std::int64_t>(policy.after_ms));
  if (wait != kNoWait && (shortest_wait_ == kNoWait || wait < shortest_wait_))
    shortest_wait_ = wait;
  const bool has_late_writes = step.replica.late().Pending(raft.group()).entries > 0;
  const bool is_active =
      step.replica.fallback().StatusOf(raft.group()).phase == FallbackPhase::kActive;
  if (!std::exchange(was_active_, is_active) && is_active) {
    const bool has_waited =
        shortest_wait_ != kNoWait && step.now.mono - heard_leader_at_ >= shortest_wait_;
    kDrainRule(step, was_ordered_ || has_late_writes || had_late_writes_ || has_waited,
               "starts fallback without an order, and before the policy's time");
  }
  had_late_writes_ = has_late_writes;
  if (raft.leads() || (!step.traffic.heartbeats.empty() && step.traffic.from == raft.leader()))
    heard_leader_at_ = step.now.mono;
}

void DrainRules::CheckProposal(const GroupStep& step, const Payload& payload) const {
  const std::optional<LateEntry> entry = DecodeLateEntry(payload.bytes());
  if (!entry) return;
  const Raft& raft = step.raft;
  if (const auto* const settle = std::get_if<SettleDebt>(&*entry)) {
    if (settle->node == raft.self()) CheckSettlement(step, *settle);
  } else if (const auto* const cancel = std::get_if<CancelDebts>(&*entry)) {
    kDrainRule(step, !raft.ConfigurationAt(raft.commit()).configuration.IsMember(cancel->node),
               "cancels the debts of n", cancel->node, ", which may remain a member");
  }
}

void DrainRules::CheckSettlement(const GroupStep& step, const SettleDebt& settle) const {
  kDrainRule(step, replays_to_ >= settle.since, "settles its debt of era ", settle.era,
             " although a restart could return it to writing in that era");
  const auto log = logs_.lower_bound({settle.era, WriterId()});
  kDrainRule(step, log == logs_.end() || log->first.first != settle.era, "settles its debt of era ",
             settle.era, " while it still holds entries of that era");
}

}  // namespace quorate::sim
