// net/grpc/native_values.h — converts between the engine's values and the messages of quorate.v1.
#pragma once
#include <quorate/v1/kv.pb.h>

#include <optional>

#include "engine/api/request.h"
#include "engine/history/request.h"

namespace quorate::rpc {

inline v1::Mode ToMessage(Mode mode) { return mode == Mode::kStrong ? v1::STRONG : v1::EVENTUAL; }
inline std::optional<Mode> ModeOf(v1::Mode mode) {
  if (mode == v1::STRONG) return Mode::kStrong;
  return mode == v1::EVENTUAL ? std::optional(Mode::kEventual) : std::nullopt;
}

inline void Fill(const Version& version, v1::Version& out) {
  out.set_era(version.era);
  out.set_order(version.ord);
  out.set_origin(version.origin);
}

inline void Fill(history::KeyValue row, const TxnClock& clock, v1::KeyValue& out) {
  out.set_key(std::move(row.key));
  out.set_value(std::move(row.value));
  if (row.version != Version{}) Fill(row.version, *out.mutable_version());
  out.set_expires_at_ms(clock.ToCalendar(row.expiry_ms));
  out.set_create_revision(row.created);
  out.set_mod_revision(row.modified);
  out.set_lease(row.lease);
}

inline void Fill(ReplyRow row, const TxnClock& clock, v1::KeyValue& out) {
  Fill(history::KeyValue{.key = std::move(row.key),
                         .value = std::move(row.value).value_or(""),
                         .version = row.version,
                         .expiry_ms = row.expiry_ms},
       clock, out);
}

void Fill(const service::Result& result, v1::Header& out);

}  // namespace quorate::rpc
