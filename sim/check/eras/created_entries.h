// sim/check/eras/created_entries.h — every entry that was created in one eventual era, by log and by key.
//
// Model: an entry is *created* when its writer first appends it. It is removed again only if a crash
//   takes it from its writer's disk before it is durable, which frees its sequence number.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/check/era_coverage.h"

namespace quorate::sim {

using WritesByKey = std::map<std::string, std::vector<CreatedWrite>>;

struct CreatedEntries {
  // The write as it is recorded. `version` is that of its entry.
  static CreatedWrite WriteOf(OriginAt dot, Version version, const EventualWrite& write);

  // Requires: `dot` is the next entry of its log.
  void Append(OriginAt dot, const OriginEntry& entry);
  // Removes the entries of that log from `from` on, and their writes.
  void Truncate(WriterId writer, OriginSeq from);
  // The entry may have changed the key's expiry time after it put the value.
  void MarkRetimed(std::optional<OriginAt> dot, const std::string& key);

  // nullptr: there is no such entry.
  const CreatedEntry* Find(OriginAt dot) const;
  // nullptr: the entry does not write the key.
  const CreatedWrite* FindWrite(OriginAt dot, const std::string& key) const;
  // The entry that the node acknowledges with this token: the latest of its own that the token covers.
  std::optional<OriginAt> AcknowledgedBy(NodeId node, const VersionVector& token) const;

  CreatedLogs logs;
  std::map<WriterId, NodeId> creators;  // of each log
  WritesByKey writes;                   // including the rows that the era began with
  bool has_expiry = false;              // some write has an expiry time
};

}  // namespace quorate::sim
