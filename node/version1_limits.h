// node/version1_limits.h — the size limits by which this data directory applies commands of cluster version 1.
//
// Model: such commands carry no limits. To replay them the same way after a change of settings, the limits of the first
//   boot are kept in DATA/limits.
// Errors: DataLoss for a damaged file, FailedPrecondition if it cannot be written.
#pragma once
#include <string>

#include "absl/status/statusor.h"
#include "engine/options.h"
#include "storage/kv.h"

namespace quorate {

// Those in the file; if there is none, it is written with `current`.
absl::StatusOr<SizeLimits> PinVersion1Limits(const std::string& data, const SizeLimits& current);
// Whether the log has recorded cluster version 2 or later, whose commands carry their limits. Reads the whole log.
bool IsPastVersion1(Kv& log);
// Writes the file with `current`, whatever it holds.
absl::StatusOr<SizeLimits> ReplaceVersion1Limits(const std::string& data,
                                                 const SizeLimits& current);
// For a data directory that continues the log of another one.
absl::Status CopyVersion1Limits(const std::string& from, const std::string& to);

}  // namespace quorate
