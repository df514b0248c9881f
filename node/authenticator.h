// node/authenticator.h — verifies passwords without blocking the event loop, and limits how fast they can be guessed.
//
// Model: a password that was verified before is recognized at once by its keyed digest; so is one with a SHA-256 hash. Every
//   other login is queued for a worker thread. Equal logins from one source share a check. Sources with fewer recent failures
//   are served first, and within a source the user names take turns.
// Limits: one hash at a time; the queue; wrong passwords per source (an IPv4 address or an IPv6 /64). The fast path has a
//   budget of its own per source and user name, because a guesser need not wait for a reply: no answer at once means "wrong".
//   A login that exceeds a limit is refused only after three seconds, so that a client that retries cannot spin.
// Threads: the public functions belong to the event loop.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "engine/base/time.h"
#include "node/failure_budget.h"
#include "node/journal.h"
#include "node/users.h"

namespace quorate {

class Authenticator {
 public:
  // `wake_fd`: the event loop's eventfd. It and the references must outlive the object.
  Authenticator(Journal& journal, const Now& now, int wake_fd);

  // `address`: the client's, as HOST:PORT. A login that no caller holds any more is not checked.
  std::shared_ptr<Login> Begin(const Users& users, std::string_view name, std::string_view password,
                               std::string_view address);
  // Completes logins, and starts the next check.
  void Turn();
  MonoTime NextTimer() const;
  // Forgets the passwords of users that were removed or have a new hash.
  void OnUsersChanged(const Users& users);

  // In Prometheus' text format.
  std::string Metrics() const;

 private:
  struct Check {
    std::weak_ptr<Login> login;
    PasswordCheck work;
    std::string password;
    std::string digest;  // keyed; of the name, the hash and the password
    std::string address;
    std::size_t source = 0;  // a key of `wrong_passwords_`
    std::size_t lane = 0;    // source and user name; a key of `misses_`
    std::size_t round = 0;   // how many checks of its lane were queued before it
  };
  struct Deadline {
    MonoTime at;
    std::weak_ptr<Login> login;
  };
  struct Verified {
    std::shared_ptr<const User> user;
    std::string digest;
  };

  bool IsVerified(const Check& check) const;
  std::shared_ptr<Login> FindEqual(const Check& check) const;
  void Enqueue(Check check);
  bool GoesBefore(const Check& a, const Check& b) const;
  void StartNext();
  void FinishRunning();
  void Finish(const std::weak_ptr<Login>& login, Login::State state,
              std::shared_ptr<const User> user = nullptr);
  void LogFailure(const Check& check);

  Journal& journal_;
  const Now& now_;
  const int wake_fd_;
  const std::string key_;                                  // random
  std::map<std::string, Verified, std::less<>> verified_;  // by user name
  FailureBudget wrong_passwords_;
  FailureBudget misses_;
  std::vector<Check> queue_;  // in order of arrival
  std::deque<Deadline>
      deadlines_;  // one for each caller that had to wait in the last three seconds
  std::uint64_t failures_ = 0;
  std::uint64_t throttled_ = 0;
  MonoTime log_at_;
  std::optional<Check> running_;
  std::future<PasswordMatch> result_;
  std::jthread worker_;
};

}  // namespace quorate
