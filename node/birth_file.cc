#include "node/birth_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>

#include "absl/strings/str_cat.h"
#include "node/files.h"

namespace quorate {
namespace {

constexpr const char* kBirthFile = "/log/birth";

// Empty: it is not known.
std::string BirthTimeOf(const std::string& path) {
  struct statx status = {};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME, &status) != 0 ||
      (status.stx_mask & STATX_BTIME) == 0)
    return {};
  return absl::StrCat(status.stx_btime.tv_sec, " ", status.stx_btime.tv_nsec, "\n");
}

}  // namespace

bool IsCopiedDirectory(const std::string& data) {
  const std::string written = ReadOwnFile(data + kBirthFile).value_or("");
  const std::string actual = BirthTimeOf(data + kBirthFile);
  return !written.empty() && !actual.empty() && written != actual;
}

// `WriteOwnFile` fills the temporary file in place, so that keeps the birth time which it gets here.
void RenewBirthFile(const std::string& data) {
  const std::string path = data + kBirthFile;
  const std::string fresh = TemporaryPathOf(path);
  unlink(fresh.c_str());
  if (std::ofstream(fresh) && WriteOwnFile(path, BirthTimeOf(fresh), Synced::kYes)) return;
  // On a full disk, a copy would otherwise recover again at each start.
  if (IsCopiedDirectory(data)) unlink(path.c_str());
}

}  // namespace quorate
