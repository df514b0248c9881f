// node/files.h — files that operators write.
//
// Errors: InvalidArgument, naming the file and what is wrong with it. Threads: none.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace quorate {

// The same error, led by where it happened.
absl::Status In(const std::string& path, const absl::Status& status);

// The whole file.
absl::StatusOr<std::string> ReadFile(const std::string& path);

// What such a file says: a JSON object in which no name stands twice; comments are allowed. `path` is for errors.
absl::StatusOr<nlohmann::ordered_json> ParseObject(std::string_view text, const std::string& path);

}  // namespace quorate
