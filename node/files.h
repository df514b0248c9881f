// node/files.h — files that operators write, and the small ones that a node keeps beside its stores.
//
// Errors: InvalidArgument, naming the file and what is wrong with it; Internal for a fault that may pass. Threads: none.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace quorate {

// The same error, led by where it happened.
absl::Status In(const std::string& path, const absl::Status& status);

// Makes the entries of `directory` durable, and the path to it: calls fsync on it and on its parents in the same file system.
// Parents that this user cannot open or sync are skipped. Internal: an fsync failed.
absl::Status SyncDirectoryAndParents(const std::string& directory);

// The whole file.
absl::StatusOr<std::string> ReadFile(const std::string& path);

// What such a file says: a JSON object in which no name stands twice; comments are allowed. `path` is for errors.
absl::StatusOr<nlohmann::ordered_json> ParseObject(std::string_view text, const std::string& path);

// A node's own are lines of text, led by their check value, and replaced as a whole. false: it is as it was.
enum class Synced : bool { kNo, kYes };
bool WriteOwnFile(const std::string& path, std::string_view text, Synced synced);
// Where it writes first. It truncates a file that is there.
std::string TemporaryPathOf(const std::string& path);
// Empty: there is none. DataLoss: it is not what was written.
absl::StatusOr<std::string> ReadOwnFile(const std::string& path);

}  // namespace quorate
