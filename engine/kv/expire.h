// engine/kv/expire.h — the entry of a strong namespace's log that says how late it is.
//
// Model: the rows of a strong era are what its log makes of them, so no clock may decide when one is over: the leader
//   writes the date into the log once there is a row to whom it matters. From that entry on each row that was to be over
//   by `upto_ms` is absent, on every replica, and some of them are removed (KvLimits::max_expired_rows).
// Units: milliseconds since 1970.
// Stored and sent: do not change the layout. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/eventual/clock.h"

namespace quorate {

struct Expire {
  std::uint64_t upto_ms = 0;
  friend bool operator==(const Expire&, const Expire&) = default;
};

inline std::string Encode(const Expire& expire) {
  std::string out;
  Encoder(out).U64(expire.upto_ms);
  return out;
}

inline std::optional<Expire> DecodeExpire(std::string_view bytes) {
  Decoder decoder(bytes);
  const Expire expire{decoder.U64()};
  if (!decoder.done()) return std::nullopt;
  return expire;
}

// How long it takes from that date on until a row with this expiry is over; 0: it is. Long spans are cut to a century.
inline Duration TimeLeft(std::uint64_t expiry_ms, WallTime date) {
  constexpr std::uint64_t kCenturyMs = 100ull * 365 * 24 * 3600 * 1000;
  const std::uint64_t date_ms = MillisOf(date);
  if (expiry_ms <= date_ms) return {};
  return Milliseconds(static_cast<std::int64_t>(std::min(expiry_ms - date_ms, kCenturyMs)));
}

}  // namespace quorate
