// CLIENT: the connections of this node, as their clients and operators see them.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

// Programs look for all that a Redis says of a client; what there is nothing of stands at 0.
std::string Describe(const Session& client, Now now) {
  const auto seconds = [&now](MonoTime since) { return (now.mono - since).ns / 1'000'000'000; };
  const Multi& transaction = client.state().multi;
  const std::int64_t queued =
      transaction.is_open ? static_cast<std::int64_t>(transaction.commands.size()) : -1;
  return absl::StrCat(
      "id=", client.id().value(), " addr=", client.address(), " name=", client.state().name,
      " age=", seconds(client.since()), " idle=", seconds(client.last_at()),
      " flags=", transaction.is_open ? "x" : "N", " db=", client.connection().scope().group.value(),
      " sub=0 psub=0 ssub=0 multi=", queued, " qbuf=", client.waiting_bytes(),
      " qbuf-free=0 argv-mem=0 multi-mem=", transaction.bytes,
      " obl=0 oll=0 omem=", client.unsent_bytes(),
      " tot-mem=", client.held_bytes() + client.unsent_bytes(),
      " events=r cmd=", client.last_command(),
      " user=", client.state().user == nullptr ? "default" : client.state().user->name,
      " redir=-1 resp=", static_cast<int>(client.state().version),
      " lib-name=", client.state().library, " cmds=", client.commands());
}

// Which connections are meant. Every condition that is named has to hold.
struct Filter {
  std::vector<std::uint64_t> ids;
  std::optional<std::string_view> address;
  std::optional<std::string_view> user;
  bool is_of_none = false;  // of a kind that there is not here
  bool spares_own = true;
  std::string error;

  bool Matches(const Session& one) const {
    const std::string name = one.state().user == nullptr ? "default" : one.state().user->name;
    return !is_of_none && (ids.empty() || std::ranges::contains(ids, one.id().value())) &&
           one.address() == address.value_or(one.address()) && name == user.value_or(name);
  }
};

Filter ParseFilter(Words words) {
  Filter filter;
  for (std::size_t i = 0; i + 1 < words.size() && filter.error.empty(); i += 2) {
    const std::string_view value = words[i + 1];
    if (Is(words[i], "ID")) {
      const std::optional<std::int64_t> id = ParseInteger(value);
      if (!id || *id < 1) filter.error = "ERR client-id should be greater than 0";
      filter.ids.push_back(static_cast<std::uint64_t>(id.value_or(0)));
    } else if (Is(words[i], "ADDR")) {
      filter.address = value;
    } else if (Is(words[i], "USER")) {
      filter.user = value;
    } else if (Is(words[i], "SKIPME") && (Is(value, "YES") || Is(value, "NO"))) {
      filter.spares_own = Is(value, "YES");
    } else if (Is(words[i], "TYPE")) {
      const bool is_other =
          Is(value, "MASTER") || Is(value, "REPLICA") || Is(value, "SLAVE") || Is(value, "PUBSUB");
      if (!is_other && !Is(value, "NORMAL"))
        filter.error = absl::StrCat("ERR Unknown client type '", std::string(value), "'");
      filter.is_of_none |= is_other;
    } else {
      filter.error = "ERR syntax error";
    }
  }
  if (words.size() % 2 != 0) filter.error = "ERR syntax error";
  return filter;
}

void Kill(Session& call, Words words) {
  // The old form names an address, and tells whether somebody was there.
  const bool is_old = words.size() == 1;
  const std::string_view old_form[] = {"ADDR", words[0], "SKIPME", "NO"};
  const Filter filter = ParseFilter(is_old ? Words(old_form) : words);
  if (!filter.error.empty()) return call.Error(filter.error);
  std::int64_t killed = 0;
  std::vector<service::ConnectionId> ended;
  for (const auto& [id, one] : call.sessions().open) {
    const bool is_own = one == &call;
    if ((is_own && filter.spares_own) || !filter.Matches(*one)) continue;
    // The caller's own connection ends once it has been answered.
    one->End();
    if (!is_own) ended.push_back(id);
    ++killed;
  }
  for (const service::ConnectionId id : ended) {
    call.sessions().open.erase(id);
    call.sessions().killed.push_back(id);
  }
  if (killed > 0)
    api::AuditDone(call, {.operation = "client.kill", .detail = absl::StrCat("clients=", killed)});
  if (!is_old) return call.reply().Integer(killed);
  if (killed == 0) return call.Error("ERR No such client");
  call.Ok();
}

// `CLIENT LIST ID 3 4` names several behind one word.
void List(Session& call, Words words) {
  std::vector<std::string_view> pairs(words.begin(), words.end());
  if (words.size() > 2 && Is(words[0], "ID")) {
    pairs.clear();
    for (const std::string_view id : words.subspan(1)) pairs.insert(pairs.end(), {"ID", id});
  }
  const Filter filter = ParseFilter(pairs);
  if (!filter.error.empty()) return call.Error(filter.error);
  std::string text;
  for (const auto& [id, one] : call.sessions().open) {
    if (filter.Matches(*one)) absl::StrAppend(&text, Describe(*one, call.node().now), "\n");
  }
  call.reply().Bulk(text);
}

// What concerns other clients.
bool MayAdminister(const Session& call) {
  return call.node().users == nullptr || call.state().user->InCluster() == Grant::kAdmin;
}

}  // namespace

bool IsClientName(std::string_view word) {
  return word.find_first_of(" \r\n") == std::string_view::npos;
}

void RunClient(Session& call, Words words) {
  const std::string_view verb = words[1];
  const Words rest = words.subspan(2);
  ClientState& state = call.state();
  if (Is(verb, "ID") && rest.empty()) {
    call.reply().Integer(static_cast<std::int64_t>(call.id().value()));
  } else if (Is(verb, "GETNAME") && rest.empty()) {
    if (!state.name.empty()) {
      call.reply().Bulk(state.name);
    } else {
      call.reply().Null();
    }
  } else if (Is(verb, "SETNAME") && rest.size() == 1) {
    if (!IsClientName(rest[0]))
      return call.Error("ERR Client names cannot contain spaces, newlines or special characters.");
    state.name = std::string(rest[0]);
    call.Ok();
  } else if (Is(verb, "SETINFO") && rest.size() == 2) {
    if (Is(rest[0], "LIB-NAME") && IsClientName(rest[1])) state.library = std::string(rest[1]);
    call.Ok();
  } else if (Is(verb, "REDIRECT") && rest.size() == 1) {
    if (!Is(rest[0], "ON") && !Is(rest[0], "OFF"))
      return call.Error("ERR syntax error: CLIENT REDIRECT ON | OFF");
    if (Is(rest[0], "ON") && call.node().settings.client_addresses.empty())
      return call.Error(
          "ERR cannot redirect: this node does not know the members' client addresses; set "
          "client_addresses");
    state.wants_redirects = Is(rest[0], "ON");
    call.Ok();
  } else if (Is(verb, "INFO") && rest.empty()) {
    call.reply().Bulk(Describe(call, call.node().now) + "\n");
  } else if ((Is(verb, "LIST") || Is(verb, "KILL")) && !MayAdminister(call)) {
    return call.Error(
        "NOPERM CLIENT LIST and CLIENT KILL require the admin permission on all namespaces (*)");
  } else if (Is(verb, "LIST")) {
    List(call, rest);
  } else if (Is(verb, "KILL") && !rest.empty()) {
    Kill(call, rest);
  } else {
    return call.Error(absl::StrCat("ERR unknown subcommand or wrong number of arguments for '",
                                   std::string(verb),
                                   "'. Try CLIENT ID, GETNAME, SETNAME, SETINFO, "
                                   "REDIRECT, INFO, LIST or KILL"));
  }
}

}  // namespace quorate
