#include "node/set_aside_watch.h"

#include <algorithm>
#include <utility>

#include "engine/health/health_monitor.h"
#include "node/clocks.h"

namespace quorate {
namespace {

// Long enough for a snapshot to begin.
Duration PauseBetweenProbes(const Options& options) { return options.election_timeout_max * 4; }

bool IsRepaired(const Replica& replica, GroupId group) {
  const Raft* const raft = replica.group(group);
  if (raft == nullptr || group == kSystemGroup) return true;
  const ReplicaHealth state = HealthOf(replica, *raft);
  // A replay may yet find that the logs of an era are gone.
  return (state == ReplicaHealth::kOk || state == ReplicaHealth::kMismatch) && !raft->replays();
}

// An empty state that is about to replay its log looks healthy too, but may yet meet an entry that no member has.
bool IsEveryNamespaceWhole(const Host& host) {
  const Replica& replica = host.replica();
  return !host.stopped() && std::ranges::all_of(replica.groups(), [&](const auto& one) {
    const GroupId group = one.first;
    return group == kSystemGroup ||
           (IsRepaired(replica, group) && !replica.log_repair().is_active(group) &&
            host.health().catch_up().FreshnessOf(group) == Freshness::kCaughtUp);
  });
}

}  // namespace

SetAsideWatch::SetAsideWatch(const Settings& settings, Stores& stores, Journal& journal,
                             int wake_fd)
    : settings_(settings),
      stores_(stores),
      journal_(journal),
      has_set_aside_(RocksDirectory(settings.data + "/map").HasDamaged()),
      probe_at_(ReadClocks().mono + PauseBetweenProbes(settings.engine)),
      worker_(wake_fd) {}

void SetAsideWatch::Look(const Host& host, MonoTime now) {
  const Replica& replica = host.replica();
  worker_.RunCompletions();
  for (const GroupId group : std::exchange(stores_.set_aside.taken_back, {}))
    journal_.Say("storage.taken_back", {{"namespace", replica.catalogue().DisplayName(group)}});
  // Before the lost ranges are read: a rebuild publishes those first.
  const std::uint64_t count = stores_.map_disk->health().set_aside_count;
  if (std::exchange(set_aside_count_, count) != count) {
    has_set_aside_ = true;
    probe_at_ = std::max(probe_at_, now + PauseBetweenProbes(settings_.engine));
  }
  if (has_set_aside_ && stores_.map_disk->lost_ranges()->empty() && IsEveryNamespaceWhole(host))
    Remove();
  if (!has_set_aside_) probe_ = {};
  for (const MapSpace& space : std::exchange(probe_.available, {}))
    needs_restart_ = needs_restart_ || !IsRepaired(replica, space.group);
  if (has_set_aside_ && probe_at_ <= now) StartProbe(FindWantedStates(replica));
}

std::vector<WantedState> SetAsideWatch::FindWantedStates(const Replica& replica) {
  std::map<MapSpace, std::uint64_t> earlier = std::exchange(snapshot_chunks_, {});
  std::vector<WantedState> wanted;
  for (const auto& [group, raft] : replica.groups()) {
    if (IsRepaired(replica, group)) continue;
    if (const std::optional<Incoming>& incoming = raft.incoming()) {
      const MapSpace filled{group, incoming->generation};
      snapshot_chunks_[filled] = incoming->next_chunk;
      if (incoming->complete || incoming->next_chunk > earlier[filled]) continue;
    }
    wanted.push_back({{group, raft.log().start().generation}, raft.log().start().entry.index});
  }
  return wanted;
}

void SetAsideWatch::StartProbe(std::vector<WantedState> wanted) {
  probe_at_ = kNever;
  worker_.Post("probe", [this, wanted = std::move(wanted), examined = stores_.set_aside.examined] {
    const MonoTime begun = ReadClocks().mono;
    const SetAsideProbe probe =
        wanted.empty() ? SetAsideProbe() : ProbeSetAside(settings_, wanted, examined);
    const MonoTime ended = ReadClocks().mono;
    const Duration pause = std::max(PauseBetweenProbes(settings_.engine), (ended - begun) * 4);
    return BackgroundWorker::Completion([this, probe, next = ended + pause] {
      probe_ = probe;
      probe_at_ = next;
    });
  });
}

void SetAsideWatch::Remove() {
  has_set_aside_ = false;
  stores_.set_aside.examined.clear();  // a later store may get the same name
  worker_.Post("remove", [store = stores_.map_disk.get(), count = set_aside_count_] {
    store->RemoveSetAside(count).IgnoreError();  // the next boot tries again
    return BackgroundWorker::Completion();
  });
}

}  // namespace quorate
