#include "node/users.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/str_cat.h"
#include "net/transport/secret_text.h"
#include "node/files.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;

std::optional<Grant> GrantOf(std::string_view word) {
  if (word == "read") return Grant::kRead;
  if (word == "write") return Grant::kWrite;
  if (word == "admin") return Grant::kAdmin;
  return std::nullopt;
}

absl::StatusOr<User> ReadUser(const std::string& name, const Json& json) {
  const auto wrong = [&name](std::string_view why, const std::string& where = "") {
    return absl::InvalidArgumentError(absl::StrCat("/", name, where, ": ", std::string(why)));
  };
  if (!json.is_object() || !json.contains("password") || !json["password"].is_string())
    return wrong("expected {\"password\": …, \"may\": {…}}");
  for (const auto& [key, value] : json.items()) {
    if (key != "password" && key != "may")
      return wrong("unknown field; expected \"password\" or \"may\"", "/" + key);
  }
  User user{name, json["password"].get<std::string>(), {}};
  if (const absl::Status hash = CheckPasswordHash(user.password); !hash.ok())
    return wrong(std::string(hash.message()));
  const Json may = json.value("may", Json::object());
  if (!may.is_object()) return wrong("expected \"may\": {\"NAMESPACE\": \"read\", …}");
  for (const auto& [space, word] : may.items()) {
    const std::optional<Grant> grant =
        word.is_string() ? GrantOf(word.get<std::string>()) : std::nullopt;
    if (!grant) return wrong("expected read, write or admin", "/may/" + space);
    user.may[space] = *grant;
  }
  return user;
}

}  // namespace

absl::StatusOr<Users> Users::Load(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadFile(path);
  return text.ok() ? Parse(WithoutBom(*text), path) : text.status();
}

absl::StatusOr<Users> Users::Parse(std::string_view text, const std::string& path) {
  const absl::StatusOr<Json> json = ParseObject(text, path);
  if (!json.ok()) return json.status();
  Users users;
  for (const auto& [name, value] : json->items()) {
    absl::StatusOr<User> user = ReadUser(name, value);
    if (!user.ok())
      return absl::InvalidArgumentError(
          absl::StrCat(path, ": ", std::string(user.status().message())));
    std::string decoy = DecoyOf(user->password);
    if (std::count(users.decoys_.begin(), users.decoys_.end(), decoy) == 0)
      users.decoys_.push_back(std::move(decoy));
    users.users_[name] = std::make_shared<const User>(*std::move(user));
  }
  return users;
}

std::shared_ptr<const User> Users::Find(std::string_view name) const {
  const auto at = users_.find(name);
  return at == users_.end() ? nullptr : at->second;
}

PasswordCheck Users::Prepare(std::string_view name) const {
  const auto at = users_.find(name);
  PasswordCheck check{nullptr, decoys_.back(), decoys_};
  if (at != users_.end()) {
    check.user = at->second;
    check.hash = check.user->password;
  }
  std::erase(check.decoys, DecoyOf(check.hash));
  return check;
}

std::shared_ptr<const User> Users::Check(std::string_view name, std::string_view password) const {
  const PasswordCheck check = Prepare(name);
  return check.Run(password) == PasswordMatch::kYes ? check.user : nullptr;
}

std::shared_ptr<const User> Users::Again(const User& user) const {
  const auto at = users_.find(user.name);
  return at != users_.end() && at->second->password == user.password ? at->second : nullptr;
}

PasswordMatch PasswordCheck::Run(std::string_view password) const {
  const PasswordMatch match = VerifyPassword(password, hash);
  if (match == PasswordMatch::kYes && user != nullptr) return match;
  for (const std::string& decoy : decoys) VerifyPassword(password, decoy);
  return match == PasswordMatch::kOutOfMemory ? match : PasswordMatch::kNo;
}

bool PasswordCheck::MatchesFastHash(std::string_view password) const {
  return VerifyPassword(password, IsSlowHash(hash) ? DecoyOf("") : hash) == PasswordMatch::kYes &&
         user != nullptr;
}

}  // namespace quorate
