#include "node/state_read_watch.h"

#include <algorithm>
#include <utility>

#include "engine/health/health_monitor.h"
#include "storage/keys.h"

namespace quorate {
namespace {

// A rebuild is costly even if it loses nothing, so a short fault does not get one.
Duration WaitBeforeRebuild(const Options& options) { return options.election_timeout_max * 8; }
Duration PauseBetweenProbes(const Options& options) { return options.election_timeout_max * 4; }

// Whether usable or not.
std::vector<MapSpace> SpacesInUse(const Host& host) {
  std::vector<MapSpace> spaces;
  for (const auto& [group, raft] : host.replica().groups()) {
    if (group == kSystemGroup) continue;
    spaces.push_back({group, raft.log().start().generation});
    const StateMachine* const former = host.machine(group);
    if (former != nullptr && former->space() != spaces.back()) spaces.push_back(former->space());
  }
  return spaces;
}

// The states whose rows a rebuild of the store must not leave out: the usable ones, those that are about to become
// usable, and damaged ones, whose readable rows may be needed to rebuild them.
std::vector<MapSpace> SpacesToKeep(const Host& host, const MapStore& map, const LostRanges& lost) {
  std::vector<MapSpace> spaces = host.LiveSpaces();
  for (const MapSpace& space : SpacesInUse(host)) {
    if (map.Overlaps(lost, space)) spaces.push_back(space);
  }
  for (const auto& [group, raft] : host.replica().groups()) {
    const std::optional<Incoming>& incoming = raft.incoming();
    if (group != kSystemGroup && incoming) spaces.push_back({group, incoming->generation});
  }
  return spaces;
}

}  // namespace

StateReadWatch::StateReadWatch(const Settings& settings, Stores& stores, Journal& journal,
                               int wake_fd)
    : settings_(settings),
      directory_(settings.data + "/map"),
      stores_(stores),
      journal_(journal),
      has_set_aside_(directory_.HasDamaged()),
      awaited_(stores.awaited_states),
      worker_(wake_fd) {}

StateReadWatch::Findings StateReadWatch::Look(const Host& host, MonoTime now) {
  worker_.RunCompletions();
  for (const GroupId group : std::exchange(stores_.taken_back, {}))
    journal_.Say("storage.taken_back",
                 {{"namespace", host.replica().catalogue().DisplayName(group)}});
  const RocksStore::Health health = stores_.map_disk->health();
  LogChanges(health, now);
  Findings findings;
  findings.needs_flush = FollowReadErrors(host, health, now);
  FollowSetAside(host, health, now);
  if (health.unreadable != nullptr) {
    findings.faults.unreadable = SpacesInUse(host);
    std::erase_if(findings.faults.unreadable, [&](const MapSpace& space) {
      return !stores_.map->Overlaps(*health.unreadable, space);
    });
  }
  findings.faults.read_error = std::string(health.read_error.message());
  if (health.read_error.ok() && !awaited_.empty())
    findings.faults.read_error = directory_.damaged() + " cannot be read";
  findings.faults.compaction_error = std::string(health.compaction_error.message());
  return findings;
}

void StateReadWatch::LogChanges(const RocksStore::Health& health, MonoTime now) {
  if (!health.read_error.ok() && failing_since_ == kNever)
    journal_.Say("storage.unreadable", {{"why", std::string(health.read_error.message())}});
  failing_since_ = health.read_error.ok() ? kNever : std::min(failing_since_, now);
  if (!health.compaction_error.ok() && !is_compaction_failing_)
    journal_.Say("storage.compaction_failed",
                 {{"why", std::string(health.compaction_error.message())}});
  is_compaction_failing_ = !health.compaction_error.ok();
}

bool StateReadWatch::FollowReadErrors(const Host& host, const RocksStore::Health& health,
                                      MonoTime now) {
  RocksStore& store = *stores_.map_disk;
  if (health.read_error.ok()) return false;
  if (!std::exchange(is_checking_, true)) {
    worker_.Post("check reads", [this, &store]() -> BackgroundWorker::Completion {
      store.CheckReads();
      return [this] { is_checking_ = false; };
    });
  }
  if (health.unreadable == nullptr || now - failing_since_ < WaitBeforeRebuild(settings_.engine))
    return false;
  std::vector<KvDeleteRange> needed;
  for (const MapSpace& space : SpacesToKeep(host, *stores_.map, *store.lost_ranges())) {
    if (stores_.map->Overlaps(*health.unreadable, space)) return false;
    for (KvDeleteRange& keys : stores_.map->RangesOf(space)) needed.push_back(std::move(keys));
  }
  store.AllowRebuild(std::move(needed));
  return true;
}

void StateReadWatch::FollowSetAside(const Host& host, const RocksStore::Health& health,
                                    MonoTime now) {
  const Replica& replica = host.replica();
  const auto is_repaired = [&replica](const MapSpace& space) {
    const Raft* const raft = replica.group(space.group);
    if (raft == nullptr) return true;
    const ReplicaHealth state = HealthOf(replica, *raft);
    // A replay may yet find that the logs of an era are gone.
    return (state == ReplicaHealth::kOk || state == ReplicaHealth::kMismatch) && !raft->replays();
  };
  if (std::exchange(set_aside_count_, health.set_aside_count) != set_aside_count_) {
    journal_.Say("storage.set_aside", {{"directory", directory_.damaged()}});
    has_set_aside_ = true;
    awaited_ = SpacesInUse(host);
  }
  if (!has_set_aside_) return;
  const std::shared_ptr<const LostRanges> lost = stores_.map_disk->lost_ranges();
  std::erase_if(awaited_, [&](const MapSpace& space) {
    return is_repaired(space) && !stores_.map->Overlaps(*lost, space);
  });
  // An empty state that is about to replay its log looks healthy too, but may yet meet an entry that no member has.
  const auto is_replaced = [&](const MapSpace& space) {
    return is_repaired(space) && !replica.log_repair().is_active(space.group) &&
           host.health().catch_up().FreshnessOf(space.group) == Freshness::kCaughtUp;
  };
  if (lost->empty() && std::ranges::all_of(SpacesInUse(host), is_replaced)) {
    has_set_aside_ = false;
    worker_.Post("remove", [directory = directory_] {
      directory.RemoveDamaged().IgnoreError();  // the next boot tries again
      return BackgroundWorker::Completion();
    });
  } else if (!awaited_.empty() && probe_at_ <= now) {
    probe_at_ = now + PauseBetweenProbes(settings_.engine);
    ProbeSetAside(awaited_);
  }
}

void StateReadWatch::ProbeSetAside(std::vector<MapSpace> lost) {
  worker_.Post("probe", [this, lost = std::move(lost)]() -> BackgroundWorker::Completion {
    return [this, readable = FindReadableSetAside(settings_, lost)] {
      needs_restart_ =
          needs_restart_ || std::ranges::find_first_of(awaited_, readable) != awaited_.end();
    };
  });
}

}  // namespace quorate
