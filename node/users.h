// node/users.h — who may do what.
//
// Model: a file, the same on every node, names users, their passwords' digests, and what each may do in which namespace: read,
//   write or admin; "*" stands for all of them, and for the cluster itself. Without a file there are no users, and whoever
//   reaches the node may do everything.
//     {"ann": {"password": "scrypt:…", "may": {"carts": "write", "*": "read"}}}
// Errors: InvalidArgument, naming file and user. Threads: one, but a `PasswordCheck` may run on any.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/api/user.h"
#include "node/password_hash.h"

namespace quorate {

// The work of one login. A failure verifies one hash of each cost that occurs in the users file, so its time shows neither
// whether the user exists nor which kind of hash the user has.
struct PasswordCheck {
  std::shared_ptr<const User> user;  // nullptr: unknown
  std::string hash;                  // the user's, or a decoy
  std::vector<std::string> decoys;   // of the other costs

  // Slow.
  PasswordMatch Run(std::string_view password) const;
  // Whether the user has a SHA-256 hash and this is its password. Takes microseconds, for any user.
  bool MatchesFastHash(std::string_view password) const;
};

class Users final : public UserDirectory {
 public:
  static absl::StatusOr<Users> Load(const std::string& path);
  static absl::StatusOr<Users> Parse(std::string_view json, const std::string& path);
  std::shared_ptr<const User> Find(std::string_view name) const override;
  PasswordCheck Prepare(std::string_view name) const;
  std::shared_ptr<const User> Check(std::string_view name,
                                    std::string_view password) const override;
  std::shared_ptr<const User> Again(const User& user) const override;

 private:
  std::map<std::string, std::shared_ptr<const User>, std::less<>> users_;
  std::vector<std::string> decoys_ = {DecoyOf("")};  // one of each cost
};

}  // namespace quorate
