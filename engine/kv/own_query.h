// engine/kv/own_query.h — what a replica asks its own state machines, for no client.
//
// Model: each is the only item of a `RunQuery`, with `kOwnQuery` as its request. It is neither stored nor sent.
#pragma once
#include <cstdint>
#include <string>

#include "engine/base/bytes.h"
#include "engine/base/payload.h"
#include "engine/eventual/conflict.h"

namespace quorate {

inline constexpr RequestId kOwnQuery{0};

enum class OwnQueryTag : std::uint8_t { kStrip = 0xf0, kConflicts = 0xf1 };

// Answered by an encoded `Strip` for about `max_rows` of the rows that have expired by `upto_ms`.
inline Payload StripQuery(std::uint64_t upto_ms, std::uint64_t max_rows) {
  std::string bytes;
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>(OwnQueryTag::kStrip));
  out.U64(upto_ms);
  out.U64(max_rows);
  return Payload(std::move(bytes));
}

// Answered by an encoded `ConflictReport`.
inline Payload ConflictsQuery(const ConflictQuery& query) {
  return Payload(std::string(1, static_cast<char>(OwnQueryTag::kConflicts)).append(Encode(query)));
}

}  // namespace quorate
