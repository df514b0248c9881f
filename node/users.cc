#include "node/users.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <optional>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "node/files.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::string_view kPrefix = "sha256:";

std::optional<Grant> GrantOf(std::string_view word) {
  if (word == "read") return Grant::kRead;
  if (word == "write") return Grant::kWrite;
  if (word == "admin") return Grant::kAdmin;
  return std::nullopt;
}

// The salt in a stored digest; nullopt: it is none.
std::optional<std::string_view> SaltOf(std::string_view stored) {
  const std::size_t colon = stored.rfind(':');
  if (!stored.starts_with(kPrefix) || colon < kPrefix.size()) return std::nullopt;
  return stored.substr(kPrefix.size(), colon - kPrefix.size());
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
  if (!SaltOf(user.password))
    return wrong("the password is not a password hash; create one with `quorate-node password`");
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

Grant User::In(std::string_view space) const {
  const auto own = may.find(space);
  const auto all = may.find("*");
  return std::max(own == may.end() ? Grant::kNothing : own->second,
                  all == may.end() ? Grant::kNothing : all->second);
}

absl::StatusOr<Users> Users::Load(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadFile(path);
  return text.ok() ? Parse(*text, path) : text.status();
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
    users.users_[name] = std::make_shared<const User>(*std::move(user));
  }
  return users;
}

std::shared_ptr<const User> Users::Check(std::string_view name, std::string_view password) const {
  const auto at = users_.find(name);
  const bool is_known = at != users_.end();
  const std::string stored = is_known ? at->second->password : DigestOfPassword("", "nobody");
  const std::string given = DigestOfPassword(password, *SaltOf(stored));
  const bool is_equal = given.size() == stored.size() &&
                        CRYPTO_memcmp(given.data(), stored.data(), given.size()) == 0;
  return is_known && is_equal ? at->second : nullptr;
}

std::shared_ptr<const User> Users::Again(const User& user) const {
  const auto at = users_.find(user.name);
  return at != users_.end() && at->second->password == user.password ? at->second : nullptr;
}

std::string DigestOfPassword(std::string_view password, std::string_view salt) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned size = 0;
  const std::string text = absl::StrCat(std::string(salt), std::string(password));
  REQUIRE(EVP_Digest(text.data(), text.size(), digest.data(), &size, EVP_sha256(), nullptr) == 1);
  return absl::StrCat(
      std::string(kPrefix), std::string(salt), ":",
      absl::BytesToHexString(std::string(reinterpret_cast<char*>(digest.data()), size)));
}

std::string NewSalt() {
  std::array<unsigned char, 12> bytes;
  REQUIRE(RAND_bytes(bytes.data(), bytes.size()) == 1);
  return absl::BytesToHexString(std::string(reinterpret_cast<char*>(bytes.data()), bytes.size()));
}

}  // namespace quorate
