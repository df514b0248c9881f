// tests/fuzz/settings_fuzz.cc — files that operators write: settings and users.
//
// Promises: refused with a reason that names the file, or understood; what is understood is printed so that it is read again.
#include <dlfcn.h>
#include <netdb.h>
#include <sys/mman.h>
#include <unistd.h>

#include "node/settings.h"
#include "node/users.h"
#include "tests/fuzz/fuzz.h"

// A spoiled address is a name, and no name server is to be asked for it, or waited for.
extern "C" int getaddrinfo(const char* host, const char* port, const addrinfo* hints,
                           addrinfo** found) {
  static const auto real =
      reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  addrinfo numbers_only = *hints;
  numbers_only.ai_flags |= AI_NUMERICHOST;
  return real(host, port, &numbers_only, found);
}

namespace quorate::fuzz {
namespace {

absl::StatusOr<Settings> Read(std::string_view text) {
  static const int file = memfd_create("settings", 0);
  static const std::string path = "/proc/self/fd/" + std::to_string(file);
  REQUIRE(ftruncate(file, 0) == 0);
  REQUIRE(pwrite(file, text.data(), text.size(), 0) == static_cast<ssize_t>(text.size()));
  const std::string_view arguments[] = {"--config", path};
  return ReadSettings(arguments, {});
}

}  // namespace

std::vector<std::string> Examples() {
  return {
      R"({"node": 1, "data": "/x", "members": {"1": "127.0.0.1:7101", "2": "[::1]:7102"}, "heartbeat_ms": 50,
          "insecure_listen": true})",
      R"({"node": 1, "data": "/x", "members": "1=127.0.0.1:7101", "insecure_listen": true, "log_keep": 7} // why)",
      R"({"ann": {"password": ")" + DigestOfPassword("x", "salt") +
          R"(", "may": {"*": "admin", "a": "read"}}})",
  };
}

bool Try(std::string_view bytes) {
  const absl::StatusOr<Users> users = Users::Parse(bytes, "users");
  if (!users.ok()) REQUIRE(users.status().message().substr(0, 6) == "users:");
  const absl::StatusOr<Settings> settings = Read(bytes);
  if (!settings.ok()) {
    REQUIRE(!settings.status().message().empty());
    return users.ok();
  }
  const std::string printed = Print(*settings);
  const absl::StatusOr<Settings> again = Read(printed);
  REQUIRE(again.ok() && Print(*again) == printed);
  return true;
}

}  // namespace quorate::fuzz
