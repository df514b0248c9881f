// tools/cli/late_list.h — the records of a late list, and what they amount to for each key.
//
// Model: the list is in the order of the writes, so a key's outcome is that of its last record.
// Errors: Failure is thrown.
#pragma once
#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <set>
#include <string>

#include "tools/cli/args.h"
#include "tools/cli/connection.h"

namespace quorate::cli {

// An empty part selects everything.
struct ConflictFilter {
  std::set<std::string> keys;
  std::string prefix;
  std::set<std::string> reasons;

  // Takes --prefix and --reason; the caller adds the keys.
  static ConflictFilter Take(Args& args);
  bool empty() const { return keys.empty() && prefix.empty() && reasons.empty(); }
  bool MatchesKey(const std::string& key) const;
  bool Matches(const RespReply& record) const;
};

// Whether the write of the record changed only a TTL.
bool IsTtlChange(const RespReply& record);

struct KeyOutcome {
  RespReply last;  // its last record
  std::uint64_t records = 0;
  bool changes_only_ttl = true;  // all its records do
  // The version that may be overwritten (net/api/late_guards.h). nullopt: none, or it was not read.
  std::optional<std::string> guard;

  const std::string& key() const;
  const std::string& value() const;
  std::int64_t expires_ms() const;  // 0: never
  // Whether the key is absent in the end: it was deleted, or its TTL has passed.
  bool IsAbsent(std::int64_t now_ms) const;
  // "put", "ttl", "delete" or "expired".
  const char* Kind(std::int64_t now_ms) const;
  // The kind with the expiry time, for people.
  std::string Text(std::int64_t now_ms) const;
  nlohmann::ordered_json ToJson(std::int64_t now_ms) const;
};
using KeyOutcomes = std::map<std::string, KeyOutcome>;

enum class WithGuards : bool { kNo, kYes };
// Reads the whole list. A reason selects a key by its last record, so that no earlier write stands in for that one.
KeyOutcomes ReadKeyOutcomes(Connection& connection, const std::string& name,
                            const ConflictFilter& filter, WithGuards guards);
void WarnIfOutOfDate(const RespReply& page);
// By the node's calendar.
std::int64_t NodeTimeMs(Connection& connection);

}  // namespace quorate::cli
