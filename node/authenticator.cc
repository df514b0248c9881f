#include "node/authenticator.h"

#include <arpa/inet.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/secrets.h"

namespace quorate {
namespace {

constexpr Duration kMaxLoginWait = Seconds(3);
constexpr std::size_t kMaxQueuedLogins = 256;
constexpr std::size_t kMaxLoginWaiters = 1 << 16;
constexpr std::size_t kMaxLoginBytes = 32 << 10;  // name and password
constexpr std::int64_t kWrongPasswordBurst = 20;
constexpr Duration kWrongPasswordInterval = Milliseconds(250);
constexpr std::int64_t kFastPathMissBurst = 1000;
constexpr Duration kFastPathMissInterval = Milliseconds(20);
constexpr Duration kBetweenLoginLines = Seconds(1);

// One machine usually controls a whole IPv6 /64.
std::string SourceOfAddress(std::string_view address) {
  std::string host(address.substr(0, address.rfind(':')));
  if (!host.starts_with('[')) return host;
  host = host.substr(1, host.find_first_of("%]") - 1);
  in6_addr v6 = {};
  if (inet_pton(AF_INET6, host.c_str(), &v6) != 1) return host;
  if (IN6_IS_ADDR_V4MAPPED(&v6)) return host.substr(host.rfind(':') + 1);
  return std::string(reinterpret_cast<const char*>(&v6), 8);
}

std::shared_ptr<Login> DecidedLogin(Login::State state,
                                    std::shared_ptr<const User> user = nullptr) {
  return std::make_shared<Login>(Login{state, std::move(user)});
}

}  // namespace

Authenticator::Authenticator(Journal& journal, const Now& now, int wake_fd)
    : journal_(journal),
      now_(now),
      wake_fd_(wake_fd),
      key_(NewSalt()),
      wrong_passwords_(kWrongPasswordBurst, kWrongPasswordInterval),
      misses_(kFastPathMissBurst, kFastPathMissInterval) {}

std::shared_ptr<Login> Authenticator::Begin(const Users& users, std::string_view name,
                                            std::string_view password, std::string_view address) {
  if (name.size() + password.size() > kMaxLoginBytes) {
    ++failures_;
    return DecidedLogin(Login::State::kWrong);
  }
  Check check;
  check.work = users.Prepare(name);
  check.password = password;
  check.digest = KeyedDigest(KeyedDigest(key_, check.work.hash),
                             absl::StrCat(name.size(), ":", std::string(name), check.password));
  check.address = address;
  const std::string source = key_ + SourceOfAddress(address);
  check.source = std::hash<std::string>()(source);
  check.lane = std::hash<std::string>()(absl::StrCat(source, "/", std::string(name)));

  const bool has_budget = misses_.AllowedAt(check.lane) <= now_.mono;
  if (has_budget && (check.work.MatchesFastHash(password) || IsVerified(check)))
    return DecidedLogin(Login::State::kAccepted, check.work.user);
  std::shared_ptr<Login> login = FindEqual(check);
  const bool is_new_check = login == nullptr && has_budget;
  if (is_new_check) misses_.Charge(check.lane, now_.mono);
  if (deadlines_.size() >= kMaxLoginWaiters) {
    ++throttled_;
    return DecidedLogin(Login::State::kThrottled);
  }
  if (login == nullptr) login = std::make_shared<Login>();
  deadlines_.push_back({now_.mono + kMaxLoginWait, login});
  check.login = login;
  if (is_new_check) Enqueue(std::move(check));
  return login;
}

bool Authenticator::IsVerified(const Check& check) const {
  if (check.work.user == nullptr) return false;
  const auto found = verified_.find(check.work.user->name);
  return found != verified_.end() && SecretsEqual(found->second.digest, check.digest);
}

std::shared_ptr<Login> Authenticator::FindEqual(const Check& check) const {
  const auto is_equal = [&check](const Check& other) {
    return other.lane == check.lane && other.digest == check.digest && !other.login.expired();
  };
  if (running_ && is_equal(*running_)) return running_->login.lock();
  const auto found = std::find_if(queue_.begin(), queue_.end(), is_equal);
  return found == queue_.end() ? nullptr : found->login.lock();
}

bool Authenticator::GoesBefore(const Check& a, const Check& b) const {
  return std::pair(wrong_passwords_.Debt(a.source, now_.mono), a.round) <
         std::pair(wrong_passwords_.Debt(b.source, now_.mono), b.round);
}

// A full queue drops the check that would run last. Its login is refused at its deadline.
void Authenticator::Enqueue(Check check) {
  for (const Check& other : queue_) check.round += other.lane == check.lane ? 1 : 0;
  queue_.push_back(std::move(check));
  if (queue_.size() <= kMaxQueuedLogins) return;
  const auto last = std::max_element(queue_.rbegin(), queue_.rend(),
                                     [this](auto& a, auto& b) { return GoesBefore(a, b); });
  queue_.erase(std::next(last).base());
}

void Authenticator::Turn() {
  if (running_ && result_.wait_for(std::chrono::seconds(0)) == std::future_status::ready)
    FinishRunning();
  for (; !deadlines_.empty() && deadlines_.front().at <= now_.mono; deadlines_.pop_front()) {
    const std::weak_ptr<Login>& login = deadlines_.front().login;
    if (!running_ || running_->login.lock() != login.lock())
      Finish(login, Login::State::kThrottled);
  }
  std::erase_if(queue_, [](const Check& check) {
    const std::shared_ptr<Login> login = check.login.lock();
    return login == nullptr || login->state != Login::State::kPending;
  });
  if (!running_) StartNext();
}

MonoTime Authenticator::NextTimer() const {
  MonoTime next = deadlines_.empty() ? kNever : deadlines_.front().at;
  if (running_) return next;
  for (const Check& check : queue_) next = std::min(next, wrong_passwords_.AllowedAt(check.source));
  return next;
}

void Authenticator::StartNext() {
  const auto next = std::min_element(queue_.begin(), queue_.end(),
                                     [this](auto& a, auto& b) { return GoesBefore(a, b); });
  if (next == queue_.end() || wrong_passwords_.AllowedAt(next->source) > now_.mono) return;
  std::promise<PasswordMatch> result;
  result_ = result.get_future();
  worker_ = std::jthread([work = next->work, password = next->password, result = std::move(result),
                          wake = wake_fd_]() mutable {
    result.set_value(work.Run(password));
    eventfd_write(wake, 1);
  });
  running_ = std::move(*next);
  queue_.erase(next);
}

void Authenticator::FinishRunning() {
  const Check check = std::exchange(running_, std::nullopt).value();
  const PasswordMatch match = result_.get();
  if (match == PasswordMatch::kOutOfMemory) return Finish(check.login, Login::State::kThrottled);
  if (match == PasswordMatch::kNo) {
    ++failures_;
    wrong_passwords_.Charge(check.source, now_.mono);
    LogFailure(check);
    return Finish(check.login, Login::State::kWrong);
  }
  verified_[check.work.user->name] = {check.work.user, check.digest};
  Finish(check.login, Login::State::kAccepted, check.work.user);
  for (const Check& other : queue_) {
    if (IsVerified(other)) Finish(other.login, Login::State::kAccepted, other.work.user);
  }
}

void Authenticator::Finish(const std::weak_ptr<Login>& login, Login::State state,
                           std::shared_ptr<const User> user) {
  const std::shared_ptr<Login> held = login.lock();
  if (held == nullptr || held->state != Login::State::kPending) return;
  if (state == Login::State::kThrottled) ++throttled_;
  held->state = state;
  held->user = std::move(user);
  for (const std::function<void()>& notify : std::exchange(held->on_done, {})) notify();
}

// An unknown name is not logged: it may be a password typed into the wrong field.
void Authenticator::LogFailure(const Check& check) {
  if (now_.mono < log_at_) return;
  log_at_ = now_.mono + kBetweenLoginLines;
  journal_.Say("auth.failed", {{"address", check.address},
                               {"user", check.work.user ? check.work.user->name : ""},
                               {"failures_total", failures_}});
}

void Authenticator::OnUsersChanged(const Users& users) {
  std::erase_if(verified_,
                [&users](const auto& one) { return users.Again(*one.second.user) == nullptr; });
}

std::string Authenticator::Metrics() const {
  const auto counter = [](const char* name, const char* help, std::uint64_t value) {
    return absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " counter\n", name, " ",
                        value, "\n");
  };
  return counter("quorate_auth_failures_total",
                 "Password checks that found a wrong password or an unknown user. The log event "
                 "auth.failed shows the address.",
                 failures_) +
         counter("quorate_auth_throttled_total",
                 "Logins refused without a password check, because too many had failed or were "
                 "pending.",
                 throttled_);
}

}  // namespace quorate
