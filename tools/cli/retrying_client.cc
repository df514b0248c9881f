#include "tools/cli/retrying_client.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tools/cli/interrupt.h"

namespace quorate::cli {
namespace {

constexpr std::chrono::seconds kShortRetryTime(2);
constexpr std::chrono::milliseconds kMaxRetryPause(250);

bool IsTemporaryError(const RespReply& reply) {
  constexpr std::string_view kCodes[] = {"BUSY",    "CLOCKSKEWED", "CLUSTERDOWN", "INDOUBT",
                                         "LOADING", "NOREPLICA ",  "TRYAGAIN"};
  return std::any_of(std::begin(kCodes), std::end(kCodes),
                     [&](std::string_view code) { return IsError(reply, code); });
}

RespReply ThrowIfError(RespReply reply) {
  if (reply.is_error()) throw Failure(kRefused, reply.text);
  return reply;
}

}  // namespace

bool IsError(const RespReply& reply, std::string_view code) {
  return reply.is_error() && reply.text.starts_with(code);
}

const RespReply& FieldOf(const RespReply& reply, std::string_view name) {
  const RespReply* const field = reply.Find(name);
  if (field == nullptr) throw Failure(kRefused, "the node's reply lacks " + std::string(name));
  return *field;
}

std::uint64_t NumberOf(const RespReply& reply, std::string_view name) {
  return static_cast<std::uint64_t>(FieldOf(reply, name).integer);
}

RetryingClient::RetryingClient(Asking asking, std::chrono::seconds retry_time)
    : asking_(std::move(asking)), retry_time_(retry_time) {
  asking_.space.clear();
  absl::StatusOr<Connection> opened = Connection::Open(asking_.nodes, kConnectMs, asking_.as);
  if (!absl::IsDeadlineExceeded(opened.status())) connection_ = Reached(std::move(opened), asking_);
}

absl::StatusOr<RespReply> RetryingClient::Send(const Command& command) {
  if (hears_interrupt_ && WasInterrupted()) throw Failure(kInterrupted, "interrupted");
  if (!connection_) {
    absl::StatusOr<Connection> opened = Connection::Open(asking_.nodes, kConnectMs, asking_.as);
    if (!opened.ok()) return opened.status();
    const Command use = {"NS.USE", asking_.space};
    for (const Command& first :
         {Command(greeting_.begin(), greeting_.end()), asking_.space.empty() ? Command() : use}) {
      if (first.empty()) continue;
      const absl::StatusOr<RespReply> reply = opened->Ask(first);
      if (!reply.ok()) return reply.status();
      // The node may not have heard of the namespace yet.
      if (reply->is_error()) return absl::UnavailableError(reply->text);
    }
    connection_ = *std::move(opened);
  }
  absl::StatusOr<RespReply> reply = connection_->Ask(command);
  if (!reply.ok()) connection_.reset();
  return reply;
}

RespReply RetryingClient::Try(const Command& command, const Check& is_final,
                              std::string_view lasting) {
  std::optional<std::chrono::steady_clock::time_point> failed_at;
  for (std::chrono::milliseconds pause(2);; pause = std::min(2 * pause, kMaxRetryPause)) {
    absl::StatusOr<RespReply> reply = Send(command);
    if (reply.ok() &&
        (reply->is_error() ? !IsTemporaryError(*reply) : !is_final || is_final(*reply)))
      return *std::move(reply);
    const auto now = std::chrono::steady_clock::now();
    if (!failed_at) failed_at = now;
    if (!lasting.empty() && reply.ok() && IsError(*reply, lasting) &&
        now >= *failed_at + kShortRetryTime)
      return *std::move(reply);
    if (now >= *failed_at + retry_time_) {
      Need(reply.status());
      throw Failure(kNoAnswer, absl::StrCat(std::string(command.front()), " did not succeed in ",
                                            retry_time_.count(), " seconds",
                                            reply->text.empty() ? "" : ": ", reply->text));
    }
    std::this_thread::sleep_for(pause);
  }
}

void RetryingClient::TryAll(std::span<const Command> commands,
                            const std::function<void(std::size_t, const RespReply&)>& take) {
  std::vector<std::size_t> waiting(commands.size());
  std::ranges::iota(waiting, std::size_t{0});
  while (!waiting.empty()) {
    // The first goes alone: it connects, and waits for an outage to end.
    take(waiting.front(), Try(commands[waiting.front()]));
    const std::vector<std::size_t> sent(waiting.begin() + 1, waiting.end());
    waiting.clear();
    for (const std::size_t i : sent) connection_.value().Send(commands[i]);
    for (const std::size_t i : sent) {
      const absl::StatusOr<RespReply> reply =
          connection_ ? connection_->Receive(kReplyMs) : absl::UnavailableError("");
      if (!reply.ok()) connection_.reset();
      if (reply.ok() && !IsTemporaryError(*reply)) {
        take(i, *reply);
      } else {
        waiting.push_back(i);
      }
    }
  }
}

RespReply RetryingClient::Ask(const Command& command, const Check& is_final) {
  return ThrowIfError(Try(command, is_final));
}

RespReply RetryingClient::AskOnce(const Command& command) {
  return ThrowIfError(Need(Send(command)));
}

bool RetryingClient::Use(const std::string& name_space) {
  asking_.space.clear();
  RespReply reply = Try({"NS.USE", name_space});
  if (IsError(reply, "NONAMESPACE")) return false;
  ThrowIfError(std::move(reply));
  asking_.space = name_space;
  return true;
}

}  // namespace quorate::cli
