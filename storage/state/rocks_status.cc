#include "storage/state/rocks_status.h"

#include <rocksdb/status.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"

namespace quorate {

absl::Status StatusOf(const rocksdb::Status& status, std::string_view doing) {
  if (status.ok()) return absl::OkStatus();
  const std::string text = absl::StrCat("rocksdb: ", std::string(doing), ": ", status.ToString());
  if (status.IsCorruption()) return absl::DataLossError(text);
  if (status.IsNoSpace()) return absl::ResourceExhaustedError(text);
  return absl::InternalError(text);
}

absl::Status ReadStatusOf(const rocksdb::Status& status, std::string_view doing) {
  const absl::Status translated = StatusOf(status, doing);
  return status.IsIOError() ? absl::UnavailableError(translated.message()) : translated;
}

// RocksDB keeps only the text of an errno.
bool IsMediaError(const rocksdb::Status& status) {
  if (!status.IsIOError()) return false;
  const std::string text = status.ToString();
  return std::ranges::any_of(std::array{EIO, EBADMSG, EUCLEAN}, [&text](int code) {
    return text.find(": " + std::generic_category().message(code)) != std::string::npos;
  });
}

}  // namespace quorate
