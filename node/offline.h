// node/offline.h — what can be done with the data of a node that does not run.
//
// Errors: DataLoss for damage, with what and where; FailedPrecondition for a folder without data, or one that is in use.
#pragma once
#include <string>

#include "absl/status/statusor.h"
#include "node/settings.h"

namespace quorate {

// Reads all of it, and compares it with its check values. Returns what the folder holds, for people.
absl::StatusOr<std::string> CheckData(const std::string& folder);

// What is left of a cluster whose majority is gone for good becomes a cluster of its own, by another name (storage/recovery/alone.h).
// `settings` are those of the new one, whose data folder must be empty; the old folder stays as it is.
// With `salvage` it gives up what is damaged (storage/recovery/salvage.h). Returns a list of that, for people.
absl::StatusOr<std::string> BeginAlone(const std::string& from, const Settings& settings,
                                       bool salvage);

}  // namespace quorate
