// storage/recovery/verify.h — verifies a whole state store offline.
//
// Model: every row of every namespace is read. Row checksums must match, and the rows must add up to the row count and
//   digests that the namespace's meta row records, so a row that is missing is detected too.
// Errors: DataLoss, naming the namespace; the store's own. Threads: one.
#pragma once
#include "absl/status/status.h"
#include "engine/record.h"
#include "storage/state/map_store.h"

namespace quorate {

absl::Status VerifyState(const MapStore& map, const MapSpace& space);
// Verifies the state of each namespace of `node`, as `ReadNode` returned it.
absl::Status VerifyStates(const MapStore& map, const Recovered& node);

}  // namespace quorate
