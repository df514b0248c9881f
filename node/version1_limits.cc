#include "node/version1_limits.h"

#include <algorithm>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "node/files.h"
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

bool NeedsVersion1Limits(const RecoveredNode& node) {
  constexpr std::size_t kBytesPerRead = std::size_t{1} << 20;
  for (const RecoveredGroup& group : node.recovered.groups) {
    Index at = Next(std::max(group.applied.index, group.start.entry.index));
    while (group.group != kSystemGroup && at <= group.last) {
      const EntryList entries =
          node.log.ReadEntries(group.group, at, group.last, kBytesPerRead).value_or(EntryList());
      if (std::ranges::contains(entries, EntryKind::kCommand, &Entry::kind)) return true;
      at = at + Count(std::max<std::size_t>(entries.size(), 1));
    }
  }
  return false;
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
