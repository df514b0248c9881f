// engine/late/table.h — the delete markers and the late list, and the changes to them within one batch of entries.
//
// Model: the first byte of a key in Table::kLate says what it is.
//     'a' or 'b', key → a tombstone or a stub   a delete marker of an even or odd set
//     'c' or 'd', key → a stub                  an expiry marker, likewise
//     'l', position   → a record                of the late list
//   A full set of markers becomes the old one, and the set before it is dropped. The floor then covers its deletes. Its
//   expiries are forgotten: a late write undoes nothing if the key has expired. A set, and the list, are each deleted as one
//   range, so that takes constant time.
// Stored: do not change the layouts. Errors: the first one is kept in `status`, and reads then find nothing.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/eventual/conflict.h"
#include "engine/late/state.h"
#include "engine/late/submitter.h"
#include "engine/rows/row.h"

namespace quorate {

inline constexpr char kLateListPrefix = 'l';

std::string EncodeLateRank(const RowRank& rank);
// What a late write must exceed to replace this row or marker.
RowRank LateRankOf(const RowView& row);
// The stored rank of a plain strong write with this version. `refreshed`: the row whose value it keeps; nullptr: none.
std::string EncodeSubmittedRank(const Submitter& submitter, const Version& version,
                                const RowView* refreshed = nullptr);
// Of a row whose submitter has only refreshed another node's value, which may be a lock: the version of that value. Otherwise {}.
Version ForeignValueOf(const RowView& row);
// nullopt: the row is a marker, or malformed.
std::optional<Conflict> DecodeLateRecord(std::string_view key, std::string_view value);
bool IsLateRow(std::string_view key, std::string_view value);
// A page without members. The store scans only forwards, so `is_latest` gets the first page, without values.
absl::StatusOr<ConflictReport> ListLateRecords(const MapPort& map, const MapSpace& space,
                                               const LateState& state, const ConflictQuery& query,
                                               const KvLimits& limits);

class LateTable {
 public:
  // It keeps the floor, the totals and the digests in `state`.
  LateTable(const MapPort& map, const MapSpace& space, LateState& state, const KvLimits& limits)
      : map_(map), space_(space), state_(state), limits_(limits) {}

  // The key's marker with the highest rank. Its version is {} if there is none. Valid until the next call.
  RowView FindMarker(std::string_view key);
  // These do nothing unless it outranks the floor, and the key's marker of that kind.
  void AddMarker(std::string_view key, const RowView& marker);
  // For a late delete. The floor may cover its rank, but not the later time at which it is applied.
  void AddMarkerAtAnyRank(std::string_view key, const RowView& marker);
  void AddExpiryMarker(std::string_view key, const RowView& marker);
  void DropMarkers();
  // Does nothing if its position is listed already.
  void List(const Conflict& record);
  void ClearList() { Drop(kLateListPrefix, state_.list); }

  // Puts its range deletes at the front of `changes`.
  void Flush(std::vector<MapChange>& changes);
  const absl::Status& status() const { return status_; }

 private:
  // The two sets of one kind of marker.
  struct Sets {
    char first_prefix;
    std::uint64_t& number;
    LateRows& rows;
    LateRows& old_rows;
    std::optional<std::string>& found;  // the marker that was found last
    bool is_found_old = false;

    char prefix(std::uint64_t set) const {
      return static_cast<char>(first_prefix + static_cast<char>(set % 2));
    }
  };

  Sets Deletes();
  Sets Expiries();
  RowView Find(Sets& sets, std::string_view key);
  // Returns whether it was added.
  bool Add(Sets sets, std::string_view key, RowView marker);
  bool IsFull(const LateRows& rows) const;
  void StartSet(const Sets& sets);
  void StartDeleteSet();
  std::optional<std::string> Get(const std::string& key, const LateRows& rows);
  void Insert(std::string key, std::string value, LateRows& rows);
  void Drop(char prefix, LateRows& rows);

  const MapPort& map_;
  const MapSpace& space_;
  LateState& state_;
  const KvLimits& limits_;
  std::map<std::string, std::string> staged_;
  std::set<char> dropped_;
  std::optional<std::string> found_delete_;
  std::optional<std::string> found_expiry_;
  absl::Status status_;
};

}  // namespace quorate
