// node/offline.h — what can be done with the data of a node that does not run.
//
// Errors: DataLoss for damage, with what and where; FailedPrecondition for a folder without data, or one that is in use.
#pragma once
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/settings.h"

namespace quorate {

// Reads all of it, and compares it with its check values. Returns what the folder holds, for people.
absl::StatusOr<std::string> CheckData(const std::string& folder);

// What is left of a cluster whose majority is gone for good becomes a cluster of its own, by another name (storage/recovery/alone.h).
// `settings` are those of the new one, whose data folder must be empty; the old folder stays as it is.
absl::Status BeginAlone(const std::string& from, const Settings& settings);
// The same for the data directories of several members, in any order, which may be damaged (storage/recovery/salvage.h).
// Returns a list of what is given up, for people.
absl::StatusOr<std::string> SalvageAlone(const std::string& from,
                                         const std::vector<std::string>& others,
                                         const Settings& settings);

}  // namespace quorate
