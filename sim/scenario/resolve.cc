// The seed decides: a scenario's rules become one run's configuration.
#include <algorithm>
#include <utility>

#include "engine/base/match.h"
#include "engine/base/prf.h"
#include "sim/programs/scenario/program_config.h"
#include "sim/scenario/aim_generator.h"
#include "sim/scenario/field_groups.h"
#include "sim/scenario/scenario.h"
#include "sim/scenario/text.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

// A draw of the run is the draw of an entity called "the whole run".
void Resolve(const Field& field, const Setting& setting, const Variation& variation,
             RunConfig& config) {
  const std::uint64_t site = NameKey(field.path);
  const std::uint64_t seed = variation.SeedOfSetting(config.seed, site);
  std::visit(Match{
                 [&](const PerRun& target) {
                   target.set(config, PerEntity(setting.value.mean, seed, site).At(kWholeRun));
                 },
                 [&](const PerNodeOrLink& target) {
                   target.set(config, PerEntity(setting.value.mean, seed, site));
                 },
                 [&](const PerEvent& target) {
                   target.set(config, DistPerEntity(setting.value, seed, site).At(kWholeRun));
                 },
                 [&](const PerEventOfEntity& target) {
                   target.set(config, DistPerEntity(setting.value, seed, site));
                 },
                 [&](const YesOrNo& target) { target.set(config, setting.flag); },
                 [](const OfScenario&) {},  // the same for all runs
                 [](const OffShare&) {},    // stands in the `off` of its gate
                 [](const Special&) {},
             },
             field.target);
}

std::int64_t DownOf(std::int64_t said, std::int64_t nodes) {
  if (said == kMinority) return (nodes - 1) / 2;
  if (said == kAllNodes) return nodes;
  return std::min(said, nodes);
}

std::vector<ScheduleEntry> DrawSchedule(const std::vector<ScheduleEntry>& entries,
                                        std::int64_t nodes, std::uint64_t seed) {
  std::vector<ScheduleEntry> schedule;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    const ScheduleEntry& entry = entries[i];
    if (entry.needs_nodes > nodes) continue;
    if (Happens(entry.off_parts, Prf(seed, NameKey("schedule.off"), i, 0))) continue;
    schedule.push_back({entry.when, entry.action, entry.for_ns, 0, 0, entry.zone, entry.position});
  }
  return schedule;
}

void EndChaosAt(std::int64_t end_ns, RunConfig& config) {
  TimeConfig& time = config.time;
  end_ns = std::min(std::max(end_ns, time.warm_up_ns + 1), time.horizon_ns);
  config.chaos_cut_ns = std::exchange(time.horizon_ns, end_ns) - end_ns;
  std::erase_if(config.schedule, [&](const ScheduleEntry& entry) {
    const AtTime* const at = std::get_if<AtTime>(&entry.when);
    return at != nullptr && at->at_ns > end_ns;
  });
}

bool MayLeaveOutMembers(const RunConfig& config) {
  const auto is_scheduled = [](const ScheduleEntry& entry) {
    const auto* const operation = std::get_if<OperationAction>(&entry.action);
    return operation != nullptr && !operation->switching.without.empty();
  };
  const auto is_aimed = [](const AimedStep& step) {
    return std::ranges::contains(step.commands, "switch_without_member");
  };
  return (config.workload.switch_mode > 0 && config.workload.switch_without_parts > 0) ||
         std::ranges::any_of(config.schedule, is_scheduled) ||
         std::ranges::any_of(config.aim.plan, is_aimed);
}

// The highest value of such a field is its default.
void DrawSmallLimits(const Variation& variation, RunConfig& config) {
  KvLimits& kv = config.cluster.options.kv;
  const KvLimits given = kv;
  for (const Field& field : Fields()) {
    if (field.small == 0) continue;
    const std::uint64_t site = NameKey(field.path);
    const std::uint64_t bits = Prf(variation.SeedOfSetting(config.seed, site), site, kWholeRun, 1);
    const auto& target = std::get<PerRun>(field.target);
    if (Happens(config.cluster.small_limits_parts, bits) && target.get(config) == field.high)
      target.set(config, Sample({DistKind::kLog, field.low, field.low, field.small}, Mix(bits)));
  }
  if (MayLeaveOutMembers(config))
    kv.max_markers = given.max_markers;  // see sim/history/late_model.h
  // Beyond this limit, cluster version 7 refuses a node's writes (docs/operate/upgrades.md).
  if (config.cluster.old_release_until_ns > 0) kv.max_fallback_cursors = given.max_fallback_cursors;
  // A majority must be able to seal a node's logs before the node has too many to write.
  EraOptions& era = config.cluster.options.era;
  era.max_own_logs = std::max<std::size_t>(era.max_own_logs, 3);
  era.max_closed_logs = std::min(era.max_closed_logs, era.max_own_logs - 2);
  kv.max_namespaces = std::max(kv.max_namespaces, config.namespaces.size());
  const auto members = std::max<std::int64_t>(config.cluster.nodes - config.cluster.spares, 1);
  kv.max_members = std::max(kv.max_members, static_cast<std::size_t>(members));
}

// A real node's wait is about six election timeouts. Short runs would spend much of their time in such waits.
Duration DrawStartWait(const Scenario& scenario, const RunConfig& config) {
  const Options& options = config.cluster.options;
  const std::uint64_t site = NameKey("cluster.options.start_wait");
  const std::uint64_t bits =
      Prf(scenario.variation.SeedOfSetting(config.seed, site), site, kWholeRun, 1);
  if (bits % 4 == 0) return {};
  const std::int64_t least = options.heartbeat.ns;
  const std::int64_t most = std::max(least, 6 * options.election_timeout_max.ns);
  return {Sample({DistKind::kLog, least, least, most}, Mix(bits))};
}

// Eventual namespaces keep the times and limits that the cluster has anyway.
void SetEraOptions(Options& options) {
  EraOptions& era = options.era;
  era.clock.counter_bits = 2;  // so few that they run out
  era.resend = options.resend;
  era.resend_most = std::max(options.resend, options.election_timeout_max);
  era.notice = options.heartbeat;
  era.collect_every = options.election_timeout_max;
  era.collect_most = std::max<std::uint64_t>(1, options.max_append_entries / 8);
  era.drop_every = options.snapshot_every;
  era.keep_most = options.snapshot_every + options.log_keep;
  era.predrain_most = options.election_timeout_max * 8;
  era.fenced_most = options.FenceTimeout();
  era.predrain_lag = options.max_append_entries * 4;
  era.max_entries = options.max_append_entries;
  era.max_bytes = options.max_append_bytes;
  era.max_in_flight = options.max_append_entries * options.max_inflight_messages;
  era.max_pending = options.max_requests;
  era.max_in_flight_bytes = options.max_inflight_bytes;
  era.max_unmerged_bytes = (options.max_unapplied_bytes + 3) / 4;  // one node's writes
  era.cache_entries = options.log_cache_entries;
  era.cache_bytes = options.log_cache_bytes;
}

}  // namespace

RunConfig Draw(const Scenario& scenario, std::uint64_t seed) {
  if (scenario.aim.is_on() && scenario.aim.plan.empty())
    return Draw(PlanAimedRun(scenario, seed), seed);
  const std::vector<Field>& fields = Fields();
  REQUIRE(scenario.settings.size() == fields.size());
  RunConfig config;
  config.seed = seed;
  for (std::size_t i = 0; i < fields.size(); ++i)
    Resolve(fields[i], scenario.settings[i], scenario.variation, config);
  config.branches = scenario.variation.branches;
  config.cluster.options.seed = Prf(seed, NameKey("cluster.options.seed"), kWholeRun, 0);
  Options& options = config.cluster.options;
  SetEraOptions(options);
  if (options.start_wait == kDrawnStartWait && scenario.script) RunAtVersion7(options);
  if (options.start_wait == kDrawnStartWait) options.start_wait = DrawStartWait(scenario, config);
  config.budget.down = DownOf(config.budget.down, config.cluster.nodes);
  config.budget.wiped = DownOf(config.budget.wiped, config.cluster.nodes);
  config.namespaces = scenario.namespaces;
  for (std::int64_t i = 1; i <= config.cluster.extra_namespaces; ++i) {
    config.namespaces.push_back({.name = Cat("extra", i)});
  }
  config.schedule = DrawSchedule(scenario.schedule, config.cluster.nodes, seed);
  config.aim = scenario.aim;
  DrawSmallLimits(scenario.variation, config);
  if (scenario.variation.end_ns > 0) EndChaosAt(scenario.variation.end_ns, config);
  AddPrograms(scenario, config);
  if (IsCalmRun(scenario, config)) return DrawCalmRun(scenario, seed);
  config.zones = scenario.zones;
  if (!config.zones.empty()) ExpandZones(config);
  if (scenario.script) {
    config.seed = 0;
    config.script = scenario.script;
    config.cluster.options.seed = scenario.engine_seed;
  }
  config.checks.linearizable = scenario.linearizable;
  config.checks.converges = scenario.converges;
  config.checks.ignored = scenario.ignored;
  return config;
}

}  // namespace quorate::sim
