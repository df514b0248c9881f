// engine/eventual/time_left.h — how long a row has until it expires.
#pragma once
#include <algorithm>
#include <cstdint>

#include "engine/eventual/clock.h"

namespace quorate {

// From the cluster time `date` on; 0: it has expired. The result is at most a century.
inline Duration TimeLeft(std::uint64_t expiry_ms, WallTime date) {
  constexpr std::uint64_t kCenturyMs = 100ULL * 365 * 24 * 3600 * 1000;
  const std::uint64_t date_ms = MillisOf(date);
  if (expiry_ms <= date_ms) return {};
  return Milliseconds(static_cast<std::int64_t>(std::min(expiry_ms - date_ms, kCenturyMs)));
}

}  // namespace quorate
