// The encodings of late/state.h and late/entry.h. Each type lists its fields once, for both directions.
#include <algorithm>
#include <concepts>
#include <functional>
#include <limits>
#include <type_traits>
#include <utility>

#include "engine/late/entry.h"

namespace quorate {
namespace {

// Stored: the first byte of `LateWrites` of cluster version 7, and the first number of a state with that version's fields.
constexpr std::uint8_t kLateWritesVersion7 = 6;
constexpr std::uint64_t kLateStateVersion7 = std::uint64_t{1} << 32;

template <class Value>
void LateFields(auto& io, Value& x) {
  using T = std::remove_const_t<Value>;
  if constexpr (std::same_as<T, Version>) {
    io(x.era, x.ord, x.origin);
  } else if constexpr (std::same_as<T, RowRank>) {
    io(x.version, x.refreshed);
  } else if constexpr (std::same_as<T, OriginPlace>) {
    io(x.seq, x.stamp, x.chain.value);
  } else if constexpr (std::same_as<T, OriginEntry>) {
    io(x.stamp, x.payload);
  } else if constexpr (std::same_as<T, LateCursor>) {
    io(x.origin, x.place, x.branch);
  } else if constexpr (std::same_as<T, LateEra>) {
    io(x.era, x.since, x.debtors, x.cursors);
  } else if constexpr (std::same_as<T, FallbackPolicy>) {
    io(x.is_allowed, x.after_ms);
  } else if constexpr (std::same_as<T, LateRows>) {
    io(x.count, x.bytes, x.digest);
  } else if constexpr (std::same_as<T, MarkerSet>) {
    io(x.rows, x.highest);
  } else if constexpr (std::same_as<T, ExpiryMarkers>) {
    io(x.set, x.rows, x.old_rows);
  } else if constexpr (std::same_as<T, CursorHold>) {
    io(x.era, x.writer, x.seq);
  } else if constexpr (std::same_as<T, LateState>) {
    if (io.Marker(kLateStateVersion7, x.expiries != ExpiryMarkers() || !x.holds.empty()))
      io(x.expiries, x.holds);
    io(x.eras, x.fallback, x.fallback_change, x.leaving, x.floor, x.marker_set, x.markers,
       x.old_markers, x.list, x.applied, x.listed, x.lost, x.lost_cleared);
  } else if constexpr (std::same_as<T, LateWrites>) {
    io(x.era, x.origin, x.branch, x.follows, x.end, x.lost, x.entries);
    if (x.is_version7) io(x.complete_at);
  } else if constexpr (std::same_as<T, SettleDebt>) {
    io(x.era, x.node, x.since);
  } else if constexpr (std::same_as<T, CancelDebts>) {
    io(x.node);
  } else if constexpr (std::same_as<T, SetLeaving>) {
    io(x.nodes);
  } else if constexpr (std::same_as<T, SetFallback>) {
    io(x.policy, x.follows, x.members);
  } else if constexpr (std::same_as<T, ClearLateList>) {
    io(x.listed);
  } else {
    io(x.status, x.now, x.cleared);
  }
}

struct LateEncoder {
  Encoder& out;

  void operator()(const auto&... fields) { (Write(fields), ...); }
  bool Marker(std::uint64_t marker, bool is_set) {
    if (is_set) out.Varint(marker);
    return is_set;
  }
  void Write(const WriterId& writer) { Encode(writer, out); }
  void Write(const Payload& payload) { out.Bytes(payload.bytes()); }
  template <class T>
  void Write(const T& x) {
    if constexpr (std::is_scalar_v<T>) {
      out.Varint(static_cast<std::uint64_t>(x));
    } else if constexpr (requires { typename T::rep; }) {
      out.Varint(x.value());
    } else if constexpr (requires { typename T::value_type; }) {
      out.Varint(x.size());
      for (const auto& item : x) Write(item);
    } else {
      LateFields(*this, x);
    }
  }
};

struct LateDecoder {
  Decoder& in;

  void operator()(auto&... fields) { (Read(fields), ...); }
  bool Marker(std::uint64_t marker, bool /*is_set*/) {
    Decoder ahead = in;
    return ahead.Varint() == marker && in.Varint() == marker;
  }
  template <class T>
  T UpTo(T max) {
    const std::uint64_t number = in.Varint();
    if (number <= static_cast<std::uint64_t>(max)) return static_cast<T>(number);
    in.Fail();
    return T();
  }
  void Read(Payload& payload) {
    // `AfterSpace` computes no digest until one is needed.
    const std::string_view bytes = in.Bytes();
    if (!bytes.empty()) payload = Payload::AfterSpace(std::string(bytes), 0);
  }
  void Read(WriterId& writer) { writer = DecodeWriter(in); }
  void Read(LateStatus& status) { status = UpTo(LateStatus::kNotOpen); }
  template <class T>
  void Read(T& x) {
    if constexpr (std::is_integral_v<T>) {
      x = UpTo(std::numeric_limits<T>::max());
    } else if constexpr (requires { typename T::rep; }) {
      x = T(UpTo(std::numeric_limits<typename T::rep>::max()));
    } else if constexpr (requires { typename T::value_type; }) {
      for (std::uint64_t left = in.CountOf(1); left > 0 && in.ok(); --left) Read(x.emplace_back());
    } else {
      LateFields(*this, x);
    }
    if constexpr (std::same_as<T, NodeSet>) {
      if (std::adjacent_find(x.begin(), x.end(), std::greater_equal()) != x.end()) in.Fail();
    }
  }
};

}  // namespace

void Encode(const LateState& state, Encoder& out) { LateEncoder{out}.Write(state); }

LateState DecodeLateState(Decoder& in) {
  LateState state;
  LateDecoder{in}.Read(state);
  if (state.fallback.is_allowed && state.eras.empty()) in.Fail();
  return state;
}

std::size_t CountWrites(const OriginEntry& entry) {
  return Decoder(entry.payload.bytes()).Varint();
}

std::string EncodeLateEntry(const LateEntry& entry) {
  std::string bytes;
  Encoder out(bytes);
  const auto* const late = std::get_if<LateWrites>(&entry);
  out.U8(late != nullptr && late->is_version7 ? kLateWritesVersion7
                                              : static_cast<std::uint8_t>(entry.index()));
  std::visit(LateEncoder{out}, entry);
  return bytes;
}

std::optional<LateEntry> DecodeLateEntry(std::string_view bytes) {
  Decoder in(bytes);
  const std::uint8_t tag = in.U8();
  LateWrites version7;
  version7.is_version7 = true;
  const std::initializer_list<LateEntry> by_tag = {LateWrites(),  SettleDebt(),    CancelDebts(),
                                                   SetFallback(), ClearLateList(), SetLeaving(),
                                                   version7};
  if (tag >= by_tag.size()) return std::nullopt;
  LateEntry entry = by_tag.begin()[tag];
  std::visit(LateDecoder{in}, entry);
  if (!in.done()) return std::nullopt;
  return entry;
}

std::string Encode(const LateReply& reply) {
  std::string bytes;
  Encoder out(bytes);
  LateEncoder{out}.Write(reply);
  return bytes;
}

std::optional<LateReply> DecodeLateReply(std::string_view bytes) {
  Decoder in(bytes);
  LateReply reply;
  LateDecoder{in}.Read(reply);
  if (!in.done()) return std::nullopt;
  return reply;
}

Payload WithMembers(Payload entry, const NodeSet& members) {
  if (Decoder(entry.bytes()).U8() != LateEntry(SetFallback()).index()) return entry;
  std::optional<LateEntry> decoded = DecodeLateEntry(entry.bytes());
  if (!decoded) return entry;
  std::get<SetFallback>(*decoded).members = members;
  return Payload(EncodeLateEntry(*decoded));
}

}  // namespace quorate
