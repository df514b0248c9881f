// engine/repair/entry_recovery.h — recovers unreadable entries of an origin from the rows that they have written.
//
// Model: a row has all that its write had, and names its entry by origin and timestamp. One scan of the state collects the rows of
//   the gap. They do not show the order of an entry's writes, or an entry without writes, so a search guesses those. The chain
//   digest decides: the result is the lost entries byte for byte, or nothing.
// Limits: it fails if one of the writes was overwritten, collected or stripped of its value, or if the search exceeds its budget.
// Source: docs/internals/adr/0019-damage-repair.md.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/options.h"
#include "engine/repair/origin_gap.h"
#include "engine/repair/row_pages.h"

namespace quorate {

class EntryRecovery {
 public:
  // `starts`: the places from which the entries up to the anchor are of use.
  EntryRecovery(std::uint32_t era, WriterId origin, std::vector<OriginPlace> starts,
                GapAnchor anchor);

  // The range of the state to read next.
  Payload NextRange() const { return EncodeRowRange(range_); }
  // false: the scan is over.
  // The oldest rows are dropped beyond `max_recovery_row_bytes`.
  bool AddPage(std::string_view bytes, const Options& options);
  std::optional<LogBatch> Recover(const Options& options) const;

 private:
  std::uint32_t era_;
  WriterId origin_;
  std::vector<OriginPlace> starts_;
  GapAnchor anchor_;
  RowRange range_{Table::kRow};
  std::multimap<Stamp, MapRow> rows_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
