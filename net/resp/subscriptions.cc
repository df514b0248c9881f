// Subscriptions to the events of the Sentinel port. Clients cannot publish.
#include <string>
#include <vector>

#include <set>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "engine/base/glob.h"
#include "net/resp/sentinel.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxSubscriptions = 64;
constexpr std::size_t kMaxChannelBytes = 128;

std::size_t CountSubscriptions(const ClientState& state) {
  return state.channels.size() + state.patterns.size();
}

// Patterns for PSUBSCRIBE and PUNSUBSCRIBE.
std::set<std::string>& SubscriptionsOf(Session& call, std::string_view command) {
  return Is(command.substr(0, 1), "P") ? call.state().patterns : call.state().channels;
}

void Confirm(Session& call, std::string_view command, std::optional<std::string_view> name) {
  ValueWriter& out = call.BeginPush(3);
  out.Bulk(absl::AsciiStrToLower(std::string(command)));
  if (name) {
    out.Bulk(*name);
  } else {
    out.Null();
  }
  out.Integer(static_cast<std::int64_t>(CountSubscriptions(call.state())));
}

}  // namespace

void RunSubscribe(Session& call, Words words) {
  std::set<std::string>& subscribed = SubscriptionsOf(call, words[0]);
  std::set<std::string> wanted = subscribed;
  const std::size_t others = CountSubscriptions(call.state()) - subscribed.size();
  for (const std::string_view name : words.subspan(1)) {
    if (name.size() <= kMaxChannelBytes) wanted.emplace(name);
    if (name.size() <= kMaxChannelBytes && others + wanted.size() <= kMaxSubscriptions) continue;
    return call.Error(absl::StrCat("TOOBIG a connection can subscribe to ", kMaxSubscriptions,
                                   " channels and patterns of up to ", kMaxChannelBytes, " bytes"));
  }
  for (const std::string_view name : words.subspan(1)) {
    subscribed.emplace(name);
    Confirm(call, words[0], name);
  }
}

void RunUnsubscribe(Session& call, Words words) {
  std::set<std::string>& subscribed = SubscriptionsOf(call, words[0]);
  std::vector<std::string> names(words.begin() + 1, words.end());
  if (names.empty()) names.assign(subscribed.begin(), subscribed.end());
  if (names.empty()) return Confirm(call, words[0], std::nullopt);
  for (const std::string& name : names) {
    subscribed.erase(name);
    Confirm(call, words[0], name);
  }
}

void RunSentinelPing(Session& call, Words words) {
  if (words.size() > 2) return call.Error("ERR wrong number of arguments for 'ping' command");
  ValueWriter& out = call.reply();
  const bool is_message =
      call.state().version == RespVersion::k2 && CountSubscriptions(call.state()) > 0;
  if (!is_message) return words.size() == 1 ? out.Simple("PONG") : out.Bulk(words[1]);
  out.Array(2);
  out.Bulk("pong");
  out.Bulk(words.size() == 1 ? std::string_view() : words[1]);
}

void Publish(Session& session, std::string_view channel, std::string_view message) {
  const ClientState& state = session.state();
  if (CountSubscriptions(state) == 0 || session.is_ending()) return;
  const bool is_logged_out = session.node().users != nullptr && state.user == nullptr;
  if (is_logged_out || !session.has_reply_space()) return session.End();
  if (state.channels.contains(std::string(channel))) {
    ValueWriter& out = session.BeginPush(3);
    for (const std::string_view part : {std::string_view("message"), channel, message})
      out.Bulk(part);
  }
  for (const std::string_view pattern : state.patterns) {
    if (!MatchesGlob(pattern, channel)) continue;
    ValueWriter& out = session.BeginPush(4);
    for (const std::string_view part : {std::string_view("pmessage"), pattern, channel, message})
      out.Bulk(part);
  }
}

}  // namespace quorate
