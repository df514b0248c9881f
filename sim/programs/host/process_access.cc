#include "sim/programs/host/process_access.h"

#include <fcntl.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string>

#include "sim/programs/preload/clock_page.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

struct ProcessOwner {
  pid_t parent = 0;
  uid_t user = 0;  // the effective one
};

ProcessOwner OwnerOfProcess(pid_t process) {
  ProcessOwner owner;
  std::ifstream status(Cat("/proc/", process, "/status"));
  for (std::string field; status >> field; std::getline(status, field)) {
    if (field == "PPid:") status >> owner.parent;
    if (field == "Uid:") status >> owner.user >> owner.user;
  }
  return owner;
}

// The user is compared because the peer may have exited, and another process have its ID.
bool IsOwnDescendant(const ucred& peer) {
  ProcessOwner owner = OwnerOfProcess(peer.pid);
  if (owner.user != peer.uid) return false;
  while (owner.parent > 1 && owner.parent != getpid()) owner = OwnerOfProcess(owner.parent);
  return owner.parent == getpid();
}

void AddUserToAcl(const char* directory, uid_t user) {
  constexpr const char* kAttribute = "system.posix_acl_access";
  constexpr std::uint16_t kAll = ACL_READ | ACL_WRITE | ACL_EXECUTE;
  struct {
    posix_acl_xattr_header header = {POSIX_ACL_XATTR_VERSION};
    std::array<posix_acl_xattr_entry, 64> entries = {
        {{ACL_USER_OBJ, kAll, 0}, {ACL_GROUP_OBJ, 0, 0}, {ACL_MASK, kAll, 0}, {ACL_OTHER, 0, 0}}};
  } acl;
  getxattr(directory, kAttribute, &acl, sizeof(acl));  // it may have none yet
  auto* const end = std::ranges::find(acl.entries, 0, &posix_acl_xattr_entry::e_tag);
  const auto is_of_user = [user](const auto& entry) {
    return entry.e_tag == ACL_USER && entry.e_id == user;
  };
  if (end == acl.entries.end() || std::ranges::any_of(acl.entries, is_of_user)) return;
  *end = {ACL_USER, kAll, user};
  std::rotate(acl.entries.begin() + 1, end, end + 1);  // they are ordered by their tags
  const auto count = static_cast<std::size_t>(end + 1 - acl.entries.begin());
  setxattr(directory, kAttribute, &acl, sizeof(acl.header) + count * sizeof(*end), 0);
}

// The first user becomes the owner, which root need not be. That also works on file systems without ACLs.
void GrantDirectory(const char* directory, uid_t user) {
  struct stat file = {};
  if (directory == nullptr || stat(directory, &file) != 0 || file.st_uid == user) return;
  if (file.st_uid != 0 || chown(directory, user, file.st_gid) != 0) AddUserToAcl(directory, user);
}

Fd OpenPageNamedBy(const char* variable) {
  const char* const path = std::getenv(variable);
  return path == nullptr ? Fd() : Fd(open(path, O_RDWR | O_CLOEXEC));
}

void SendPages(const Fd& connection) {
  const Fd run = OpenPageNamedBy(kRunPageVariable);
  const Fd clock = OpenPageNamedBy(kClockPageVariable);
  const std::array<int, 2> pages = {run.get(), clock.get()};
  char byte = 0;
  iovec part{&byte, 1};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(pages))> control = {};
  msghdr message = {};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control.data();
  message.msg_controllen = control.size();
  const cmsghdr header{CMSG_LEN(sizeof(pages)), SOL_SOCKET, SCM_RIGHTS};
  std::memcpy(control.data(), &header, sizeof(header));
  std::memcpy(control.data() + CMSG_LEN(0), pages.data(), sizeof(pages));
  sendmsg(connection.get(), &message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

}  // namespace

Fd ListenForAccessRequests() {
  if (geteuid() != 0) return {};
  Fd listener(socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  sockaddr_un own{AF_UNIX, {}};
  auto* const address = reinterpret_cast<sockaddr*>(&own);
  socklen_t size = sizeof(own);
  // Without a name, the kernel chooses a free one.
  if (bind(listener.get(), address, sizeof(sa_family_t)) != 0 ||
      listen(listener.get(), SOMAXCONN) != 0 || getsockname(listener.get(), address, &size) != 0)
    return {};
  setenv(kAccessSocketVariable, own.sun_path + 1, 1);
  return listener;
}

void ServeAccessRequest(const Fd& listener) {
  const Fd connection(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  ucred peer = {};
  socklen_t size = sizeof(peer);
  if (getsockopt(connection.get(), SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
      !IsOwnDescendant(peer))
    return;
  GrantDirectory(std::getenv("QUORATE_DIR"), peer.uid);
  SendPages(connection);
}

}  // namespace quorate::sim
