#include "net/grpc/response_budget.h"

#include <algorithm>

namespace quorate::rpc {
namespace {

constexpr std::size_t kConnectionsPerBudget = 4;
constexpr Duration kMaxWaitForOthers = Seconds(1);

}  // namespace

ResponseBudget::Reservation::~Reservation() {
  if (position_) budget_.waiting_.erase(*position_);
  connection_bytes_ -= bytes_;
  budget_.bytes_ -= bytes_;
  budget_.grant_at_ = {};
}

bool ResponseBudget::Reservation::Fits(std::size_t more, bool is_overdue) const {
  const bool fits_node = budget_.bytes_ == 0 ||
                         (!budget_.is_node_full_ && budget_.bytes_ + more <= budget_.max_bytes_);
  if (connection_bytes_ == 0) return fits_node || is_overdue;
  return fits_node && connection_bytes_ + more <= budget_.max_bytes_ / kConnectionsPerBudget;
}

void ResponseBudget::Reservation::Add(std::size_t more) {
  bytes_ += more;
  connection_bytes_ += more;
  budget_.bytes_ += more;
}

bool ResponseBudget::Reservation::TryHold(std::size_t bytes) {
  if (bytes <= bytes_) return true;
  if (budget_.waiting_.empty()) budget_.is_node_full_ = false;
  if (!Fits(bytes - bytes_, false)) return false;
  Add(bytes - bytes_);
  return true;
}

void ResponseBudget::Reservation::Await(std::size_t bytes, MonoTime now,
                                        std::function<void()> on_held) {
  wanted_ = bytes;
  overdue_at_ = now + kMaxWaitForOthers;
  on_held_ = std::move(on_held);
  position_ = budget_.waiting_.insert(budget_.waiting_.end(), this);
  budget_.grant_at_ = std::min(budget_.grant_at_, overdue_at_);
}

void ResponseBudget::Grant(MonoTime now) {
  if (now < NextTimer()) return;
  grant_at_ = kNever;
  is_node_full_ = false;
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    Reservation& one = **next;
    if (!one.Fits(one.wanted_, now >= one.overdue_at_)) {
      is_node_full_ |= one.connection_bytes_ == 0;
      if (now < one.overdue_at_) grant_at_ = std::min(grant_at_, one.overdue_at_);
      ++next;
      continue;
    }
    one.Add(one.wanted_);
    one.position_.reset();
    next = waiting_.erase(next);
    one.on_held_();
  }
}

}  // namespace quorate::rpc
