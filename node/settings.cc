#include "node/settings.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <nlohmann/json.hpp>
#include <sstream>
#include <utility>
#include <variant>

#include <map>
#include "absl/strings/str_cat.h"
#include "engine/base/arguments.h"
#include "engine/base/match.h"
#include "net/resp/port.h"
#include "node/environment.h"
#include "node/files.h"
#include "node/monitor/resources.h"
#include "node/reply_json.h"
#include "storage/state/rocks_kv.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;
using Members = std::map<NodeId, Endpoint>;
// A number, or "auto" for the one that suits this machine.
struct Automatic {
  std::uint64_t* number;
  std::uint64_t (*choose)();
  std::uint64_t most;
  std::uint64_t least = 0;
};
// Where a field's value stands.
using Place = std::variant<std::string*, std::uint64_t*, bool*, Duration*, Endpoint*, NodeId*,
                           Members*, Automatic>;

struct Field {
  const char* name;
  const char* about;
  Place (*at)(Settings&);
};

constexpr std::uint64_t kMostBufferMb = 1 << 20;
constexpr std::uint64_t kMaxIoThreads = 64;
constexpr std::uint64_t kMaxSentinelNamespaces = 10'000;
constexpr std::uint64_t kLeastClientMb = 64;  // the largest reply fits

const Field kFields[] = {
    {"cluster", "cluster name; must be the same on all nodes and cannot change after `init`",
     [](Settings& s) { return Place(&s.cluster); }},
    {"node", "ID of this node, 1 or greater; cannot change after `init`",
     [](Settings& s) { return Place(&s.node); }},
    {"members", "peer address of each member, as {\"1\": \"HOST:PORT\", …} or 1=HOST:PORT,2=…",
     [](Settings& s) { return Place(&s.members); }},
    {"data", "data directory; `init` or `join` creates it",
     [](Settings& s) { return Place(&s.data); }},
    {"client_listen", "HOST:PORT to listen on for clients (Redis protocol)",
     [](Settings& s) { return Place(&s.client_listen); }},
    {"client_addresses",
     "client address of each member, in the format of `members`; needed to redirect clients to the "
     "leader (CLIENT REDIRECT)",
     [](Settings& s) { return Place(&s.client_addresses); }},
    {"sentinel_listen",
     "HOST:PORT to listen on for clients of Redis Sentinel; the ports after it each serve one "
     "namespace; if empty, these ports are not opened",
     [](Settings& s) { return Place(&s.sentinel_listen); }},
    {"sentinel_addresses",
     "address at which clients reach each member's Sentinel port, in the format of `members`; by "
     "default the member's host in `client_addresses` or `members`, with this node's port",
     [](Settings& s) { return Place(&s.sentinel_addresses); }},
    {"sentinel_namespaces",
     "number of ports after the Sentinel port; a namespace has one if its ID is below this; must "
     "be the same on all nodes",
     [](Settings& s) { return Place(&s.sentinel_namespaces); }},
    {"sentinel_in_minority",
     "a partitioned node keeps its Sentinel port open and names itself as the master of eventual "
     "namespaces; clients that ask it first then miss the majority",
     [](Settings& s) { return Place(&s.sentinel_in_minority); }},
    {"grpc_listen", "HOST:PORT to listen on for gRPC clients; if empty, the port is not opened",
     [](Settings& s) { return Place(&s.grpc_listen); }},
    {"grpc_addresses",
     "gRPC address of each member, in the format of `members`, for member lists; by default a "
     "member's host with this node's port",
     [](Settings& s) { return Place(&s.grpc_addresses); }},
    {"etcd_namespace",
     "namespace that the gRPC port serves with etcd's API; it must be strong and keep a history; "
     "if empty, that API is off",
     [](Settings& s) { return Place(&s.etcd_namespace); }},
    {"etcd_max_txn_ops",
     "maximum number of compares, and of operations in each branch, of a transaction of etcd's API",
     [](Settings& s) { return Place(&s.etcd_max_txn_ops); }},
    {"grpc_max_streams",
     "maximum number of concurrent calls on one connection to the gRPC port; clients hold further "
     "calls back until one ends; if 0, only `client_memory_mb` limits them",
     [](Settings& s) { return Place(&s.grpc_max_streams); }},
    {"auth_token_ttl_ms",
     "how long a login token of the gRPC port stays valid after it was issued, or after its last "
     "use "
     "on this node",
     [](Settings& s) { return Place(&s.auth_token_ttl); }},
    {"peer_listen",
     "HOST:PORT to listen on for other members; if empty, this node's address in `members`",
     [](Settings& s) { return Place(&s.peer_listen); }},
    {"admin_listen",
     "HOST:PORT to listen on for the admin API (HTTP), including metrics and health checks",
     [](Settings& s) { return Place(&s.admin_listen); }},
    {"peer_secret_file",
     "file with a secret of at least 16 bytes that all members share; peer connections are then "
     "authenticated with it and encrypted with TLS",
     [](Settings& s) { return Place(&s.peer_secret_file); }},
    {"peer_alternate_secret_file",
     "file with a second peer secret that this node also accepts and tries; set it while you "
     "rotate `peer_secret_file`",
     [](Settings& s) { return Place(&s.peer_alternate_secret_file); }},
    {"peer_certificate",
     "TLS certificate of this node for peer connections (PEM file); an alternative to "
     "`peer_secret_file`",
     [](Settings& s) { return Place(&s.peer_tls.certificate); }},
    {"peer_key", "private key of `peer_certificate` (PEM file)",
     [](Settings& s) { return Place(&s.peer_tls.key); }},
    {"peer_authority",
     "certificate authority (CA) for peer certificates (PEM file); any certificate that it signed "
     "is accepted as a member's, so use a dedicated CA",
     [](Settings& s) { return Place(&s.peer_tls.authority); }},
    {"client_certificate",
     "TLS certificate of the client, Sentinel and gRPC ports and the admin API (PEM file); if set, "
     "they require TLS",
     [](Settings& s) { return Place(&s.client_tls.certificate); }},
    {"client_key", "private key of `client_certificate` (PEM file)",
     [](Settings& s) { return Place(&s.client_tls.key); }},
    {"client_authority",
     "certificate authority (CA) for client certificates (PEM file); if set, those ports require a "
     "certificate that it signed",
     [](Settings& s) { return Place(&s.client_tls.authority); }},
    {"users_file",
     "JSON file with users, password hashes and permissions; if empty, clients need no password "
     "and have full access",
     [](Settings& s) { return Place(&s.users_file); }},
    {"insecure_listen", "allow listening on non-loopback addresses without authentication",
     [](Settings& s) { return Place(&s.insecure_listen); }},
    {"max_clients", "maximum number of client connections; further connections are refused",
     [](Settings& s) { return Place(&s.max_clients); }},
    {"io_threads",
     "number of threads for the sockets, TLS and HTTP/2 of client connections; with 0, the event "
     "loop does "
     "that work; \"auto\" is one for every four cores, up to four",
     [](Settings& s) {
       return Place(Automatic{&s.io_threads, [] { return AutomaticIoThreads(ReadCoreLimit()); },
                              kMaxIoThreads});
     }},
    {"client_memory_mb",
     "memory limit in MiB for the buffered requests and replies of all clients, on all ports "
     "together; above it, the clients that use the most are disconnected",
     [](Settings& s) { return Place(&s.client_memory_mb); }},
    {"cache_mb",
     "size in MiB of the state store's read cache; \"auto\" is a quarter of the memory of the "
     "machine or its control group, or less if the node's other limits need that",
     [](Settings& s) {
       return Place(Automatic{&s.cache_mb, [] { return AutomaticCacheMb(ReadMemoryLimit()); },
                              kMostBufferMb});
     }},
    {"map_buffer_mb",
     "size in MiB at which the state store's write buffer is flushed to disk; a slow disk can "
     "raise memory use to four times this; \"auto\" is 1/64 of the memory, from 64 to 256",
     [](Settings& s) {
       return Place(Automatic{&s.map_buffer_mb,
                              [] { return AutomaticMapBufferMb(ReadMemoryLimit()); }, kMostBufferMb,
                              1});
     }},
    {"map_compression",
     "compression of the state store's files: none, lz4, zstd or snappy; a change applies to files "
     "written afterwards; auto is lz4 for a new store, and otherwise what the store last used",
     [](Settings& s) { return Place(&s.map_compression); }},
    {"log_budget_mb",
     "size in MiB of the logs of all namespaces together; a member that lags by more than about "
     "half of it receives a snapshot",
     [](Settings& s) { return Place(&s.log_budget_mb); }},
    {"log_cache_mb", "size in MiB of the cache of log entries, for all namespaces together",
     [](Settings& s) { return Place(&s.log_cache_mb); }},
    {"fallback_memory_mb",
     "size in MiB of the keys that this node has written in fallback, with their last values, for "
     "all namespaces together",
     [](Settings& s) { return Place(&s.fallback_memory_mb); }},
    {"balance_leaders",
     "transfer leaderships when this node leads at least three namespaces of a mode more than "
     "another member",
     [](Settings& s) { return Place(&s.balance_leaders); }},
    {"disk_reserve_mb",
     "minimum free disk space in MiB; below it, the node rejects writes with NOSPACE and still "
     "serves reads, deletes and NS.DROP",
     [](Settings& s) { return Place(&s.disk_reserve_mb); }},
    {"scrub_rate_mb",
     "MiB per second that the background scrub reads from the log, and from the state store, to "
     "find damage; 0 disables it",
     [](Settings& s) { return Place(&s.scrub_rate_mb); }},
    {"scrub_pause_ms", "pause between two passes of the background scrub",
     [](Settings& s) { return Place(&s.scrub_pause); }},
    {"damage_confirm_ms",
     "how long data must keep reading wrong before the node repairs its log or exits with code 65; "
     "0 takes the first wrong read for damage",
     [](Settings& s) { return Place(&s.damage_confirm); }},
    {"script_timeout_ms", "processor time that one Lua script may use",
     [](Settings& s) { return Place(&s.script_timeout); }},
    {"script_memory_mb", "memory in MiB that one Lua script may use",
     [](Settings& s) { return Place(&s.script_memory_mb); }},
    {"slow_request_ms",
     "a request that takes this long is logged as `request.slow`, at most one per second; 0 "
     "disables this",
     [](Settings& s) { return Place(&s.slow_request); }},
    {"allow_faults",
     "enable CLUSTER.CUT, which partitions this node from other members; for testing only",
     [](Settings& s) { return Place(&s.allow_faults); }},
    {"heartbeat_ms",
     "interval between leader heartbeats; must be longer than a network round trip and at most "
     "half of every node's `election_timeout_min_ms`",
     [](Settings& s) { return Place(&s.engine.heartbeat); }},
    {"election_timeout_min_ms",
     "minimum election timeout: how long a follower waits without hearing from a leader before it "
     "starts an election; at least twice `heartbeat_ms`",
     [](Settings& s) { return Place(&s.engine.election_timeout_min); }},
    {"election_timeout_max_ms",
     "maximum election timeout; each timeout is chosen at random between the minimum and the "
     "maximum",
     [](Settings& s) { return Place(&s.engine.election_timeout_max); }},
    {"request_timeout_ms",
     "time after which a pending request fails, either as not applied or with an unknown outcome "
     "(INDOUBT)",
     [](Settings& s) { return Place(&s.engine.request_timeout); }},
    {"start_wait_ms",
     "longest time after its first peer connection for which a started node completes no majority, "
     "unless all voters are present; a disk that was rolled back is revealed meanwhile; 0 disables "
     "this protection",
     [](Settings& s) { return Place(&s.engine.start_wait); }},
    {"detect_copies",
     "recover as from an old disk if the files of the data directory are copies; turn it off only "
     "on a file system whose birth times change by themselves",
     [](Settings& s) { return Place(&s.detect_copies); }},
    {"max_requests",
     "maximum number of requests in flight on this node; further requests are rejected with BUSY",
     [](Settings& s) { return Place(&s.engine.max_requests); }},
    {"max_value_bytes", "largest value that this node accepts in a write",
     [](Settings& s) { return Place(&s.engine.kv.max_value_bytes); }},
    {"max_cluster_version",
     "highest cluster version that this node agrees to; after every member is upgraded, 7 keeps "
     "a rollback to release 0.6.0 possible",
     [](Settings& s) { return Place(&s.max_cluster_version); }},
    {"snapshot_every", "number of new log entries in a namespace after which its log is compacted",
     [](Settings& s) { return Place(&s.engine.snapshot_every); }},
    {"snapshot_bytes",
     "size of new log entries in a namespace after which its log is compacted, if reached before "
     "`snapshot_every`",
     [](Settings& s) { return Place(&s.engine.snapshot_bytes); }},
    {"log_keep",
     "number of log entries kept after compaction, within `log_budget_mb`; a follower that is "
     "further behind receives a snapshot; from 1000 on, up to a million are kept for a follower "
     "that lacks them",
     [](Settings& s) { return Place(&s.engine.log_keep); }},
    {"lost_kept_ms",
     "how long an eventual namespace keeps strings that lost a write conflict (see NS.CONFLICTS); "
     "0 "
     "keeps none",
     [](Settings& s) { return Place(&s.engine.kv.lost_kept_ms); }},
};

absl::Status WrongValue(std::string_view what) {
  return absl::InvalidArgumentError(std::string(what));
}

absl::StatusOr<NodeId> ParseNode(std::string_view text) {
  std::uint32_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size() || number == 0)
    return WrongValue(absl::StrCat("\"", std::string(text),
                                   "\" is not a node ID; expected a number from 1 to 4294967295"));
  return NodeId(number);
}

absl::Status AddMember(std::string_view node, std::string_view at, Members& members) {
  const absl::StatusOr<NodeId> id = ParseNode(node);
  if (!id.ok()) return id.status();
  absl::StatusOr<Endpoint> endpoint = ParseEndpoint(at);
  if (!endpoint.ok()) return endpoint.status();
  if (!members.emplace(*id, *std::move(endpoint)).second)
    return WrongValue(absl::StrCat("node ", id->value(), " is listed twice"));
  return absl::OkStatus();
}

absl::Status TakeMembers(const Json& value, Members& members) {
  members.clear();
  if (value.is_object()) {
    for (const auto& [node, at] : value.items()) {
      if (!at.is_string()) return WrongValue(absl::StrCat(node, ": expected \"HOST:PORT\""));
      if (absl::Status added = AddMember(node, at.get<std::string>(), members); !added.ok())
        return added;
    }
    return absl::OkStatus();
  }
  if (!value.is_string()) return WrongValue("expected {\"1\": \"HOST:PORT\", …}");
  std::istringstream parts(value.get<std::string>());
  for (std::string part; std::getline(parts, part, ',');) {
    const std::size_t equals = part.find('=');
    if (equals == std::string::npos)
      return WrongValue(absl::StrCat("\"", part, "\": expected NODE=HOST:PORT"));
    const std::string_view view = part;
    absl::Status added = AddMember(view.substr(0, equals), view.substr(equals + 1), members);
    if (!added.ok()) return added;
  }
  return absl::OkStatus();
}

absl::Status Take(const Json& value, const Place& place) {
  const auto number = [&value](std::uint64_t& to, std::uint64_t most) {
    if (!value.is_number_unsigned() || value.get<std::uint64_t>() > most)
      return WrongValue(absl::StrCat("expected a number from 0 to ", most));
    to = value.get<std::uint64_t>();
    return absl::OkStatus();
  };
  return std::visit(
      Match{
          [&](std::string* to) {
            if (!value.is_string()) return WrongValue("expected a string");
            *to = value.get<std::string>();
            return absl::OkStatus();
          },
          [&](std::uint64_t* to) { return number(*to, std::numeric_limits<std::int64_t>::max()); },
          [&](Automatic to) {
            if (value == "auto") {
              *to.number = to.choose();
            } else if (!number(*to.number, std::numeric_limits<std::int64_t>::max()).ok()) {
              return WrongValue(absl::StrCat("expected a number from ", to.least, " to ", to.most,
                                             ", or \"auto\""));
            }
            return absl::OkStatus();
          },
          [&](bool* to) {
            if (!value.is_boolean()) return WrongValue("expected true or false");
            *to = value.get<bool>();
            return absl::OkStatus();
          },
          [&](Duration* to) {
            std::uint64_t ms = 0;
            absl::Status taken = number(ms, 365ull * 24 * 3600 * 1000);
            *to = Milliseconds(static_cast<std::int64_t>(ms));
            return taken;
          },
          [&](Endpoint* to) {
            if (!value.is_string()) return WrongValue("expected \"HOST:PORT\"");
            absl::StatusOr<Endpoint> endpoint = ParseEndpoint(value.get<std::string>());
            if (!endpoint.ok()) return endpoint.status();
            *to = *std::move(endpoint);
            return absl::OkStatus();
          },
          [&](NodeId* to) {
            std::uint64_t id = 0;
            absl::Status taken = number(id, std::numeric_limits<std::uint32_t>::max());
            *to = NodeId(static_cast<std::uint32_t>(id));
            return taken;
          },
          [&](Members* to) { return TakeMembers(value, *to); }},
      place);
}

Json ShowSetting(const Place& place) {
  return std::visit(
      Match{[](const std::string* at) { return Json(*at); },
            [](const std::uint64_t* at) { return Json(*at); },
            [](Automatic at) { return Json(*at.number); }, [](const bool* at) { return Json(*at); },
            [](const Duration* at) { return Json(at->ns / 1'000'000); },
            [](const Endpoint* at) { return Json(Render(*at)); },
            [](const NodeId* at) { return Json(at->value()); },
            [](const Members* at) {
              Json members = Json::object();
              for (const auto& [id, endpoint] : *at)
                members[std::to_string(id.value())] = Render(endpoint);
              return members;
            }},
      place);
}

const Field* Find(std::string_view name) {
  const auto at = std::find_if(std::begin(kFields), std::end(kFields),
                               [name](const Field& field) { return field.name == name; });
  return at == std::end(kFields) ? nullptr : &*at;
}

absl::Status At(std::string_view where, const absl::Status& status) {
  return absl::Status(status.code(),
                      absl::StrCat(std::string(where), ": ", std::string(status.message())));
}

absl::Status TakeFile(const std::string& path, Settings& settings) {
  const absl::StatusOr<std::string> text = ReadFile(path);
  if (!text.ok()) return text.status();
  const absl::StatusOr<Json> json = ParseObject(*text, path);
  if (!json.ok()) return json.status();
  for (const auto& [name, value] : json->items()) {
    const Field* const field = Find(name);
    if (field == nullptr)
      return WrongValue(absl::StrCat(
          path, ": /", name, ": unknown setting; `quorate-node options` lists the settings"));
    if (absl::Status taken = Take(value, field->at(settings)); !taken.ok())
      return At(absl::StrCat(path, ": /", name), taken);
  }
  return absl::OkStatus();
}

// A text from outside of a file becomes what the field is.
absl::Status TakeText(std::string_view text, const Field& field, Settings& settings) {
  if (!IsUtf8(text)) return WrongValue("expected UTF-8");
  const Place place = field.at(settings);
  Json value = std::string(text);
  if (std::holds_alternative<bool*>(place) && (text == "true" || text == "false")) {
    value = text == "true";
  } else if (std::holds_alternative<std::uint64_t*>(place) ||
             std::holds_alternative<Automatic>(place) || std::holds_alternative<Duration*>(place) ||
             std::holds_alternative<NodeId*>(place)) {
    std::uint64_t number = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    if (parsed.ec == std::errc() && parsed.ptr == text.data() + text.size()) value = number;
  }
  return Take(value, place);
}

absl::Status TakeEnvironment(std::span<const std::string_view> environment, Settings& settings) {
  constexpr std::string_view kPrefix = "QUORATE_";
  // `quorate` looks there for nodes and how to speak with them.
  // The last three, of a Kubernetes Service named `quorate`, are ignored whatever their form.
  constexpr std::string_view kOfOthers[] = {
      "QUORATE_AT=",       "QUORATE_CACERT=",  "QUORATE_CERT=", "QUORATE_KEY=", "QUORATE_USER=",
      "QUORATE_PASSWORD=", "QUORATE_SERVICE_", "QUORATE_PORT=", "QUORATE_PORT_"};
  for (const std::string_view entry : environment) {
    if (!entry.starts_with(kPrefix) || IsInjectedByKubernetes(entry) ||
        std::any_of(std::begin(kOfOthers), std::end(kOfOthers),
                    [entry](std::string_view name) { return entry.starts_with(name); })) {
      continue;
    }
    const std::size_t equals = entry.find('=');
    if (equals == std::string_view::npos) continue;
    std::string name(entry.substr(kPrefix.size(), equals - kPrefix.size()));
    for (char& c : name) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    const std::string where = absl::StrCat("environment: ", std::string(entry.substr(0, equals)));
    const Field* const field = Find(name);
    if (field == nullptr)
      return WrongValue(
          absl::StrCat(where, ": unknown setting; `quorate-node options` lists the settings"));
    if (absl::Status taken = TakeText(entry.substr(equals + 1), *field, settings); !taken.ok())
      return At(where, taken);
  }
  return absl::OkStatus();
}

struct Flag {
  std::string name;  // as in a file
  std::string value;
};

absl::StatusOr<std::vector<Flag>> FlagsOf(std::span<const std::string_view> arguments) {
  std::string value;
  std::vector<OptionSpec> table = {{"--config", &value}};
  Settings any;
  for (const Field& field : kFields) {
    table.push_back({absl::StrCat("--", field.name), &value});
    if (std::holds_alternative<bool*>(field.at(any)))
      table.back().target = OptionSpec::Toggle{&value};
  }
  ArgumentParser parser({arguments.begin(), arguments.end()});
  std::vector<Flag> flags;
  while (const OptionSpec* option = parser.TakeOption(table))
    flags.push_back({option->name.substr(2), value});
  for (const std::string& word : parser.rest()) {
    if (!word.starts_with("--")) parser.Fail("\"" + word + "\"", "expected --NAME VALUE");
    parser.Fail(word.substr(0, word.find('=')),
                "unknown setting; `quorate-node options` lists the settings");
  }
  if (!parser.error().empty()) return WrongValue(parser.error());
  return flags;
}

absl::Status TakeFlags(const std::vector<Flag>& flags, Settings& settings) {
  for (const Flag& flag : flags) {
    if (flag.name == "config") continue;
    std::string where = "--" + flag.name;
    std::replace(where.begin(), where.end(), '_', '-');
    if (absl::Status taken = TakeText(flag.value, *Find(flag.name), settings); !taken.ok())
      return At(where, taken);
  }
  return absl::OkStatus();
}

// Whoever can be reached from other machines has to ask who is there.
absl::Status CheckDoors(const Settings& settings) {
  const bool knows_members =
      !settings.peer_secret_file.empty() || !settings.peer_tls.certificate.empty();
  const bool has_users = !settings.users_file.empty();
  const bool knows_clients = has_users || !settings.client_tls.authority.empty();
  struct Door {
    const char* name;
    Endpoint at;
    bool asks;
    const char* how;
  };
  const Door doors[] = {
      {"peer_listen", PeerListenOf(settings), knows_members, "peer_secret_file"},
      {"client_listen", settings.client_listen, knows_clients, "users_file"},
      {"admin_listen", settings.admin_listen, has_users, "users_file"},
      {"grpc_listen", ParseEndpoint(settings.grpc_listen).value_or(Endpoint{}),
       knows_clients || settings.grpc_listen.empty(), "users_file"},
      {"sentinel_listen", ParseEndpoint(settings.sentinel_listen).value_or(Endpoint{}),
       knows_clients || settings.sentinel_listen.empty(), "users_file"},
  };
  for (const Door& door : doors) {
    if (door.asks || IsLoopback(door.at)) continue;
    if (const auto found = LookUp(door.at); !found.ok()) return At(door.name, found.status());
    return WrongValue(
        absl::StrCat(door.name, ": ", Render(door.at),
                     " is reachable from other machines, but no authentication is configured; set ",
                     door.how, ", or set insecure_listen if the network is trusted"));
  }
  return absl::OkStatus();
}

// Many machines have their own name in /etc/hosts, as an address that nobody else reaches.
absl::Status CheckReach(const Settings& settings) {
  if (!settings.peer_listen.empty() || !IsLoopback(settings.members.at(settings.node)))
    return absl::OkStatus();
  for (const auto& [node, at] : settings.members) {
    if (IsLoopback(at)) continue;
    return WrongValue(
        absl::StrCat("members: ", Render(settings.members.at(settings.node)),
                     " is a loopback address, but node ", node.value(),
                     " is on another machine; set peer_listen to an address that it can reach"));
  }
  return absl::OkStatus();
}

// `whose`: whom it is shown to, as the settings' names begin.
absl::Status CheckTls(std::string_view whose, const TlsFiles& files) {
  const std::string name(whose);
  if (files.certificate.empty() && !(files.key.empty() && files.authority.empty()))
    return WrongValue(absl::StrCat(name, "_certificate: required because ", name,
                                   files.key.empty() ? "_authority" : "_key",
                                   " is set; without a certificate the port does not use TLS"));
  if (!files.certificate.empty() && files.key.empty())
    return WrongValue(absl::StrCat(name, "_key: required because ", name, "_certificate is set"));
  return absl::OkStatus();
}

// Three doors, three places.
absl::Status CheckPlaces(const Settings& settings) {
  const std::pair<const char*, std::string> places[] = {
      {"client_listen", Render(settings.client_listen)},
      {"admin_listen", Render(settings.admin_listen)},
      {"grpc_listen", settings.grpc_listen},
      {"peer_listen", settings.peer_listen.empty() ? Render(settings.members.at(settings.node))
                                                   : settings.peer_listen}};
  for (const auto& [name, place] : places) {
    for (const auto& [other, its_place] : places) {
      if (name != other && place == its_place)
        return WrongValue(absl::StrCat(name, ": ", place, " is also the address of ", other,
                                       "; give each its own port"));
    }
  }
  return absl::OkStatus();
}

// Whether `at` is the Sentinel port `sentinel`, or one of its namespaces' ports.
bool IsAmongSentinelPorts(const Settings& settings, const Endpoint& sentinel, const Endpoint& at) {
  return at.host == sentinel.host && at.port >= sentinel.port &&
         at.port <= sentinel.port + settings.sentinel_namespaces;
}

absl::Status CheckSentinelRange(const Settings& settings, const char* name, const Endpoint& at) {
  if (at.port != 0 &&
      at.port + settings.sentinel_namespaces <= std::numeric_limits<std::uint16_t>::max())
    return absl::OkStatus();
  return WrongValue(absl::StrCat(name, ": ", Render(at), " must be followed by ",
                                 settings.sentinel_namespaces,
                                 " ports (sentinel_namespaces); choose another port"));
}

// If the ports of two members overlapped, an announced address could lead to another namespace.
absl::Status CheckSentinelAddresses(const Settings& settings) {
  Members announced = settings.sentinel_addresses;
  for (const auto& [member, peer] : settings.members)
    announced[member] = SentinelAddressOf(settings, member, peer);
  for (const auto& [member, at] : announced) {
    if (absl::Status fits = CheckSentinelRange(settings, "sentinel_addresses", at); !fits.ok())
      return fits;
    for (const auto& [other, other_at] : announced) {
      if (other == member || !IsAmongSentinelPorts(settings, at, other_at)) continue;
      return WrongValue(absl::StrCat("sentinel_addresses: the ports of node ", member.value(), " (",
                                     Render(at), ") and node ", other.value(), " (",
                                     Render(other_at),
                                     ") overlap; list members on one host with ports more than ",
                                     settings.sentinel_namespaces, " (sentinel_namespaces) apart"));
    }
  }
  return absl::OkStatus();
}

absl::Status CheckMaxClusterVersion(const Settings& settings) {
  const std::uint64_t wanted = settings.max_cluster_version;
  const std::string expected =
      absl::StrCat("max_cluster_version: expected ", kBaseClusterVersion.value(), " or ",
                   kLatestClusterVersion.value(), ", not ", wanted);
  if (wanted > kLatestClusterVersion.value()) return WrongValue(expected);
  if (wanted >= kBaseClusterVersion.value()) return absl::OkStatus();
  return WrongValue(absl::StrCat(
      expected,
      "; removing the setting ends the rollback to any release before 0.6.0, so copy the data "
      "directory first"));
}

absl::Status CheckSentinel(const Settings& settings) {
  if (settings.sentinel_namespaces < 1 || settings.sentinel_namespaces > kMaxSentinelNamespaces)
    return WrongValue(
        absl::StrCat("sentinel_namespaces: expected a number from 1 to ", kMaxSentinelNamespaces));
  if (settings.sentinel_listen.empty()) return absl::OkStatus();
  const absl::StatusOr<Endpoint> sentinel = ParseEndpoint(settings.sentinel_listen);
  if (!sentinel.ok()) return At("sentinel_listen", sentinel.status());
  if (absl::Status fits = CheckSentinelRange(settings, "sentinel_listen", *sentinel); !fits.ok())
    return fits;
  const std::pair<const char*, Endpoint> others[] = {
      {"client_listen", settings.client_listen},
      {"admin_listen", settings.admin_listen},
      {"grpc_listen", ParseEndpoint(settings.grpc_listen).value_or(Endpoint{})},
      {"peer_listen", PeerListenOf(settings)}};
  for (const auto& [name, at] : others) {
    if (!IsAmongSentinelPorts(settings, *sentinel, at)) continue;
    return WrongValue(absl::StrCat("sentinel_listen: ", settings.sentinel_listen, " and the ",
                                   settings.sentinel_namespaces,
                                   " ports after it (sentinel_namespaces) include ", Render(at),
                                   ", the address of ", name, "; choose another port"));
  }
  return CheckSentinelAddresses(settings);
}

absl::Status Check(const Settings& settings) {
  if (settings.cluster.empty()) return WrongValue("cluster: must not be empty");
  if (settings.node == NodeId())
    return WrongValue("node: not set; give this node's ID with --node");
  if (settings.data.empty())
    return WrongValue("data: not set; give the data directory with --data");
  if (!settings.members.contains(settings.node))
    return WrongValue(absl::StrCat("members: this node (ID ", settings.node.value(),
                                   ") is not listed; add it or correct the node setting"));
  if (!settings.peer_listen.empty()) {
    if (const auto endpoint = ParseEndpoint(settings.peer_listen); !endpoint.ok())
      return At("peer_listen", endpoint.status());
  }
  if (!settings.grpc_listen.empty()) {
    if (const auto endpoint = ParseEndpoint(settings.grpc_listen); !endpoint.ok())
      return At("grpc_listen", endpoint.status());
  } else if (!settings.etcd_namespace.empty()) {
    return WrongValue("etcd_namespace: needs grpc_listen, the port that serves it");
  }
  if (settings.etcd_max_txn_ops < 1 || settings.etcd_max_txn_ops > kMaxEtcdTxnOps)
    return WrongValue(
        absl::StrCat("etcd_max_txn_ops: expected a number from 1 to ", kMaxEtcdTxnOps));
  if (settings.auth_token_ttl < Seconds(1))
    return WrongValue("auth_token_ttl_ms: must be at least 1000");
  if (absl::Status apart = CheckPlaces(settings); !apart.ok()) return apart;
  if (absl::Status sentinel = CheckSentinel(settings); !sentinel.ok()) return sentinel;
  if (absl::Status known = CheckMaxClusterVersion(settings); !known.ok()) return known;
  if (settings.max_clients == 0) return WrongValue("max_clients: must be at least 1");
  if (settings.io_threads > kMaxIoThreads)
    return WrongValue(absl::StrCat("io_threads: expected a number from 0 to ", kMaxIoThreads));
  if (settings.cache_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("cache_mb: expected a number from 0 to ", kMostBufferMb));
  if (settings.map_buffer_mb < 1 || settings.map_buffer_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("map_buffer_mb: expected a number from 1 to ", kMostBufferMb));
  if (settings.log_budget_mb < 1 || settings.log_budget_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("log_budget_mb: expected a number from 1 to ", kMostBufferMb));
  if (settings.log_cache_mb < 1 || settings.log_cache_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("log_cache_mb: expected a number from 1 to ", kMostBufferMb));
  if (settings.fallback_memory_mb < 1 || settings.fallback_memory_mb > kMostBufferMb)
    return WrongValue(
        absl::StrCat("fallback_memory_mb: expected a number from 1 to ", kMostBufferMb));
  if (settings.scrub_rate_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("scrub_rate_mb: expected a number from 0 to ", kMostBufferMb));
  if (settings.script_timeout < Milliseconds(1) || settings.script_timeout > Seconds(60))
    return WrongValue("script_timeout_ms: expected a number from 1 to 60000");
  if (settings.script_memory_mb < 1 || settings.script_memory_mb > 1024)
    return WrongValue("script_memory_mb: expected a number from 1 to 1024");
  if (settings.client_memory_mb < kLeastClientMb || settings.client_memory_mb > kMostBufferMb)
    return WrongValue(absl::StrCat("client_memory_mb: expected a number from ", kLeastClientMb,
                                   " to ", kMostBufferMb));
  if (const absl::Status has = CheckCompression(settings.map_compression); !has.ok())
    return At("map_compression", has);
  if (absl::Status engine = Validate(settings.engine); !engine.ok()) return engine;
  if (absl::Status reach = CheckReach(settings); !reach.ok()) return reach;
  for (const auto& [whose, files] :
       {std::pair("peer", &settings.peer_tls), std::pair("client", &settings.client_tls)}) {
    if (absl::Status whole = CheckTls(whose, *files); !whole.ok()) return whole;
  }
  if (!settings.peer_secret_file.empty() && !settings.peer_tls.certificate.empty())
    return WrongValue(
        "peer_secret_file: cannot be combined with peer_certificate; set only one of them");
  if (settings.peer_secret_file.empty() && !settings.peer_alternate_secret_file.empty())
    return WrongValue("peer_secret_file: required because peer_alternate_secret_file is set");
  if (!settings.peer_tls.certificate.empty() && settings.peer_tls.authority.empty())
    return WrongValue(
        "peer_authority: required because peer_certificate is set; without a CA, peers cannot be "
        "verified");
  return settings.insecure_listen ? absl::OkStatus() : CheckDoors(settings);
}

}  // namespace

std::uint64_t AutomaticCacheMb(std::uint64_t memory_bytes) {
  constexpr std::uint64_t kOtherLimitsMb = 1'792;  // their defaults, and a margin
  constexpr std::uint64_t kSmallCacheMb = 256;
  const std::uint64_t memory_mb = memory_bytes >> 20;
  const std::uint64_t spare_mb = memory_mb - std::min(memory_mb, kOtherLimitsMb);
  return std::min({memory_mb / 4, std::max(spare_mb, kSmallCacheMb), kMostBufferMb});
}

// A larger buffer would save few more compactions, and lengthen crash recovery.
std::uint64_t AutomaticMapBufferMb(std::uint64_t memory_bytes) {
  return std::clamp<std::uint64_t>((memory_bytes >> 20) / 64, 64, 256);
}

// The loop, the log's thread and compactions need cores too, and more threads than four would only wait for the loop.
std::uint64_t AutomaticIoThreads(std::uint64_t cores) {
  return std::min<std::uint64_t>(cores / 4, 4);
}

Identity IdentityOf(const Settings& settings) {
  return Identity{DigestOf(settings.cluster).value, settings.node, kFirstIncarnation};
}

Configuration MembersOf(const Settings& settings) {
  NodeSet members;
  for (const auto& one : settings.members) members.push_back(one.first);
  return ConfigurationOf(members);
}

Endpoint PeerListenOf(const Settings& settings) {
  if (settings.peer_listen.empty()) return settings.members.at(settings.node);
  return ParseEndpoint(settings.peer_listen).value();
}

absl::StatusOr<Settings> ReadSettings(std::span<const std::string_view> arguments,
                                      std::span<const std::string_view> environment) {
  Settings settings;
  const absl::StatusOr<std::vector<Flag>> flags = FlagsOf(arguments);
  if (!flags.ok()) return flags.status();
  for (const Flag& flag : *flags) {
    if (flag.name != "config") continue;
    if (absl::Status taken = TakeFile(flag.value, settings); !taken.ok()) return taken;
  }
  if (absl::Status taken = TakeEnvironment(environment, settings); !taken.ok()) return taken;
  if (absl::Status taken = TakeFlags(*flags, settings); !taken.ok()) return taken;
  // A value may come with the one that it is to take the place of.
  KvLimits& kv = settings.engine.kv;
  if (kv.max_value_bytes <= kMostValueBytes)
    kv.max_batch_bytes = std::max(kv.max_batch_bytes, kv.max_key_bytes + 2 * kv.max_value_bytes);
  if (absl::Status checked = Check(settings); !checked.ok()) return checked;
  EraOptions& era = settings.engine.era;
  era.fenced_most = std::max(era.fenced_most, settings.engine.FenceTimeout());
  era.predrain_most = std::max(era.predrain_most, era.fenced_most * 2);
  settings.is_open_to_anybody = !CheckDoors(settings).ok();
  return settings;
}

std::string Print(const Settings& settings) {
  Settings copy = settings;
  Json json = Json::object();
  for (const Field& field : kFields) json[field.name] = ShowSetting(field.at(copy));
  return json.dump(2) + "\n";
}

std::vector<std::pair<std::string, std::string>> ListSettings(const Settings& settings) {
  Settings copy = settings;
  std::vector<std::pair<std::string, std::string>> listed;
  for (const Field& field : kFields) {
    const Json value = ShowSetting(field.at(copy));
    listed.emplace_back(field.name, value.is_string() ? value.get<std::string>() : value.dump());
  }
  return listed;
}

std::string SettingsReference(ReferenceForm form) {
  Settings defaults;
  std::string out;
  if (form == ReferenceForm::kMarkdown)
    out = "| Setting | Default | Description |\n|---|---|---|\n";
  for (const Field& field : kFields) {
    const Place place = field.at(defaults);
    const std::string value =
        (std::holds_alternative<Automatic>(place) ? Json("auto") : ShowSetting(place)).dump();
    if (form == ReferenceForm::kMarkdown) {
      absl::StrAppend(&out, "| `", field.name, "` | `", value, "` | ", field.about, " |\n");
    } else {
      absl::StrAppend(&out, field.name, " (", value, ")\n    ", field.about, "\n");
    }
  }
  return out;
}

}  // namespace quorate
