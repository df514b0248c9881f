#include "sim/scenario/aim_settings.h"

#include "sim/scenario/text.h"
#include "sim/scenario/value.h"

namespace quorate::sim {
namespace {

std::size_t PlaceOfSetting(std::string_view path) {
  const int place = FindField(path);
  REQUIRE(place >= 0);
  return static_cast<std::size_t>(place);
}

std::string LogRangeJson(std::string_view low, std::string_view high) {
  const auto json = [](std::string_view text) {
    return text.back() <= '9' ? std::string(text) : QuoteJson(text);
  };
  return Cat(R"("scale":"log","swarm":[)", json(low), ",", json(high), "]");
}

void SetUsualCluster(AimSettings& it) {
  it.Set("time.serve", R"("100ms")");
  it.Set("cluster.vary_settings", R"({"one_of":[0,0,0,1]})");
  it.SetBetween("cluster.options.resend", "30ms", "200ms");
  it.SetBetween("cluster.options.snapshot_every", "3", "200");
  it.SetBetween("cluster.options.log_keep", "1", "30", "0.4");
  it.SetBetween("cluster.options.log_cache_entries", "1", "200", "0.4");
  it.SetBetween("cluster.options.max_append_entries", "2", "64");
  it.SetBetween("cluster.options.max_apply_entries", "1", "64");
  it.SetBetween("cluster.options.snapshot_chunk_bytes", "200B", "4KiB");
  it.SetBetween("cluster.options.max_range_rows", "2", "64");
  it.SetBetween("cluster.options.max_expired_rows", "1", "32");
  it.SetBetween("cluster.options.lost_kept_ms", "10", "5000", "0.5");
  it.SetBetween("cluster.service.iteration", "20us", "3ms");
  it.SetBetween("cluster.service.max_feed_bytes", "200B", "64KiB");
  it.SetBetween("cluster.service.max_watch_bytes", "100B", "16KiB");
  it.SetBetween("cluster.service.watch_progress_every", "100ms", "2s");
  it.SetBetween("cluster.service.lease_checkpoint_every", "100ms", "3s");
  it.SetTimes("network.latency", "0.3ms", "5ms", "50ms");
  it.SetTimes("disk.sync", "0.3ms", "10ms", "60ms");
  it.SetTimes("disk.flush", "2ms", "80ms", "300ms");
  it.SetTimes("disk.work", "0.02ms", "1ms", "10ms");
  it.SetTimes("disk.read", "0.1ms", "5ms", "50ms");
  it.SetBetween("disk.self_flush", "0.005", "0.3", "0.5");
  it.SetBetween("disk.segment_bytes", "512B", "16KiB", "0.8");
  it.Set("disk.crash_unsynced", R"({"one_of":["keep","lose-suffix","lose-all","lose-all"]})");
  it.Set("process.restart.after", R"({"dist":"log","min":"2ms","max":"300ms"})");
}

void SetKeyClients(AimSettings& it, AimDice& dice) {
  it.SetBetween("workload.clients", "5", "8");
  it.SetBetween("workload.rate", "25/s", "70/s");
  it.SetBetween("workload.keys", "2", "60");
  it.SetBetween("workload.move", "0.1", "0.6");
  it.SetBetween("workload.redis", "0.2", "1", "0.6");
  it.Set("workload.value_bytes", R"(["8B",{"one_of":["40B","40B","64B","300B"]}])");
  it.Set("workload.ttl", R"({"dist":"log","min":"30ms","max":"4s"})");
  // A write that waits is then stored already expired.
  if (dice.OneIn(3)) it.Set("workload.ttl", R"({"dist":"log","min":"1ms","max":"1s"})");
  it.SetBetween("workload.shared_tokens", "0.1", "0.7", "0.4");
  it.SetBetween("workload.ops.stale_get", "3", "30");
  it.SetBetween("workload.ops.delete", "5", "25");
  it.SetBetween("workload.ops.expiring_put", "3", "25", "0.5");
  it.SetBetween("workload.ops.set_expiry", "2", "10", "0.5");
  it.SetBetween("workload.ops.get", "10", "40");
  it.SetBetween("workload.ops.transfer", "1", "3", "0.8");
  it.SetBetween("workload.ops.set_quota", "1", "3", "0.92");
  if (dice.OneIn(5)) RemoveNoKeys(it);
  // A retry on another node could hide a lost write.
  if (dice.OneIn(2)) it.Set("workload.retry_after", R"("2s")");
  // Any target makes the clients of bursts exist, and aimed faults use them too.
  if (dice.OneIn(3)) return;
  it.SetBetween("workload.burst.clients", "3", "6");
  it.Set("workload.burst.operations", "[1,3]");
  it.Set("workload.burst.on.isolated_leader", "0.7");
  it.Set("workload.burst.on.leaving_member", "0.7");
  it.SetBetween("workload.burst.on.switching", "0.2", "0.6", "0.5");
  it.SetBetween("workload.burst.on.restarted", "0.2", "0.6", "0.5");
}

void SetConnectionClients(AimSettings& it, AimDice& dice) {
  const auto weigh = [&it](std::initializer_list<const char*> names, const char* low,
                           const char* high) {
    for (const char* name : names) it.SetBetween(Cat("workload.connections.ops.", name), low, high);
  };
  it.SetBetween("workload.connections.clients", "2", "3");
  it.Set("workload.connections.gap", R"(["1ms","300ms"])");
  it.Set("workload.connections.pipeline", "[1,5]");
  it.SetBetween("workload.rate", "15/s", "40/s");
  it.SetBetween("workload.keys", "2", "16");
  it.SetBetween("workload.etcd", "0.5", "1", "0.5");
  it.SetBetween("workload.connections.slow_procedures", "0.05", "0.4", "0.6");
  if (dice.OneIn(2)) weigh({"watch_stream"}, "20", "100");
  if (dice.OneIn(3)) weigh({"read", "write", "wait"}, "10", "60");
  if (dice.OneIn(4)) weigh({"procedure"}, "10", "100");
  if (dice.OneIn(2)) return;
  weigh({"configure_history"}, "2", "6");
  weigh({"history_write", "history_read"}, "40", "150");
  weigh({"history_if", "history_erase", "compact"}, "5", "40");
  if (dice.OneIn(2)) weigh({"grant_lease", "renew_lease", "revoke_lease"}, "5", "50");
}

// Each is small in a few runs, because together they would leave little work to do.
void SetRareLimits(AimSettings& it, AimDice& dice) {
  static constexpr const char* kSmallLimits[][3] = {
      {"options.max_append_bytes", "60B", "600B"},
      {"options.max_inflight_bytes", "200B", "2KiB"},
      {"options.max_unapplied_bytes", "1500B", "4KiB"},
      {"options.log_cache_bytes", "1B", "1KiB"},
      {"options.snapshot_bytes", "500B", "4KiB"},
      {"options.log_keep_lagging", "5", "200"},
      {"options.max_view_age", "1", "2"},
      {"options.max_reads_per_round", "1", "3"},
      {"options.session_window_bytes", "1B", "200B"},
      {"service.max_batch_txns", "1", "4"},
  };
  for (const auto& [key, low, high] : kSmallLimits) {
    if (dice.OneIn(8)) it.SetBetween(Cat("cluster.", key), low, high);
  }
  if (dice.OneIn(16)) it.SetBetween("cluster.options.max_requests", "4", "12");
  if (dice.OneIn(16)) it.SetBetween("disk.capacity", "8KiB", "64KiB");
}

void SetExtremes(AimSettings& it, AimDice& dice) {
  it.SetBetween("cluster.options.log_cache_budget_bytes", "512B", "1MiB");
  if (dice.OneIn(6)) {
    it.Set("clocks.drift", R"({"swarm":["-50000ppm","50000ppm"]})");
    it.Set("clocks.mono_drift", R"({"swarm":["-50000ppm","50000ppm"]})");
  }
  if (dice.OneIn(6)) it.Set("clocks.wall_offset", R"({"swarm":["-600ms","600ms"]})");
  if (dice.OneIn(4)) it.SetTimes("disk.work", "0.5ms", "15ms", "60ms");
  if (dice.OneIn(8)) it.SetTimes("disk.sync", "3ms", "40ms", "120ms");
  if (dice.OneIn(8)) it.SetTimes("disk.read", "5ms", "40ms", "120ms");
  if (dice.OneIn(8)) it.SetTimes("disk.flush", "50ms", "400ms", "800ms");
  if (dice.OneIn(8)) it.SetTimes("network.latency", "2ms", "25ms", "120ms");
  if (dice.OneIn(4)) {
    for (const char* fault : {"network.loss", "network.duplicate", "network.reorder"})
      it.SetBetween(fault, "0.01", "0.15", "0.3");
    it.SetTimes("network.reorder_by", "5ms", "200ms", "1s");
  }
  if (dice.OneIn(6)) {
    it.SetBetween("cluster.options.max_append_entries", "1", "3");
    it.SetBetween("cluster.options.max_inflight_messages", "1", "4");
    it.SetBetween("cluster.options.max_apply_bytes", "32B", "400B");
    it.SetBetween("cluster.options.max_lent_sessions", "1", "4");
    it.SetBetween("cluster.options.session_window", "1", "8");
    it.SetBetween("cluster.service.max_evaluated_bytes", "32B", "4KiB");
  }
  if (dice.OneIn(12)) it.SetBetween("cluster.options.log_budget_bytes", "2KiB", "16KiB");
  if (dice.OneIn(8)) it.SetBetween("cluster.options.rebalance_every", "50ms", "500ms");
  if (dice.OneIn(8)) it.SetBetween("process.aimed_crash", "0.1", "0.4");
  if (dice.OneIn(4)) it.SetBetween("disk.tail", "0.02", "0.5");
}

}  // namespace

bool AimSettings::IsGiven(std::string_view path) const {
  const std::size_t place = PlaceOfSetting(path);
  if (!Fields()[place].share) return scenario_.aim.is_given[place];
  for (std::size_t i = 0; i < Fields().size(); ++i) {
    if (scenario_.aim.is_given[i] && GroupOf(Fields()[i].path) == GroupOf(path)) return true;
  }
  return false;
}

DistRule& AimSettings::At(std::string_view path) {
  return scenario_.settings[PlaceOfSetting(path)].value;
}

void AimSettings::Set(std::string_view path, std::string_view json) {
  if (IsGiven(path)) return;
  const Field& field = Fields()[PlaceOfSetting(path)];
  At(path) = ReadSetting(field, path, ParseJson(json).value()).value().value;
}

void AimSettings::Set(std::string_view path, std::int64_t value) {
  if (IsGiven(path)) return;
  DistRule& rule = At(path) = {};
  rule.mean.low = rule.mean.high = value;
}

void AimSettings::SetBetween(std::string_view path, std::string_view low, std::string_view high,
                             std::string_view off) {
  Set(path, Cat("{", LogRangeJson(low, high), off == "0" ? "" : Cat(R"(,"off":)", off), "}"));
}

void AimSettings::SetTimes(std::string_view path, std::string_view low, std::string_view high,
                           std::string_view max) {
  Set(path, Cat(R"({"dist":"exp","min":"10us","mean":{)", LogRangeJson(low, high), R"(},"max":)",
                QuoteJson(max), "}"));
}

void DrawAimSettings(AimSettings& settings, AimDice& dice) {
  SetUsualCluster(settings);
  SetKeyClients(settings, dice);
  if (dice.OneIn(2)) SetConnectionClients(settings, dice);
  SetRareLimits(settings, dice);
  SetExtremes(settings, dice);
}

void RemoveNoKeys(AimSettings& settings) {
  for (const char* name : {"delete", "expiring_put", "set_expiry", "batch"})
    settings.Set(Cat("workload.ops.", name), "0");
}

void UseLeases(AimSettings& settings, AimDice& dice) {
  SetConnectionClients(settings, dice);
  settings.Set("workload.connections.ops.configure_history", 2);
  for (const char* name : {"history_write", "grant_lease", "renew_lease"})
    settings.SetBetween(Cat("workload.connections.ops.", name), "60", "200");
  settings.SetBetween("cluster.service.lease_checkpoint_every", "100ms", "500ms");
}

}  // namespace quorate::sim
