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
#include "engine/rows/row_version.h"

namespace quorate {

struct ConflictWrite {
  Version version;
  bool is_delete = false;
  NodeId node = {};  // of its origin; only in a cluster's report, and 0 if it is not known
  friend bool operator==(const ConflictWrite&, const ConflictWrite&) = default;
};

struct Conflict {
  std::string key;
  ConflictWrite loser;
  ConflictWrite winner;                   // no version: recorded by release 0.4.0 or earlier
  std::optional<std::string> value = {};  // the loser's, if it is kept
  friend bool operator==(const Conflict&, const Conflict&) = default;

  std::string Position() const;
};

inline constexpr std::size_t kConflictPageRecords = 100;
inline constexpr std::size_t kConflictPageBytes = std::size_t{256}
                                                  << 10;  // one record may exceed it

struct ConflictQuery {
  std::string from = {};   // a position
  bool is_latest = false;  // the last page instead, without values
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

  // Merges another member's page for the same query. The result is one page again.
  void Add(ConflictReport other, const ConflictQuery& query);
  // Drops the records that exceed one page.
  void Truncate(const ConflictQuery& query);
};

std::string Encode(const ConflictQuery& query);
std::optional<ConflictQuery> DecodeConflictQuery(std::string_view bytes);
std::string Encode(const ConflictReport& report);
std::optional<ConflictReport> DecodeConflictReport(std::string_view bytes);

}  // namespace quorate
