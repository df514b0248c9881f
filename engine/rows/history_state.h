// engine/rows/history_state.h — the part of a namespace's meta row that describes its history.
//
// Model: reads and new watches need a revision at or above the *floor*. The changes below it are removed later, a few at
//   a time. A *restart* gives up the whole history: when it is turned on for existing keys, after an eventual era, and
//   when writes may have been lost. Keys that were written without a history report the revision `base`.
// Stored: do not change the layout.
#pragma once
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "engine/base/strong.h"

namespace quorate::history {

// By how much the revision jumps when later writes may have been lost, and the time is of no use.
inline constexpr std::int64_t kRecoveryJump = 1'000'000'000;
// What a change counts towards `max_bytes` besides its key and the previous value.
inline constexpr std::uint64_t kBytesPerChange = 64;

inline std::int64_t Signed(Revision revision) {
  return static_cast<std::int64_t>(revision.value());
}

// Lua and its cjson print 14 digits, so their users round revisions from here on.
inline constexpr std::int64_t kFirstLongRevision = 100'000'000'000'000;

// The time, counted in revisions, for a namespace at revision `last`: 100,000 a second since 2026, which stays below
// kFirstLongRevision until 2057. A namespace that release 0.3.0 has made jump keeps that release's microseconds since 1970.
inline std::int64_t RevisionTime(std::int64_t last, std::int64_t unix_us) {
  constexpr std::int64_t kStartUs = 1'767'225'600'000'000;
  constexpr std::int64_t kUsPerRevision = 10;
  if (last >= kFirstLongRevision) return unix_us;
  return std::max<std::int64_t>(unix_us - kStartUs, 0) / kUsPerRevision;
}

// A bound on the revisions that were issued after `last` was copied. The same copy may be restored again, so the bound
// has to rise: it is the `RevisionTime`, unless the namespace has outrun that.
inline std::int64_t LastRevisionIssued(std::int64_t last, std::int64_t time) {
  return time > last ? time : last + kRecoveryJump;
}

// The payload of EntryKind::kRestartHistory: a `RevisionTime`. An empty one stands for 0.
// From version 8 on, a byte follows, and the entry also changes the origin of strong versions (`OriginAfterRestore`).
inline std::string EncodeRestartTime(std::int64_t time, bool renews_versions = false) {
  std::string out;
  Encoder(out).U64(static_cast<std::uint64_t>(time));
  if (renews_versions) out.push_back(1);
  return out;
}
inline bool RenewsVersions(std::string_view payload) {
  return payload.size() > sizeof(std::uint64_t);
}
inline std::int64_t DecodeRestartTime(std::string_view payload) {
  return payload.empty() ? 0 : static_cast<std::int64_t>(Decoder(payload).U64());
}

// A run of revisions whose changes are dropped together (history/table.h).
struct Span {
  std::int64_t first = 0;
  std::uint64_t changes = 0;     // that are still stored
  std::uint64_t large_rows = 0;  // of those, how many keep the replaced row apart
  std::uint64_t bytes = 0;       // what they count towards `State::bytes`
  std::uint64_t indexed =
      0;  // all changes that it has had; their index rows stay as long as the span
  std::uint64_t digest = 0;  // of all these rows
  friend bool operator==(const Span&, const Span&) = default;
};

struct Spans {
  std::int64_t from = 0;           // the changes before this revision are stored singly; 0: all are
  std::uint64_t single_bytes = 0;  // what those still count towards `State::bytes`
  std::uint64_t min_changes = 0;   // of a span of less than 1 MiB
  std::uint64_t max_inline_bytes = 0;  // a larger replaced row is stored apart from its change
  Span open = {};
  friend bool operator==(const Spans&, const Spans&) = default;

  bool is_on() const { return from != 0; }
};

struct State {
  // The retention; 0: no limit. The changes of the current revision are always kept.
  std::uint64_t max_revisions = 1'000'000;
  std::uint64_t max_bytes = std::uint64_t{256} << 20;

  std::int64_t base = 0;
  std::int64_t floor = -1;
  std::int64_t swept = 0;  // all changes below it are removed, and perhaps some of its own
  std::uint64_t bytes = 0;
  std::uint64_t leases = 0;
  std::uint64_t lease_serial = 0;  // of the last grant or renewal
  std::uint64_t digest = 0;        // sum over the history's tables, mod 2^64
  Spans spans = {};
  friend bool operator==(const State&, const State&) = default;

  // The changes from this revision on are all still stored.
  std::int64_t intact_from() const { return std::max(base + 1, std::min(floor, swept + 1)); }

  // Two steps: a watcher that has seen `revision` resumes at the next one, which has to be compacted already.
  void RestartAfter(std::int64_t last, Revision& revision) {
    base = last + 1;
    floor = last + 2;
    revision = Revision(static_cast<std::uint64_t>(floor));
  }

  // It allows a sixteenth more than the retention, so that not every write is followed by a `Trim`.
  bool NeedsTrim(std::int64_t revision) const {
    const auto exceeds = [](std::uint64_t amount, std::uint64_t limit) {
      return limit != 0 && amount > limit && amount - limit > limit / 16;
    };
    const auto kept = static_cast<std::uint64_t>(revision + 1 - std::max<std::int64_t>(floor, 1));
    return swept < floor || exceeds(kept, max_revisions) ||
           (exceeds(bytes, max_bytes) && floor < revision);
  }
};

inline void Encode(const Span& span, Encoder& out) {
  for (const std::uint64_t number : {static_cast<std::uint64_t>(span.first), span.changes,
                                     span.large_rows, span.bytes, span.indexed})
    out.Varint(number);
  out.U64(span.digest);
}

inline Span DecodeSpan(Decoder& in) {
  return {static_cast<std::int64_t>(in.Varint()),
          in.Varint(),
          in.Varint(),
          in.Varint(),
          in.Varint(),
          in.U64()};
}

inline void Encode(const State& state, Encoder& out) {
  for (const std::int64_t revision : {state.base, state.floor, state.swept})
    out.U64(static_cast<std::uint64_t>(revision));
  for (const std::uint64_t number : {state.max_revisions, state.max_bytes, state.bytes,
                                     state.leases, state.lease_serial, state.digest})
    out.U64(number);
  const Spans& spans = state.spans;
  if (!spans.is_on()) return;
  for (const std::uint64_t number : {static_cast<std::uint64_t>(spans.from), spans.single_bytes,
                                     spans.min_changes, spans.max_inline_bytes})
    out.Varint(number);
  Encode(spans.open, out);
}

inline State DecodeState(Decoder& in, bool has_spans) {
  State state;
  for (std::int64_t* const revision : {&state.base, &state.floor, &state.swept})
    *revision = static_cast<std::int64_t>(in.U64());
  for (std::uint64_t* const number : {&state.max_revisions, &state.max_bytes, &state.bytes,
                                      &state.leases, &state.lease_serial, &state.digest})
    *number = in.U64();
  if (has_spans)
    state.spans = {static_cast<std::int64_t>(in.Varint()), in.Varint(), in.Varint(), in.Varint(),
                   DecodeSpan(in)};
  if (has_spans != state.spans.is_on()) in.Fail();
  return state;
}

}  // namespace quorate::history
