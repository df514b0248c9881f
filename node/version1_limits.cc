#include "node/version1_limits.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "node/files.h"
#include "storage/keys.h"
#include "storage/log/log_image.h"
#include "storage/system_error.h"

namespace quorate {
namespace {

constexpr const char* kLimitsFile = "/limits";

absl::Status WriteLimits(const std::string& data, const std::string& text) {
  if (WriteOwnFile(data + kLimitsFile, text, Synced::kYes)) return absl::OkStatus();
  const std::error_code error(errno, std::generic_category());
  return StatusOfPath(absl::StrCat(data, kLimitsFile, ": cannot be written"), error);
}

}  // namespace

absl::StatusOr<SizeLimits> PinVersion1Limits(const std::string& data, const SizeLimits& current) {
  const absl::StatusOr<std::string> text = ReadOwnFile(data + kLimitsFile);
  if (!text.ok()) return text.status();
  if (text->empty()) return ReplaceVersion1Limits(data, current);
  SizeLimits pinned;
  std::istringstream in(*text);
  in >> pinned.max_key_bytes >> pinned.max_value_bytes >> pinned.max_batch_operations >>
      pinned.max_batch_bytes;
  if (!in) return absl::DataLossError(absl::StrCat(data, kLimitsFile, ": expected four numbers"));
  return pinned;
}

bool IsPastVersion1(Kv& log) {
  const absl::StatusOr<LogImage> image = ReadLogImage(log);
  return image.ok() && image->format >= kVersion2LogFormat;
}

absl::StatusOr<SizeLimits> ReplaceVersion1Limits(const std::string& data,
                                                 const SizeLimits& current) {
  absl::Status written = WriteLimits(
      data, absl::StrCat(current.max_key_bytes, " ", current.max_value_bytes, " ",
                         current.max_batch_operations, " ", current.max_batch_bytes, "\n"));
  if (!written.ok()) return written;
  return current;
}

absl::Status CopyVersion1Limits(const std::string& from, const std::string& to) {
  const absl::StatusOr<std::string> text = ReadOwnFile(from + kLimitsFile);
  if (!text.ok() || text->empty()) return text.status();
  return WriteLimits(to, *text);
}

}  // namespace quorate
