// What a client says of its own connection.
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/door/answers.h"
#include "node/door/own_commands.h"
#include "node/door/set_words.h"
#include "node/door/transaction.h"

namespace quorate {
namespace {

// Clients look at it to find out what a server can do.
constexpr const char* kRedisVersion = "7.0.0";

void ReplyHello(const Call& call) {
  const Client& client = call.client();
  std::string reply;
  RespWriter out(reply, client.version);
  out.Map(7);
  out.Bulk("server");
  out.Bulk("redis");
  out.Bulk("version");
  out.Bulk(kRedisVersion);
  out.Bulk("proto");
  out.Integer(static_cast<int>(client.version));
  out.Bulk("id");
  out.Integer(static_cast<std::int64_t>(client.id()));
  out.Bulk("mode");
  out.Bulk("standalone");
  out.Bulk("role");
  out.Bulk("master");
  out.Bulk("modules");
  out.Array(0);
  call.Raw(reply);
}

// Changing the namespace in the middle of a transaction would leave its keys behind.
bool IsInTransaction(const Call& call) {
  const OpenTransaction& transaction = call.client().transaction;
  return transaction.begun || !transaction.watched.empty();
}

// "ann@carts" is Ann, and the connection goes on in `carts`: clients have a place for a user everywhere, and for a
// namespace nowhere. Returns why not.
std::string LogIn(Services& services, const Call& call, std::string_view name,
                  std::string_view password) {
  const std::size_t at = name.rfind('@');
  std::shared_ptr<const User> user;
  if (services.users() != nullptr) {
    user = services.users()->Check(name.substr(0, at), password);
    if (user == nullptr) return "WRONGPASS invalid username-password pair or user is disabled.";
  } else if (at == std::string_view::npos && name != "default") {
    // Whoever names a namespace wants that, and may do everything anyway.
    return "WRONGPASS this node has no users (users_file is not set); connect without a user name";
  }
  const OpenTransaction& transaction = call.client().transaction;
  if (at != std::string_view::npos) {
    if (transaction.begun || !transaction.watched.empty())
      return "ERR AUTH cannot change the namespace during MULTI or WATCH";
    GroupId group;
    if (services.host().replica().catalogue().Find(name.substr(at + 1), &group) == nullptr)
      return NoSuchSpaceText(services);
    call.client().manners.Enter(group);
  }
  call.client().user = std::move(user);
  return "";
}

}  // namespace

bool RunPing(Services&, const Call& call, Words words) {
  if (words.size() > 2) return Done(call, "ERR wrong number of arguments for 'ping' command");
  if (words.size() == 2) {
    call.Bulk(words[1]);
  } else {
    call.Simple("PONG");
  }
  return true;
}

bool RunEcho(Services&, const Call& call, Words words) {
  call.Bulk(words[1]);
  return true;
}

bool RunQuit(Services&, const Call& call, Words) {
  call.client().End();
  call.Ok();
  return true;
}

bool RunReset(Services&, const Call& call, Words) {
  call.client().manners = Manners{};
  call.client().user = nullptr;
  call.client().transaction = OpenTransaction{};
  call.client().version = RespVersion::k2;
  call.Simple("RESET");
  return true;
}

bool RunHello(Services& services, const Call& call, Words words) {
  RespVersion version = call.client().version;
  if (words.size() > 1) {
    if (!ParseInteger(words[1]))
      return Done(call, "ERR Protocol version is not an integer or out of range");
    if (words[1] != "2" && words[1] != "3")
      return Done(call, "NOPROTO unsupported protocol version");
    version = words[1] == "2" ? RespVersion::k2 : RespVersion::k3;
  }
  std::string_view name = call.client().manners.name;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (Is(words[i], "AUTH") && i + 2 < words.size()) {
      const std::string error = LogIn(services, call, words[i + 1], words[i + 2]);
      if (!error.empty()) return Done(call, error);
      i += 2;
      continue;
    }
    if (!Is(words[i], "SETNAME") || i + 1 >= words.size() || !IsClientName(words[i + 1]))
      return Done(call, "ERR Syntax error in HELLO");
    name = words[++i];
  }
  if (services.users() != nullptr && call.client().user == nullptr)
    return Done(call,
                "NOAUTH HELLO must be called with the client already authenticated, otherwise the "
                "HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client "
                "and select the RESP protocol version at the same time");
  call.client().manners.name = std::string(name);
  call.client().version = version;
  ReplyHello(call);
  return true;
}

bool RunAuth(Services& services, const Call& call, Words words) {
  if (words.size() > 3) return Done(call, "ERR syntax error");
  if (words.size() == 2 && services.users() == nullptr)
    return Done(call,
                "ERR AUTH <password> called without any password configured for the default user. "
                "Are you sure your configuration is correct?");
  const std::string_view name = words.size() == 3 ? words[1] : "default";
  if (const std::string error = LogIn(services, call, name, words.back()); !error.empty())
    return Done(call, error);
  call.Ok();
  return true;
}

bool RunSelect(Services& services, const Call& call, Words words) {
  const std::optional<std::int64_t> number = ParseInteger(words[1]);
  if (!number) return Done(call, "ERR value is not an integer or out of range");
  const auto& spaces = services.host().replica().catalogue().namespaces();
  const GroupId group(static_cast<std::uint32_t>(*number));
  if (*number < 0 || *number >= kEveryGroup.value() || !spaces.contains(group))
    return Done(
        call,
        NoSuchSpaceText(
            services, "ERR DB index is out of range: NS.LIST lists the namespaces and their IDs"));
  if (IsInTransaction(call)) return Done(call, "ERR SELECT is not allowed during MULTI or WATCH");
  call.client().manners.Enter(group);
  call.Ok();
  return true;
}

bool RunReadOnly(Services&, const Call& call, Words words) {
  call.client().manners.reads_stale = Is(words[0], "READONLY");
  call.Ok();
  return true;
}

// ---- transactions --------------------------------------------------------------------------------------

bool RunMulti(Services&, const Call& call, Words) {
  if (call.client().transaction.begun) return Done(call, "ERR MULTI calls can not be nested");
  call.client().transaction.begun = true;
  call.Ok();
  return true;
}

bool RunExec(Services& services, const Call& call, Words) {
  if (!call.client().transaction.begun) return Done(call, "ERR EXEC without MULTI");
  OpenTransaction transaction = std::exchange(call.client().transaction, OpenTransaction{});
  if (transaction.spoilt)
    return Done(call, "EXECABORT Transaction discarded because of previous errors.");
  RunTransaction(services, call, std::move(transaction));
  return true;
}

bool RunDiscard(Services&, const Call& call, Words words) {
  const bool begun = call.client().transaction.begun;
  if (Is(words[0], "DISCARD") && !begun) return Done(call, "ERR DISCARD without MULTI");
  if (Is(words[0], "UNWATCH") && begun) return Done(call, "ERR UNWATCH inside MULTI");
  call.client().transaction = OpenTransaction{};
  call.Ok();
  return true;
}

// The versions are what counts: a row that was written and is equal again has changed, too.
bool RunWatch(Services& services, const Call& call, Words words) {
  if (call.client().transaction.begun) return Done(call, "ERR WATCH inside MULTI is not allowed");
  OpenTransaction& transaction = call.client().transaction;
  const std::set<std::string_view> keys(words.begin() + 1, words.end());
  std::size_t count = transaction.watched.size();
  for (const std::string_view key : keys)
    count += transaction.watched.contains(std::string(key)) ? 0u : 1u;
  const std::size_t most = services.settings().engine.kv.max_batch_operations;
  if (count > most) {
    transaction.spoilt = true;
    return Done(call, absl::StrCat("TOOBIG at most ", most, " keys can be watched"));
  }
  const auto missing = std::make_shared<std::size_t>(keys.size());
  const auto failure = std::make_shared<std::string>();
  for (const std::string_view key : keys) {
    services.Ask(call, RequestOf(call, RequestKind::kRead, EncodeQuery(Get{std::string(key)})),
                 [&services, missing, failure, key = std::string(key)](const Call& back,
                                                                       const Outcome& outcome) {
                   const KvReply reply = outcome.kind == OutcomeKind::kDone
                                             ? DecodeReply(outcome.result.bytes()).value()
                                             : KvReply{};
                   if (const std::string why = FailureText(services, reply.status); !why.empty()) {
                     *failure = why;
                   } else if (outcome.kind == OutcomeKind::kDone) {
                     const Version version = reply.rows.empty() ? Version{} : reply.rows[0].version;
                     // The first look counts.
                     back.client().transaction.watched.try_emplace(key, version);
                   } else if (failure->empty()) {
                     *failure = RefusalText(services, back.client().manners.space, outcome);
                   }
                   if (--*missing > 0) return;
                   if (failure->empty()) return back.Ok();
                   back.client().transaction.spoilt = true;  // until it ends, or UNWATCH
                   back.Error(*failure);
                 });
  }
  return true;
}

}  // namespace quorate
