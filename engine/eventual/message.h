// engine/eventual/message.h — what replicas of an eventual era tell each other.
//
// Model: one struct a message; `EraMessage` is the closed list. A message is of one era of one namespace: `EraGossip` says
//   which, and a replica that is in another one takes nothing from it.
// Invariants: what is said to be held is durable at its sender, and so are entries. Only a question may name more.
#pragma once
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "engine/base/time.h"
#include "engine/eventual/origin_log.h"
#include "engine/eventual/vector.h"

namespace quorate {

// Entries of one origin that follow `before`. `oldest`: they were asked for, and nothing that comes before them is kept any more;
// then there may be none.
struct EraEntries {
  WriterId origin;
  OriginPlace before;
  std::vector<OriginEntry> entries;
  bool oldest = false;
  friend bool operator==(const EraEntries&, const EraEntries&) = default;
};
// Where the sender's log of an origin ends.
struct OriginTip {
  WriterId origin;
  OriginPlace last;
  friend bool operator==(const OriginTip&, const OriginTip&) = default;
};
// What the sender knows another member to hold of an origin. It only serves reports of the lag.
struct MemberProgress {
  NodeId member;
  WriterId origin;
  OriginSeq held;
  Stamp oldest_missing;  // 0: unknown, or it has all that the sender has
  friend bool operator==(const MemberProgress&, const MemberProgress&) = default;
};
// "I hold this durably." Also the acknowledgement of entries, and the answer to an `EraAsk`.
struct EraHave {
  VersionVector have;
  bool gap = false;  // entries came that do not follow on: what was sent since is to be sent again
  std::uint64_t round = 0;  // the latest that was asked for before `have` was taken; 0: none
  // While the namespace is about to leave the era: the entry of its log since which the sender takes no write. Then `have`
  // grows only by what the cut names. 0: it takes them.
  Index fence = {};
  bool still = false;  // the map holds all of it, and
  Digest rows = {};    // this is the digest of the rows
  Index applied =
      {};  // the entry of the namespace's log that the map is as of: it may have let go of tombstones
  // The map had other rows than those of most members, and waits to be replaced.
  bool spoiled = false;
  NodeId rows_of = {};  // whose witness its rows are (LogStart::rows_of); 0: its own
  // The epoch of the configuration that the sender goes by, for good. By one in which it does not vote it has written all that it
  // ever will.
  std::uint64_t members = 0;
  // The sender's refreshes that `have` does not cover were or will be made with at least this merged; nullopt: with `have`.
  std::optional<VersionVector> refresh_floor = {};
  std::vector<OriginTip> tips = {};           // in about one message a second
  std::vector<MemberProgress> progress = {};  // with the tips
  WriterId writer = {};                       // that the sender appends to
  Digest writers = {};  // with `writer`: of all members' writers, as the sender knows them
  // With `writer`: `have` counts towards no quorum write, because the era may end without some of it.
  bool is_provisional = false;
  friend bool operator==(const EraHave&, const EraHave&) = default;
};
// "Send me what you hold beyond this, of origins that are not yours." Answered by entries, once. `have` is not all durable:
// it promises nothing.
struct EraPull {
  VersionVector have;
  friend bool operator==(const EraPull&, const EraPull&) = default;
};
// "What do you hold now?" `round` is the asker's nth question.
struct EraAsk {
  std::uint64_t round = 0;
  friend bool operator==(const EraAsk&, const EraAsk&) = default;
};
// The era has ended without the receiver, which can fetch no more of its entries.
struct EraEnded {
  friend bool operator==(const EraEnded&, const EraEnded&) = default;
};
using EraMessage = std::variant<EraEntries, EraHave, EraPull, EraAsk, EraEnded>;

struct EraGossip {
  std::uint32_t era = 0;
  EraMessage message;
  friend bool operator==(const EraGossip&, const EraGossip&) = default;
};

// For measuring the round trip (engine/time/link_delays.h).
struct NoticeTiming {
  MonoTime sent;                      // on the sender's clock
  std::optional<MonoTime> echo = {};  // on the receiver's
  friend bool operator==(const NoticeTiming&, const NoticeTiming&) = default;
};
// The sender's wall clock, and its cluster time if it is verified (cluster_clock.h). Concerns no single group.
struct ClockNotice {
  WallTime wall;
  std::optional<WallTime> agreed = {};
  std::optional<NoticeTiming> timing = {};
  friend bool operator==(const ClockNotice&, const ClockNotice&) = default;
};

}  // namespace quorate
