// engine/late/entry.h — the payloads of EntryKind::kLate, and the ranks of late writes.
//
// Model: any entry may be repeated, delayed or lost. Its result is an encoded `LateReply`. late/applier.h states the rule.
//   A *fallback write* is an `EventualWrite` in an origin log of a strong era, whose `replaced` is its `FallbackBase`.
//   A compaction of that log repeats it in a later entry. Its `seen` is then the timestamp that it was made with.
// Stored and sent: do not change the layouts. Errors: nullopt for malformed bytes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "engine/late/state.h"

namespace quorate {

// These stand in a rank where a strong version has its origin, which never comes near them.
inline constexpr std::uint16_t kBaseOrigin = 0xffff;
inline constexpr std::uint16_t kRefreshOrigin =
    0xfffe;  // fallback has refreshed that entry's value

// It sorts after the versions of all entries up to `applied`, and before those of later ones.
inline Version FallbackBase(std::uint32_t era, Index applied) {
  return {.era = era, .ord = applied.value(), .origin = kBaseOrigin};
}

// The timestamp with which a fallback write of this entry was made.
inline Stamp StampOfFallback(const EventualWrite& write, Stamp entry) {
  return write.seen.empty() ? entry : Stamp(Decoder(write.seen).Varint());
}

// Consecutive entries of one origin's log, including its promises. If the cursor is at `follows`, they are decided, and it moves to `end`.
struct LateWrites {
  std::uint32_t era = 0;
  WriterId origin;
  NodeId branch =
      {};  // see `LateCursor`; with one, the writes of an era that is not open are listed
  OriginPlace follows;
  OriginPlace end;
  std::uint64_t lost = 0;  // entries that it skips because they are unreadable
  std::vector<OriginEntry> entries;
  bool is_version7 = false;    // selects the rule, and allows the next field
  OriginSeq complete_at = {};  // if it skips compacted entries: see `CursorHold`
};
// In constant time.
std::size_t CountWrites(const OriginEntry& entry);

// The node has drained the era, and writes no more in it.
struct SettleDebt {
  std::uint32_t era = 0;
  NodeId node;
  Index since;  // `LateEra::since`, so that a delayed copy does not settle a later debt
};

// Of a node that is no longer a member.
struct CancelDebts {
  NodeId node;
};

// Denying fallback gives each member a debt in the current era. Allowing it again replaces these debts.
struct SetFallback {
  FallbackPolicy policy;
  std::uint64_t follows = 0;  // `LateState::fallback_change`
  NodeSet members = {};       // set by the leader as it appends the entry (`WithMembers`)
};

// Empties the list, unless it has grown since the operator read it.
struct ClearLateList {
  std::uint64_t listed = 0;  // `LateState::listed` at that time
};

// While fallback is allowed, denies it to exactly these nodes, and gives each a debt.
struct SetLeaving {
  NodeSet nodes;
};

// Stored: do not reorder.
using LateEntry =
    std::variant<LateWrites, SettleDebt, CancelDebts, SetFallback, ClearLateList, SetLeaving>;

// With any but kDone, the entry has changed nothing.
enum class LateStatus : std::uint8_t {
  kDone,  // by this entry, or by a copy of it
  kMalformed,
  kChanged,    // `follows`, `listed` or `since` is not the current one
  kNotStrong,  // these three refuse to allow fallback
  kHasHistory,
  kFull,     // `LateState::IsFull`
  kNotOpen,  // the era of `LateWrites`
};
struct LateReply {
  LateStatus status = LateStatus::kDone;
  LateState now;
  std::uint64_t cleared = 0;  // records, by this entry
};

std::string EncodeLateEntry(const LateEntry& entry);
std::optional<LateEntry> DecodeLateEntry(std::string_view bytes);
std::string Encode(const LateReply& reply);
std::optional<LateReply> DecodeLateReply(std::string_view bytes);
// Sets the members of an encoded `SetFallback`. Any other payload stays as it is.
Payload WithMembers(Payload entry, const NodeSet& members);

}  // namespace quorate
