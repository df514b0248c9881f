#include "engine/request/request_table.h"

#include <utility>

namespace quorate {
namespace {

// Of two timers at the same instant, that of the lower request ID fires first.
constexpr auto kLater = [](const auto& a, const auto& b) {
  return std::pair(a.at, a.id) > std::pair(b.at, b.id);
};

}  // namespace

PendingRequest& RequestTable::Add(const StepContext& step, const ClientRequest& request) {
  max_stale_timers_ = step.options.max_stale_timers;
  if (free_.empty()) {
    free_.push_back(static_cast<Slot>(slots_.size()));
    slots_.emplace_back();
  }
  const Slot slot = free_.back();
  free_.pop_back();
  by_id_.emplace_hint(by_id_.end(), request.id, slot);
  if (IsOwn(request.id)) ++own_;
  bytes_ += request.payload.size();

  PendingRequest& pending = slots_[slot];
  pending = PendingRequest{};
  pending.slot = slot;
  pending.request = request;
  if (request.kind == RequestKind::kOpenSession) pending.kind = EntryKind::kOpenSession;
  if (request.kind == RequestKind::kSwitchMode) pending.kind = EntryKind::kSwitchMode;
  if (request.kind == RequestKind::kSetQuota) pending.kind = EntryKind::kSetQuota;
  if (request.kind == RequestKind::kLate) pending.kind = EntryKind::kLate;
  const Duration timeout =
      request.timeout > Duration{} ? request.timeout : step.options.request_timeout;
  pending.arrived_at = step.now.mono;
  pending.deadline = step.now.mono + timeout;
  pending.wake_at = kNever;
  return pending;
}

void RequestTable::Remove(PendingRequest& pending) {
  const auto found = by_id_.find(pending.request.id);
  INVARIANT(found != by_id_.end());
  if (IsOwn(pending.request.id)) --own_;
  bytes_ -= pending.request.payload.size();
  SetStage(pending, RequestStage::kUnsent);
  pending.request = ClientRequest{};  // makes its timers stale, and frees its bytes
  pending.payload = Payload();
  free_.push_back(found->second);
  by_id_.erase(found);
  DropStaleTimers();
}

void RequestTable::SetStage(PendingRequest& pending, RequestStage stage) {
  if (pending.stage == RequestStage::kParked) --parked_;
  pending.stage = stage;
  if (stage == RequestStage::kParked) ++parked_;
}

PendingRequest* RequestTable::Find(RequestId id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &slots_[found->second];
}

std::vector<RequestId> RequestTable::Ids() const {
  std::vector<RequestId> ids;
  ids.reserve(by_id_.size());
  for (const auto& [id, slot] : by_id_) ids.push_back(id);
  return ids;
}

std::vector<RequestId> RequestTable::IdsOf(GroupId group) const {
  std::vector<RequestId> ids;
  for (const auto& [id, slot] : by_id_) {
    if (slots_[slot].request.group == group) ids.push_back(id);
  }
  return ids;
}

void RequestTable::Schedule(PendingRequest& pending, MonoTime at) {
  if (pending.wake_at == at) return;
  pending.wake_at = at;
  timers_.push_back({at, pending.request.id, pending.slot});
  std::push_heap(timers_.begin(), timers_.end(), kLater);
  DropStaleTimers();
}

PendingRequest* RequestTable::NextDue(MonoTime now) {
  if (timers_.empty() || timers_.front().at > now) return nullptr;
  return &slots_[timers_.front().slot];
}

bool RequestTable::IsStale(const Timer& timer) const {
  const PendingRequest& pending = slots_[timer.slot];
  return pending.request.id != timer.id || pending.wake_at != timer.at;
}

void RequestTable::DropStaleTimers() {
  while (!timers_.empty() && IsStale(timers_.front())) {
    std::pop_heap(timers_.begin(), timers_.end(), kLater);
    timers_.pop_back();
  }
  if (timers_.size() <= 2 * by_id_.size() + max_stale_timers_) return;
  std::erase_if(timers_, [&](const Timer& timer) { return IsStale(timer); });
  std::make_heap(timers_.begin(), timers_.end(), kLater);
}

}  // namespace quorate
