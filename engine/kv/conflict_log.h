// engine/kv/conflict_log.h — one node's latest conflict records of one namespace, in Table::kLost.
//
// Model: the records are no part of the replicated state. A state that replaces another one gets a copy of them.
//   For old writes, only records with values are stored, and no totals.
// Stored: a record is a row under its position, with the winner's version, and flags in place of the expiry time.
//   The totals are under the empty key. Errors: the state store's, and DataLoss for malformed rows.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/eventual/merge.h"
#include "engine/map_port.h"
#include "engine/options.h"

namespace quorate {

class ConflictLog {
 public:
  static absl::StatusOr<ConflictLog> Open(const MapPort& map, const MapSpace& space,
                                          const KvLimits& limits);
  // Adds the records of `from` to those of `to`. The next `Add` enforces the limits.
  static absl::Status Copy(MapPort& map, const MapSpace& from, const MapSpace& to,
                           const KvLimits& limits);

  // Appends the changes that store the conflicts, drop the oldest records beyond the limits, and remove the values that
  // were written before `values_since_ms`. Returns how many of the conflicts were recorded already.
  // The object is invalid unless the changes are written.
  absl::StatusOr<std::uint64_t> Add(const FoundConflicts& found, std::uint64_t values_since_ms,
                                    std::vector<MapChange>& changes);
  // Its one member has no node ID.
  absl::StatusOr<ConflictReport> List(const ConflictQuery& query, const KvLimits& limits) const;

 private:
  ConflictLog(const MapPort& map, const MapSpace& space, const KvLimits& limits)
      : map_(&map),
        space_(space),
        max_records_(limits.max_conflict_records),
        max_bytes_(limits.max_conflict_bytes) {}

  // In the order of their positions.
  absl::Status CountRecord(const MapRow& row);
  bool DecodeTotals(std::string_view totals);
  std::string EncodeTotals() const;
  bool IsOverLimit() const { return kept_ > max_records_ || bytes_ > max_bytes_; }
  void CountDropped(std::uint64_t bytes);
  absl::Status DropOldest(std::vector<MapChange>& changes);
  absl::Status RemoveValues(std::uint64_t before_ms, std::vector<MapChange>& changes);
  absl::Status Read(const ConflictQuery& query, const KvLimits& limits, ConflictReport& page) const;

  const MapPort* map_;
  MapSpace space_;
  std::uint64_t max_records_;
  std::uint64_t max_bytes_;
  bool stores_totals_ = false;
  std::uint64_t kept_ = 0;
  std::uint64_t bytes_ = 0;
  std::uint64_t dropped_ = 0;
  Version newest_;
  std::string first_ = std::string(1, '\0');  // no record is before this position
  std::optional<std::string>
      first_value_;  // nor one with a value before this; nullopt: none has one
};

}  // namespace quorate
