// storage/log/log_image.h — reads and checks a whole log store, without changing it.
//
// Model: one pass over all rows in key order. Every row must belong to what the rows before it announce, and
//   everything announced must be there. Only in a store with outlines may entries be unreadable (entry_survey.h).
// Errors: DataLoss with what and where; FailedPrecondition for a format that this release does not know.
#pragma once
#include <cstdint>
#include <vector>

#include "absl/status/statusor.h"
#include "engine/record.h"
#include "storage/kv.h"
#include "storage/log/log_outline.h"
#include "storage/rows.h"

namespace quorate {

struct GroupChain {
  std::uint32_t anchor = 0;  // check value that stands before the first entry
  std::uint32_t tail = 0;    // of the last entry; = anchor when there is none
};
struct LogImage {
  std::uint8_t format = 0;
  Recovered recovered;               // `applied` = start of each group
  std::vector<GroupChain> chains;    // of recovered.groups, in its order
  std::vector<OriginsRow> origins;   // likewise
  std::vector<LogOutline> outlines;  // likewise; empty if the store has none
  std::vector<RecoveredSizes> sizes;
  absl::Status damage;  // names the first unreadable entry
  std::vector<std::string> leftover_keys;
};

absl::StatusOr<LogImage> ReadLogImage(const KvReader& kv);

}  // namespace quorate
