// storage/system_error.h — tells the errors of the file system that may pass from those that need an operator.
#pragma once
#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <system_error>

#include "absl/status/status.h"

namespace quorate {

// Only a wrong path or wrong permissions need an operator. A file system also turns read-only by itself, after an error.
inline bool MayPass(int code) {
  constexpr std::array kMisconfigured = {EACCES, EPERM,  ENOENT, ENOTDIR,
                                         EISDIR, EEXIST, ELOOP,  ENAMETOOLONG};
  return !std::ranges::contains(kMisconfigured, code);
}

// FailedPrecondition if the error needs an operator. Otherwise ResourceExhausted for a full disk, or Internal; after both,
// a supervisor starts the node again.
inline absl::Status StatusOfPath(const std::string& path, const std::error_code& error) {
  const std::string text = path + ": " + error.message();
  if (error.value() == ENOSPC || error.value() == EDQUOT) return absl::ResourceExhaustedError(text);
  return MayPass(error.value()) ? absl::InternalError(text) : absl::FailedPreconditionError(text);
}

inline std::error_code LastSystemError() { return {errno, std::generic_category()}; }

}  // namespace quorate
