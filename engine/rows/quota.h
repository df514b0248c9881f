// engine/rows/quota.h — how much a namespace may hold, and how much it does.
//
// Model: what counts are the rows that have a value: their number, and the bytes of keys and values. A tombstone counts
//   nothing; a row that is over counts until it is removed. A write that would take the namespace beyond its quota, or
//   further beyond it, is refused; deletes and whatever takes no more than was there go on.
//     strong: decided by the log, so the quota is never exceeded by a write;
//     eventual: decided by what the node that takes the write has merged and is writing, so writes that do not know of
//     each other may exceed it together.
//   A quota is state of the namespace's own log, as its mode is: `SetQuota` takes its place among the writes. It names
//   the change that it follows, so a copy that comes late does nothing.
// Units: bytes. Stored and sent: do not change the layouts. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"

namespace quorate {

// Differences are taken mod 2^64.
struct Size {
  std::uint64_t rows = 0;
  std::uint64_t bytes = 0;

  Size& operator+=(const Size& other) {
    rows += other.rows;
    bytes += other.bytes;
    return *this;
  }
  Size& operator-=(const Size& other) {
    rows -= other.rows;
    bytes -= other.bytes;
    return *this;
  }
  friend Size operator+(Size a, const Size& b) { return a += b; }
  friend Size operator-(Size a, const Size& b) { return a -= b; }
  friend bool operator==(const Size&, const Size&) = default;
};

inline Size SizeOfRow(std::string_view key, std::size_t value_bytes) {
  return {1, key.size() + value_bytes};
}
inline Size SizeOfRow(std::string_view key, std::string_view value) {
  return SizeOfRow(key, value.size());
}

struct Quota {
  std::uint64_t rows = 0;  // 0 = any number
  std::uint64_t bytes = 0;

  bool is_limited() const { return rows != 0 || bytes != 0; }
  // Whether a write may take a namespace from `before` to `after`.
  bool Allows(const Size& before, const Size& after) const {
    const bool too_many = rows != 0 && after.rows > rows && after.rows > before.rows;
    const bool too_much = bytes != 0 && after.bytes > bytes && after.bytes > before.bytes;
    return !too_many && !too_much;
  }
  friend bool operator==(const Quota&, const Quota&) = default;
};

struct QuotaState {
  Quota quota;
  std::uint32_t change = 0;  // so often it was set
  friend bool operator==(const QuotaState&, const QuotaState&) = default;
};

struct SetQuota {
  Quota quota;
  std::uint32_t follows = 0;  // this change, and no other
  friend bool operator==(const SetQuota&, const SetQuota&) = default;
};
struct QuotaReply {
  bool set = false;  // by this request or a copy of it; else `now` is another one's
  QuotaState now;
  friend bool operator==(const QuotaReply&, const QuotaReply&) = default;
};

// What the request does to a namespace with this quota.
inline QuotaReply Decide(const SetQuota& request, const QuotaState& state) {
  if (request.follows == state.change) return {true, {request.quota, state.change + 1}};
  return {request.follows + 1 == state.change && request.quota == state.quota, state};
}

inline void Encode(const QuotaState& state, Encoder& out) {
  out.U64(state.quota.rows);
  out.U64(state.quota.bytes);
  out.U32(state.change);
}
inline QuotaState DecodeQuotaState(Decoder& in) {
  QuotaState state;
  state.quota.rows = in.U64();
  state.quota.bytes = in.U64();
  state.change = in.U32();
  return state;
}

inline std::string Encode(const SetQuota& request) {
  std::string out;
  Encoder encoder(out);
  Encode(QuotaState{request.quota, request.follows}, encoder);
  return out;
}
inline std::optional<SetQuota> DecodeSetQuota(std::string_view bytes) {
  Decoder decoder(bytes);
  const QuotaState asked = DecodeQuotaState(decoder);
  if (!decoder.done()) return std::nullopt;
  return SetQuota{asked.quota, asked.change};
}

inline std::string Encode(const QuotaReply& reply) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(reply.set ? 1 : 0);
  Encode(reply.now, encoder);
  return out;
}
inline std::optional<QuotaReply> DecodeQuotaReply(std::string_view bytes) {
  Decoder decoder(bytes);
  const std::uint8_t set = decoder.U8();
  const QuotaState now = DecodeQuotaState(decoder);
  if (!decoder.done() || set > 1) return std::nullopt;
  return QuotaReply{set == 1, now};
}

}  // namespace quorate
