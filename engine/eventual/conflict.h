// engine/eventual/conflict.h — the writes that lost a conflict, and how they are listed.
//
// Model: a record's *position* is the loser's version and the key, so two nodes that record one loss agree on it. They may
//   name different winners.
// Sent: do not change the layouts. Errors: nullopt for bytes that `Encode` would not have written.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/base/strong.h"
#include "engine/options.h"
#include "engine/rows/row_version.h"

namespace quorate {

// Why a record is in the late list (late/applier.h). Stored: do not renumber.
enum class LateReason : std::uint8_t {
  kNotLate,     // it is a conflict of an eventual era
  kOutranked,   // by a write of its key
  kBelowFloor,  // its key may have been deleted
  kExpired,     // a refresh of a value that is gone; only by the rule of old late writes
  kEventual,    // it arrived in an eventual era
  kUnordered,   // its era was not open, or its base is not in the log
  kDisplaced,   // a late write has replaced it without having seen it
};
constexpr LateReason LastOf(LateReason /*any*/) { return LateReason::kDisplaced; }
const char* NameOf(LateReason reason);

struct ConflictWrite {
  Version version;
  bool is_delete = false;
  NodeId node = {};        // of its origin; only in a cluster's report, and 0 if it is not known
  bool is_strong = false;  // a winner whose version has a log index, not a timestamp and an origin
  friend bool operator==(const ConflictWrite&, const ConflictWrite&) = default;
};

struct Conflict {
  std::string key;
  ConflictWrite loser;
  ConflictWrite winner;                   // no version: recorded by release 0.4.0 or earlier
  std::optional<std::string> value = {};  // the loser's, if it is kept
  // In the late list, a put always has its value. Only kOutranked and kDisplaced have a winner.
  LateReason late = LateReason::kNotLate;
  std::uint64_t expiry_ms = 0;  // of a late record's value, in cluster time
  bool is_refresh = false;      // of a late record: it changed only the expiry time
  friend bool operator==(const Conflict&, const Conflict&) = default;

  std::string Position() const;
};

// One byte holds a record's reason and `is_refresh`.
std::uint8_t EncodeLateReason(const Conflict& record);
bool DecodeLateReason(std::uint8_t byte, Conflict& record);

struct ConflictQuery {
  std::string from = {};   // a position
  bool is_latest = false;  // the last page instead, without values
  bool is_late_only = false;
};

// A page of one member's records, or of all members'.
struct ConflictReport {
  struct Member {
    NodeId node;
    std::uint64_t counted = 0;  // since it started
    std::uint64_t kept = 0;
    std::uint64_t dropped = 0;
  };
  std::vector<Conflict> records;  // by position
  std::optional<std::string> next;
  std::vector<Member> members;  // that have replied
  std::vector<NodeId> missing;
  // Of the late list, by the most recent member: the records that were ever added, and those that were cleared.
  std::uint64_t late_listed = 0;
  std::uint64_t late_cleared = 0;

  // Merges another member's page for the same query. The result is one page again.
  void Add(ConflictReport other, const ConflictQuery& query, const KvLimits& limits);
  // Drops the records that exceed one page.
  void Truncate(const ConflictQuery& query, const KvLimits& limits);
};

std::string Encode(const ConflictQuery& query);
std::optional<ConflictQuery> DecodeConflictQuery(std::string_view bytes);
std::string Encode(const ConflictReport& report);
std::optional<ConflictReport> DecodeConflictReport(std::string_view bytes);

}  // namespace quorate
