#include "net/api/call.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/api/errors.h"

namespace quorate {

std::optional<Error> WhyForbidden(const NodeContext& node, const User* user, Access access,
                                  std::string_view name_space) {
  if (node.users == nullptr || access == Access::kStranger) return std::nullopt;
  if (user == nullptr) return Error(ErrorCode::kNoAuth, "Authentication required.");
  const Grant grant = user->In(name_space);
  const bool is_allowed =
      access == Access::kOpen ||
      (access == Access::kRead && (name_space == kWholeCluster || grant >= Grant::kRead)) ||
      (access == Access::kWrite && grant >= Grant::kWrite) ||
      (access == Access::kAdmin && grant >= Grant::kAdmin);
  if (is_allowed) return std::nullopt;
  const char* const needed = access == Access::kAdmin   ? "admin"
                             : access == Access::kWrite ? "write"
                                                        : "read";
  return Error(
      ErrorCode::kNoPerm,
      absl::StrCat(
          "user ", ShownText(user->name), " lacks the ", needed, " permission on ",
          name_space == kWholeCluster ? "all namespaces (*)" : "namespace " + ShownText(name_space),
          "; see users_file"));
}

std::shared_ptr<Login> BeginLogin(const NodeContext& node, std::string_view name,
                                  std::string_view password, std::string_view address) {
  if (node.process != nullptr) return node.process->BeginLogin(name, password, address);
  const std::shared_ptr<const User> user = node.users->Check(name, password);
  return std::make_shared<Login>(
      Login{user ? Login::State::kAccepted : Login::State::kWrong, user});
}

bool Is(std::string_view word, std::string_view name) {
  return std::equal(word.begin(), word.end(), name.begin(), name.end(),
                    [](unsigned char a, unsigned char b) {
                      return absl::ascii_tolower(a) == absl::ascii_tolower(b);
                    });
}

}  // namespace quorate
