// What clients do, and what is checked.
#include "sim/scenario/field_groups.h"
#include "sim/scenario/schedule.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

WorkloadConfig& Work(RunConfig& c) { return c.workload; }
BurstConfig& Burst(RunConfig& c) { return c.workload.burst; }
ProgramsConfig& Programs(RunConfig& c) { return c.programs; }
CheckConfig& Checks(RunConfig& c) { return c.checks; }

constexpr const char* kNames =
    R"({"anyOf":[{"const":"all"},{"type":"array","items":{"type":"string"}}]})";

void AddOps(std::vector<Field>& fields) {
  struct Op {
    const char* name;
    std::int64_t WorkloadConfig::*member;
    const char* share;
    const char* help;
  };
  const Op ops[] = {
      {"put", &WorkloadConfig::put, "40", "Weight: write a value."},
      {"get", &WorkloadConfig::get, "35", "Weight: linearizable read."},
      {"stale_get", &WorkloadConfig::stale_get, "3", "Weight: read what the node has applied."},
      {"cas", &WorkloadConfig::cas, "8", "Weight: compare-and-set by value."},
      {"cas_version", &WorkloadConfig::cas_version, "4", "Weight: compare-and-set by version."},
      {"put_if_absent", &WorkloadConfig::put_if_absent, "3", "Weight: write if the key is absent."},
      {"expiring_put", &WorkloadConfig::expiring_put, "0",
       "Weight: write a value that expires after workload.ttl. Some batch writes then expire too."},
      {"set_expiry", &WorkloadConfig::set_expiry, "0",
       "Weight: change or remove a key's expiry time."},
      {"increment", &WorkloadConfig::increment, "3", "Weight: add to a number."},
      {"delete", &WorkloadConfig::del, "5", "Weight: delete a key."},
      {"batch", &WorkloadConfig::batch, "3", "Weight: a conditional batch of writes."},
      {"range", &WorkloadConfig::range, "3", "Weight: read rows in key order."},
      {"transfer", &WorkloadConfig::transfer, "1", "Weight: transfer a namespace's leadership."},
      {"drop_namespace", &WorkloadConfig::drop_namespace, "0",
       "Weight: drop a namespace and recreate it, empty, under the same name."},
      {"switch_mode", &WorkloadConfig::switch_mode, "0",
       "Weight: switch a namespace to the other mode."},
      {"set_quota", &WorkloadConfig::set_quota, "0",
       "Weight: set a namespace's quota below what its keys would fill, or remove it."},
      {"allow_fallback", &WorkloadConfig::allow_fallback, "0",
       "Weight: allow fallback in a namespace."},
      {"deny_fallback", &WorkloadConfig::deny_fallback, "0",
       "Weight: deny fallback in a namespace."},
      {"start_fallback", &WorkloadConfig::start_fallback, "0",
       "Weight: start fallback on a node, mostly one that has no leader."},
      {"clear_late_writes", &WorkloadConfig::clear_late_writes, "0",
       "Weight: clear a namespace's list of late writes."},
      {"lww_hashes", &WorkloadConfig::lww_hashes, "0",
       "Weight: let a namespace's eventual mode and fallback write hashes and sets; sometimes, "
       "stop that."},
      {"replace_member", &WorkloadConfig::replace_member, "0",
       "Weight: replace a cluster member with one of cluster.spares."},
  };
  for (const Op& op : ops) {
    AddShare(fields, std::string("workload.ops.") + op.name, PerRun{Into(Work, op.member)},
             op.share, op.help);
  }
}

void AddBursts(std::vector<Field>& fields) {
  Add(fields, "workload.burst.clients", PerRun{Into(Burst, &BurstConfig::clients)},
      Number("8", 1, 100),
      "Extra clients that are idle between bursts. In a burst they all send reads and writes to "
      "one node and one namespace. A new burst redirects them.");
  Add(fields, "workload.burst.operations", PerEvent{Into(Burst, &BurstConfig::operations)},
      Number("[1,4]", 1, 10'000), "Operations that each of these clients sends in one burst.");
  Add(fields, "workload.burst.gap", PerEvent{Into(Burst, &BurstConfig::gap_ns)},
      {Unit::kDuration, R"(["10us","2ms"])", 1, kHour}, "Pause before each operation of a burst.");
  const auto on = [&fields](const char* name, BurstTarget target, const char* when) {
    Add(fields, Cat("workload.burst.on.", name), PerRun{[target](RunConfig& c, std::int64_t v) {
          c.workload.burst.on_parts[static_cast<std::size_t>(target)] = v;
        }},
        Chance("0"), Cat("Chance of a burst at a node when ", when, "."));
  };
  on("leader", BurstTarget::kLeader, "it becomes the leader of a namespace");
  on("isolated_leader", BurstTarget::kIsolatedLeader,
     "it is a leader and is partitioned from a quorum");
  on("isolated_follower", BurstTarget::kIsolatedFollower,
     "it is not the leader and is partitioned from a quorum");
  on("leaving_member", BurstTarget::kLeavingMember, "its removal as a member or voter begins");
  on("joining_member", BurstTarget::kJoiningMember, "it becomes a learner or a new voter");
  on("restarted", BurstTarget::kRestarted, "it restarts");
  on("switching", BurstTarget::kSwitching, "it enters a switch from eventual to strong");
  on("snapshot", BurstTarget::kSnapshot, "it begins to receive a snapshot");
  on("bad_disk", BurstTarget::kBadDisk, "its disk fills up, stalls or becomes slow");
  on("paused", BurstTarget::kPaused, "its process is paused");
}

void AddProgramFields(std::vector<Field>& fields) {
  Add(fields, "programs.think", InOut(Programs, &ProgramsConfig::think_ns), Span("\"10ms\""),
      "In `quorate-sim test`, the time that a client takes between a reply and its next command, "
      "until time.horizon.");
  Add(fields, "programs.timeout", InOut(Programs, &ProgramsConfig::timeout_ns),
      {Unit::kDuration, "\"10s\"", Milliseconds(1).ns, kHour},
      "Time without a reply after which a program's connection is reset.");
  Add(fields, "programs.lost_request", PerRun{Into(Programs, &ProgramsConfig::lost_request_parts)},
      Chance("0"),
      "Share of a client's commands whose connection is reset before a node gets them.");
  Add(fields, "programs.lost_reply", PerRun{Into(Programs, &ProgramsConfig::lost_reply_parts)},
      Chance("0"),
      "Share of a client's commands whose connection is reset after a node has run them.");
  Add(fields, "programs.pause", PerRun{Into(Programs, &ProgramsConfig::pause_parts)}, Chance("0"),
      "Share of a client's commands after which it is paused.");
  Add(fields, "programs.pause_for", PerEvent{Into(Programs, &ProgramsConfig::pause_ns)},
      Span(R"({"dist":"log","min":"100ms","max":"15s"})"),
      "Length of a pause or a hold. Half of them instead just outlast a TTL that the client has "
      "set.");
  Add(fields, "programs.max_ttl", PerRun{Into(Programs, &ProgramsConfig::max_ttl_ns)},
      {Unit::kDuration, "\"1h\"", 0, 12 * kHour},
      "The longest TTL that a pause outlasts on purpose.");
  Add(fields, "programs.hold", PerRun{Into(Programs, &ProgramsConfig::hold_parts)}, Chance("0"),
      "Share of a client's commands that arrive late, because the client is paused just before it "
      "sends or because the network holds them, also beyond the client's own timeout.");
  Add(fields, "programs.late_request", PerRun{Into(Programs, &ProgramsConfig::late_request_parts)},
      Chance("0"),
      "Share of a client's commands whose connection is reset at once, and that still arrive "
      "later.");
  Add(fields, "programs.kill", PerRun{Into(Programs, &ProgramsConfig::kill_parts)}, Chance("0"),
      "Share of a client's commands just before or after which it is killed, at most five times. "
      "Where this is 0, `--kill` makes it 0.05.");
  Add(fields, "programs.restart_after", PerEvent{Into(Programs, &ProgramsConfig::restart_ns)},
      Span(R"({"dist":"log","min":"10ms","max":"3s"})"),
      "Time until a killed client, or a service that has got a signal, starts again.");
  Add(fields, "programs.refuse", PerRun{Into(Programs, &ProgramsConfig::refuse_parts)}, Chance("0"),
      "Share of a client's starts, greetings and commands at which its connection is reset and new "
      "ones are refused. Where this is 0, `--refuse` makes it 0.03.");
  Add(fields, "programs.refuse_for", PerEvent{Into(Programs, &ProgramsConfig::refuse_ns)},
      Span(R"({"dist":"log","min":"100ms","max":"5s"})"),
      "Time for which connections are refused.");
  Add(fields, "programs.silence", PerRun{Into(Programs, &ProgramsConfig::silence_parts)},
      Chance("0"),
      "Share of a client's greetings, commands and watch events at which its connection falls "
      "silent for good. Where this is 0, `--silence` makes it 0.02.");
  Add(fields, "programs.idle_close", PerRun{Into(Programs, &ProgramsConfig::idle_close_parts)},
      Chance("0"), "Share of a client's commands after whose reply all its idle connections end.");
  Add(fields, "programs.reset", InOut(Programs, &ProgramsConfig::reset_parts), Chance("0.5"),
      "Share of the faults that end a connection with a TCP reset, and not with an end of file. "
      "With 0, crashes and timeouts send no reset either.");
  Add(fields, "programs.signal_every", PerEvent{Into(Programs, &ProgramsConfig::signal_gap_ns)},
      Span(R"({"dist":"log","min":"100ms","max":"40s"})"),
      "Time between the moments at which a service can get a signal. The services take turns.");
  Add(fields, "programs.sigterm", PerRun{Into(Programs, &ProgramsConfig::sigterm_parts)},
      Chance("0"),
      "Share of those moments at which the service gets SIGTERM, and starts again after its exit. "
      "Where this is 0, `--restart` makes it 0.5.");
  Add(fields, "programs.sigkill", PerRun{Into(Programs, &ProgramsConfig::sigkill_parts)},
      Chance("0"),
      "Share of those moments at which the service is killed, and starts again. Where this is 0, "
      "`--kill` makes it 0.25.");
  Add(fields, "programs.clock_skew", PerRun{Into(Programs, &ProgramsConfig::clock_skew_ns)},
      {Unit::kDuration, "\"0s\"", 0, kMaxClockSkewNs},
      "The most by which the wall clocks of programs differ from each other and from the true "
      "time, and by which one steps. 0 keeps them right. `--clock-skew` overrides it.");
  Add(fields, "programs.clock_offset", PerRun{Into(Programs, &ProgramsConfig::clock_offset_parts)},
      Chance("0.5"), "Share of the clients and services that start with a wrong clock.");
  Add(fields, "programs.clock_step", PerRun{Into(Programs, &ProgramsConfig::clock_step_parts)},
      Chance("0.03"), "Share of a client's commands during which its clock steps.");
  Add(fields, "programs.calm", PerRun{Into(Programs, &ProgramsConfig::calm_parts)}, Chance("0"),
      "Share of the runs without random faults of the cluster, and with only one kind of the "
      "faults above, at its highest rate.");
  Add(fields, "programs.recovery", InOut(Programs, &ProgramsConfig::recovery_ns), Span("\"15s\""),
      "Time without any fault that services get before the check.");
  Add(fields, "programs.deadline", InOut(Programs, &ProgramsConfig::deadline_ns),
      {Unit::kDuration, "\"0s\"", 0, 12 * kHour},
      "Time after time.horizon and the last fault within which a program must exit. 0 means two "
      "hours, or ten minutes in a run with services.");
}

}  // namespace

void AddWorkloadFields(std::vector<Field>& fields) {
  Add(fields, "workload.clients", InOut(Work, &WorkloadConfig::clients), Number("4", 0, 1'000),
      "Number of clients, each with one pending operation at a time.");
  Add(fields, "workload.rate", PerRun{Into(Work, &WorkloadConfig::rate)},
      {Unit::kRate, "\"20/s\"", 1, kAnyRate}, "Total rate of operations of all clients.");
  Add(fields, "workload.keys", PerRun{Into(Work, &WorkloadConfig::keys)},
      Number("20", 1, 1'000'000), "Keys per namespace.");
  Add(fields, "workload.skew", PerRun{Into(Work, &WorkloadConfig::skew_parts)},
      {Unit::kRatio, "0.9", 0, 4 * kWhole}, "Zipf exponent for choosing keys; 0 is uniform.");
  Add(fields, "workload.value_bytes", PerEvent{Into(Work, &WorkloadConfig::value_bytes)},
      {Unit::kBytes, R"(["8B","64B"])", 0, 1 << 24}, "Size of a value.");
  Add(fields, "workload.ttl", PerEvent{Into(Work, &WorkloadConfig::ttl_ns)},
      {Unit::kDuration, R"(["100ms","3s"])", Milliseconds(1).ns, kHour},
      "Time to live of an expiring key.");
  Add(fields, "workload.timeout", InOut(Work, &WorkloadConfig::timeout_ns),
      {Unit::kDuration, "\"2s\"", Milliseconds(1).ns, kHour},
      "Time after which a client gives up; the outcome is then unknown.");
  Add(fields, "workload.sessions", PerRun{Into(Work, &WorkloadConfig::sessions_parts)},
      Chance("0.5"),
      "Share of clients that give their writes request IDs, and retry with the same ID.");
  Add(fields, "workload.named_clients", InOut(Work, &WorkloadConfig::named_clients),
      {Unit::kCount, "0", 0, 1000},
      "Number of clients that may use request IDs even if that exceeds max_sessions. If it does, "
      "no client retries a write.");
  Add(fields, "workload.shared_tokens", InOut(Work, &WorkloadConfig::shared_tokens_parts),
      Chance("0"),
      "Share of the key operations, and of the reads and writes with options, that carry a token "
      "which any client has received: mostly the newest, sometimes one of an earlier era.");
  Add(fields, "workload.redis", InOut(Work, &WorkloadConfig::redis_parts), Chance("0"),
      "Share of all clients that send their reads and writes of keys as Redis commands, where one "
      "fits.");
  Add(fields, "workload.etcd", InOut(Work, &WorkloadConfig::etcd_parts), Chance("0"),
      "Share of the clients of workload.connections that send their history requests and watches "
      "through the etcd API, where a method fits.");
  Add(fields, "workload.lock_clients", InOut(Work, &WorkloadConfig::lock_clients),
      Number("0", 0, 100),
      "Number of clients of etcd's Lock and Election, in the default namespace.");
  Add(fields, "workload.retry_after", PerEvent{Into(Work, &WorkloadConfig::retry_after_ns)},
      {Unit::kDuration, R"(["100ms","500ms"])", Milliseconds(1).ns, kHour},
      "Time after which a client with a session retries an unanswered request.");
  Add(fields, "workload.move", PerRun{Into(Work, &WorkloadConfig::move_parts)}, Chance("0.1"),
      "Probability that a client moves to another node before an operation.");
  Add(fields, "workload.stay", PerRun{Into(Work, &WorkloadConfig::stay_parts)}, Chance("0"),
      "Share of clients that stay on their node until time.horizon, even to retry.");
  Add(fields, "workload.pinned", PerRun{Into(Work, &WorkloadConfig::pinned_parts)}, Chance("0"),
      "Share of clients that require the strong mode, so that fallback does not serve them. Every "
      "fourth client also requires the mode that it knows.");
  Add(fields, "workload.switch.without", PerRun{Into(Work, &WorkloadConfig::switch_without_parts)},
      Chance("0"),
      "Share of the switches to strong that leave out members, mostly the unreachable ones.");
  Add(fields, "workload.switch.force", PerRun{Into(Work, &WorkloadConfig::switch_force_parts)},
      Chance("0"),
      "Share of the switches to eventual that are forced, although late writes may be owed.");
  Add(fields, "workload.fallback_after", PerEvent{Into(Work, &WorkloadConfig::fallback_after_ns)},
      {Unit::kDuration, "\"0s\"", 0, kHour},
      "For allow_fallback: time without a quorum after which a node starts fallback; 0 means "
      "never.");
  Add(fields, "workload.range_limit", PerRun{Into(Work, &WorkloadConfig::range_limit)},
      Number("10", 1, 1'000), "Maximum rows that a range read requests.");
  Add(fields, "workload.batch_size", PerRun{Into(Work, &WorkloadConfig::batch_size)},
      Number("4", 1, 100), "Maximum writes in a batch.");
  Add(fields, "workload.change_members", PerRun{Into(Work, &WorkloadConfig::change_members_rate)},
      {Unit::kRate, "\"0/s\"", 0, kAnyRate},
      "Rate of requests that make nodes voters, learners or non-members of a namespace.");
  AddOps(fields);
  AddBursts(fields);
  AddConnectionFields(fields);
  AddProgramFields(fields);
  AddSpecial(fields, "schedule", ScheduleSchema(),
             "A list of [actions](#schedule-actions), each at a time or when a mark is reached.");
  AddSpecial(fields, "aim", AimSchema(),
             "Makes each run start a protocol, and aims faults at its steps. An object: `at` lists "
             "[protocols or steps](#protocol-steps), `faults` lists actions, and `commands` lists "
             "[operators' commands](../simulate/aimed.md#commands). Each defaults to all, but with "
             "`faults` the only default command is `transfer`. The seed also chooses settings that "
             "the file leaves out.");
}

namespace {

Costs& CostBudget(RunConfig& config) { return config.checks.costs; }

void AddCostFields(std::vector<Field>& fields) {
  const auto add = [&fields](const char* path, std::int64_t Costs::*kind, const char* about) {
    Add(fields, path, InOut(CostBudget, kind), Number("\"unlimited\"", 0, kAnyCount), about)
        .words = {{"unlimited", Costs::kUnlimited}};
  };
  add("checks.costs.wakeups", &Costs::wakeups,
      "Maximum timer steps of all nodes in the second half of time.horizon.");
  add("checks.costs.raft_messages", &Costs::raft_messages, "Likewise, Raft messages.");
  add("checks.costs.eventual_messages", &Costs::eventual_messages,
      "Eventual messages, except reports.");
  add("checks.costs.reports", &Costs::reports, "Reports.");
  add("checks.costs.notices", &Costs::notices, "Notices and digests.");
  add("checks.costs.raft_entries", &Costs::raft_entries, "Appended Raft entries.");
  add("checks.costs.eventual_entries", &Costs::eventual_entries, "Appended origin entries.");
  add("checks.costs.other_records", &Costs::other_records, "Other log records.");
  add("checks.costs.flushes", &Costs::flushes, "Flushes.");
  add("checks.costs.reads", &Costs::reads, "Reads of either store.");
}

}  // namespace

void AddCheckFields(std::vector<Field>& fields) {
  Field& invariants =
      Add(fields, "checks.invariants", InOut(Checks, &CheckConfig::invariants),
          {Unit::kWord, "\"all\"", 0, 1},
          "With \"none\", only the LIN and LIVE checks, the bounds below and assertions can fail a "
          "run. The run itself stays the same, and other violations are only counted.");
  invariants.words = {{"all", 1}, {"none", 0}};
  Add(fields, "checks.after_data_loss", InOut(Checks, &CheckConfig::all_after_data_loss),
      {Unit::kWord, "\"local\"", 0, 1},
      "Which checks apply with budget.over_budget: those of the weaker promise, or all, which no "
      "store can pass.")
      .words = {{"local", 0}, {"all", 1}};
  AddSpecial(fields, "checks.linearizable", kNames,
             "The namespaces whose histories must be linearizable: a list of names, or \"all\" "
             "(the default).");
  AddSpecial(fields, "checks.converges", kNames,
             "Must be \"all\": the replicas of every namespace must be equal at the end.");
  Add(fields, "checks.codec", InOut(Checks, &CheckConfig::codec_parts), Chance("0.1"),
      "Share of frames that are encoded and decoded.");
  Add(fields, "checks.search", InOut(Checks, &CheckConfig::search_parts), Chance("0.02"),
      "Share of runs with a full search for a linearization. Failing runs always get one.");
  Add(fields, "checks.search_steps", InOut(Checks, &CheckConfig::search_steps),
      Number("2000000", 1, kAnyCount),
      "Maximum steps of that search before the verdict is unknown.");
  Field& log_bytes = Add(fields, "checks.log_bytes", InOut(Checks, &CheckConfig::log_bytes),
                         Size("\"unlimited\"", 1),
                         "Maximum size of a node's log entries together, until time.horizon.");
  log_bytes.words = {{"unlimited", 0}};
  Field& state_bytes =
      Add(fields, "checks.state_bytes", InOut(Checks, &CheckConfig::state_bytes),
          Size("\"unlimited\"", 1), "Maximum size of a node's state store, until time.horizon.");
  state_bytes.words = {{"unlimited", 0}};
  Field& catch_up = Add(fields, "checks.catch_up", InOut(Checks, &CheckConfig::catch_up_ns),
                        {Unit::kDuration, "\"unlimited\"", Milliseconds(1).ns, kHour},
                        "Maximum time for which a running node may be more than two election "
                        "timeouts behind another, until time.horizon.");
  catch_up.words = {{"unlimited", 0}};
  AddCostFields(fields);
  AddSpecial(
      fields, "checks.clients", ClientBoundsSchema(),
      "Bounds for all runs of this file together, by namespace: `{\"default\": {\"success\": "
      "0.99, \"p50\": \"10ms\", \"p99\": \"1s\", \"write_gap\": \"2s\"}}`. A suite that "
      "misses one exits with 4.");
  Add(fields, "checks.schedule_after_runs",
      OfScenario{[](Scenario& s, std::int64_t v) { s.schedule_after_runs = v; }},
      Number("1", 1, kAnyCount),
      "Minimum number of runs of this file for the warning that an entry of the schedule took "
      "effect in none. Raise it if random faults often defeat an entry.");
  Add(fields, "checks.determinism",
      OfScenario{[](Scenario& s, std::int64_t v) { s.determinism_parts = v; }}, Chance("0.01"),
      "Share of runs that are rerun in a differently started process to check determinism.");
  AddSpecial(fields, "marks.require",
             R"({"type":"array","uniqueItems":true,"items":{"$ref":"#/$defs/mark"}})",
             "A list of marks, each of which some run of this file must reach.");
  Add(fields, "marks.after_runs",
      OfScenario{[](Scenario& s, std::int64_t v) { s.marks_after_runs = v; }},
      Number("100", 1, kAnyCount),
      "Minimum number of runs of this file for marks.require to apply. With fewer, the summary "
      "lists a missing mark as not judged.");
  AddSpecial(fields, "marks.min_share",
             R"({"type":"object","propertyNames":{"$ref":"#/$defs/mark"},)"
             R"("additionalProperties":{"type":"number","minimum":0,"maximum":1}})",
             "By mark, the share of this file's runs that must reach it: `{\"leader.changed\": "
             "0.05}` requires 1 of 20 runs and 5 of 100. The number of runs is rounded down.");
  AddSpecial(fields, "expect", R"({"const":"pass"})", "The expected verdict. Must be \"pass\".");
}

}  // namespace quorate::sim
