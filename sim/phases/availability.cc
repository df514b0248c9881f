#include "sim/phases/availability.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "sim/phases/reservations.h"
#include "sim/shared/liveness.h"

namespace quorate::sim {
namespace {

// Nodes report their disks to each other, and removed nodes are told, once per second.
constexpr std::int64_t kNoticeIntervalNs = 1'200'000'000;
// More than a node's estimate of its sync time needs.
constexpr std::uint64_t kSyncsThatShowSpeed = 8;

const Raft* RaftOf(const Machine& machine, GroupId group) {
  return machine.serving() ? machine.replica()->group(group) : nullptr;
}

// For how long the process has run while its current log sync was pending.
std::int64_t SyncWaitOf(const Machine& machine, std::int64_t now_ns) {
  return now_ns - std::max(machine.syncing_since().value_or(now_ns), machine.resumed_ns());
}

bool HasAlarm(const Machine& machine, std::string_view name) {
  return std::ranges::any_of(
      machine.host()->health().Alarms(*machine.replica(), machine.now()),
      [&](const Alarm& alarm) { return alarm.is_active && alarm.name == name; });
}

}  // namespace

// A stalled state store takes two election timeouts to be noticed, and the transfer may take one more.
AvailabilityMonitor::AvailabilityMonitor(Shared& shared, const Machines& machines,
                                         const RunConfig& config)
    : shared_(shared),
      machines_(machines),
      options_(config.cluster.options),
      bound_ns_(SoundBoundsOf(config).span_ns + 3 * options_.election_timeout_max.ns) {}

void AvailabilityMonitor::OnLook(const Soundness& sound) {
  if (!shared_.has_ghost_state()) return;
  TrueFor(whole_since_, sound.IsWhole());
  equal_disks_.OnLook(sound);
  hung_leaders_.OnLook(sound);
  stuck_replicas_.OnLook(sound);
  for (const auto& machine : machines_) LookAtHang(*machine, sound);
  for (const GroupId group : shared_.members.groups()) LookAtGroup(group, sound);
  for (const auto& machine : machines_) {
    if (machine->serving() && !machine->paused()) LookAtAlarms(*machine);
    if (machine->serving()) CheckNothingIsReserved(shared_.verdicts, *machine);
    LookAtRemoved(*machine, sound);
  }
  last_look_ns_ = shared_.now();
}

std::int64_t AvailabilityMonitor::TrueFor(std::optional<std::int64_t>& since, bool holds) const {
  since = holds ? std::optional(since.value_or(shared_.now())) : std::nullopt;
  return shared_.now() - since.value_or(shared_.now());
}

const Machine* AvailabilityMonitor::LeaderOf(GroupId group) const {
  const Machine* leader = nullptr;
  for (const auto& machine : machines_) {
    if (machine->Leads(group) && !machine->paused() &&
        (leader == nullptr || RaftOf(*leader, group)->term() < RaftOf(*machine, group)->term()))
      leader = machine.get();
  }
  return leader;
}

// ---- LIVE-8 ----------------------------------------------------------------------------------------------------

void AvailabilityMonitor::LookAtGroup(GroupId group, const Soundness& sound) {
  LookAtSlowLeader(group, sound);
  RecordTermStarts(group);
  LookAtNewLeader(group);
  // A quiesced group notices the silence of its leader only by the nodes' slower heartbeat.
  shared_.leases.OnLeaderSeen(group, LeaderOf(group) != nullptr, shared_.now(),
                              4 * options_.election_timeout_max.ns + ClusterClock::kNoticeEvery.ns);
  // A request with a shorter timeout may fail again and again without any fault.
  if (options_.request_timeout < options_.election_timeout_max * 2) return;
  is_catching_up_ = UpdatePositions(group, sound);
  shared_.leases.OnLook(group, sound.IsWhole() && !is_catching_up_, shared_.now(),
                        {shared_.config.cluster.service.lease_checkpoint_ns, bound_ns_});
  for (const auto& machine : machines_) {
    LookAtWait(*machine, group, Access::kRead, sound);
    LookAtWait(*machine, group, Access::kWrite, sound);
  }
}

bool AvailabilityMonitor::UpdatePositions(GroupId group, const Soundness& sound) {
  Index furthest;  // at the last look
  for (const auto& machine : machines_)
    furthest = std::max(furthest, positions_[{group, machine->id()}].last);
  bool is_catching_up = false;
  for (const auto& machine : machines_) {
    const Raft* const raft = RaftOf(*machine, group);
    const Position now =
        raft == nullptr ? Position{} : Position{raft->log().last().index, raft->applied()};
    const Position before = std::exchange(positions_[{group, machine->id()}], now);
    if (raft == nullptr || !sound.nodes[shared_.EndpointOf(machine->id())]) continue;
    is_catching_up |= (now.last != before.last && now.last < furthest) ||
                      (now.applied != before.applied && now.applied < before.last) ||
                      raft->incoming() || raft->needs_state() || raft->replays() ||
                      !machine->replica()->clock().verified();
    if (!raft->leads()) continue;
    for (const Progress& peer : raft->leadership()->peers) {
      is_catching_up |=
          peer.state == ProgressState::kSnapshot && sound.nodes[shared_.EndpointOf(peer.node)];
    }
  }
  return is_catching_up;
}

void AvailabilityMonitor::LookAtWait(const Machine& machine, GroupId group, Access access,
                                     const Soundness& sound) {
  const std::tuple key(group, machine.id(), access);
  const Raft* const raft = RaftOf(machine, group);
  const auto& demands = machine.demands();
  const auto demand = demands.find(group);
  // A request to an eventual namespace waits for the replicas that its client names, and not for a majority.
  if (raft == nullptr || demand == demands.end() || raft->mode().mode != Mode::kStrong) {
    waits_.erase(key);
    return;
  }
  const bool reads = access == Access::kRead;
  const std::uint64_t done = reads ? demand->second.reads_done : demand->second.writes_done;
  const auto since = reads ? demand->second.reads_since : demand->second.data_writes_since;
  const bool has_waited = since && *since <= last_look_ns_;
  auto wait = waits_.find(key);
  if (wait == waits_.end()) {
    if (has_waited) waits_.emplace(key, Wait{done, 0, sound});
    return;
  }
  wait->second.sound.Extend(sound);
  if (wait->second.done != done || !IsOwedService(machine, group, wait->second.sound)) {
    waits_.erase(wait);
    return;
  }
  std::int64_t& lasts_ns = wait->second.lasts_ns;
  if (has_waited && !is_catching_up_) lasts_ns += shared_.now() - last_look_ns_;
  shared_.verdicts.Expect(Check::kMajorityServes, lasts_ns <= bound_ns_, [&] {
    return absl::StrCat(NodeName(machine.id()), " completes no ", reads ? "read" : "write",
                        " of group ", group.value(), " for ", lasts_ns,
                        " ns, although it belongs to a connected majority with working disks");
  });
}

bool AvailabilityMonitor::IsOwedService(const Machine& machine, GroupId group,
                                        const Soundness& sound) const {
  if (!shared_.members.IsSureMember(group, machine.id())) return false;
  // These nodes have to be connected with the whole majority, and sound unless they are the leader with a hung disk.
  std::uint32_t required = std::uint32_t{1} << shared_.EndpointOf(machine.id());
  std::optional<Endpoint> hands_over;
  if (const Machine* const leader = LeaderOf(group); leader != nullptr) {
    const Endpoint at = shared_.EndpointOf(leader->id());
    const bool log_hangs = leader->disk().StalledUntil(StorePart::kLog) > shared_.now();
    if (leader->backlogged_since() && !log_hangs) hands_over = at;
    if (!leader->backlogged_since() && !log_hangs) required |= std::uint32_t{1} << at;
  }
  const std::vector<NodeSet> voter_sets = shared_.members.VoterSets(group);
  for (std::uint32_t set = 1; set < std::uint32_t{1} << shared_.nodes; ++set) {
    const auto has = [set](std::size_t at) { return (set >> at & 1) != 0; };
    bool is_sound = (set & required) == required;
    for (std::size_t at = 0; at < shared_.nodes && is_sound; ++at) {
      is_sound =
          !has(at) || (sound.nodes[at] && (set & ~sound.with[at]) == std::uint32_t{1} << at &&
                       (!hands_over || sound.IsLinked(at, *hands_over)));
    }
    const auto is_majority = [&](const NodeSet& voters) {
      return HasMajority(voters, [&](NodeId voter) { return has(shared_.EndpointOf(voter)); });
    };
    if (is_sound && std::ranges::all_of(voter_sets, is_majority)) return true;
  }
  return false;
}

// ---- LIVE-9 ----------------------------------------------------------------------------------------------------

void AvailabilityMonitor::LookAtSlowLeader(GroupId group, const Soundness& sound) {
  const auto has_shown = [&](const Machine& machine, SimDisk::Speed speed) {
    const SimDisk::SyncStreak& streak = machine.disk().sync_streak();
    return streak.speed == speed && streak.syncs >= kSyncsThatShowSpeed &&
           shared_.now() - streak.last_ns < 4 * options_.election_timeout_max.ns;
  };
  for (const auto& leader : machines_) {
    const Endpoint at = shared_.EndpointOf(leader->id());
    const auto is_fast_follower = [&](const auto& other) {
      const Endpoint to = shared_.EndpointOf(other->id());
      const Raft* const raft = RaftOf(*other, group);
      return to == at || (sound.nodes[to] && sound.IsLinked(at, to) && raft != nullptr &&
                          !raft->needs_state() && !raft->incoming() &&
                          has_shown(*other, SimDisk::Speed::kFast));
    };
    const bool leads_slowly = leader->Leads(group) && !leader->paused() &&
                              has_shown(*leader, SimDisk::Speed::kSlow) &&
                              RaftOf(*leader, group)->configuration().incoming.size() > 1 &&
                              std::ranges::all_of(machines_, is_fast_follower);
    const std::int64_t lasts_ns = TrueFor(leads_slowly_since_[{group, leader->id()}], leads_slowly);
    if (!leads_slowly) continue;
    shared_.verdicts.Expect(
        Check::kSlowLeaderYields, lasts_ns <= bound_ns_ + 2 * kNoticeIntervalNs, [&] {
          return absl::StrCat(NodeName(leader->id()), " leads group ", group.value(), " for ",
                              lasts_ns, " ns with a disk that is far slower than all others");
        });
  }
}

// ---- LIVE-10 ---------------------------------------------------------------------------------------------------

void AvailabilityMonitor::LookAtHang(const Machine& machine, Soundness sound) {
  const std::int64_t now = shared_.now();
  const std::int64_t election_ns = options_.election_timeout_max.ns;
  sound.nodes[shared_.EndpointOf(machine.id())] = !machine.paused();
  const bool hangs =
      SyncWaitOf(machine, now) > 2 * election_ns && !machine.paused() && machine.serving();
  if (hangs) hangs_.try_emplace(machine.id(), Hang{now, now, machine.boots(), sound});
  const auto hang = hangs_.find(machine.id());
  if (hang == hangs_.end()) return;
  if (hangs) hang->second.until_ns = now;
  hang->second.others.Extend(sound);
  if (now - hang->second.until_ns > 8 * election_ns || hang->second.boots != machine.boots())
    hangs_.erase(hang);
}

void AvailabilityMonitor::RecordTermStarts(GroupId group) {
  for (const auto& machine : machines_) {
    const Raft* const raft = RaftOf(*machine, group);
    TermStart& start = term_starts_[{group, machine->id()}];
    if (raft == nullptr || raft->term() == start.term) continue;
    // The term began after the last look.
    const std::int64_t syncing_ns = SyncWaitOf(*machine, last_look_ns_);
    start = {raft->term(),
             !hangs_.contains(machine->id()) && syncing_ns <= options_.election_timeout_max.ns};
  }
}

void AvailabilityMonitor::LookAtNewLeader(GroupId group) {
  const Machine* const leader = LeaderOf(group);
  if (leader == nullptr) return;
  const auto [before, led_until_ns] = std::exchange(leaders_[group], {leader, shared_.now()});
  const auto hang = hangs_.find(leader->id());
  if (before == nullptr || before == leader || hang == hangs_.end()) return;
  // `others` does not cover the fault that has deposed it.
  if (led_until_ns < hang->second.since_ns) return;
  // The hang has only delayed the candidate's own vote. Its higher term deposes the leader whether it wins or not.
  if (term_starts_[{group, leader->id()}].precedes_hang) return;
  const Raft* const former = RaftOf(*before, group);
  // One of two voters that lost its role during the hang could not be elected again before it ended.
  if (former != nullptr && former->configuration().incoming.size() == 2) return;
  const bool was_ordered = shared_.membership.last_transfer_order_ns() >=
                           shared_.now() - 2 * options_.election_timeout_max.ns;
  const bool was_needed = was_ordered || !hang->second.others.IsWhole() || former == nullptr ||
                          former->needs_state() ||
                          !Contains(former->configuration().incoming, before->id()) ||
                          !shared_.catalogue.model().IsWanted(before->id()) ||
                          before->replica()->disk().notice().condition != DiskCondition::kHealthy;
  shared_.verdicts.Expect(Check::kStallIsRemembered, was_needed, [&, from = before->id()] {
    return absl::StrCat(NodeName(leader->id()), " takes over group ", group.value(), " from ",
                        NodeName(from), ", ", shared_.now() - hang->second.until_ns,
                        " ns after its log hung");
  });
}

// ---- alarms and removed nodes ----------------------------------------------------------------------------------

void AvailabilityMonitor::LookAtAlarms(const Machine& machine) {
  const std::int64_t election_ns = options_.election_timeout_max.ns;
  const auto expect = [&](const char* alarm, std::int64_t lasts_ns, std::int64_t bound_ns) {
    if (lasts_ns <= bound_ns) return;
    shared_.verdicts.Expect(Check::kAlarmIsRaised, HasAlarm(machine, alarm), [&] {
      return absl::StrCat(NodeName(machine.id()), " raises no alarm ", alarm, " after ", lasts_ns,
                          " ns");
    });
  };
  const std::int64_t now = shared_.now();
  expect("disk_stalled", SyncWaitOf(machine, now), 2 * election_ns);
  expect("state_store_stalled", now - machine.backlogged_since().value_or(now), 3 * election_ns);
  const MemberMap& wanted = machine.replica()->catalogue().members();
  const bool may_be_leaving = (!wanted.empty() && !wanted.contains(machine.id())) ||
                              !shared_.catalogue.model().IsWanted(machine.id());
  for (const auto& [group, raft] : machine.replica()->groups()) {
    if (raft.leader() == NodeId() && raft.configuration().IsMember(machine.id()) && !may_be_leaving)
      expect("no_leader", (machine.now().mono - raft.leader_changed_at()).ns, 10 * election_ns);
  }

  if (!whole_since_ || now - *whole_since_ <= bound_ns_ + 10 * election_ns || may_be_leaving)
    return;
  // A node that was taken out of a single namespace may never learn of it.
  for (const auto& one : machine.replica()->groups()) {
    if (!shared_.members.IsSureMember(one.first, machine.id())) return;
  }
  for (const char* const alarm : {"disk_stalled", "state_store_stalled", "no_leader",
                                  "replica_stalled", "state_unreadable"}) {
    shared_.verdicts.Expect(Check::kAlarmHasCause, !HasAlarm(machine, alarm), [&] {
      return absl::StrCat(NodeName(machine.id()), " raises the alarm ", alarm,
                          ", although there has been no fault for ", now - *whole_since_, " ns");
    });
  }
}

void AvailabilityMonitor::LookAtRemoved(const Machine& machine, const Soundness& sound) {
  const NodeId node = machine.id();
  const CatalogueModel& model = shared_.catalogue.model();
  if (!model.WasWanted(node) || model.IsWanted(node)) {
    removed_by_.erase(node);
    return;
  }
  const Index removed_by = removed_by_.try_emplace(node, model.applied()).first->second;
  const Endpoint at = shared_.EndpointOf(node);
  for (const auto& member : machines_) {
    const Endpoint to = shared_.EndpointOf(member->id());
    const Raft* const system = RaftOf(*member, kSystemGroup);
    const bool reaches = to != at && sound.nodes[at] && sound.nodes[to] && sound.IsLinked(at, to) &&
                         system->applied() >= removed_by &&
                         !system->ConfigurationAt(system->applied()).configuration.IsMember(node);
    if (TrueFor(reaches_member_since_[{node, member->id()}], reaches) >
        2 * options_.election_timeout_max.ns + kNoticeIntervalNs)
      shared_.membership.OnMustKnowOfRemoval(node, shared_.now());
  }
}

}  // namespace quorate::sim
