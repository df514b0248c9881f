#include "engine/time/expiries.h"

#include <algorithm>

#include "engine/kv/expire.h"
#include "engine/rows/row_version.h"

namespace quorate {

void Expiries::SetNext(GroupId group, std::uint64_t next_ms) {
  if (next_ms == 0) {
    next_.erase(group);
  } else {
    next_[group] = next_ms;
  }
}

std::uint64_t Expiries::NextOf(GroupId group) const {
  const auto found = next_.find(group);
  return found == next_.end() ? 0 : found->second;
}

void Expiries::Forget(GroupId group) {
  next_.erase(group);
  logged_.erase(group);
}

void Expiries::OnApply(const Apply& apply) {
  Index index = apply.first;
  for (const Entry& entry : apply.entries) {
    const std::optional<Expire> expire =
        entry.kind == EntryKind::kExpire ? DecodeExpire(entry.payload.bytes()) : std::nullopt;
    if (expire) {
      Logged& logged = logged_[apply.group];
      logged.applying = index;
      logged.applying_ms = std::max(logged.applying_ms, expire->upto_ms);
    }
    index = Next(index);
  }
}

std::optional<std::uint64_t> Expiries::OnApplied(GroupId group, Index applied) {
  const auto found = logged_.find(group);
  if (found == logged_.end()) return std::nullopt;
  Logged& logged = found->second;
  if (logged.applying == Index() || applied < logged.applying) return std::nullopt;
  logged.applying = Index();
  logged.applied_ms = logged.applying_ms;
  return logged.applied_ms;
}

// Expired keys are removed a batch at a time, but one Expire entry hides them all, unless the namespace has a history.
bool Expiries::IsOverdue(GroupId group, std::uint64_t time_ms) const {
  if (!IsOver(NextOf(group), time_ms)) return false;
  const auto found = logged_.find(group);
  return found == logged_.end() || found->second.applied_ms < time_ms || found->second.has_history;
}

void Expiries::SetHasHistory(GroupId group) { logged_[group].has_history = true; }

bool Expiries::HasHistory(GroupId group) const {
  const auto found = logged_.find(group);
  return found != logged_.end() && found->second.has_history;
}

PersistSeq Expiries::WriteOf(GroupId group) const {
  const auto found = logged_.find(group);
  return found == logged_.end() ? PersistSeq() : found->second.write;
}

}  // namespace quorate
