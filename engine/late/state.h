// engine/late/state.h — what a namespace's replicated state knows about late writes.
//
// Model: a *late write* was acknowledged outside the Raft log and outside the cut of its era: by a member that a switch left
//   out, or by a node in fallback. An era is *open* while its late writes are accepted: while a member has a *debt* in it, or
//   while it is the current one and allows fallback. A *cursor* is the last decided entry of one writer's log.
// Invariants: eras ascend. An era that is not open is forgotten, unless it is the current one, or one of the latest `max_late_eras`
//   with absentees or a branch cursor. Fallback is allowed only in a strong era, in which then only leaving nodes have debts.
//   No era is open while there is a history.
// Stored: part of the meta row. Only `table` is stored apart from it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/eventual/origin_log.h"
#include "engine/late/cursor_table.h"
#include "engine/options.h"
#include "engine/raft/configuration.h"

namespace quorate {

struct LateCursor {
  OriginId origin;
  OriginPlace place;
  NodeId branch = {};  // 0: all holders share it; else the holder whose log has forked or has a gap
  friend bool operator==(const LateCursor&, const LateCursor&) = default;
};

struct LateEra {
  std::uint32_t era = 0;
  Index since = {};  // of the entry that created the debts
  NodeSet debtors = {};
  std::vector<LateCursor> cursors = {};  // of the logs with boot ID 0
  friend bool operator==(const LateEra&, const LateEra&) = default;
};

struct FallbackPolicy {
  bool is_allowed = false;
  std::uint64_t after_ms = 0;  // without a quorum, until a node starts by itself; 0: never
  friend bool operator==(const FallbackPolicy&, const FallbackPolicy&) = default;
};

// Rows of Table::kLate that are deleted together.
struct LateRows {
  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
  std::uint64_t digest = 0;  // a sum, modulo 2^64
  friend bool operator==(const LateRows&, const LateRows&) = default;
};

struct MarkerSet {
  LateRows rows;
  RowRank highest;
  friend bool operator==(const MarkerSet&, const MarkerSet&) = default;
};

struct ExpiryMarkers {
  std::uint64_t set = 0;  // the number of `rows`; `old_rows` has the one before
  LateRows rows;
  LateRows old_rows;
  friend bool operator==(const ExpiryMarkers&, const ExpiryMarkers&) = default;
};

// A cursor has skipped entries of a compacted fallback log. Their writes are repeated or overwritten by the entries up to `seq`.
// Until those are decided, the cursors of that origin satisfy no token.
struct CursorHold {
  std::uint32_t era = 0;
  WriterId writer;
  OriginSeq seq;
  friend bool operator==(const CursorHold&, const CursorHold&) = default;
};

struct LateState {
  std::vector<LateEra> eras;
  FallbackPolicy fallback;
  std::uint64_t fallback_change = 0;  // how often the policy was set
  NodeSet leaving;               // members that are being removed; setting the policy empties it
  RowRank floor;                 // covers the deletes that have no marker
  std::uint64_t marker_set = 0;  // the number of `markers`; `old_markers` has the one before
  MarkerSet markers;
  MarkerSet old_markers;
  LateRows list;
  // Totals since the namespace was created.
  std::uint64_t applied = 0;       // writes
  std::uint64_t listed = 0;        // records, including the cleared ones
  std::uint64_t lost = 0;          // origin entries that were skipped as unreadable
  std::uint64_t lost_cleared = 0;  // `lost` when the list was last cleared
  CursorTable table;
  ExpiryMarkers expiries;
  std::vector<CursorHold> holds;  // of open eras; one for each origin at most
  friend bool operator==(const LateState&, const LateState&) = default;

  const LateEra* Find(std::uint32_t era) const;
  LateEra* Find(std::uint32_t era);
  LateEra& FindOrAdd(std::uint32_t era);
  // {} if it has none.
  OriginPlace CursorOf(std::uint32_t era, WriterId writer, NodeId branch = {}) const;
  // `max_writers`: of its origin whose cursors are kept; 0: all.
  void SetCursor(std::uint32_t era, const OriginEnd& end, NodeId branch = {},
                 std::size_t max_writers = 0);
  // The greatest timestamp that a shared cursor of the origin has reached.
  Stamp LastDecided(std::uint32_t era, OriginId origin) const;
  // Whether the table has dropped the shared cursor of one of the origin's logs.
  bool HasForgotten(std::uint32_t era, OriginId origin) const {
    return CursorOf(era, origin) == LogEnds::kForgotten;
  }
  bool IsHeld(std::uint32_t era, OriginId origin) const;
  // Whether the cursors of this era still tell which of its entries are new.
  bool Remembers(std::uint32_t era) const {
    return Find(era) != nullptr || table.Find(era) != nullptr;
  }
  bool IsOpen(std::uint32_t era) const;
  bool Owes(NodeId node, std::uint32_t era) const;
  bool AllowsFallbackOn(NodeId node) const {
    return fallback.is_allowed && !Contains(leaving, node);
  }
  NodeSet Debtors() const;  // of all eras
  // Whether any era is open. Only then do deletes leave markers or raise the floor.
  bool is_open() const { return fallback.is_allowed || !Debtors().empty(); }
  // It blocks a switch without a member and fallback, but never a drain.
  bool IsFull(const KvLimits& limits) const;
  // Whether the namespace has never used late writes.
  bool empty() const { return eras.empty() && fallback_change == 0 && marker_set + listed == 0; }
  // Of Table::kLate.
  std::uint64_t digest() const {
    return markers.rows.digest + old_markers.rows.digest + expiries.rows.digest +
           expiries.old_rows.digest + list.digest;
  }
};

// The decoders fail for bytes that the encoders would not have written.
void Encode(const LateState& state, Encoder& out);
LateState DecodeLateState(Decoder& in);

}  // namespace quorate
