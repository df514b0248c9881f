// What a client asks of the server.
#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "node/door/answers.h"
#include "node/door/glob.h"
#include "node/door/own_commands.h"
#include "node/readiness.h"
#include "node/replica_health.h"

namespace quorate {
namespace {

// A pattern is held against every byte of every name, and others wait meanwhile.
constexpr std::size_t kMostOfNames = 64;
constexpr const char* kLongForAName = "ERR pattern too long: the limit is 64 bytes";

void WriteInfoOf(const CommandInfo& info, RespWriter& out) {
  out.Array(6);
  out.Bulk(info.name);
  out.Integer(info.arity);
  out.Array(1);
  out.Simple(NameOf(info.access));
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
void WriteArgument(std::string_view argument, RespWriter& out) {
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
  if (std::string_view(info.name).find('.') != std::string_view::npos) return "quorate";
  if (info.access == Access::kAdmin) return "server";
  return info.keys.first == 0 ? "connection" : "string";
}

void WriteDocsOf(const CommandInfo& info, RespWriter& out) {
  const std::vector<std::string_view> arguments = ArgumentsOf(info.syntax);
  out.Bulk(info.name);
  out.Map(arguments.empty() ? 3 : 4);
  out.Bulk("summary");
  out.Bulk(info.about);
  out.Bulk("since");
  out.Bulk("0.1.0");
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

// Those that are named, or all of them.
std::string InfoText(Services& services, Words wanted) {
  const Replica& replica = services.host().replica();
  const std::pair<const char*, std::string> sections[] = {
      {"Server",
       absl::StrCat("redis_version:7.0.0\r\nredis_mode:standalone\r\nquorate_node:",
                    replica.self().value(), "\r\ntcp_port:", services.settings().client_listen.port,
                    "\r\ncluster_version:", replica.cluster_version().value(), "\r\n")},
      {"Clients", absl::StrCat("connected_clients:", services.clients().size(), "\r\n")},
      {"Persistence", "loading:0\r\n"},
      {"Replication", "role:master\r\nconnected_slaves:0\r\n"},
      {"Cluster", absl::StrCat("cluster_enabled:0\r\nquorate_namespaces:",
                               replica.catalogue().namespaces().size(), "\r\n")},
  };
  std::string text;
  for (const auto& section : sections) {
    const bool is_wanted =
        wanted.empty() || std::any_of(wanted.begin(), wanted.end(), [&](std::string_view word) {
          return Is(word, section.first) || Is(word, "ALL") || Is(word, "DEFAULT") ||
                 Is(word, "EVERYTHING");
        });
    if (!is_wanted) continue;
    absl::StrAppend(&text, text.empty() ? "" : "\r\n", "# ", section.first, "\r\n", section.second);
  }
  return text;
}

std::optional<NodeId> MemberOf(const Services& services, std::string_view word) {
  for (const auto& one : services.members()) {
    if (std::to_string(one.first.value()) == word) return one.first;
  }
  return std::nullopt;
}

std::string NotAMemberText(std::string_view word) {
  return absl::StrCat("ERR node '", std::string(word.substr(0, 64)),
                      "' is not a member; CLUSTER.MEMBERS lists the members");
}

// What programs ask of a server of this kind, and how things stand here.
struct KnownSetting {
  const char* name;
  const char* value;
};
constexpr KnownSetting kKnownSettings[] = {
    {"save", ""},          {"appendonly", "yes"}, {"appendfsync", "always"},
    {"databases", "1000"}, {"maxmemory", "0"},    {"maxmemory-policy", "noeviction"},
    {"timeout", "0"},
};

}  // namespace

bool RunCommandCommand(Services&, const Call& call, Words words) {
  const std::string_view verb = words.size() > 1 ? words[1] : "";
  const Words rest = words.subspan(std::min<std::size_t>(words.size(), 2));
  if (verb.empty() || Is(verb, "INFO")) {
    call.Reply([&](RespWriter& out) {
      const std::vector<const CommandInfo*> chosen = Chosen(rest);
      out.Array(chosen.size());
      for (const CommandInfo* info : chosen) {
        if (info == nullptr) {
          out.Null();
        } else {
          WriteInfoOf(*info, out);
        }
      }
    });
  } else if (Is(verb, "COUNT") && rest.empty()) {
    call.Integer(static_cast<std::int64_t>(Commands().size()));
  } else if (Is(verb, "LIST") && (rest.empty() || (rest.size() == 3 && Is(rest[0], "FILTERBY")))) {
    const bool by_name = rest.empty() || Is(rest[1], "PATTERN");
    const std::string_view pattern = rest.empty() ? "*" : rest[2];
    if (pattern.size() > kMostOfNames) return Done(call, kLongForAName);
    std::vector<const char*> names;  // there are no modules, and no categories
    for (const CommandInfo& info : Commands()) {
      if (by_name && MatchesGlob(pattern, info.name, Letters::kOfAnySize))
        names.push_back(info.name);
    }
    call.Reply([&names](RespWriter& out) {
      out.Array(names.size());
      for (const char* const name : names) out.Bulk(name);
    });
  } else if (Is(verb, "DOCS")) {
    call.Reply([&](RespWriter& out) {
      std::vector<const CommandInfo*> chosen = Chosen(rest);
      std::erase(chosen, nullptr);
      out.Map(chosen.size());
      for (const CommandInfo* info : chosen) WriteDocsOf(*info, out);
    });
  } else if (Is(verb, "GETKEYS") && !rest.empty()) {
    const CommandInfo* const info = FindCommand(rest[0]);
    if (info == nullptr || !HasArity(*info, rest.size())) {
      call.Error("ERR Invalid command specified");
    } else if (info->keys.first == 0) {
      call.Error("ERR The command has no key arguments");
    } else {
      call.Reply([&](RespWriter& out) {
        const std::vector<std::string_view> keys = KeysOf(*info, rest);
        out.Array(keys.size());
        for (const std::string_view key : keys) out.Bulk(key);
      });
    }
  } else {
    call.Error(absl::StrCat("ERR unknown subcommand '", std::string(verb), "' of COMMAND"));
  }
  return true;
}

bool RunInfo(Services& services, const Call& call, Words words) {
  call.Reply([&](RespWriter& out) { out.Text(InfoText(services, words.subspan(1))); });
  return true;
}

namespace {

// Programs set what is so anyway; anything else would be lost at the next start.
void SetConfig(const Call& call, Words pairs) {
  if (pairs.empty() || pairs.size() % 2 != 0)
    return call.Error("ERR wrong number of arguments for 'config|set' command");
  for (std::size_t i = 0; i < pairs.size(); i += 2) {
    const auto* const known =
        std::find_if(std::begin(kKnownSettings), std::end(kKnownSettings),
                     [&](const KnownSetting& setting) { return pairs[i] == setting.name; });
    if (known == std::end(kKnownSettings) || pairs[i + 1] != known->value) {
      return call.Error(absl::StrCat("ERR CONFIG SET failed: '",
                                     std::string(pairs[i].substr(0, 64)),
                                     "' cannot be changed at run time; see `quorate-node options` "
                                     "for the settings of a node"));
    }
  }
  call.Ok();
}

}  // namespace

bool RunConfig(Services&, const Call& call, Words words) {
  if (Is(words[1], "SET")) {
    SetConfig(call, words.subspan(2));
    return true;
  }
  if (!Is(words[1], "GET") || words.size() < 3) {
    call.Error(
        "ERR syntax error: CONFIG GET name [name ...] or CONFIG SET name value [name value ...]");
    return true;
  }
  for (const std::string_view pattern : words.subspan(2)) {
    if (pattern.size() > kMostOfNames) return Done(call, kLongForAName);
  }
  std::vector<const KnownSetting*> found;
  for (const KnownSetting& setting : kKnownSettings) {
    const bool wanted = std::any_of(words.begin() + 2, words.end(), [&](std::string_view name) {
      return MatchesGlob(name, setting.name, Letters::kOfAnySize);
    });
    if (wanted) found.push_back(&setting);
  }
  call.Reply([&](RespWriter& out) {
    out.Map(found.size());
    for (const KnownSetting* setting : found) {
      out.Bulk(setting->name);
      out.Bulk(setting->value);
    }
  });
  return true;
}

bool RunDbsize(Services& services, const Call& call, Words) {
  if (RefuseDuringRepair(services, call, call.client().manners.space)) return true;
  const StateMachine* const machine = services.host().machine(call.client().manners.space);
  call.Integer(machine == nullptr ? 0 : static_cast<std::int64_t>(machine->size().rows));
  return true;
}

bool RunTime(Services& services, const Call& call, Words) {
  const std::int64_t us = services.now().wall.ns / 1'000;
  call.Reply([us](RespWriter& out) {
    out.Array(2);
    out.Bulk(std::to_string(us / 1'000'000));
    out.Bulk(std::to_string(us % 1'000'000));
  });
  return true;
}

bool RunClusterStatus(Services& services, const Call& call, Words) {
  const Replica& replica = services.host().replica();
  call.Reply([&](RespWriter& out) {
    const std::vector<ReadinessCheck> checks = CheckReadiness(services.host(), services.now());
    const bool is_ready =
        std::all_of(checks.begin(), checks.end(), [](const auto& one) { return one.holds; });
    out.Map(4);
    out.Bulk("node");
    out.Integer(replica.self().value());
    out.Bulk("ready");
    out.Integer(is_ready ? 1 : 0);
    out.Bulk("members");
    const auto& members = services.members();
    out.Array(members.size());
    for (const auto& [id, at] : members) {
      out.Map(2);
      out.Bulk("node");
      out.Integer(id.value());
      out.Bulk("at");
      out.Bulk(Render(at));
    }
    out.Bulk("groups");
    out.Array(replica.groups().size());
    for (const auto& [group, raft] : replica.groups()) {
      out.Map(6);
      out.Bulk("name");
      out.Bulk(NameOfSpace(services, group));
      out.Bulk("leader");
      out.Integer(raft.leader().value());
      out.Bulk("term");
      out.Integer(static_cast<std::int64_t>(raft.term().value()));
      out.Bulk("commit");
      out.Integer(static_cast<std::int64_t>(raft.commit().value()));
      out.Bulk("applied");
      out.Integer(static_cast<std::int64_t>(raft.applied().value()));
      out.Bulk("state");
      out.Bulk(NameOf(HealthOf(replica, raft)));
    }
  });
  return true;
}

bool RunClusterResetClock(Services& services, const Call& call, Words) {
  const Replica& replica = services.host().replica();
  if (replica.cluster_version() < kClusterVersion2) {
    return Done(call,
                "ERR CLUSTER.RESETCLOCK requires cluster version 2, and the cluster is at version "
                "1; upgrade and start every member");
  }
  const std::optional<Duration> median = replica.clock().MedianError(services.now());
  if (!median)
    return Done(call, "CLUSTERDOWN NOQUORUM: not applied: no majority has sent its clock lately");
  const Duration apart = replica.clock().OwnError(services.now()) - *median;
  if (std::max(apart, Duration() - apart) > ClusterClock::kMaxSkew) {
    return Done(
        call, absl::StrCat(
                  "CLOCKSKEWED not applied: this node's wall clock differs from the majority's by ",
                  apart.ns / 1'000'000, " ms; correct the wall clocks first"));
  }
  const SetCalendar calendar = replica.CalendarFromWallClock(services.now());
  const std::int64_t correction_ms = replica.catalogue().calendar().offset_ms - calendar.offset_ms;
  AskCatalogue(services, call, calendar, [correction_ms](const Call& back, const CatalogueReply&) {
    back.Integer(correction_ms);
  });
  return true;
}

bool RunClusterCut(Services& services, const Call& call, Words words) {
  if (!services.settings().allow_faults) {
    call.Error("ERR CLUSTER.CUT is disabled; start this node with allow_faults to enable it");
    return true;
  }
  std::vector<NodeId> cut;
  for (const std::string_view word : words.subspan(1)) {
    const std::optional<NodeId> member = MemberOf(services, word);
    if (!member) {
      call.Error(NotAMemberText(word));
      return true;
    }
    cut.push_back(*member);
  }
  services.Cut(std::move(cut));
  call.Ok();
  return true;
}

bool RunClusterTransfer(Services& services, const Call& call, Words words) {
  if (words.size() > 3) return Done(call, "ERR syntax error: CLUSTER.TRANSFER namespace [node]");
  const Replica& replica = services.host().replica();
  GroupId group;
  if (replica.catalogue().Find(words[1], &group) == nullptr) {
    call.Error(NoSuchSpaceText(services));
    return true;
  }
  const std::optional<NodeId> target =
      words.size() == 3 ? MemberOf(services, words[2]) : std::optional(NodeId());
  if (!target) {
    call.Error(NotAMemberText(words[2]));
    return true;
  }
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || raft->leader() == NodeId()) {
    call.Error(absl::StrCat("TRYAGAIN ns=", NameOfSpace(services, group),
                            ": the namespace has no leader; retry after the election"));
    return true;
  }
  const bool picks_this = *target == NodeId() && !raft->leads();
  services.Tell(TransferLeadership{group, picks_this ? replica.self() : *target});
  call.Ok();
  return true;
}

}  // namespace quorate
