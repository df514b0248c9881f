#include "tools/cli/late_copy.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/utc_text.h"
#include "net/transport/tcp.h"
#include "node/reply_json.h"
#include "tools/cli/failure.h"
#include "tools/cli/show.h"

namespace quorate::cli {

LateCopy::~LateCopy() {
  if (file_ == nullptr) return;
  std::fclose(file_);
  if (!is_committed_) unlink(path_.c_str());
}

void LateCopy::Create(const std::string& path) {
  Adopt(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600), path);
}

void LateCopy::CreateFor(const std::string& name_space) {
  constexpr int kSuffixBytes = 5;
  std::string time = UtcText(std::time(nullptr));
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  const char* const temporary = std::getenv("TMPDIR");
  for (const char* const directory : {".", temporary == nullptr ? "/tmp" : temporary}) {
    std::string path = absl::StrCat(directory, "/late-", name_space, "-", time, "-XXXXXX.json");
    const int fd = mkostemps(path.data(), kSuffixBytes, O_CLOEXEC);
    if (fd >= 0) return Adopt(fd, std::move(path));
  }
  std::fputs(
      "warning: no copy of the late list is saved: neither the current nor the temporary "
      "directory is writable\n",
      stderr);
}

void LateCopy::Adopt(int fd, std::string path) {
  path_ = std::move(path);
  if (fd >= 0) file_ = fdopen(fd, "w");
  if (file_ == nullptr) Fail();
  std::fputs("{\"records\": [\n", file_);
}

void LateCopy::Add(const RespReply& record) {
  if (file_ == nullptr) return;
  if (std::fprintf(file_, "%s%s", records_++ == 0 ? "" : ",", JsonOf(record).c_str()) < 0) Fail();
}

void LateCopy::Commit() {
  if (file_ == nullptr) return;
  if (std::fputs("]}\n", file_) < 0 || std::fflush(file_) != 0 || fsync(fileno(file_)) != 0) Fail();
  const std::filesystem::path parent = std::filesystem::path(path_).parent_path();
  const Fd directory(open(parent.empty() ? "." : parent.c_str(), O_RDONLY | O_CLOEXEC));
  if (directory.is_open() && fsync(directory.get()) != 0 && errno != EINVAL) Fail();
  is_committed_ = true;
  std::fprintf(stderr, "saved %s in %s\n", Counted(records_, "listed write").c_str(),
               Printable(path_).c_str());
}

void LateCopy::Fail() const {
  const std::string why = errno == EEXIST ? "the file exists, and may be the only copy of an "
                                            "earlier list; choose another name"
                                          : std::strerror(errno);
  throw Failure(kNoOutput, absl::StrCat("cannot save the late list in ", path_, ": ", why));
}

}  // namespace quorate::cli
