#include "sim/phases/resource_meter.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/health/free_space.h"
#include "sim/check/disk_reserve.h"
#include "storage/keys.h"

namespace quorate::sim {
namespace {

ResourceCheck::Limits ResourceLimitsOf(const RunConfig& config) {
  const Options& options = config.cluster.options;
  return {.cache_bytes = options.log_cache_budget_bytes,
          .log_bytes = static_cast<std::uint64_t>(config.checks.log_bytes),
          .lag_ns = 2 * options.election_timeout_max.ns,
          .catch_up_ns = config.checks.catch_up_ns};
}

// Of the cached entries up to `upto`.
template <class Log, class Position>
std::uint64_t CachedPayloadBytes(const Log& log, Position upto) {
  std::uint64_t bytes = 0;
  for (Position at = upto; log.IsCached(at); at = Position(at.value() - 1))
    bytes += log.At(at).payload.size();
  return bytes;
}

std::uint64_t StoredEntryBytes(const MemKv& log) {
  std::uint64_t bytes = 0;
  for (const auto& [key, value] : log.rows()) {
    const std::optional<LogKey> parsed = ParseLogKey(key);
    if (parsed && (parsed->tag == LogTag::kEntry || parsed->tag == LogTag::kOriginEntry))
      bytes += key.size() + value.size();
  }
  return bytes;
}

void CheckStateBytes(Verdicts& verdicts, const Machine& machine, std::int64_t limit) {
  if (limit == 0) return;
  std::uint64_t bytes = 0;
  for (const auto& [key, value] : machine.disk().map.rows()) bytes += key.size() + value.size();
  verdicts.Expect(Check::kStateBytes, bytes <= static_cast<std::uint64_t>(limit), [&] {
    return absl::StrCat("n", machine.id().value(), " stores ", bytes,
                        " bytes of state; the limit is ", limit);
  });
}

void CheckPartialSnapshots(Verdicts& verdicts, const Machine& machine) {
  if (!machine.serving()) return;
  for (const auto& [group, raft] : machine.replica()->groups()) {
    if (raft.incoming() && !raft.incoming()->complete)
      CheckPartialSnapshot(verdicts, machine.id(), group, machine.replica()->space());
  }
}

}  // namespace

ResourceMeter::ResourceMeter(Shared& shared)
    : shared_(shared), check_(shared.verdicts, ResourceLimitsOf(shared.config)) {}

void ResourceMeter::Measure(Machines& machines) {
  std::vector<ResourceCheck::Sample> samples;
  for (const std::unique_ptr<Machine>& machine : machines) samples.push_back(SampleOf(*machine));
  check_.OnSamples(shared_.now(), samples);
  for (const std::unique_ptr<Machine>& machine : machines) {
    CheckStateBytes(shared_.verdicts, *machine, shared_.config.checks.state_bytes);
    CheckPartialSnapshots(shared_.verdicts, *machine);
  }
  if (shared_.config.disk.capacity_bytes == 0) return;
  for (const std::unique_ptr<Machine>& machine : machines) MeasureDisk(*machine);
}

ResourceCheck::Sample ResourceMeter::SampleOf(const Machine& machine) const {
  const CheckConfig& checks = shared_.config.checks;
  ResourceCheck::Sample sample{.node = machine.id(),
                               .is_running = machine.serving() && !machine.paused(),
                               .may_wait = machine.MayWait()};
  if (checks.log_bytes != 0) sample.log_bytes = StoredEntryBytes(machine.disk().log);
  if (!machine.serving()) return sample;
  const Replica& replica = *machine.replica();
  for (const auto& [group, raft] : replica.groups()) {
    sample.cache_bytes += CachedPayloadBytes(raft.log(), raft.log().durable());
    const bool tracks_lag = checks.catch_up_ns != 0 && raft.configuration().IsMember(machine.id());
    if (tracks_lag) sample.positions[{group, 0, OriginId()}] = raft.applied().value();
    const Era* era = replica.era(group);
    if (era == nullptr) continue;
    for (const auto& [origin, log] : era->logs().all()) {
      // Its own writes count as pending until they are merged.
      const bool is_own = origin == era->logs().own();
      sample.cache_bytes += CachedPayloadBytes(log, is_own ? log.merged() : log.durable());
      if (tracks_lag && origin != OriginId())
        sample.positions[{group, era->era(), origin}] = log.merged().value();
    }
  }
  return sample;
}

// The reserve is a quarter of the disk. On a node with an even ID, the capacity stands for inodes instead of bytes.
void ResourceMeter::MeasureDisk(Machine& machine) {
  const auto capacity = static_cast<std::uint64_t>(shared_.config.disk.capacity_bytes);
  std::uint64_t used = 0;
  for (const MemKv* store : {&machine.disk().log, &machine.disk().map}) {
    for (const auto& [key, value] : store->rows()) used += key.size() + value.size();
  }
  const DiskSupply supply{capacity - std::min(capacity, used), capacity / 4};
  const bool counts_inodes = machine.id().value() % 2 == 0;
  const DiskLevels levels = counts_inodes ? JudgeDisk({.inodes = machine.space()}, {}, supply)
                                          : JudgeDisk({.bytes = machine.space()}, supply, {});
  machine.SetSpace(
      levels.space(),
      JudgeDisk({.headroom_bytes = machine.headroom_bytes()}, supply, {}).headroom_bytes);
  CheckDiskReserve(shared_.verdicts, machine.id(),
                   {used, capacity, counts_inodes ? "inodes" : "bytes"}, machine.space());
}

}  // namespace quorate::sim
