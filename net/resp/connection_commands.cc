// Commands about the connection itself: protocol version, user, namespace and consistency.
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "net/api/errors.h"
#include "net/api/text_commands.h"
#include "net/resp/own_commands.h"
#include "net/resp/sentinel.h"

namespace quorate {
namespace {

// Clients use it to find out what a server can do.
constexpr const char* kRedisVersion = "7.0.0";

void ReplyHello(Session& call) {
  ValueWriter& out = call.reply();
  out.Map(7);
  out.Bulk("server");
  out.Bulk("redis");
  out.Bulk("version");
  out.Bulk(kRedisVersion);
  out.Bulk("proto");
  out.Integer(static_cast<int>(call.state().version));
  out.Bulk("id");
  out.Integer(static_cast<std::int64_t>(call.id().value()));
  out.Bulk("mode");
  out.Bulk(call.port().is_sentinel() ? "sentinel" : "standalone");
  out.Bulk("role");
  out.Bulk(IsOnReplica(call) ? "replica" : "master");
  out.Bulk("modules");
  out.Array(0);
}

// The namespace must not change then: the transaction's keys belong to it.
bool IsInTransaction(const Session& call) {
  return call.state().multi.is_open || call.connection().is_watching();
}

// Failover follows the namespace of the port, so a connection must stay in it. false: it has replied with an error.
bool MayEnter(Session& call, GroupId group) {
  if (!call.port().is_of_namespace() || group == call.port().group) return true;
  call.Error(absl::StrCat("NOPERM this port serves only the namespace ",
                          NameOfSpace(call.node(), call.port().group),
                          "; configure database 0, and for another namespace use its name as the "
                          "Sentinel service name"));
  return false;
}

// Frameworks pick database numbers of their own, such as 1 for a cache that they flush. false: it has replied with an error.
bool MaySelect(Session& call, GroupId group) {
  if (!MayEnter(call, group)) return false;
  const std::optional<LoginNamespace>& login = call.state().login_namespace;
  if (!login || group == login->group || group == call.connection().scope().group) return true;
  call.Error(absl::StrCat("NOPERM this login is confined to the namespace ", login->name,
                          "; configure database 0, and to keep data such as a cache apart, log in "
                          "as ",
                          ShownText(login->user), "@NAME with another namespace"));
  return false;
}

// A login's pin is not checked here: some clients ignore a failed AUTH or SELECT, and would continue unpinned.
std::optional<Standing> Enter(Session& call, GroupId group, std::optional<Mode> mode = {}) {
  service::Scope scope{group, mode, call.connection().scope().reads_stale};
  if (mode) {
    if (auto other = call.node().service.Select(call.id(), scope)) return other;
  } else {
    if (const auto& login = call.state().login_namespace) scope.required_mode = login->mode;
    call.node().service.SetScope(call.id(), scope);
  }
  SelectedNamespace& selected = call.state().selected;
  if (selected.group != group)
    selected = {call.sessions().names.Remember(call.node().view, group), group, group};
  return std::nullopt;
}

// `target`: "carts" or "carts~strong". nullopt: as false from `LogIn`.
std::optional<LoginNamespace> FindLoginNamespace(Session& call, std::string_view user,
                                                 std::string_view target) {
  const std::size_t pin = target.find('~');
  const bool is_pinned = pin != std::string_view::npos;
  const auto mode = is_pinned ? text::ParseMode(target.substr(pin + 1)) : std::nullopt;
  if (is_pinned && !mode) {
    call.Error("ERR invalid mode in the user name: expected ~strong or ~eventual");
    return std::nullopt;
  }
  const std::optional<GroupId> group = text::FindNamespace(call, target.substr(0, pin));
  if (!group || !MayEnter(call, *group)) return std::nullopt;
  return LoginNamespace{std::string(user), NameOfSpace(call.node(), *group), *group, mode};
}

// "ann@carts" is the user "ann" in the namespace "carts": every client library has an option for the user, but none for a
// namespace. "ann@carts~strong" also pins the connection to that mode. Both last until RESET, a login that names others, or
// a login as another user: a pool may give the connection to a client that expects the default namespace.
// false: it has replied with an error, or the command will run again once the password is verified
// or the catalogue is up to date.
bool LogIn(Session& call, std::string_view name, std::string_view password) {
  const NodeContext& node = call.node();
  const auto refuse = [&call](std::string_view why) {
    call.Error(why);
    return false;
  };
  const std::size_t at = name.rfind('@');
  const std::string_view user_name = name.substr(0, at);
  std::shared_ptr<const User> user;
  if (node.users != nullptr) {
    const Login* const login = call.AwaitLogin(user_name, password);
    if (login == nullptr) return false;
    if (login->state == Login::State::kThrottled) return refuse(LoginThrottledError().message());
    // The users file may have been reloaded meanwhile.
    if (login->user != nullptr) user = node.users->Again(*login->user);
    if (user == nullptr)
      return refuse("WRONGPASS invalid username-password pair or user is disabled.");
  } else if (at == std::string_view::npos && name != "default") {
    return refuse(
        "WRONGPASS this node has no users (users_file is not set); connect without a user name");
  }
  std::optional<LoginNamespace>& current = call.state().login_namespace;
  if (at == std::string_view::npos && (!current || current->user == user_name)) {
    call.SetUser(std::move(user));
    return true;
  }
  std::optional<LoginNamespace> next;
  if (at != std::string_view::npos) {
    next = FindLoginNamespace(call, user_name, name.substr(at + 1));
    if (!next) return false;
  }
  const GroupId group = next ? next->group : call.port().group;
  const bool moves = group != call.connection().scope().group;
  if (moves && IsInTransaction(call) && !call.IsOtherUser(user.get()))
    return refuse("ERR AUTH cannot change the namespace during MULTI or WATCH");
  // Libraries repeat their login, which must not drop a pin made with NS.USE.
  const bool keeps_scope = !moves && next && !next->mode && next == current;
  call.SetUser(std::move(user));
  current = std::move(next);
  if (!keeps_scope) Enter(call, group);
  return true;
}

// As `LogIn`. Some clients ignore a failed login, or try again with the password alone, which is the user "default".
bool LogInByName(Session& call, std::string_view name, std::string_view password) {
  ClientState& state = call.state();
  if (LogIn(call, name, password)) {
    state.has_failed_login = false;
    return true;
  }
  const bool is_first = state.user == nullptr && !state.login_namespace &&
                        call.port().kind == RespPort::Kind::kClient &&
                        call.connection().scope().group == kDefaultNamespace;
  state.has_failed_login |= is_first && name.contains('@');
  return false;
}

// Some libraries ignore a failed SELECT. Their commands must not run in the previous namespace, so the connection leaves it.
void SelectDropped(Session& call, GroupId group) {
  if (group != call.connection().scope().group && !IsInTransaction(call)) Enter(call, group);
  call.Error(
      absl::StrCat("NONAMESPACE the namespace with ID ", group.value(),
                   " was dropped, and a restored one has a new ID; see NS.LIST, or log in as "
                   "user@namespace"));
}

}  // namespace

void RunQuit(Session& call, Words /*words*/) {
  call.Ok();
  call.End();
}

void RunReset(Session& call, Words /*words*/) {
  call.CloseAllOfLogin();
  call.state() = {};
  call.node().service.Select(call.id(), {call.port().group});
  call.reply().Simple("RESET");
}

void RunHello(Session& call, Words words) {
  RespVersion version = call.state().version;
  if (words.size() > 1) {
    if (!ParseInteger(words[1]))
      return call.Error("ERR Protocol version is not an integer or out of range");
    if (words[1] != "2" && words[1] != "3")
      return call.Error("NOPROTO unsupported protocol version");
    version = words[1] == "2" ? RespVersion::k2 : RespVersion::k3;
  }
  std::string_view name = call.state().name;
  std::size_t auth_at = 0;
  for (std::size_t i = 2; i < words.size(); ++i) {
    if (Is(words[i], "AUTH") && i + 2 < words.size()) {
      auth_at = i;
      i += 2;
      continue;
    }
    if (!Is(words[i], "SETNAME") || i + 1 >= words.size() || !IsClientName(words[i + 1]))
      return call.Error("ERR Syntax error in HELLO");
    name = words[++i];
  }
  if (auth_at != 0 && !LogInByName(call, words[auth_at + 1], words[auth_at + 2])) return;
  if (call.node().users != nullptr && call.state().user == nullptr)
    return call.Error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time");
  call.state().name = std::string(name);
  call.state().version = version;
  ReplyHello(call);
}

void RunAuth(Session& call, Words words) {
  if (words.size() > 3) return call.Error("ERR syntax error");
  if (words.size() == 2 && call.node().users == nullptr)
    return call.Error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?");
  if (words.size() == 3 ? LogInByName(call, words[1], words[2]) : LogIn(call, "default", words[1]))
    call.Ok();
}

void RunSelect(Session& call, Words words) {
  const std::optional<std::int64_t> number = ParseInteger(words[1]);
  if (!number) return call.Error("ERR value is not an integer or out of range");
  const std::optional<GroupId> group = call.databases().NamespaceOf(*number).transform(
      [&call](GroupId id) { return call.sessions().names.Follow(call.node().view, id); });
  if (group && !MaySelect(call, *group)) return;
  if (group && call.node().view.IsDropped(*group)) return SelectDropped(call, *group);
  if (!group || !call.node().view.ModeOf(*group)) {
    if (const auto loading = CatalogueLoadingError(call.node())) return call.Fail(*loading);
    if (group && call.AwaitCatalogue()) return;
    return call.Error(
        "NONAMESPACE DB index is out of range: NS.LIST lists the namespaces and their IDs");
  }
  if (*group != call.connection().scope().group) {  // otherwise it keeps its pin
    if (IsInTransaction(call))
      return call.Error("UNSUPPORTED SELECT is not allowed during MULTI or WATCH");
    Enter(call, *group);
  }
  if (*number != 0) call.state().selected.number = GroupId(static_cast<std::uint32_t>(*number));
  call.Ok();
}

void RunSpaceUse(Session& call, Words words) {
  const std::optional<Mode> mode = words.size() == 3 ? text::ParseMode(words[2]) : std::nullopt;
  if (words.size() > 3 || (words.size() == 3 && !mode))
    return call.Error("ERR syntax error: NS.USE name [strong | eventual]");
  const std::optional<GroupId> group = text::FindNamespace(call, words[1]);
  if (!group || !MayEnter(call, *group)) return;
  if (IsInTransaction(call))
    return call.Error("UNSUPPORTED NS.USE is not allowed during MULTI or WATCH");
  if (const std::optional<Standing> other = Enter(call, *group, mode))
    return call.Fail(RefusalError(call.node(), *group, Refusal::kWrongEpoch, other));
  call.state().has_failed_login = false;
  call.Ok();
}

void RunReadOnly(Session& call, Words words) {
  call.node().service.SetStaleReads(call.id(), Is(words[0], "READONLY"));
  call.Ok();
}

void RunWait(Session& call, Words words) {
  const std::optional<std::int64_t> members = ParseInteger(words[1]);
  const std::optional<std::int64_t> ms = ParseInteger(words[2]);
  if (!members || !ms) return call.Error("ERR value is not an integer or out of range");
  if (*ms < 0) return call.Error("ERR timeout is negative");
  constexpr std::int64_t kForeverMs = 1'000'000'000'000;
  service::AwaitReplicas wait{*members, std::nullopt};
  if (*ms > 0 && *ms < kForeverMs) wait.timeout = Milliseconds(*ms);
  call.Ask(wait, [](const service::Result& result, ValueWriter& out) {
    out.Integer(static_cast<std::int64_t>(std::get<service::Replicas>(result.body).count));
  });
}

}  // namespace quorate
