// engine/kv/v1/execute.h — runs the commands and queries of release 0.1.0.
//
// Invariants: a refused command touches no row and leaves the revision.
// Errors: a status from the state store.
#pragma once
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "engine/kv/v1/command_view.h"
#include "engine/rows/overlay.h"

namespace quorate {

// Whether it goes beyond a limit for keys, values or batches.
bool IsTooBig(const CommandView& command, const KvLimits& limits);
// Whether an eventual namespace takes it, and whether it then refreshes an expiry time.
enum class Mergeable : std::uint8_t { kNo, kYes, kWithRefresh };
Mergeable MergeableAs(const CommandView& command);
inline bool IsUnconditional(const CommandView& command) {
  return MergeableAs(command) != Mergeable::kNo;
}

// Decides `command`, whose writes have this version, on `rows` over what `meta` speaks of, and returns the encoded
// reply. The revision rises if a row changed. Requires: it is not Transactions (txn_batch.h).
absl::StatusOr<std::string> Execute(const CommandView& command, const Version& version,
                                    const KvLimits& limits, RowOverlay& rows, KvMeta& meta);

// The encoded reply to a Get or a Range.
absl::StatusOr<std::string> AnswerQuery(const QueryView& query, const KvLimits& limits,
                                        const RowOverlay& rows, const KvMeta& meta);

}  // namespace quorate
