// storage/state/lost_ranges.h — the key ranges of the state store whose rows were destroyed by damage.
//
// Model: a set of keys. Each range keeps the error that caused it, which names the file.
// Invariants: ranges are not empty, disjoint and ascending.
// Stored: `format u8 · count varint`, then `from · to · cause` of each range, each with a varint length.
// Threads: none.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"

namespace quorate {

struct LostRange {
  std::string from;
  std::string to;  // exclusive
  std::string cause;
  friend bool operator==(const LostRange&, const LostRange&) = default;

  // What a read in the range fails with: DataLoss.
  absl::Status error() const;
};

class LostRanges {
 public:
  // nullopt: the bytes are malformed.
  static std::optional<LostRanges> Decode(std::string_view bytes);
  std::string Encode() const;

  void Add(LostRange range);
  // Removes the keys with from <= key < to.
  void Remove(std::string_view from, std::string_view to);

  // The first range with a key in from <= key < to; nullptr if there is none. `to` nullopt = to the end.
  const LostRange* FirstIn(std::string_view from, std::optional<std::string_view> to) const;
  // nullptr: the key is not lost.
  const LostRange* Containing(std::string_view key) const;
  const std::vector<LostRange>& ranges() const { return ranges_; }
  bool empty() const { return ranges_.empty(); }
  friend bool operator==(const LostRanges&, const LostRanges&) = default;

 private:
  std::vector<LostRange> ranges_;
};

}  // namespace quorate
