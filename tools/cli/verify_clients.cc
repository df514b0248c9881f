#include "tools/cli/verify_clients.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "engine/base/prf.h"

namespace quorate::cli {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t kKeysAtATime = 5;
constexpr std::int64_t kOperationsOfAKey =
    300;  // then others take their place: an order is found faster
constexpr int kOperationMs = 3'000;
constexpr milliseconds kPause{2};  // the history is to be checked in seconds, too

// To the nodes in turn. nullopt: nobody is there, or lets us in.
std::optional<Connection> Reach(std::vector<Endpoint> nodes, std::int64_t turn,
                                const std::vector<std::string_view>& use) {
  std::rotate(nodes.begin(), nodes.begin() + turn % static_cast<std::int64_t>(nodes.size()),
              nodes.end());
  absl::StatusOr<Connection> connection = Connection::Open(nodes, 300);
  if (!connection.ok()) return std::nullopt;
  const absl::StatusOr<RespReply> used = connection->Ask(use, 1'000);
  if (!used.ok() || used->is_error()) return std::nullopt;
  return *std::move(connection);
}

// Whether nobody knows what became of a write that was answered so.
bool IsUnknown(const absl::StatusOr<RespReply>& reply) {
  return !reply.ok() || (reply->is_error() && reply->text.starts_with("INDOUBT"));
}

}  // namespace

void Recorder::Write(std::int64_t process, const char* type, const char* what,
                     const std::string& value) {
  const std::lock_guard<std::mutex> lock(mutex_);
  absl::StrAppend(&text_, "{:process ", process, ", :type :", type, ", :f :", what, ", :value ",
                  value, "}\n");
  ++count_;
}

std::string Recorder::Take() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::exchange(text_, {});
}

RegisterClient::RegisterClient(std::vector<Endpoint> nodes, std::int64_t number,
                               const Orders& orders, Recorder& recorder)
    : nodes_(std::move(nodes)),
      number_(number),
      orders_(orders),
      recorder_(recorder),
      process_(number),
      thread_([this] { Run(); }) {}

void RegisterClient::Run() {
  while (!orders_.ends) {
    std::this_thread::sleep_for(kPause);
    const std::int64_t phase = orders_.strong_phase;
    at_rest_ = phase == 0;
    if (at_rest_) {
      connection_.reset();
      continue;
    }
    if (!connection_) connection_ = Reach(nodes_, turn_++, {"NS.USE", kVerifiedSpace, "strong"});
    if (connection_) Once(phase);
  }
}

void RegisterClient::Once(std::int64_t phase) {
  const std::int64_t count = recorder_.count() / 2 / (kKeysAtATime * kOperationsOfAKey);
  const std::uint64_t random =
      Mix(static_cast<std::uint64_t>(number_), static_cast<std::uint64_t>(++asked_));
  const std::int64_t number =
      (phase * 1'000 + count) * 10 + static_cast<std::int64_t>(random % kKeysAtATime);
  const std::string key = absl::StrCat("shared:", number);
  const std::string written = std::to_string(asked_ * 100 + number_);  // never twice
  const auto pair = [number](const std::string& value) {
    return absl::StrCat("[", number, " ", value, "]");
  };
  const char* what = random / 8 % 2 == 0 ? "read" : "write";
  std::string value = pair(random / 8 % 2 == 0 ? "nil" : written);
  std::vector<std::string_view> command = {"GET", key};
  std::string expected;
  if (std::string_view(what) == "write") command = {"SET", key, written};
  if (random / 16 % 4 == 0) {
    const absl::StatusOr<RespReply> seen = connection_->Ask({"GET", key}, kOperationMs);
    if (!seen.ok() || seen->kind != RespReply::Kind::kText) return connection_.reset();
    expected = seen->text;
    what = "cas";
    value = pair(absl::StrCat("[", expected, " ", written, "]"));
    command = {"SET", key, written, "IFEQ", expected};
  }
  recorder_.Write(process_, "invoke", what, value);
  const absl::StatusOr<RespReply> reply = connection_->Ask(command, kOperationMs);
  const bool reads = std::string_view(what) == "read";
  if (IsUnknown(reply)) {
    // A read that nobody answered tells nothing; a write may take effect at any later time.
    recorder_.Write(process_, reads ? "fail" : "info", what, value);
    process_ += 100;
    return connection_.reset();
  }
  if (reply->is_error()) {
    recorder_.Write(process_, "fail", what, value);
    return connection_.reset();
  }
  const bool nothing = reply->kind == RespReply::Kind::kNull;
  if (reads) value = pair(nothing ? "nil" : reply->text);
  recorder_.Write(process_, nothing && !reads ? "fail" : "ok", what, value);
}

LedgerClient::LedgerClient(std::vector<Endpoint> nodes, std::int64_t number, const Orders& orders)
    : nodes_(std::move(nodes)), number_(number), orders_(orders), thread_([this] { Run(); }) {}

void LedgerClient::Run() {
  while (!orders_.ends) {
    std::this_thread::sleep_for(kPause);
    at_rest_ = !orders_.writes;
    if (!at_rest_) Once();
  }
}

void LedgerClient::Once() {
  if (!connection_) connection_ = Reach(nodes_, turn_++, {"NS.USE", kVerifiedSpace});
  if (!connection_) return;
  const std::int64_t number = ++last_;
  const absl::StatusOr<RespReply> reply =
      connection_->Ask({"SET", key(), std::to_string(number)}, kOperationMs);
  const bool is_unknown = IsUnknown(reply);
  const std::lock_guard<std::mutex> lock(mutex_);
  if (is_unknown) unknown_.insert(number);
  if (is_unknown || reply->is_error()) return connection_.reset();
  acknowledged_ = number;
  ++count_;
}

// A write of unknown outcome may come late, and then stands above what was written meanwhile.
std::set<std::int64_t> LedgerClient::Allowed() {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::set<std::int64_t> allowed = unknown_;
  allowed.insert(acknowledged_);
  return allowed;
}

std::int64_t LedgerClient::acknowledged() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return count_;
}

}  // namespace quorate::cli
