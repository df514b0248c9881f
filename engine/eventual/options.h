// engine/eventual/options.h — the settings of eventual namespaces, and what a client may ask of one.
#pragma once
#include <cstddef>
#include <cstdint>

#include "engine/base/strong.h"
#include "engine/base/time.h"
#include "engine/eventual/clock.h"
#include "engine/limit_table.h"

namespace quorate {

struct EraOptions {
  ClockLimits clock;
  Duration resend = Milliseconds(200);       // what was sent and not acknowledged; doubles
  Duration resend_most = Milliseconds(800);  // up to here
  Duration notice = Milliseconds(100);       // between two vectors to a peer that is up
  Duration collect_every = Seconds(5);       // while something that was deleted is still there
  std::uint64_t collect_most =
      1'000;  // deleted rows at a time, about, and as many that are over; >= 1
  std::uint64_t drop_every =
      10'000;  // entries of an origin that everybody holds, before they are dropped
  // For a member that is away so many are kept, up to twice as many: one that lacks more is sent a state. The others go once the
  // namespace's log says that a majority holds them.
  std::uint64_t keep_most = 1'000'000;
  Duration predrain_most =
      Seconds(60);  // for everybody to catch up, before a switch to strong is given up
  Duration fenced_most = Seconds(2);  // for the time in which nobody writes, whoever leads
  std::uint64_t predrain_lag =
      1'000;                       // entries that a member may lack when the others stop writing
  std::size_t max_entries = 1024;  // of one message or read; keys of one merge; >= 1
  std::size_t max_bytes = std::size_t{1} << 20;  // of one message; a larger single entry still goes
  std::size_t max_in_flight = 4096;              // entries sent to a peer and not acknowledged
  std::size_t max_pending = 10'000;              // own writes under way; reads under way
  std::size_t max_unmerged_bytes = std::size_t{64} << 20;  // own entries on their way to the map
  std::size_t cache_entries = 4096;                 // merged entries kept in memory per origin
  std::size_t cache_bytes = std::size_t{16} << 20;  // of these
  std::uint64_t max_in_flight_bytes = std::uint64_t{8} << 20;  // of `max_in_flight`; >= 1
  QUORATE_ERA_LIMITS(QUORATE_DECLARE_LIMIT)
};

// How many replicas hold a write durably before it is answered: a number from 1 on, or one of those below.
using Copies = Strong<struct CopiesTag, std::uint16_t>;
inline constexpr Copies kOneCopy{1};
inline constexpr Copies kQuorumOfCopies{0xfffe};  // a majority of those that vote
inline constexpr Copies kAllCopies{0xffff};       // every member

enum class ReadLevel : std::uint8_t {
  kLocal = 1,   // what the node shows now
  kQuorum = 2,  // all that a majority held when the read came in
};

}  // namespace quorate
