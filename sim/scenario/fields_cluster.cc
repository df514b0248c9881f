// The general keys, the cluster and its options, the budget of faults.
#include <array>

#include "sim/scenario/field_groups.h"
#include "sim/scenario/schedule.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

TimeConfig& Time(RunConfig& c) { return c.time; }
ClusterConfig& Cluster(RunConfig& c) { return c.cluster; }

// An option of the engine: its default is the engine's own.
template <class Member>
void AddOption(std::vector<Field>& fields, const char* name, Unit unit, Member Options::*member,
               std::int64_t low, const char* help) {
  const auto value = static_cast<std::int64_t>(Options{}.*member);
  Add(fields, std::string("cluster.options.") + name,
      PerRun{[member](RunConfig& c, std::int64_t v) {
               c.cluster.options.*member = static_cast<Member>(v);
             },
             [member](const RunConfig& c) {
               return static_cast<std::int64_t>(c.cluster.options.*member);
             }},
      {unit, Render(unit, value), low, unit == Unit::kBytes ? kGiB : kAnyCount}, help);
}
void AddOption(std::vector<Field>& fields, const char* name, Duration Options::*member,
               const char* help) {
  Add(fields, std::string("cluster.options.") + name,
      PerRun{[member](RunConfig& c, std::int64_t v) { c.cluster.options.*member = Duration{v}; },
             [member](const RunConfig& c) { return (c.cluster.options.*member).ns; }},
      {Unit::kDuration, Render(Unit::kDuration, (Options{}.*member).ns), Milliseconds(1).ns, kHour},
      help);
}
void AddLimit(std::vector<Field>& fields, const char* name, Unit unit,
              std::size_t KvLimits::*member, const char* help, std::int64_t least = 1) {
  const auto value = static_cast<std::int64_t>(KvLimits{}.*member);
  Add(fields, std::string("cluster.options.") + name,
      PerRun{[member](RunConfig& c, std::int64_t v) {
               c.cluster.options.kv.*member = static_cast<std::size_t>(v);
             },
             [member](const RunConfig& c) {
               return static_cast<std::int64_t>(c.cluster.options.kv.*member);
             }},
      {unit, Render(unit, value), least, unit == Unit::kBytes ? kGiB : kAnyCount}, help);
}

void AddTimingOptions(std::vector<Field>& fields) {
  AddOption(fields, "heartbeat", &Options::heartbeat,
            "Interval between an idle leader's heartbeats.");
  const Options defaults;
  Add(fields, "cluster.options.election_timeout", PerEvent{[](RunConfig& c, Dist v) {
        c.cluster.options.election_timeout_min =
            Duration{v.kind == DistKind::kFixed ? v.mean : v.min};
        c.cluster.options.election_timeout_max =
            Duration{v.kind == DistKind::kFixed ? v.mean : v.max};
      }},
      {Unit::kDuration,
       "[" + Render(Unit::kDuration, defaults.election_timeout_min.ns) + "," +
           Render(Unit::kDuration, defaults.election_timeout_max.ns) + "]",
       Milliseconds(1).ns, kHour},
      "[minimum, maximum] time without a leader before a campaign. The minimum must be at least "
      "two heartbeats. With several nodes, the maximum must be at least a quarter longer.");
  AddOption(fields, "resend", &Options::resend,
            "Time after which an unanswered message is resent.");
  AddOption(fields, "request_timeout", &Options::request_timeout,
            "Default time after which a node reports a request's outcome as unknown. At least "
            "twice the maximum election timeout.");
  constexpr std::int64_t kVersion7 = -2;
  Add(fields, "cluster.options.start_wait",
      PerRun{[](RunConfig& c, std::int64_t v) {
               if (v == kVersion7) return RunAtVersion7(c.cluster.options);
               c.cluster.options.start_wait = Duration{v};
             },
             [](const RunConfig& c) {
               const Options& options = c.cluster.options;
               return options.term_stride == 1 ? kVersion7 : options.start_wait.ns;
             }},
      {Unit::kDuration, "\"drawn\"", 0, kHour},
      "Longest time for which a started node completes no majority. If drawn, it is 0 in a quarter "
      "of the runs, and otherwise up to six maximum election timeouts. With version_7 the cluster "
      "stays at that version and skips no terms, as does a resolved scenario without this key.")
      .words = {{"drawn", kDrawnStartWait.ns}, {"version_7", kVersion7}};
  Field& pre_vote = Add(fields, "cluster.options.pre_vote", YesOrNo{[](RunConfig&, bool) {}},
                        {Unit::kWord, "true", 0, 0},
                        "Candidates run a pre-vote before they campaign. Always on.");
  pre_vote.unsupported = "must be true: pre-vote is always on";
}

void AddOptions(std::vector<Field>& fields) {
  AddTimingOptions(fields);
  AddOption(fields, "max_append_entries", Unit::kCount, &Options::max_append_entries, 1,
            "Maximum entries in one message to a follower.");
  AddOption(fields, "max_append_bytes", Unit::kBytes, &Options::max_append_bytes, 1,
            "Maximum bytes in one message to a follower; a larger single entry is still sent.");
  AddOption(fields, "max_inflight_messages", Unit::kCount, &Options::max_inflight_messages, 1,
            "Maximum unacknowledged append messages, per follower and group.");
  AddOption(fields, "max_inflight_bytes", Unit::kBytes, &Options::max_inflight_bytes, 1,
            "Maximum bytes in unacknowledged messages, per follower and group.");
  AddOption(fields, "max_unapplied_bytes", Unit::kBytes, &Options::max_unapplied_bytes, 1,
            "A leader refuses proposals beyond this many unapplied bytes; a larger single entry is "
            "still accepted.");
  AddOption(fields, "max_apply_entries", Unit::kCount, &Options::max_apply_entries, 1,
            "Maximum entries applied in one batch.");
  AddOption(fields, "max_apply_bytes", Unit::kBytes, &Options::max_apply_bytes, 1,
            "Maximum bytes applied in one batch; a larger single entry is still applied.");
  AddOption(fields, "log_cache_entries", Unit::kCount, &Options::log_cache_entries, 0,
            "Durable entries kept in memory per group.");
  AddOption(fields, "log_cache_bytes", Unit::kBytes, &Options::log_cache_bytes, 0,
            "Bytes of durable entries kept in memory per group.");
  AddOption(fields, "snapshot_every", Unit::kCount, &Options::snapshot_every, 1,
            "Entries between log compactions.");
  AddOption(fields, "snapshot_bytes", Unit::kBytes, &Options::snapshot_bytes, 1,
            "Bytes of entries between log compactions, if this is reached first.");
  AddOption(fields, "log_keep", Unit::kCount, &Options::log_keep, 0,
            "Entries retained after a compaction, for slow followers.");
  AddOption(
      fields, "max_view_age", Unit::kCount, &Options::max_view_age, 1,
      "A snapshot transfer that has stalled is restarted once the snapshot is this many times "
      "snapshot_every entries old.");
  AddOption(
      fields, "log_keep_lagging", Unit::kCount, &Options::log_keep_lagging, 0,
      "Entries that a leader retains for a follower that lacks them. 0: a million if log_keep "
      "is 1000 or more, otherwise log_keep.");
  AddOption(fields, "log_budget_bytes", Unit::kBytes, &Options::log_budget_bytes, 1,
            "Size of all logs of a node together.");
  AddOption(fields, "max_fallback_bytes", Unit::kBytes, &Options::max_fallback_bytes, 0,
            "Memory for a node's undecided fallback writes.");
  AddOption(fields, "log_cache_budget_bytes", Unit::kBytes, &Options::log_cache_budget_bytes, 0,
            "Size of the durable entries that a node keeps in memory, for all groups together.");
  Add(fields, "cluster.options.rebalance_every",
      PerRun{[](RunConfig& c, std::int64_t v) { c.cluster.options.rebalance_every = Duration{v}; },
             [](const RunConfig& c) { return c.cluster.options.rebalance_every.ns; }},
      Span("\"0s\""), "Interval between rounds of leader rebalancing; 0 disables it.");
  AddOption(fields, "snapshot_chunk_bytes", Unit::kBytes, &Options::snapshot_chunk_bytes, 1,
            "Maximum bytes of rows in one snapshot chunk.");
  AddOption(fields, "max_requests", Unit::kCount, &Options::max_requests, 1,
            "Maximum pending client requests per node.");
  AddOption(fields, "max_reads_per_round", Unit::kCount, &Options::max_reads_per_round, 1,
            "Maximum reads confirmed by one round of heartbeats.");
  AddOption(fields, "max_parked_requests", Unit::kCount, &Options::max_parked_requests, 0,
            "Maximum requests that wait for a namespace that the node does not know yet.");
  AddOption(fields, "max_lent_sessions", Unit::kCount, &Options::max_lent_sessions, 1,
            "Maximum implicit sessions per node and group, for clients without a session.");
  AddLimit(fields, "max_key_bytes", Unit::kBytes, &KvLimits::max_key_bytes, "Maximum key size.");
  AddLimit(fields, "max_value_bytes", Unit::kBytes, &KvLimits::max_value_bytes,
           "Maximum value size.");
  AddLimit(fields, "max_batch_operations", Unit::kCount, &KvLimits::max_batch_operations,
           "Maximum conditions in one batch, and maximum writes.");
  AddLimit(fields, "max_batch_bytes", Unit::kBytes, &KvLimits::max_batch_bytes,
           "Maximum size of one batch.");
  AddLimit(fields, "max_txn_operations", Unit::kCount, &KvLimits::max_txn_operations,
           "Maximum compares and operations in one transaction.");
  AddLimit(fields, "max_txn_bytes", Unit::kBytes, &KvLimits::max_txn_bytes,
           "Maximum size of one transaction.");
  AddLimit(fields, "max_range_rows", Unit::kCount, &KvLimits::max_range_rows,
           "Maximum rows in the reply to a range read.");
  AddLimit(fields, "max_range_bytes", Unit::kBytes, &KvLimits::max_range_bytes,
           "Maximum bytes in the reply to a range read.");
  AddLimit(fields, "max_sessions", Unit::kCount, &KvLimits::max_sessions,
           "Maximum opened sessions per namespace, and maximum named ones. The least recently used "
           "is evicted.");
  AddLimit(fields, "session_window", Unit::kCount, &KvLimits::session_window,
           "Sequence numbers for which a session keeps the reply.");
  AddLimit(fields, "session_window_bytes", Unit::kBytes, &KvLimits::session_window_bytes,
           "Bytes of replies that a session keeps.");
  AddLimit(fields, "max_expired_rows", Unit::kCount, &KvLimits::max_expired_rows,
           "Maximum expired rows removed by one log entry.");
  AddLimit(fields, "nonce_window", Unit::kCount, &KvLimits::nonce_window,
           "Maximum pending session openings per node and group.");
  AddLimit(fields, "lost_kept_ms", Unit::kCount, &KvLimits::lost_kept_ms,
           "Milliseconds for which a node keeps values that lost a conflict; 0 keeps none.", 0);
}

struct LimitRow {
  const char* name;
  std::int64_t usual, min, small;
  const char* help;
  std::size_t& (*place)(Options&);
};

void AddTableLimits(std::vector<Field>& fields) {
#define QUORATE_ROW(path, name, ...) \
  {#name, __VA_ARGS__, [](Options& o) -> std::size_t& { return path.name; }},
#define QUORATE_NODE_ROW(...) QUORATE_ROW(o, __VA_ARGS__)
#define QUORATE_ERA_ROW(...) QUORATE_ROW(o.era, __VA_ARGS__)
#define QUORATE_KV_ROW(...) QUORATE_ROW(o.kv, __VA_ARGS__)
  static constexpr LimitRow kRows[] = {QUORATE_NODE_LIMITS(QUORATE_NODE_ROW) QUORATE_ERA_LIMITS(
      QUORATE_ERA_ROW) QUORATE_KV_LIMITS(QUORATE_KV_ROW)};
  Add(fields, "cluster.options.small_limits",
      PerRun{Into(Cluster, &ClusterConfig::small_limits_parts)}, Chance("0"),
      "Probability that each fixed limit of the engine is drawn small, if it has its default.");
  for (const LimitRow& row : kRows) {
    const Unit unit = std::string_view(row.name).ends_with("_bytes") ? Unit::kBytes : Unit::kCount;
    const PerRun target{[&row](RunConfig& c, std::int64_t v) {
                          row.place(c.cluster.options) = static_cast<std::size_t>(v);
                        },
                        [&row](const RunConfig& c) {
                          Options options = c.cluster.options;
                          return static_cast<std::int64_t>(row.place(options));
                        }};
    Add(fields, std::string("cluster.options.") + row.name, target,
        {unit, Render(unit, row.usual), row.min, row.usual}, row.help)
        .small = row.small;
  }
}

void AddTime(std::vector<Field>& fields) {
  Add(fields, "time.warm_up", InOut(Time, &TimeConfig::warm_up_ns), Span("\"500ms\""),
      "Initial period without random faults.");
  Add(fields, "time.horizon", InOut(Time, &TimeConfig::horizon_ns),
      {Unit::kDuration, "\"10s\"", Milliseconds(1).ns, 24 * kHour},
      "Time at which the chaos phase ends. A quorum, the core, is then healed and must converge.");
  Add(fields, "time.serve", InOut(Time, &TimeConfig::serve_ns), Span("\"500ms\""),
      "How long clients keep sending requests to the healed core.");
  Field& every =
      AddMtbf(fields, "time.quiet.every", PerRun{Into(Time, &TimeConfig::quiet_every_ns)},
              "Interval between quiet windows during the chaos phase.");
  every.help +=
      " A window ends all random faults and starts none, including those of single frames and disk "
      "operations. Latencies, capacities, clock drift and the schedule still apply.";
  Add(fields, "time.quiet.for", PerRun{Into(Time, &TimeConfig::quiet_for_ns)}, Span("\"1s\""),
      "Length of a quiet window.");
}

}  // namespace

void AddGeneralFields(std::vector<Field>& fields) {
  AddSpecial(fields, "format", R"({"const":1})", "Format version. Required; must be 1.");
  AddSpecial(fields, "name", R"({"type":"string","minLength":1,"maxLength":100})",
             "A short name, as a string. Defaults to the file name.");
  AddSpecial(fields, "about", R"({"type":"string","minLength":1,"maxLength":1000})",
             "A one-sentence description, as a string. Required.");
  AddSpecial(fields, "resolved", R"({"enum":[0,1]})",
             "1 for a resolved scenario, whose `script` fixes every random choice.");
  AddSpecial(
      fields, "script", ScriptSchema(),
      "In a resolved scenario, an object with the links, disks, clocks, deviations, operations and "
      "healed nodes. Written by `quorate-sim shrink` and `quorate-sim resolve`.");
  AddSpecial(
      fields, "zones", ZonesSchema(),
      "A list of zones like `{\"name\": \"east\", \"nodes\": [1, 2], \"clients\": 3, "
      "\"latency\": {\"west\": \"30ms\"}}`. `clients` is the zone's share of the clients "
      "(default 1). `latency` is one way, is needed once for each pair of zones, and adds to "
      "the network's.");
  Add(fields, "weight",
      OfScenario{[](Scenario& s, std::int64_t v) { s.weight = static_cast<std::uint64_t>(v); }},
      Number(std::to_string(kDefaultWeight), 1, kMaxWeight),
      "A suite divides its seeds among its files in proportion to this number (default 10).");
  AddTime(fields);
}

void AddClusterFields(std::vector<Field>& fields) {
  Add(fields, "cluster.nodes", InOut(Cluster, &ClusterConfig::nodes), Number("3", 1, 9),
      "Number of nodes. All are voters except cluster.spares.");
  Add(fields, "cluster.spares", InOut(Cluster, &ClusterConfig::spares), Number("0", 0, 8),
      "Number of nodes, counted from the last, that are not members until "
      "workload.ops.replace_member adds them.");
  Field& learners = Add(fields, "cluster.learners", PerRun{[](RunConfig&, std::int64_t) {}},
                        Number("0", 0, 9), "Number of initial learners. Must be 0.");
  learners.unsupported = "not supported yet";
  Add(fields, "cluster.zones", PerRun{Into(Cluster, &ClusterConfig::zones)}, Number("3", 1, 9),
      "Number of zones for process.crash.zone, unless `zones` lists them. Node n is in zone "
      "(n - 1) mod zones.");
  Add(fields, "cluster.vary_settings", InOut(Cluster, &ClusterConfig::vary_settings),
      Number("0", 0, 1),
      "1: each boot of each node draws its own node settings near those of cluster.options: "
      "timeouts, size limits, and when the log is compacted.");
  Add(fields, "cluster.old_release_until", InOut(Cluster, &ClusterConfig::old_release_until_ns),
      Span("\"0s\""),
      "Half of the boots before this time support only the cluster version of the previous "
      "release. "
      "Restarts then upgrade and downgrade nodes.");
  Add(fields, "cluster.old_version", InOut(Cluster, &ClusterConfig::old_version),
      Number("7", kBaseClusterVersion.value(), kLatestClusterVersion.value() - 1),
      "The cluster version of that release.");
  AddOptions(fields);
  AddTableLimits(fields);
  AddServiceFields(fields);
  AddSpecial(
      fields, "cluster.namespaces",
      R"({"type":"array","maxItems":32,"items":{"type":"object","additionalProperties":false,)"
      R"("required":["name"],"properties":{"name":{"type":"string","pattern":"^[a-z][a-z0-9._-]{0,63}$"},)"
      R"("mode":{"enum":["strong","eventual"]}}}})",
      "Namespaces besides \"default\", which always exists and starts strong: a list of up to 32 "
      "objects like `{\"name\": \"carts\", \"mode\": \"eventual\"}`. The default mode is "
      "\"strong\".");
  Add(fields, "cluster.extra_namespaces", PerRun{Into(Cluster, &ClusterConfig::extra_namespaces)},
      Number("0", 0, 32), "Number of additional namespaces, named \"extra1\", \"extra2\", ….");
  Add(fields, "cluster.late_namespaces", PerRun{Into(Cluster, &ClusterConfig::late_namespaces)},
      Number("0", 0, 1),
      "0: clients, faults and the schedule start once every namespace exists and has a leader. 1: "
      "nothing waits for the namespaces, and every second one is created at a random time in the "
      "first three quarters of time.horizon.");
}

}  // namespace quorate::sim
