#include "node/state_read_watch.h"

#include <algorithm>
#include <utility>

#include "storage/keys.h"

namespace quorate {
namespace {

// A rebuild is costly even if it loses nothing, so a short fault does not get one.
Duration WaitBeforeRebuild(const Options& options) { return options.election_timeout_max * 8; }

// A state that peers can replace costs only a snapshot, and the node pauses its work meanwhile.
Duration ConfirmationTime(const Settings& settings, const Replica& replica) {
  const bool has_peers = std::ranges::all_of(replica.groups(), [&replica](const auto& one) {
    return one.second.configuration().HasVoterBesides(replica.self());
  });
  return has_peers ? settings.damage_confirm / 5 : settings.damage_confirm;
}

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
    : settings_(settings), stores_(stores), journal_(journal), worker_(wake_fd) {}

StateReadWatch::Findings StateReadWatch::Look(const Host& host, MonoTime now) {
  worker_.RunCompletions();
  stores_.map_disk->SetConfirmationTime(ConfirmationTime(settings_, host.replica()));
  const RocksStore::Health health = stores_.map_disk->health();
  LogChanges(health, now);
  Findings findings;
  findings.needs_flush = FollowReadErrors(host, health, now);
  if (health.unreadable != nullptr) {
    findings.faults.unreadable = SpacesInUse(host);
    std::erase_if(findings.faults.unreadable, [&](const MapSpace& space) {
      return !stores_.map->Overlaps(*health.unreadable, space);
    });
  }
  findings.faults.read_error = std::string(health.read_error.message());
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

}  // namespace quorate
