// node/version1_limits.h — the size limits by which this data directory applies the oldest logged commands.
//
// Model: such commands carry no limits. To replay them the same way after a change of settings, the limits of the first
//   boot are kept in DATA/limits.
// Errors: DataLoss for a damaged file, FailedPrecondition if it cannot be written.
#pragma once
#include <string>

#include "absl/status/statusor.h"
#include "engine/options.h"
#include "storage/recovery/recovery.h"

namespace quorate {

// Those in the file; if there is none, it is written with `current`.
absl::StatusOr<SizeLimits> PinVersion1Limits(const std::string& data, const SizeLimits& current);
// Whether the log has such a command that is not applied yet.
bool NeedsVersion1Limits(const RecoveredNode& node);
// Writes the file with `current`, whatever it holds.
absl::StatusOr<SizeLimits> ReplaceVersion1Limits(const std::string& data,
                                                 const SizeLimits& current);
// For a data directory that continues the log of another one.
absl::Status CopyVersion1Limits(const std::string& from, const std::string& to);

}  // namespace quorate
