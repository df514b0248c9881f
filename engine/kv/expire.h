// engine/kv/expire.h — the entry of a strong namespace's log that says how late it is.
//
// Model: the rows of a strong era are what its log makes of them, so no clock may decide when one is over: the leader
//   writes the date into the log once there is a row to whom it matters. From that entry on each row that was to be over
//   by `upto_ms` is absent, on every replica, and some of them are removed (KvLimits::max_expired_rows).
// Units: milliseconds since 1970.
// Stored and sent: do not change the layout. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/eventual/clock.h"

namespace quorate {

struct Expire {
  std::uint64_t upto_ms = 0;
  // The removed rows leave expiry markers, not delete markers (late/table.h).
  bool has_expiry_markers = false;
  friend bool operator==(const Expire&, const Expire&) = default;
};

inline std::string Encode(const Expire& expire) {
  std::string out;
  Encoder(out).U64(expire.upto_ms);
  if (expire.has_expiry_markers) Encoder(out).U8(1);
  return out;
}

inline std::optional<Expire> DecodeExpire(std::string_view bytes) {
  Decoder decoder(bytes);
  const Expire expire{decoder.U64(), decoder.left() > 0};
  if ((expire.has_expiry_markers && decoder.U8() != 1) || !decoder.done()) return std::nullopt;
  return expire;
}

}  // namespace quorate
