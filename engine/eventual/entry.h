// engine/eventual/entry.h — one entry of an origin's log: writes of an eventual era that take effect together.
//
// Model: an entry is named by its dot (namespace, era, writer, seq) and stamped by its origin's clock, so that all of its
//   writes have the version {era, stamp, origin}. A write puts a row or deletes one, and names the version that
//   stood there at its origin: what it knew of. A dot's bytes never change; `ChainOf` runs over an origin's entries,
//   so that two logs that differ anywhere differ from there on.
//   An entry without writes is a *promise*: its origin's log has come so far, and what follows is stamped later.
//   A *refresh* repeats an earlier write, with its version, and gives it another expiry time.
// Invariants: no key twice in an entry.
// Units: expiry in milliseconds since 1970, 0 = never.
// Stored and sent: do not change the layouts. Errors: `false` for bytes that `EncodeWrites` would not have written.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/base/payload.h"
#include "engine/base/writer_id.h"
#include "engine/eventual/clock.h"
#include "engine/rows/row_version.h"

namespace quorate {

struct OriginEntry {
  Stamp stamp;
  Payload payload;  // its writes; empty: a promise
  friend bool operator==(const OriginEntry&, const OriginEntry&) = default;
};

// In memory and in messages, in bytes.
inline std::size_t CostOf(const OriginEntry& entry) { return entry.payload.size() + sizeof(Stamp); }

// A version has no boot ID, so two boots of a node can issue the same one (merge.h).
inline Version VersionOf(std::uint32_t era, WriterId writer, Stamp stamp) {
  return {.era = era, .ord = stamp.value(), .origin = writer.origin.value()};
}

// Of two rows of a key in an eventual era, the one with the greater rank wins. A refresh keeps the version of the value.
struct RowRank {
  Version version;
  Version refreshed = {};  // {}: the row has the expiry time that its value was written with
  friend auto operator<=>(const RowRank&, const RowRank&) = default;
};

// Points into the bytes that it was decoded from.
struct EventualWrite {
  std::string_view key;
  std::optional<std::string_view> value;  // nullopt = delete
  std::uint64_t expiry_ms = 0;
  Version replaced;  // {} = nothing stood there
  bool is_refresh = false;
  Version value_version = {};  // of a refresh
  std::string_view seen = {};  // see seen.h; empty in old entries
  friend bool operator==(const EventualWrite&, const EventualWrite&) = default;
};
// `version`: that of its entry.
inline RowRank RankOf(const Version& version, const EventualWrite& write) {
  return write.is_refresh ? RowRank{write.value_version, version} : RowRank{version};
}
using EventualWrites = absl::InlinedVector<EventualWrite, 2>;

// Requires: no key twice, no expiry of a delete. No writes: no bytes.
// `positions` gets the offsets of each write's key, value and `seen`.
struct WritePosition {
  std::size_t key = 0;
  std::size_t value = 0;
  std::size_t seen = 0;
};
using WritePositions = absl::InlinedVector<WritePosition, 2>;
std::string EncodeWrites(std::span<const EventualWrite> writes,
                         WritePositions* positions = nullptr);
bool DecodeWrites(std::string_view bytes, EventualWrites& writes);

// The running digest of an origin's log after `entry`, the one with number `seq`; `before` of nothing is {}.
Digest ChainOf(Digest before, OriginSeq seq, const OriginEntry& entry);

}  // namespace quorate
