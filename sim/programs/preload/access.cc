#include "sim/programs/preload/access.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <initializer_list>

#include "sim/programs/preload/timed_wait.h"

namespace quorate::preload {
namespace {

// Copied at the start, because a program often clears its environment when it changes its user.
sockaddr_un supervisor = {};

int OpenPage(const char* variable) {
  const char* const path = std::getenv(variable);
  return path == nullptr ? -1 : QUORATE_NEXT(openat)(AT_FDCWD, path, O_RDWR | O_CLOEXEC);
}

PageFiles RequestAccess() {
  PageFiles files;
  const std::size_t name_bytes = std::strlen(supervisor.sun_path + 1);
  const int fd = name_bytes == 0 ? -1 : socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return files;
  char byte = 0;
  iovec part{&byte, 1};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(files))] = {};
  msghdr message = {};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof(control);
  const auto size = static_cast<socklen_t>(sizeof(sa_family_t) + 1 + name_bytes);
  if (QUORATE_NEXT(connect)(fd, reinterpret_cast<sockaddr*>(&supervisor), size) == 0 &&
      TEMP_FAILURE_RETRY(QUORATE_NEXT(recvmsg)(fd, &message, MSG_CMSG_CLOEXEC)) == 1) {
    const cmsghdr* const header = CMSG_FIRSTHDR(&message);
    if (header != nullptr && header->cmsg_len == CMSG_LEN(sizeof(files)))
      std::memcpy(&files, CMSG_DATA(header), sizeof(files));
  }
  QUORATE_NEXT(close)(fd);
  return files;
}

// Returns `result`, which is that of a change of the user.
int AfterChangeOfUser(int result) {
  if (result != 0 || Page() == nullptr || geteuid() == 0) return result;
  const int saved = errno;
  const PageFiles files = RequestAccess();
  for (const int fd : {files.run, files.clock}) QUORATE_NEXT(close)(fd);
  errno = saved;
  return result;
}

}  // namespace

PageFiles OpenPages() {
  if (const char* const name = std::getenv(sim::kAccessSocketVariable)) {
    supervisor.sun_family = AF_UNIX;
    std::strncpy(supervisor.sun_path + 1, name, sizeof(supervisor.sun_path) - 2);
  }
  const int run = OpenPage(sim::kRunPageVariable);
  return run < 0 ? RequestAccess() : PageFiles{run, OpenPage(sim::kClockPageVariable)};
}

extern "C" {

int setuid(uid_t user) noexcept { return AfterChangeOfUser(QUORATE_NEXT(setuid)(user)); }
int seteuid(uid_t user) noexcept { return AfterChangeOfUser(QUORATE_NEXT(seteuid)(user)); }
int setreuid(uid_t real, uid_t effective) noexcept {
  return AfterChangeOfUser(QUORATE_NEXT(setreuid)(real, effective));
}
int setresuid(uid_t real, uid_t effective, uid_t saved) noexcept {
  return AfterChangeOfUser(QUORATE_NEXT(setresuid)(real, effective, saved));
}

}  // extern "C"

}  // namespace quorate::preload
