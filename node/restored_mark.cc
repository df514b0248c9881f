#include "node/restored_mark.h"

#include <cstdio>
#include <filesystem>
#include <fstream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "node/files.h"
#include "storage/system_error.h"

namespace quorate {
namespace {

constexpr const char* kRestoredFile = "/RESTORED";
constexpr const char* kRestoresFile = "/restores";

bool WriteCount(const std::string& path, std::uint32_t restores) {
  return WriteOwnFile(path, absl::StrCat(restores, "\n"), Synced::kYes);
}

}  // namespace

absl::Status MarkRestored(const std::string& data) {
  if (std::ofstream(data + kRestoredFile)) return absl::OkStatus();
  const std::error_code error = LastSystemError();
  return StatusOfPath(data + kRestoredFile, error);
}

absl::StatusOr<RestoredMark> ReadRestoredMark(const std::string& data) {
  std::error_code error;
  RestoredMark mark{.is_set = std::filesystem::exists(data + kRestoredFile, error)};
  if (error) return StatusOfPath(data + kRestoredFile, error);
  const absl::StatusOr<std::string> text = ReadOwnFile(data + kRestoresFile);
  if (!text.ok() && !absl::IsDataLoss(text.status())) return text.status();
  if (!text.ok() || (!text->empty() && !absl::SimpleAtoi(*text, &mark.restores))) {
    return absl::DataLossError(data + kRestoresFile +
                               ": the file is damaged; copy it from another member, or delete it "
                               "if this node is the only one");
  }
  if (mark.is_set) ++mark.restores;
  return mark;
}

void UnmarkRestored(const std::string& data, std::uint32_t restores) {
  const std::string mark = data + kRestoredFile;
  if (WriteCount(mark, restores) && std::rename(mark.c_str(), (data + kRestoresFile).c_str()) == 0)
    SyncDirectoryAndParents(data).IgnoreError();
}

bool StoreRestores(const std::string& data, std::uint32_t restores) {
  return WriteCount(data + kRestoresFile, restores) && SyncDirectoryAndParents(data).ok();
}

}  // namespace quorate
