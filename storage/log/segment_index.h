// storage/log/segment_index.h — where the value of each row of a segment store is.
//
// Model: an ordered map from key to the place and checksum of its value, built by applying batches.
//   The values of *resident* rows are also kept in memory.
// Invariants: every resident row has a place; a segment's live bytes are those of the rows in it.
// Errors: none. Threads: none.
#pragma once
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include <map>
#include "absl/container/btree_map.h"
#include "storage/kv.h"
#include "storage/log/segment_record.h"
#include "storage/mem_kv.h"

namespace quorate {

using KeyFilter = bool (*)(std::string_view key);

class SegmentIndex {
 public:
  struct Place {
    SegmentPosition begin;
    std::uint32_t size = 0;
    std::uint32_t crc = 0;  // not set for a resident row
  };
  using Places = absl::btree_map<std::string, Place, std::less<>>;

  // `is_resident` may be null: no row is resident.
  explicit SegmentIndex(KeyFilter is_resident) : is_resident_(is_resident) {}

  // The bytes that a row counts as.
  static std::size_t RowCost(std::string_view key, std::size_t value_bytes);

  // Applies the batch whose payload starts at `at`. false: it is malformed, and applied in part.
  bool Apply(std::string_view payload, SegmentPosition at);
  void Erase(std::string_view key);
  // Replaces all resident rows. The new ones count as live in `segment` until they are rewritten.
  void ReplaceResident(const KvImage& rows, std::uint32_t segment);

  // From now on, collects the changes of resident rows for `TakeChanges`.
  void TrackChanges() { tracks_changes_ = true; }
  KvBatch TakeChanges() { return std::exchange(changes_, {}); }

  const Places& places() const { return places_; }
  const KvImage& resident() const { return resident_; }
  // Null if the row is absent or not resident.
  const std::string* ResidentValue(std::string_view key) const;
  std::size_t live_bytes() const { return live_bytes_; }
  std::size_t LiveBytesIn(std::uint32_t segment) const;

 private:
  bool IsResident(std::string_view key) const {
    return is_resident_ != nullptr && is_resident_(key);
  }
  void Put(std::string_view key, std::string_view value, SegmentPosition at);
  void EraseRows(const Places::iterator& begin, const Places::iterator& end);
  void Release(std::string_view key, const Place& place);

  KeyFilter is_resident_;
  Places places_;
  KvImage resident_;
  std::map<std::uint32_t, std::size_t> live_bytes_by_segment_;
  std::size_t live_bytes_ = 0;
  bool tracks_changes_ = false;
  KvBatch changes_;
};

}  // namespace quorate
