// engine/kv/conflict_log.h — one node's latest conflict records of one namespace, in Table::kLost.
//
// Model: the records are no part of the replicated state. A state that replaces another one gets a copy of them.
//   Below cluster version 6 only records with values are stored, and no totals, so that older releases can read the table.
// Stored: a record is a row under its position, with the winner's version, and flags in place of the expiry time.
//   The totals are under the empty key. Errors: the state store's, and DataLoss for malformed rows.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "engine/eventual/merge.h"
#include "engine/map_port.h"

namespace quorate {

class ConflictLog {
 public:
  static constexpr std::uint64_t kMaxRecords = 10'000;
  static constexpr std::uint64_t kMaxBytes = std::uint64_t{16} << 20;

  static absl::StatusOr<ConflictLog> Open(const MapPort& map, const MapSpace& space);
  // Adds the records of `from` to those of `to`. The next `Add` enforces the limits.
  static absl::Status Copy(MapPort& map, const MapSpace& from, const MapSpace& to);

  // Appends the changes that store the conflicts, drop the oldest records beyond the limits, and remove the values that
  // were written before `values_since_ms`. Returns how many of the conflicts were recorded already.
  // The object is invalid unless the changes are written.
  absl::StatusOr<std::uint64_t> Add(const FoundConflicts& found, std::uint64_t values_since_ms,
                                    std::vector<MapChange>& changes);
  // Its one member has no node ID.
  absl::StatusOr<ConflictReport> List(const ConflictQuery& query) const;

 private:
  ConflictLog(const MapPort& map, const MapSpace& space) : map_(&map), space_(space) {}

  // In the order of their positions.
  absl::Status CountRecord(const MapRow& row);
  bool DecodeTotals(std::string_view totals);
  std::string EncodeTotals() const;
  bool IsOverLimit() const { return kept_ > kMaxRecords || bytes_ > kMaxBytes; }
  void CountDropped(std::uint64_t bytes);
  absl::Status DropOldest(std::vector<MapChange>& changes);
  absl::Status RemoveValues(std::uint64_t before_ms, std::vector<MapChange>& changes);
  absl::Status Read(const ConflictQuery& query, ConflictReport& page) const;

  const MapPort* map_;
  MapSpace space_;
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
