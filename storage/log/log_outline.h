// storage/log/log_outline.h — what Raft has to know of a log's entries even if they are unreadable.
//
// Model: the terms of the entries, as runs, and the configurations among them. From format 4 on it is stored in a row
//   of its own, which changes only with the term, the members or a compaction. Index and term identify an entry, so the
//   outline also tells a stale entry from the right one.
// Stored: do not change the layout.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/record.h"

namespace quorate {

struct LogOutline {
  std::vector<TermRun> terms;
  std::vector<PlacedConfiguration> configurations;

  // 0 before the first entry.
  Term TermAt(Index index) const;
  // Returns whether the outline has changed.
  bool Append(Index index, const Entry& entry);
  // Keeps the entries (start, last].
  void Keep(Index start, Index last);

  std::string Encode() const;
  // nullopt: malformed, or not the outline of the entries (start, last].
  static std::optional<LogOutline> Decode(std::string_view content, EntryId start, Index last);
};

}  // namespace quorate
