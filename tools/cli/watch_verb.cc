// quorate watch: prints the changes of keys with a prefix, and resumes on another node if its own fails.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "engine/rows/collection.h"
#include "node/reply_json.h"
#include "tools/cli/interrupt.h"
#include "tools/cli/processes.h"
#include "tools/cli/retrying_client.h"
#include "tools/cli/value_text.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr int kWatchPollMs = 100;
// A node reports progress at least every 10 seconds.
constexpr std::chrono::seconds kWatchSilence(15);
constexpr std::chrono::seconds kWatchRetryTime(30);

nlohmann::ordered_json JsonOfBytes(const std::string& bytes) {
  if (IsUtf8(bytes)) return bytes;
  return {{"base64", absl::Base64Escape(bytes)}};
}

// As it is stored.
std::string WatchedValueOf(const RespReply& event) {
  const RespReply& value = FieldOf(event, "value");
  const RespReply* const type_name = event.Find("value_type");
  if (type_name == nullptr) return value.text;
  const bool is_hash = type_name->text == NameOf(CollectionType::kHash);
  std::string bytes = CollectionHeader(is_hash ? CollectionType::kHash : CollectionType::kSet);
  for (const RespReply& name_or_value : value.parts) Encoder(bytes).Bytes(name_or_value.text);
  return bytes;
}

// Only the last event of a message has the token: it resumes after all of them.
void PrintWatchJson(const RespReply& message) {
  const std::string& kind = FieldOf(message, "kind").text;
  const std::string& token = FieldOf(message, "token").text;
  const std::vector<RespReply>& events = FieldOf(message, "events").parts;
  for (const RespReply& event : events) {
    nlohmann::ordered_json line = {{"type", kind == "rows" ? "row" : FieldOf(event, "type").text},
                                   {"key", JsonOfBytes(FieldOf(event, "key").text)}};
    if (FieldOf(event, "value").kind != RespReply::Kind::kNull)
      line["value"] = JsonOfBytes(WatchedValueOf(event));
    if (NumberOf(event, "revision") != 0) line["revision"] = NumberOf(event, "revision");
    if (&event == &events.back() && !token.empty()) line["token"] = token;
    PrintJsonLine(line);
  }
  if (!events.empty() || kind == "progress") return;
  nlohmann::ordered_json line = {{"type", kind}, {"mode", FieldOf(message, "mode").text}};
  if (!token.empty()) line["token"] = token;
  PrintJsonLine(line);
}

// Tabs separate the columns; `EscapedBytes` escapes those in keys and values.
void PrintWatchText(const RespReply& message) {
  const std::string& kind = FieldOf(message, "kind").text;
  std::string text;
  if (kind == "reset") {
    text = absl::StrCat("reset\tforget all keys; the current keys of the ",
                        Printable(FieldOf(message, "mode").text), " namespace follow\n");
  }
  if (kind == "synced") text = "synced\tall current keys are listed\n";
  for (const RespReply& event : FieldOf(message, "events").parts) {
    const RespReply& value = FieldOf(event, "value");
    absl::StrAppend(&text, kind == "rows" ? "row" : Printable(FieldOf(event, "type").text), "\t",
                    EscapedBytes(FieldOf(event, "key").text),
                    value.kind == RespReply::Kind::kNull ? "" : "\t",
                    ValueLine(WatchedValueOf(event)), "\n");
  }
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

class WatchFollower {
 public:
  // `start`: the arguments of KV.WATCH after the prefix.
  WatchFollower(Asking asking, std::string prefix, std::vector<std::string> start, Form form)
      : asking_(std::move(asking)),
        prefix_(std::move(prefix)),
        start_(std::move(start)),
        form_(form) {}

  // Returns after Ctrl-C, or when the output cannot be written.
  void Run();

 private:
  using Clock = std::chrono::steady_clock;

  static bool IsOver() { return WasInterrupted() || std::ferror(stdout) != 0; }
  absl::Status Reconnect();
  absl::Status Follow(Connection& connection);
  absl::Status SkipNode(const Connection& connection, const RespReply& error);
  void Take(const RespReply& message, const Endpoint& from);
  void TryLast(const Endpoint& node);

  Asking asking_;
  const std::string prefix_;
  std::vector<std::string> start_;
  const Form form_;
  std::optional<Clock::time_point> failing_since_;
};

void WatchFollower::Run() {
  absl::Status lost;
  {
    Connection first = Reach(asking_);
    HearInterrupts();
    lost = Follow(first);
  }
  while (!IsOver()) {
    const std::string why = Printable(std::string(lost.message()));
    if (!failing_since_) std::fprintf(stderr, "quorate: %s; reconnecting\n", why.c_str());
    failing_since_ = failing_since_.value_or(Clock::now());
    if (Clock::now() - *failing_since_ >= kWatchRetryTime) {
      throw Failure(kNoAnswer, absl::StrCat("no node has served the watch for ",
                                            kWatchRetryTime.count(), " seconds: ", why));
    }
    Sleep(kWatchPollMs);
    if (!IsOver()) lost = Reconnect();
  }
}

absl::Status WatchFollower::Reconnect() {
  absl::StatusOr<Connection> connection = Connection::Open(asking_.nodes, kConnectMs, asking_.as);
  if (absl::IsUnauthenticated(connection.status())) Need(connection.status());
  if (!connection.ok()) return connection.status();
  if (!asking_.space.empty()) {
    const absl::StatusOr<RespReply> used = connection->Ask({"NS.USE", asking_.space}, kConnectMs);
    if (!used.ok()) return used.status();
    if (used->is_error()) return SkipNode(*connection, *used);
  }
  return Follow(*connection);
}

// Returns why the connection was lost.
absl::Status WatchFollower::Follow(Connection& connection) {
  std::vector<std::string_view> command = {"KV.WATCH", prefix_};
  command.insert(command.end(), start_.begin(), start_.end());
  connection.Send(command);
  for (Clock::time_point heard = Clock::now(); !IsOver();) {
    const absl::StatusOr<RespReply> message = connection.Receive(kWatchPollMs);
    if (absl::IsDeadlineExceeded(message.status())) {
      if (Clock::now() - heard < kWatchSilence) continue;
      TryLast(connection.at());
    }
    if (!message.ok()) return message.status();
    if (message->is_error()) return SkipNode(connection, *message);
    Take(*message, connection.at());
    heard = Clock::now();
  }
  return absl::OkStatus();
}

// Throws an error that every node would give.
absl::Status WatchFollower::SkipNode(const Connection& connection, const RespReply& error) {
  constexpr std::string_view kOfOneNode[] = {"CLUSTERDOWN", "LOADING", "NOREPLICA", "STOPPED"};
  if (std::ranges::none_of(kOfOneNode, [&](std::string_view code) { return IsError(error, code); }))
    throw Failure(kRefused, Printable(error.text));
  TryLast(connection.at());
  return absl::UnavailableError(absl::StrCat(Render(connection.at()), ": ", error.text));
}

void WatchFollower::TryLast(const Endpoint& node) {
  std::stable_partition(asking_.nodes.begin(), asking_.nodes.end(),
                        [&](const Endpoint& one) { return one != node; });
}

void WatchFollower::Take(const RespReply& message, const Endpoint& from) {
  const std::string& kind = FieldOf(message, "kind").text;
  if (kind == "reset") start_ = {"ROWS"};
  if (const std::string& token = FieldOf(message, "token").text; !token.empty())
    start_ = {"RESUME", token};
  failing_since_.reset();
  if (form_ == Form::kJson) return PrintWatchJson(message);
  if (kind == "created") std::fprintf(stderr, "quorate: watching at %s\n", Render(from).c_str());
  PrintWatchText(message);
}

}  // namespace

int RunWatchVerb(Args args, Form form) {
  Asking asking = TakeAsking(args);
  const bool with_rows = args.Has("--rows");
  const std::string token = args.Value("--resume", "");
  std::string prefix = args.Word("a key prefix, or '' for all keys");
  args.End();
  if (with_rows && !token.empty()) throw Usage("--rows cannot be combined with --resume");
  std::vector<std::string> start;
  if (with_rows) start = {"ROWS"};
  if (!token.empty()) start = {"RESUME", token};
  WatchFollower(std::move(asking), std::move(prefix), std::move(start), form).Run();
  return kDone;
}

}  // namespace quorate::cli
