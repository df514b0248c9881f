#include "sim/protocols/redis_connection.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "sim/check/request_results.h"
#include "sim/protocols/error_codes.h"

namespace quorate::sim {
namespace {

std::string Excerpt(const std::string& bytes) {
  constexpr std::size_t kShownBytes = 300;
  return absl::StrCat("\"", absl::CHexEscape(bytes.substr(0, kShownBytes)), "\"");
}

void AddAbandonedMulti(Wording& wording, std::vector<redis::Immediate>& commands) {
  commands.push_back({{"MULTI"}, redis::kOk});
  commands.push_back({{"DEL", "s"}, redis::kQueued});
  if (wording.OneIn(2)) return commands.push_back({{"DISCARD"}, redis::kOk});
  commands.push_back({{"GET"}, "-ERR wrong number of arguments for 'get' command\r\n"});
  commands.push_back(
      {{"EXEC"}, "-EXECABORT Transaction discarded because of previous errors.\r\n"});
}

}  // namespace

RedisConnection::RedisConnection(ProtocolClient& client)
    : client_(client),
      is_resp3_(client.WordingOf("HELLO").OneIn(2)),
      node_(client.node()),
      sessions_{ScanCursors(node_.settings.node, node_.now.wall)},
      session_(node_.context, sessions_, "client", replies_) {
  if (is_resp3_) Deliver(redis::Encoded({"HELLO", "3"}));
  replies_.clear();
}

// Beyond them, the session refuses a command by itself.
bool RedisConnection::IsWithinLimits(const std::vector<redis::Immediate>& commands) const {
  const KvLimits& limits = node_.settings.engine.kv;
  std::size_t bytes = 0;
  for (const redis::Immediate& command : commands) {
    if (command.words.size() > 2 * limits.max_txn_operations) return false;
    for (const std::string& word : command.words) bytes += word.size();
  }
  return commands.size() <= limits.max_txn_operations && bytes <= limits.max_txn_bytes;
}

void RedisConnection::AddScope(const service::Scope& scope, Wording& wording,
                               std::vector<redis::Immediate>& commands) {
  const service::Scope old = relay().scope();
  if (scope.reads_stale != old.reads_stale)
    commands.push_back({{scope.reads_stale ? "READONLY" : "READWRITE"}, redis::kOk});
  if (scope.group == old.group && scope.required_mode == old.required_mode) return;
  const std::optional<std::string> name = client_.node().NameOf(scope.group);
  // The command would wait or be refused, or the session would first follow its namespace's name.
  if (!name || !sent_.empty() || relay().is_watching() || session_.awaits_namespace())
    return relay().SetScope({}, {scope.group, scope.required_mode, old.reads_stale});
  redis::Words words = {"NS.USE", *name};
  if (scope.required_mode) {
    words.emplace_back(scope.required_mode == Mode::kStrong ? "strong" : "eventual");
  } else if (wording.OneIn(2) && scope.group != old.group) {  // SELECT would keep the pin
    words = {"SELECT", std::to_string(scope.group.value())};
  }
  commands.push_back({words, redis::kOk});
}

bool RedisConnection::Send(const service::Request& request,
                           const service::ConnectionView& connection, Wording& wording) {
  const auto* const execute = std::get_if<service::Execute>(&request);
  if (execute != nullptr && !ShapeOf(*execute->txn).Fits(node_.settings.engine.kv.txn_sizes()))
    return false;
  if (std::holds_alternative<service::Unwatch>(request) && !connection.is_watching()) return false;
  // The session would refuse the command by itself, or send it to the next namespace of that name.
  const GroupId group = connection.scope().group;
  if (group == session_.state().selected.group && node_.context.view.IsDropped(group)) return false;
  relay().has_watched_keys = connection.is_watching();
  std::vector<redis::Immediate> commands;
  AddScope(connection.scope(), wording, commands);
  if (wording.OneIn(16)) commands.push_back(redis::CommandWithoutEffect(wording));
  if (wording.OneIn(64) && !connection.is_watching()) AddAbandonedMulti(wording, commands);
  std::optional<redis::Command> command =
      redis::CommandFor(request, node_.context.view.cluster_version(), wording, commands);
  if (!command) return false;
  if (wording.OneIn(2)) absl::AsciiStrToLower(&command->words.front());
  commands.push_back({command->words, ""});
  if (!IsWithinLimits(commands)) return false;
  SOMETIMES(!sent_.empty(), "redis.pipelined");
  Sent& sent = sent_.emplace_back(Sent{"", *std::move(command)});
  std::string bytes;
  for (const redis::Immediate& one : commands) {
    bytes += redis::Encoded(one.words);
    sent.earlier_replies += one.reply;
  }
  const std::size_t cut = wording.OneIn(4) ? wording.Below(bytes.size()) : 0;
  Deliver(std::string_view(bytes).substr(0, cut));
  Deliver(std::string_view(bytes).substr(cut));
  return true;
}

void RedisConnection::Deliver(std::string_view bytes) {
  node_.now = client_.node().now;
  if (!bytes.empty()) session_.Receive(bytes);
  while (session_.Resume()) {
  }
}

void RedisConnection::OnResult(const service::Result& result) {
  const Sent sent = std::move(sent_.front());
  sent_.pop_front();
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  std::span<const OpResult> ops;
  if (txn != nullptr) ops = txn->results;
  const auto subject = [&] {
    return absl::StrCat(Excerpt(absl::StrJoin(sent.command.words, " ")), " -> ", Render(result));
  };
  const bool is_error = IsError(result);
  const bool is_complete = is_error || ops.size() >= sent.command.operations ||
                           (txn != nullptr && txn->status == ReplyStatus::kConditionFailed);
  if (!client_.Expect(is_complete, [&] { return subject() + " lacks results"; })) return;
  relay().result = result;
  Deliver({});
  std::string expected = sent.earlier_replies;
  expected += is_error ? "-" : sent.command.reply({result, ops, is_resp3_});
  bool is_right = replies_.starts_with(expected);
  std::size_t end = expected.size();
  if (is_right && is_error) {
    is_right = HasCodeFor(result, std::string_view(replies_).substr(end));
    end = replies_.find('\n', end) + 1;
  }
  client_.Expect(is_right && (end == replies_.size() || !sent_.empty()), [&] {
    return absl::StrCat(subject(), " is answered with ", Excerpt(replies_), "; expected ",
                        Excerpt(expected), is_error ? " and the code of that error" : "");
  });
  replies_.erase(0, end);
  SOMETIMES(!is_error, "redis.answered");
  SOMETIMES(result.outcome.kind == OutcomeKind::kNotApplied, "redis.not_applied");
  SOMETIMES(result.outcome.kind == OutcomeKind::kUnknown, "redis.unknown");
}

}  // namespace quorate::sim
