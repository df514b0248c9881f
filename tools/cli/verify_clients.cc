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
    300;                                 // then others take their place: an order is found faster
constexpr std::size_t kMostLasting = 4;  // writes of one key: the search tries their orders
constexpr std::size_t kOverwritesEvery = 4;
constexpr std::size_t kCarriesEvery = 8;
constexpr std::size_t kWritesAtANode = 1'000;
constexpr int kOperationMs = 3'000;
constexpr milliseconds kPause{2};  // the history is to be checked in seconds, too

}  // namespace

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

bool IsUnknown(const absl::StatusOr<RespReply>& reply) {
  return !reply.ok() || (reply->is_error() && reply->text.starts_with("INDOUBT"));
}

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
      turn_(number),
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

absl::StatusOr<RespReply> CarriedHistory::Read(Connection& connection, std::uint64_t number) {
  const std::int64_t process = ++last_;
  recorder_.Write(process, "invoke", "read", absl::StrCat("[", number, " nil]"));
  absl::StatusOr<RespReply> read = connection.Ask(
      {"KV.GET", absl::StrCat("carried:", number), "CONSISTENCY", "linearizable"}, kOperationMs);
  const bool has_read = read.ok() && !read->is_error();
  const std::string value = has_read && read->kind != RespReply::Kind::kNull ? read->text : "nil";
  recorder_.Write(process, has_read ? "ok" : "fail", "read",
                  absl::StrCat("[", number, " ", value, "]"));
  return read;
}

bool CarriedHistory::ReadAll(Connection& connection) {
  for (std::uint64_t number = 0; number < keys_; ++number) {
    const absl::StatusOr<RespReply> read = Read(connection, number);
    if (!read.ok() || read->is_error()) return false;
  }
  return true;
}

bool CarriedHistory::Use(Connection& connection) {
  const std::int64_t use = ++last_;
  const std::uint64_t number = Mix(static_cast<std::uint64_t>(use)) % keys_;
  if (const std::lock_guard<std::mutex> lock(mutex_); lasting_.count(number) >= kMostLasting)
    return true;
  const std::string key = absl::StrCat("carried:", number);
  if (!Read(connection, number).ok()) return false;
  const auto record = [&](const char* type) {
    recorder_.Write(use, type, "write", absl::StrCat("[", number, " ", use, "]"));
  };
  const std::string value = std::to_string(use);
  record("invoke");
  const absl::StatusOr<RespReply> version = connection.Ask({"KV.PUT", key, value}, kOperationMs);
  if (IsUnknown(version) || version->is_error()) {
    record(IsUnknown(version) ? "info" : "fail");
    return false;
  }
  // That of an eventual write has a third part: its origin.
  if (std::count(version->text.begin(), version->text.end(), '.') < 2) {
    record("ok");
  } else {
    const std::lock_guard<std::mutex> lock(mutex_);
    lasting_.emplace(number, use);
  }
  return true;
}

void CarriedHistory::EndEventualWrites() {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const auto& [number, use] : std::exchange(lasting_, {}))
    recorder_.Write(use, "ok", "write", absl::StrCat("[", number, " ", use, "]"));
}

std::string CarriedHistory::Text() {
  EndEventualWrites();
  return recorder_.Take();
}

LedgerClient::LedgerClient(std::vector<Endpoint> nodes, std::int64_t number, const Orders& orders,
                           CarriedHistory& carried)
    : nodes_(std::move(nodes)),
      number_(number),
      orders_(orders),
      carried_(carried),
      turn_(number),
      thread_([this] { Run(); }) {}

std::string LedgerClient::KeyOf(std::size_t write) const {
  return write % kOverwritesEvery == 0 ? absl::StrCat("own:", number_)
                                       : absl::StrCat("own:", number_, ":", write);
}

void LedgerClient::Run() {
  while (!orders_.ends) {
    std::this_thread::sleep_for(kPause);
    at_rest_ = false;  // before the look: nobody is to take it for resting while it begins
    at_rest_ = !orders_.writes;
    if (!at_rest_) Once();
  }
}

void LedgerClient::Once() {
  if (!connection_) connection_ = Reach(nodes_, turn_++, {"NS.USE", kVerifiedSpace});
  if (!connection_) return;
  const std::lock_guard<std::mutex> lock(mutex_);
  const std::size_t write = fates_.size();
  const absl::StatusOr<RespReply> reply =
      connection_->Ask({"SET", KeyOf(write), std::to_string(write)}, kOperationMs);
  fates_.push_back(IsUnknown(reply)    ? Fate::kUnknown
                   : reply->is_error() ? Fate::kNotApplied
                                       : Fate::kAcknowledged);
  if (fates_.back() != Fate::kAcknowledged) return connection_.reset();
  if (write % kCarriesEvery == 0 && !carried_.Use(*connection_)) connection_.reset();
  // Else all would gather at the node that has been well for longest.
  if (write % kWritesAtANode == 1) connection_.reset();
}

std::string LedgerClient::Judge(const ShownRows& rows) {
  const auto shown = [&](std::size_t write) {
    const auto row = rows.find(KeyOf(write));
    return row == rows.end() ? "absent" : row->second;
  };
  const std::lock_guard<std::mutex> lock(mutex_);
  std::string last = "absent";  // acknowledged, of the key that is written over
  bool came_late =
      false;  // a write of unknown outcome may, and then stands above what was written meanwhile
  for (std::size_t write = 0; write < fates_.size(); ++write) {
    const Fate fate = fates_[write];
    const std::string value = std::to_string(write);
    const bool may_be = fate == Fate::kUnknown && shown(write) == value;
    if (write % kOverwritesEvery == 0) {
      if (fate == Fate::kAcknowledged) last = value;
      came_late |= may_be;
      continue;
    }
    const std::string due = fate == Fate::kAcknowledged ? value : "absent";
    if (!may_be && shown(write) != due)
      return absl::StrCat(KeyOf(write), " is ", shown(write), ", expected ", due);
  }
  return came_late || shown(0) == last
             ? ""
             : absl::StrCat(KeyOf(0), " is ", shown(0), ", expected ", last);
}

std::int64_t LedgerClient::acknowledged() {
  const std::lock_guard<std::mutex> lock(mutex_);
  return std::count(fates_.begin(), fates_.end(), Fate::kAcknowledged);
}

}  // namespace quorate::cli
