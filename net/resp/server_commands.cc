// Commands that describe the server: COMMAND, CONFIG and TIME.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "engine/base/glob.h"
#include "net/resp/collection_commands.h"
#include "net/resp/own_commands.h"

namespace quorate {
namespace {

// A pattern is held against every byte of every name, and others wait meanwhile.
constexpr std::size_t kMostOfNames = 64;
constexpr const char* kLongForAName = "ERR pattern too long: the limit is 64 bytes";

void WriteInfoOf(const CommandInfo& info, ValueWriter& out) {
  out.Array(6);
  out.Bulk(info.name);
  out.Integer(info.arity);
  out.Array(info.keys.count_at == 0 ? 1 : 2);
  out.Simple(NameOf(info.access));
  if (info.keys.count_at != 0) out.Simple("movablekeys");
  out.Integer(info.keys.first);
  out.Integer(info.keys.last);
  out.Integer(info.keys.step);
}

// The words behind the command's name, each with the brackets around it: "key", "[EX s | PX ms]".
std::vector<std::string_view> ArgumentsOf(std::string_view syntax) {
  std::vector<std::string_view> arguments;
  while (!syntax.empty()) {
    std::size_t end = 0;
    int depth = 0;
    for (; end < syntax.size() && (syntax[end] != ' ' || depth > 0); ++end)
      depth += syntax[end] == '[' ? 1 : syntax[end] == ']' ? -1 : 0;
    if (end > 0) arguments.push_back(syntax.substr(0, end));
    syntax.remove_prefix(std::min(end + 1, syntax.size()));
  }
  return arguments;
}

// As redis-cli shows them: it puts the brackets itself, and repeats what may be there several times.
void WriteArgument(std::string_view argument, ValueWriter& out) {
  const bool is_optional = argument.starts_with('[');
  if (is_optional) argument = argument.substr(1, argument.size() - 2);
  constexpr std::string_view kMany = "…";
  const bool is_many = argument.ends_with(kMany);
  if (is_many) argument.remove_suffix(kMany.size());
  out.Map(is_optional || is_many ? 3 : 2);
  out.Bulk("name");
  out.Bulk(argument);
  out.Bulk("type");
  out.Bulk(argument == "key" ? "key" : "string");
  if (!is_optional && !is_many) return;
  out.Bulk("flags");
  out.Array((is_optional ? 1 : 0) + (is_many ? 1 : 0));
  if (is_optional) out.Simple("optional");
  if (is_many) out.Simple("multiple");
}

const char* SectionOf(const CommandInfo& info) {
  if (std::string_view(info.name).contains('.')) return "quorate";
  if (info.access == Access::kAdmin) return "server";
  if (const char* const group = CollectionGroupOf(info)) return group;
  return info.keys.first == 0 ? "connection" : "string";
}

struct CommandsOfRelease {
  const char* release;
  const char* added;  // names, separated by spaces
};
constexpr CommandsOfRelease kCommandsByRelease[] = {
    {"0.1.0",
     "append auth client cluster.add cluster.cut cluster.members cluster.remove "
     "cluster.replace cluster.status cluster.transfer command config dbsize decr decrby del "
     "discard echo exec exists expire expireat expiretime get getdel getex getset hello incr "
     "incrby info kv.get kv.put kv.range mget mset msetnx multi ns.conflicts ns.create ns.drop"
     " ns.info ns.list ns.mode ns.quota ns.use persist pexpire pexpireat pexpiretime ping "
     "psetex pttl quit readonly readwrite reset scan select set setex setnx strlen time ttl "
     "type unlink unwatch wait watch"},
    {"0.2.0",
     "backup.history backup.import backup.load backup.open backup.read bitcount cluster.health"
     " cluster.resetclock copy eval eval_ro evalsha evalsha_ro flushall flushdb getbit "
     "getrange incrbyfloat keys kv.watch ns.history randomkey rename renamenx script setbit "
     "setrange substr touch"},
    {"0.3.0", "backup.age cluster.scrub ns.restore"},
    {"0.5.0", "kv.del ns.fallback ns.late ns.late.clear"},
    {"0.6.0",
     "cluster.losses hdel hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hscan "
     "hset hsetnx hstrlen hvals ns.late.guards ns.losses sadd scard sismember smembers smismember "
     "srem sscan"},
    {"0.7.0",
     "hrandfield ns.hashes sdiff sdiffstore sinter sintercard sinterstore smove spop srandmember "
     "sunion sunionstore"},
};

const char* FirstReleaseOf(const CommandInfo& info) {
  for (const auto& [release, added] : kCommandsByRelease) {
    for (const auto name : absl::StrSplit(added, ' ')) {
      if (name == info.name) return release;
    }
  }
  return "unreleased";
}

void WriteDocsOf(const CommandInfo& info, ValueWriter& out) {
  const std::vector<std::string_view> arguments = ArgumentsOf(info.syntax);
  out.Bulk(info.name);
  out.Map(arguments.empty() ? 3 : 4);
  out.Bulk("summary");
  out.Bulk(info.about);
  out.Bulk("since");
  out.Bulk(FirstReleaseOf(info));
  out.Bulk("group");
  out.Bulk(SectionOf(info));
  if (arguments.empty()) return;
  out.Bulk("arguments");
  out.Array(arguments.size());
  for (const std::string_view argument : arguments) WriteArgument(argument, out);
}

std::vector<const CommandInfo*> Chosen(Words names) {
  std::vector<const CommandInfo*> chosen;
  for (const std::string_view name : names) chosen.push_back(FindCommand(name));
  if (names.empty()) {
    for (const CommandInfo& info : Commands()) chosen.push_back(&info);
  }
  return chosen;
}

// The Redis settings that tools read, with the values that describe this node.
struct KnownSetting {
  const char* name;
  std::string value;
};
std::vector<KnownSetting> KnownSettings(const NodeContext& node) {
  return {{"save", ""},
          {"appendonly", "yes"},
          {"appendfsync", "always"},
          {"cluster-enabled", "no"},
          {"databases", "1000"},
          {"maxclients", std::to_string(node.settings.max_clients)},
          {"maxmemory", "0"},
          {"maxmemory-policy", "noeviction"},
          {"notify-keyspace-events", ""},
          {"port", std::to_string(node.settings.client_listen.port)},
          {"timeout", "0"}};
}

}  // namespace

void RunCommandCommand(Session& call, Words words) {
  const std::string_view verb = words.size() > 1 ? words[1] : "";
  const Words rest = words.subspan(std::min<std::size_t>(words.size(), 2));
  if (verb.empty() || Is(verb, "INFO")) {
    ValueWriter& out = call.reply();
    const std::vector<const CommandInfo*> chosen = Chosen(rest);
    out.Array(chosen.size());
    for (const CommandInfo* info : chosen) {
      if (info == nullptr) {
        out.Null();
      } else {
        WriteInfoOf(*info, out);
      }
    }
  } else if (Is(verb, "COUNT") && rest.empty()) {
    call.reply().Integer(static_cast<std::int64_t>(Commands().size()));
  } else if (Is(verb, "LIST") && (rest.empty() || (rest.size() == 3 && Is(rest[0], "FILTERBY")))) {
    const bool by_name = rest.empty() || Is(rest[1], "PATTERN");
    const std::string_view pattern = rest.empty() ? "*" : rest[2];
    if (pattern.size() > kMostOfNames) return call.Error(kLongForAName);
    std::vector<const char*> names;  // there are no modules, and no categories
    for (const CommandInfo& info : Commands()) {
      if (by_name && MatchesGlob(pattern, info.name, Letters::kOfAnySize))
        names.push_back(info.name);
    }
    ValueWriter& out = call.reply();
    out.Array(names.size());
    for (const char* const name : names) out.Bulk(name);
  } else if (Is(verb, "DOCS")) {
    ValueWriter& out = call.reply();
    std::vector<const CommandInfo*> chosen = Chosen(rest);
    std::erase(chosen, nullptr);
    out.Map(chosen.size());
    for (const CommandInfo* info : chosen) WriteDocsOf(*info, out);
  } else if (Is(verb, "GETKEYS") && !rest.empty()) {
    const CommandInfo* const info = FindCommand(rest[0]);
    if (info == nullptr || !HasArity(*info, rest.size())) {
      call.Error("ERR Invalid command specified");
    } else if (!info->keys.exist()) {
      call.Error("ERR The command has no key arguments");
    } else if (const std::vector<std::string_view> keys = KeysOf(*info, rest);
               keys.empty() && info->run != RunEval) {
      call.Error("ERR Invalid arguments specified for command");
    } else {
      ValueWriter& out = call.reply();
      out.Array(keys.size());
      for (const std::string_view key : keys) out.Bulk(key);
    }
  } else {
    call.Error(absl::StrCat("ERR unknown subcommand '", std::string(verb), "' of COMMAND"));
  }
}

namespace {

// Programs set what is so anyway; anything else would be lost at the next start.
void SetConfig(Session& call, Words pairs) {
  if (pairs.empty() || pairs.size() % 2 != 0)
    return call.Error("ERR wrong number of arguments for 'config|set' command");
  const std::vector<KnownSetting> settings = KnownSettings(call.node());
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    const auto known =
        std::find_if(settings.begin(), settings.end(),
                     [&](const KnownSetting& setting) { return Is(pairs[i], setting.name); });
    if (known == settings.end() || pairs[i + 1] != known->value) {
      return call.Error(absl::StrCat("ERR CONFIG SET failed: '",
                                     std::string(pairs[i].substr(0, 64)),
                                     "' cannot be changed at run time; see `quorate-node options` "
                                     "for the settings of a node"));
    }
  }
  call.Ok();
}

}  // namespace

void RunConfig(Session& call, Words words) {
  if (Is(words[1], "SET")) {
    SetConfig(call, words.subspan(2));
    return;
  }
  if (!Is(words[1], "GET") || words.size() < 3) {
    call.Error(
        "ERR syntax error: CONFIG GET name [name ...] or CONFIG SET name value [name value ...]");
    return;
  }
  for (const std::string_view pattern : words.subspan(2)) {
    if (pattern.size() > kMostOfNames) return call.Error(kLongForAName);
  }
  const std::vector<KnownSetting> settings = KnownSettings(call.node());
  std::vector<const KnownSetting*> found;
  for (const KnownSetting& setting : settings) {
    const bool wanted = std::any_of(words.begin() + 2, words.end(), [&](std::string_view name) {
      return MatchesGlob(name, setting.name, Letters::kOfAnySize);
    });
    if (wanted) found.push_back(&setting);
  }
  ValueWriter& out = call.reply();
  out.Map(found.size());
  for (const KnownSetting* setting : found) {
    out.Bulk(setting->name);
    out.Bulk(setting->value);
  }
}

void RunTime(Session& call, Words /*words*/) {
  const std::int64_t us = call.node().now.wall.ns / 1'000;
  ValueWriter& out = call.reply();
  out.Array(2);
  out.Bulk(std::to_string(us / 1'000'000));
  out.Bulk(std::to_string(us % 1'000'000));
}

}  // namespace quorate
