// INFO: this node's statistics, under the names that Redis tools read. A Redis field without a meaning here is left out.
#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/resp/own_commands.h"
#include "net/resp/sentinel.h"

namespace quorate {
namespace {

template <class... Parts>
void AddField(std::string& text, const char* name, const Parts&... value) {
  absl::StrAppend(&text, name, ":", value..., "\r\n");
}

// Also as "1.50M".
void AddBytesField(std::string& text, const char* name, std::uint64_t bytes) {
  AddField(text, name, bytes);
  constexpr std::string_view kUnits = "BKMGTPE";
  std::size_t unit = 0;
  while (bytes >> (10 * unit) >= 1024) ++unit;
  const double scaled = static_cast<double>(bytes) / static_cast<double>(1ULL << (10 * unit));
  absl::StrAppendFormat(&text, "%s_human:%.*f%c\r\n", name, unit == 0 ? 0 : 2, scaled,
                        kUnits[unit]);
}

ProcessUsage UsageOf(const NodeContext& node) {
  return node.process == nullptr ? ProcessUsage() : node.process->ReadUsage();
}

// 40 hexadecimal digits that differ for each boot of each node.
std::string RunId(const NodeContext& node) {
  return absl::StrFormat("%016x%08x%016x", DigestOf(node.settings.cluster, 0).value,
                         node.view.self().value(), node.view.boot().value());
}

void WriteServerSection(const Session& call, std::string& text) {
  const NodeContext& node = call.node();
  const std::int64_t uptime = (node.now.mono - call.sessions().stats.started).ns / Seconds(1).ns;
  AddField(text, "redis_version", "7.0.0");
  AddField(text, "redis_mode", call.port().is_sentinel() ? "sentinel" : "standalone");
  AddField(text, "quorate_version", QUORATE_VERSION);
  AddField(text, "quorate_node", node.view.self().value());
  AddField(text, "arch_bits", sizeof(void*) * 8);
  AddField(text, "process_id", UsageOf(node).id);
  AddField(text, "run_id", RunId(node));
  const auto announced = call.port().kind == RespPort::Kind::kClient
                             ? std::nullopt
                             : AnnouncedAddress(node, node.settings.node, call.port());
  AddField(text, "tcp_port", announced.value_or(node.settings.client_listen).port);
  AddField(text, "server_time_usec", node.now.wall.ns / 1'000);
  AddField(text, "uptime_in_seconds", uptime);
  AddField(text, "uptime_in_days", uptime / 86'400);
  AddField(text, "cluster_version", node.view.cluster_version().value());
}

// Many libraries send INFO on each new connection, so the sessions are visited only where WAIT is in use.
std::ptrdiff_t CountWaitingClients(const Sessions& sessions) {
  if (!sessions.stats.commands.contains(FindCommand("wait"))) return 0;
  return std::count_if(sessions.open.begin(), sessions.open.end(), [](const auto& one) {
    return one.second->is_owed_a_reply() && Is(one.second->last_command(), "wait");
  });
}

void WriteClientsSection(const Session& call, std::string& text) {
  AddField(text, "connected_clients", call.sessions().open.size());
  AddField(text, "maxclients", call.node().settings.max_clients);
  AddField(text, "blocked_clients", CountWaitingClients(call.sessions()));
}

void WriteMemorySection(const Session& call, std::string& text) {
  const ProcessUsage usage = UsageOf(call.node());
  AddBytesField(text, "used_memory", usage.allocated_bytes);
  AddBytesField(text, "used_memory_rss", usage.resident_bytes);
  AddBytesField(text, "total_system_memory", usage.machine_bytes);
  AddBytesField(text, "maxmemory", 0);
  AddField(text, "maxmemory_policy", "noeviction");
  AddField(text, "mem_clients_normal", call.sessions().stats.held_bytes);
}

void WritePersistenceSection(const Session& /*call*/, std::string& text) {
  AddField(text, "loading", 0);
  AddField(text, "rdb_bgsave_in_progress", 0);
  AddField(text, "aof_enabled", 1);  // as CONFIG GET appendonly: every write is logged
  AddField(text, "aof_rewrite_in_progress", 0);
}

void WriteStatsSection(const Session& call, std::string& text) {
  const ServerStats& stats = call.sessions().stats;
  AddField(text, "total_connections_received", stats.connections);
  AddField(text, "total_commands_processed", stats.calls);
  AddField(text, "instantaneous_ops_per_sec", stats.CallsPerSecond(call.node().now.mono));
  AddField(text, "total_net_input_bytes", stats.input_bytes);
  AddField(text, "total_net_output_bytes", stats.output_bytes);
  AddField(text, "rejected_connections", stats.rejected_connections);
  AddField(text, "evicted_keys", 0);
  AddField(text, "evicted_clients", stats.evicted_connections);
  AddField(text, "keyspace_hits", stats.hits);
  AddField(text, "keyspace_misses", stats.misses);
  AddField(text, "total_error_replies", stats.error_replies);
}

// Over all eventual namespaces: the longest times, and the sums of entries.
void WriteEventualLag(const NodeView& view, std::string& text) {
  Duration convergence{};
  std::map<NodeId, MemberLag> members;
  for (const GroupId group : view.Groups()) {
    const EraFigures figures = view.FiguresOf(group).value_or(EraFigures());
    convergence = std::max(convergence, figures.convergence_lag);
    for (const MemberLag& lag : figures.members) {
      MemberLag& total = members[lag.member];
      total.reachable = lag.reachable;
      total.entries += lag.entries;
      total.time = std::max(total.time, lag.time);
    }
  }
  AddField(text, "convergence_lag_ms", convergence.ns / 1'000'000);
  for (const auto& [member, lag] : members) {
    absl::StrAppendFormat(&text, "member%d:reachable=%d,lag_entries=%d,lag_ms=%d\r\n",
                          member.value(), lag.reachable, lag.entries, lag.time.ns / 1'000'000);
  }
}

// Every node accepts writes, and libraries send them only to a "master".
// On a namespace's port, they check the role against what Sentinel has told them.
void WriteReplicationSection(const Session& call, std::string& text) {
  const bool is_replica = IsOnReplica(call);
  AddField(text, "role", is_replica ? "slave" : "master");
  if (is_replica) {
    const std::optional<Endpoint> master = MasterAddress(call.node(), call.port().group);
    if (master) AddField(text, "master_host", master->host);
    if (master) AddField(text, "master_port", master->port);
    AddField(text, "master_link_status", master ? "up" : "down");
  }
  AddField(text, "connected_slaves", 0);
  WriteEventualLag(call.node().view, text);
}

void WriteSentinelSection(const Session& call, std::string& text) {
  const NodeContext& node = call.node();
  std::string masters;
  int count = 0;
  for (const auto& [group, name] : node.view.Namespaces()) {
    const std::optional<Endpoint> master = MasterAddress(node, group);
    if (!master) continue;
    absl::StrAppendFormat(
        &masters, "master%d:name=%s,status=ok,address=%s,slaves=%d,sentinels=%d\r\n", count++, name,
        Render(*master), node.members.size() - 1, node.members.size());
  }
  AddField(text, "sentinel_masters", count);
  text.append(masters);
}

void WriteCpuSection(const Session& call, std::string& text) {
  const ProcessUsage usage = UsageOf(call.node());
  const auto seconds = [](Duration time) {
    return absl::StrFormat("%d.%06d", time.ns / Seconds(1).ns, time.ns % Seconds(1).ns / 1'000);
  };
  AddField(text, "used_cpu_sys", seconds(usage.system_time));
  AddField(text, "used_cpu_user", seconds(usage.user_time));
}

void WriteCommandsSection(const Session& call, std::string& text) {
  const auto& counted = call.sessions().stats.commands;
  for (const CommandInfo& info : Commands()) {
    const auto found = counted.find(&info);
    if (found == counted.end()) continue;
    const CommandStats& stats = found->second;
    const std::uint64_t us = stats.waited_us;
    const auto calls = static_cast<double>(std::max<std::uint64_t>(stats.calls, 1));
    absl::StrAppendFormat(
        &text,
        "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
        info.name, stats.calls, us, static_cast<double>(us) / calls, stats.rejected, stats.failed);
  }
}

void WriteClusterSection(const Session& call, std::string& text) {
  AddField(text, "cluster_enabled", 0);
  AddField(text, "quorate_namespaces", call.node().view.Namespaces().size());
}

double AverageTtlMs(const ExpiryCount& count, std::uint64_t now_ms) {
  if (count.keys == 0) return 0;
  return std::max(
      count.expiry_sum_ms / static_cast<double>(count.keys) - static_cast<double>(now_ms), 0.0);
}

// Of this node's replicas. As in Redis, a database without keys has no line.
void WriteKeyspaceSection(const Session& call, std::string& text) {
  const NodeContext& node = call.node();
  std::vector<GroupId> groups;
  for (const auto& [group, name] : node.view.Namespaces()) {
    const std::optional<StateSummary> state = node.view.StateOf(group);
    if (state && state->size.rows > 0 &&
        !WhyForbidden(node, call.state().user.get(), Access::kRead, name))
      groups.push_back(group);
  }
  const std::vector<ExpiryCount> counts = call.sessions().expiries.Count(node, groups);
  const std::uint64_t now_ms = node.view.clock().now_ms;
  for (std::size_t i = 0; i < groups.size(); ++i) {
    const std::uint64_t keys = node.view.StateOf(groups[i]).value().size.rows;
    absl::StrAppendFormat(&text, "db%d:keys=%d,expires=%d,avg_ttl=%.0f\r\n", groups[i].value(),
                          keys, std::min(counts[i].keys, keys), AverageTtlMs(counts[i], now_ms));
  }
}

struct InfoSection {
  const char* name;
  void (*write)(const Session&, std::string&);
  bool is_default = true;
};
constexpr InfoSection kInfoSections[] = {
    {"Server", WriteServerSection},   {"Clients", WriteClientsSection},
    {"Memory", WriteMemorySection},   {"Persistence", WritePersistenceSection},
    {"Stats", WriteStatsSection},     {"Replication", WriteReplicationSection},
    {"CPU", WriteCpuSection},         {"Commandstats", WriteCommandsSection, false},
    {"Cluster", WriteClusterSection}, {"Keyspace", WriteKeyspaceSection},
};

constexpr InfoSection kSentinelInfoSections[] = {{"Server", WriteServerSection},
                                                 {"Clients", WriteClientsSection},
                                                 {"Stats", WriteStatsSection},
                                                 {"CPU", WriteCpuSection},
                                                 {"Sentinel", WriteSentinelSection}};

bool IsWanted(const InfoSection& section, Words wanted) {
  if (wanted.empty()) return section.is_default;
  return std::any_of(wanted.begin(), wanted.end(), [&section](std::string_view word) {
    return Is(word, section.name) || Is(word, "ALL") || Is(word, "EVERYTHING") ||
           (Is(word, "DEFAULT") && section.is_default);
  });
}

}  // namespace

void RunInfo(Session& call, Words words) {
  std::string text;
  using Sections = std::span<const InfoSection>;
  for (const InfoSection& section :
       call.port().is_sentinel() ? Sections(kSentinelInfoSections) : Sections(kInfoSections)) {
    if (!IsWanted(section, words.subspan(1))) continue;
    absl::StrAppend(&text, text.empty() ? "" : "\r\n", "# ", section.name, "\r\n");
    section.write(call, text);
  }
  call.reply().Text(text);
}

}  // namespace quorate
