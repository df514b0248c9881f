#include "engine/eventual/push_window.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate {

void PushWindow::OnLinkUp(const EraOptions& options, OriginSeq held) {
  state_ = State::kProbing;
  is_silent_ = true;
  sent_ = held;
  timeout_ = options.resend;
  resend_at_ = kNever;
}

void PushWindow::OnReport(const EraOptions& options, MonoTime now, const Report& report) {
  REQUIRE(report.held >= report.held_before);
  // Before the state changes: a probed peer that reports both progress and a gap stays silent.
  is_silent_ = state_ == State::kProbing && report.has_gap;
  if (report.held > report.held_before) {
    state_ = State::kReplicating;
    is_extended_ = false;
    timeout_ = options.resend;
    resend_at_ = now + timeout_;
  }
  sent_ = std::max(sent_, report.held);
  if (sent_ == report.held) resend_at_ = kNever;
  if (report.has_gap && state_ == State::kReplicating && sent_ > report.held) {
    state_ = State::kProbing;
    sent_ = report.held;
  }
}

void PushWindow::OnPeerHoldsLess() {
  state_ = State::kProbing;
  sent_ = OriginSeq();
}

void PushWindow::OnNewLog(OriginSeq held) {
  sent_ = held;
  resend_at_ = kNever;
}

// A probed peer that is silent, or pulls from another place than it has reported, awaits a snapshot or lacks entries in
// between. A delayed pull must not go back before `held`: those entries may have been compacted.
bool PushWindow::OnPull(OriginSeq after, OriginSeq held) {
  if (state_ != State::kProbing || (!is_silent_ && after == held)) return false;
  sent_ = std::min(sent_, std::max(after, held));
  return true;
}

void PushWindow::CheckTimeout(const EraOptions& options, MonoTime now, const OriginLog& log,
                              OriginSeq held) {
  if (now < resend_at_) return;
  if (!std::exchange(is_extended_, true)) {
    // Large entries may still be waiting for a busy link, where a second copy would add to the delay.
    constexpr std::uint64_t kBytesPerTimeout = std::uint64_t{256} << 10;
    const auto timeouts = static_cast<std::int64_t>(BytesInFlight(log, held) / kBytesPerTimeout);
    resend_at_ = resend_at_ + options.resend * timeouts;
    if (now < resend_at_) return;
  }
  is_extended_ = false;
  resend_at_ = kNever;
  if (sent_ <= held) return;
  state_ = State::kProbing;
  is_silent_ = true;
  sent_ = held;
  timeout_ = std::min(timeout_ * 2, options.resend_most);
}

std::size_t PushWindow::Capacity(const EraOptions& options, const OriginLog& log,
                                 OriginSeq held) const {
  INVARIANT(sent_ <= log.last().seq);
  // Before `dropped`, the peer has not reported yet, or has to pull and skip.
  if (sent_ < log.dropped().seq || sent_ == log.last().seq) return 0;
  const std::size_t in_flight = sent_.value() - std::min(sent_, held).value();
  if (in_flight >= options.max_in_flight || (state_ == State::kProbing && in_flight > 0)) return 0;
  if (BytesInFlight(log, held) >= options.max_in_flight_bytes) return 0;
  return options.max_in_flight - in_flight;
}

void PushWindow::OnSent(MonoTime now, OriginSeq last) {
  REQUIRE(last > sent_);
  sent_ = last;
  if (resend_at_ == kNever) resend_at_ = now + timeout_;
}

std::string PushWindow::Render() const {
  return absl::StrCat(state_ == State::kProbing ? "probing" : "replicating",
                      " sent=", sent_.value());
}

std::uint64_t PushWindow::BytesInFlight(const OriginLog& log, OriginSeq held) const {
  return log.BytesAfter(std::min(held, sent_)) - log.BytesAfter(sent_);
}

}  // namespace quorate
