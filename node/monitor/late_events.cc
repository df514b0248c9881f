#include "node/monitor/late_events.h"

#include <utility>

#include "engine/health/health_monitor.h"

namespace quorate {

void LateEvents::Look(const Replica& replica, MonoTime now) {
  if (now < look_at_) return;
  look_at_ = now + Milliseconds(250);
  std::erase_if(seen_, [&](const auto& one) { return replica.group(one.first) == nullptr; });
  for (const auto& [group, raft] : replica.groups()) {
    if (raft.replays() || raft.state_fault() != StateFault::kNone) continue;
    const auto [old, is_first] = seen_.try_emplace(group);
    LateSummary late = SummarizeLate(replica, group);
    if (!late.is_used && !old->second.is_used) continue;
    const std::string name = replica.catalogue().DisplayName(group);
    if (!is_first) LogCounts(name, old->second, late);
    LogConditions(name, old->second, late);
    old->second = std::move(late);
  }
}

void LateEvents::LogConditions(const std::string& name, const LateSummary& old,
                               const LateSummary& late) {
  if (late.allows_fallback &&
      (!old.allows_fallback || old.fallback_after_ms != late.fallback_after_ms))
    journal_.Say("fallback.allowed", {{"namespace", name}, {"after_ms", late.fallback_after_ms}});
  if (old.allows_fallback && !late.allows_fallback)
    journal_.Say("fallback.denied", {{"namespace", name}});
  const bool was_active = old.fallback.phase == FallbackPhase::kActive;
  const bool is_active = late.fallback.phase == FallbackPhase::kActive;
  const char* const by = late.fallback.is_manual ? "operator" : "node";
  if (is_active && !was_active) journal_.Say("fallback.started", {{"namespace", name}, {"by", by}});
  if (was_active && !is_active)
    journal_.Say("fallback.ended",
                 {{"namespace", name}, {"pending_entries", late.pending_entries}});
  if (late.owed_by == old.owed_by) return;
  if (late.owed_by.empty()) {
    journal_.Say("late.settled", {{"namespace", name}});
  } else {
    journal_.Say("late.owed", {{"namespace", name}, {"members", NodeIdsText(late.owed_by)}});
  }
}

void LateEvents::LogCounts(const std::string& name, const LateSummary& old,
                           const LateSummary& late) {
  const auto growth = [](std::uint64_t from, std::uint64_t to) {
    return to > from ? to - from : 0;
  };
  const std::uint64_t applied = growth(old.applied_total, late.applied_total);
  const std::uint64_t listed = growth(old.listed_total, late.listed_total);
  const std::uint64_t unreadable = growth(old.unreadable_total, late.unreadable_total);
  const std::uint64_t cleared = growth(late.list_records, old.list_records + listed);
  if (applied + listed > 0)
    journal_.Say("late.decided", {{"namespace", name}, {"applied", applied}, {"listed", listed}});
  if (unreadable > 0)
    journal_.Say("late.unreadable", {{"namespace", name}, {"entries", unreadable}});
  if (cleared > 0) journal_.Say("late.cleared", {{"namespace", name}, {"records", cleared}});
}

}  // namespace quorate
