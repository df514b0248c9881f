#include "engine/eventual/timeline.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

namespace quorate {
namespace {

constexpr std::uint64_t kFinestSpanMs = 10;
constexpr std::uint64_t kSpansPerAge = 16;

bool TryToExtendSpan(Timeline::Span& span, const Timeline::Span& next, std::uint64_t max_ms) {
  if (next.first != Next(span.last) ||
      MillisOf(next.last_stamp) - MillisOf(span.first_stamp) > max_ms)
    return false;
  span.last = next.last;
  span.last_stamp = next.last_stamp;
  return true;
}

}  // namespace

void Timeline::Add(OriginSeq seq, Stamp stamp, std::size_t coarsen_every) {
  const Span added{seq, seq, stamp, stamp};
  if (!spans_.empty() && TryToExtendSpan(spans_.back(), added, kFinestSpanMs)) return;
  spans_.push_back(added);
  if (spans_.size() >= coarsened_size_ + coarsen_every) Coarsen();
}

void Timeline::Coarsen() {
  const std::uint64_t now_ms = MillisOf(spans_.back().last_stamp);
  std::size_t kept = 1;
  for (std::size_t i = 1; i < spans_.size(); ++i) {
    const std::uint64_t age_ms = now_ms - MillisOf(spans_[i].last_stamp);
    if (!TryToExtendSpan(spans_[kept - 1], spans_[i], age_ms / kSpansPerAge))
      spans_[kept++] = spans_[i];
  }
  spans_.resize(kept);
  coarsened_size_ = kept;
}

std::optional<Timeline::Span> Timeline::SpanFrom(OriginSeq seq) const {
  const auto span = std::ranges::lower_bound(spans_, seq, {}, &Span::last);
  if (span == spans_.end()) return std::nullopt;
  return *span;
}

Stamp Timeline::StampBefore(OriginSeq seq) const {
  const auto span = std::ranges::lower_bound(spans_, seq, {}, &Span::last);
  return span == spans_.begin() ? Stamp() : std::prev(span)->last_stamp;
}

}  // namespace quorate
