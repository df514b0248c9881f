// net/api/user.h — users and logins, as commands see them. node/users.h reads the users file.
#pragma once
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace quorate {

enum class Grant : std::uint8_t { kNothing, kRead, kWrite, kAdmin };  // each has those before it

struct User {
  std::string name;
  std::string password;  // as in the file
  std::map<std::string, Grant, std::less<>> may;

  Grant In(std::string_view space) const;
  Grant InCluster() const { return In("*"); }
};

inline Grant User::In(std::string_view space) const {
  const auto own = may.find(space);
  const auto all = may.find("*");
  return std::max(own == may.end() ? Grant::kNothing : own->second,
                  all == may.end() ? Grant::kNothing : all->second);
}

struct Login {
  enum class State : std::uint8_t { kPending, kAccepted, kWrong, kThrottled };
  State state = State::kPending;
  std::shared_ptr<const User> user = nullptr;  // if accepted; as of the users file when it began
  std::vector<std::function<void()>> on_done = {};  // of a pending one; called by the event loop
};

class UserDirectory {
 public:
  virtual ~UserDirectory() = default;
  // nullptr: no such user.
  virtual std::shared_ptr<const User> Find(std::string_view name) const = 0;
  // nullptr: no such user, or a wrong password. Blocks.
  virtual std::shared_ptr<const User> Check(std::string_view name,
                                            std::string_view password) const = 0;
  // A user of an earlier version of the file, as it is now. nullptr: it was removed, or has another password.
  virtual std::shared_ptr<const User> Again(const User& user) const = 0;
};

}  // namespace quorate
