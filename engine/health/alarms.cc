// engine/health/alarms.cc — every alarm: its name, its effects, its condition and the operator's next step.
//
// To add one, add a row to `kAlarmRows`, and one to the sorted table in docs/operate/alarms.md. The
// metric, the log events, the status page and `quorate health` follow from the row.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/health/health_monitor.h"

namespace quorate {
namespace {

// All that a condition may look at.
struct Observed {
  const Replica& replica;
  const HealthMonitor& health;
  const ProcessFacts& process;
  Now now;
};

using AlarmCases = std::vector<AlarmCase>;

// If a smaller one does not fit, `disk_low` says all that there is to say.
constexpr std::uint64_t kMinReportedSnapshotBytes = std::uint64_t{1} << 20;

AlarmCases OnNode(bool is_active, std::string detail = {}) {
  return is_active ? AlarmCases{{.detail = std::move(detail)}} : AlarmCases();
}

// A case for each group for which `is_active(raft)` holds.
template <class Predicate>
AlarmCases InGroups(const Observed& seen, const Predicate& is_active) {
  AlarmCases cases;
  for (const auto& [group, raft] : seen.replica.groups()) {
    if (is_active(raft)) cases.push_back({.group = group});
  }
  return cases;
}

std::string ListOfNodes(const NodeSet& nodes) {
  std::string list;
  for (const NodeId node : nodes)
    absl::StrAppend(&list, list.empty() ? "node " : " and node ", node.value());
  return list;
}

// ---- conditions ------------------------------------------------------------------------------------------------

AlarmCases FindLowDisk(const Observed& seen) {
  // A start writes a new log segment and flushes the state store.
  constexpr std::uint64_t kBytesForStart = std::uint64_t{8} << 20;
  if (seen.replica.space() == Space::kEnough) return {};
  const bool is_full = seen.process.free_bytes.value_or(kBytesForStart) < kBytesForStart;
  const std::string& directory = seen.process.fullest_directory;
  std::string detail = directory.empty() ? "" : "the fullest disk is that of " + directory;
  if (seen.process.lacks_inodes) detail = "too few inodes are free";
  return {{.detail = std::move(detail), .effects = is_full ? kBlocksRestart : kOnlyWarns}};
}

// A node receives a snapshot beside its old copy of the namespace, until half of the reserve is left.
AlarmCases FindSnapshotsWithoutSpace(const Observed& seen) {
  if (!seen.process.state_disk) return {};
  const ProcessFacts::StateDisk& disk = *seen.process.state_disk;
  const std::uint64_t usable = disk.free_bytes - std::min(disk.free_bytes, disk.reserve_bytes / 2);
  std::uint64_t all_live_bytes = 1;
  for (const auto& one : disk.live_bytes) all_live_bytes += one.second;
  // Compression shrinks a copy. The files also hold garbage, which a copy does not.
  const std::uint64_t percent =
      std::min<std::uint64_t>(disk.stored_bytes * 100 / all_live_bytes + 1, 110);
  AlarmCases cases;
  for (const auto& [group, live_bytes] : disk.live_bytes) {
    const Raft* const raft = seen.replica.group(group);
    const std::uint64_t needed = live_bytes / 100 * percent;
    // A transfer in flight already occupies a part of the space that it needs.
    if (needed <= usable || needed < kMinReportedSnapshotBytes || raft == nullptr ||
        raft->incoming() || !raft->configuration().HasVoterBesides(seen.replica.self()))
      continue;
    cases.push_back({.group = group,
                     .detail = absl::StrCat("a snapshot needs about ", needed >> 20, " MiB, and ",
                                            usable >> 20, " MiB are available")});
  }
  return cases;
}

AlarmCases FindUnverifiedClock(const Observed& seen) {
  // A node that is alone has no peer to get cluster time from.
  const NodeSet members = seen.replica.group(kSystemGroup)->configuration().Members();
  return OnNode(members != NodeSet{seen.replica.self()} && !seen.replica.clock().verified());
}

AlarmCases FindLostStates(const Observed& seen) {
  return InGroups(seen, [](const Raft& raft) { return raft.state_fault() == StateFault::kLost; });
}

AlarmCases FindUnrepairableStates(const Observed& seen) {
  return InGroups(seen, [&](const Raft& raft) {
    return seen.replica.state_rebuild().IsImpossible(raft.group());
  });
}

AlarmCases FindDivergedReplicas(const Observed& seen) {
  AlarmCases cases;
  for (const auto& [group, raft] : seen.replica.groups()) {
    const ReplicaHealth health = HealthOf(seen.replica, raft);
    if (health == ReplicaHealth::kDiverged)
      cases.push_back({.group = group, .detail = "this replica is outvoted"});
    if (health != ReplicaHealth::kMismatch) continue;
    const NodeId other = seen.replica.digests().Disagreeing(raft).front();
    cases.push_back({.group = group, .detail = absl::StrCat("node ", other.value(), " differs")});
  }
  return cases;
}

AlarmCases FindLeaderlessGroups(const Observed& seen) {
  AlarmCases cases = InGroups(seen, [&](const Raft& raft) {
    // The alarm `contradicted` names the cause.
    return !raft.recovery().IgnoresLeaderOf(raft.term()) &&
           seen.health.IsLeaderless(seen.replica, raft, seen.now.mono);
  });
  for (AlarmCase& one : cases)
    one.age = seen.health.catch_up().LeaderlessFor(one.group.value_or(GroupId()), seen.now.mono);
  return cases;
}

AlarmCases FindStalledReplicas(const Observed& seen) {
  AlarmCases cases = InGroups(seen, [&](const Raft& raft) {
    return seen.health.IsStalled(seen.replica, raft, seen.now.mono);
  });
  for (AlarmCase& one : cases)
    one.age = seen.health.catch_up().StalledFor(one.group.value_or(GroupId()), seen.now.mono);
  return cases;
}

AlarmCases FindIncompleteRestores(const Observed& seen) {
  AlarmCases cases;
  for (const auto& one : seen.replica.catalogue().restores()) cases.push_back({.group = one.first});
  return cases;
}

// The store does not know whose entries its damage holds, so namespaces are named as the repair finds them.
AlarmCases FindDamagedLogs(const Observed& seen) {
  const LogRepair& repair = seen.replica.log_repair();
  AlarmCases cases = OnNode(repair.is_active(), "the logs are being verified");
  for (const GroupId group : repair.GroupsWithHoles())
    cases.push_back({.group = group, .detail = "an entry is being fetched"});
  return cases;
}

// The host does no work while a read of a state in use fails.
AlarmCases FindUnreadableStates(const Observed& seen) {
  const StoreHealth& store = seen.health.store();
  if (store.unreadable_since.empty()) return OnNode(!store.read_error.empty(), store.read_error);
  AlarmCases cases;
  for (const auto& [group, since] : store.unreadable_since) {
    cases.push_back({.group = group,
                     .detail = store.read_error,
                     .age = seen.now.mono - since,
                     .effects = kStopsServing | kWeakensQuorum});
  }
  return cases;
}

std::int64_t SecondsLeft(const ProcessFacts::Certificate& certificate, Now now) {
  return certificate.validity.end - now.wall.ns / Seconds(1).ns;
}

// Open connections outlast a certificate, so nothing fails until a node restarts.
unsigned EffectsOfExpiry(const ProcessFacts::Certificate& certificate) {
  return certificate.is_for_peers ? kBlocksRestart | kBlocksNewLinks : 0;
}

AlarmCases FindExpiringCertificates(const Observed& seen) {
  constexpr std::int64_t kLongestWarningSeconds = std::int64_t{14} * 24 * 3600;
  constexpr std::int64_t kRestartSeconds = 600;
  AlarmCases cases;
  for (const ProcessFacts::Certificate& one : seen.process.certificates) {
    // Tools that issue short-lived certificates renew them before their last quarter.
    const std::int64_t warning = std::clamp((one.validity.end - one.validity.start) / 4,
                                            kRestartSeconds, kLongestWarningSeconds);
    const std::int64_t left = SecondsLeft(one, seen.now);
    if (left <= 0 || left > warning) continue;
    cases.push_back({.detail = absl::StrCat(one.setting, " expires at ", one.end_text),
                     .effects = left <= kRestartSeconds ? EffectsOfExpiry(one) : 0});
  }
  return cases;
}

AlarmCases FindExpiredCertificates(const Observed& seen) {
  AlarmCases cases;
  for (const ProcessFacts::Certificate& one : seen.process.certificates) {
    if (SecondsLeft(one, seen.now) > 0) continue;
    const WallTime end{Seconds(std::max<std::int64_t>(one.validity.end, 0)).ns};
    cases.push_back({.detail = absl::StrCat(one.setting, " expired at ", one.end_text),
                     .age = {seen.now.wall.ns - end.ns},
                     .effects = EffectsOfExpiry(one)});
  }
  return cases;
}

AlarmCases FindDegradedLinks(const Observed& seen) {
  const NodeSet peers = seen.replica.DegradedLinks(seen.now.mono);
  return OnNode(!peers.empty(),
                absl::StrCat("the connection to ", ListOfNodes(peers), " keeps timing out"));
}

AlarmCases FindFormerCluster(const Observed& seen) {
  const NodeSet& nodes = seen.process.former_members;
  return OnNode(!nodes.empty(), absl::StrCat("heard from its ", ListOfNodes(nodes)));
}

AlarmCases FindBlockedMemberChange(const Observed& seen) {
  const std::optional<PendingChange> change = seen.replica.PendingMemberChange(seen.now.mono);
  if (!change || change->age < HealthMonitor::AlarmAfter(seen.replica.options()) ||
      seen.replica.removal().is_removed())
    return {};
  if (!change->blocked_by.empty())
    return {{.detail = absl::StrCat("it waits for ", ListOfNodes(change->blocked_by)),
             .age = change->age}};
  return OnNode(change->waits_for_mode_switch, "it waits for a mode switch");
}

AlarmCases FindUnreplicatedWrites(const Observed& seen) {
  const UnreplicatedBytes bytes = seen.replica.Unreplicated();
  return OnNode(bytes.used > bytes.limit / 2,
                absl::StrCat(bytes.used >> 10, " KiB have reached no majority; eventual puts ",
                             bytes.is_over_limit() ? "are" : "will be", " refused above ",
                             bytes.limit >> 10, " KiB"));
}

// A case for each namespace of which `describe` returns a detail.
AlarmCases OfLateWrites(const Observed& seen, std::string (*describe)(const LateSummary&)) {
  AlarmCases cases;
  for (const auto& [group, raft] : seen.replica.groups()) {
    if (raft.late().empty()) continue;
    std::string detail = describe(SummarizeLate(seen.replica, group));
    if (!detail.empty()) cases.push_back({.group = group, .detail = std::move(detail)});
  }
  return cases;
}

AlarmCases FindActiveFallback(const Observed& seen) {
  return OfLateWrites(seen, [](const LateSummary& late) {
    if (late.fallback.phase == FallbackPhase::kOff) return std::string();
    return absl::StrCat(FallbackPhaseName(late.fallback.phase),
                        "; keys written: ", late.fallback.overlay_keys);
  });
}

AlarmCases FindFillingFallback(const Observed& seen) {
  const std::size_t used = seen.replica.fallback().bytes();
  const std::size_t limit = seen.replica.options().max_fallback_bytes;
  if (used <= limit / 2) return {};
  return OnNode(true, absl::StrCat(used >> 10, " of ", limit >> 10, " KiB are used"));
}

AlarmCases FindOwedWrites(const Observed& seen) {
  return OfLateWrites(seen, [](const LateSummary& late) {
    return late.owed_by.empty() ? "" : absl::StrCat("by ", ListOfNodes(late.owed_by));
  });
}

AlarmCases FindListedWrites(const Observed& seen) {
  return OfLateWrites(seen, [](const LateSummary& late) {
    if (late.unreadable_since_clear > 0)
      return absl::StrCat(late.list_records, " in the list; log entries lost to damage: ",
                          late.unreadable_since_clear);
    return late.list_records == 0 ? "" : absl::StrCat(late.list_records, " in the list");
  });
}

AlarmCases FindFutureTimestamps(const Observed& seen) {
  AlarmCases cases;
  for (const auto& one : seen.replica.groups()) {
    const std::optional<Duration> lead = TimestampLead(seen.replica, one.first, seen.now);
    if (!lead) continue;
    cases.push_back({.group = one.first,
                     .detail = absl::StrCat("writes are refused for another ",
                                            lead->ns / Seconds(1).ns + 1, " s")});
  }
  return cases;
}

// Indexes first displace the data blocks, which have a fifth of their share. A small index is read quickly.
AlarmCases FindSmallCache(const Observed& seen) {
  constexpr std::uint64_t kMinReportedBytes = std::uint64_t{4} << 20;
  const std::uint64_t needed = seen.process.index_bytes;
  const std::uint64_t share = seen.process.cached_index_bytes;
  return OnNode(needed >= kMinReportedBytes && needed > share + share / 5,
                absl::StrCat("the unpartitioned indexes need ", needed >> 20, " MiB, and get ",
                             share >> 20, " MiB of cache_mb"));
}

AlarmCases FindTooManyRestarts(const Observed& seen) {
  return InGroups(seen,
                  [&](const Raft& raft) { return HasTooManyRestarts(seen.replica, raft.group()); });
}

// A recovery usually takes a moment, so the alarm stays on for long enough to be scraped.
AlarmCases FindOldDisk(const Observed& seen) {
  constexpr Duration kLeastTime = Seconds(10);
  const BootHistory& boots = seen.replica.boot_history();
  const auto recovering = std::ranges::count_if(seen.replica.groups(), [](const auto& one) {
    const Raft& raft = one.second;
    return raft.recovery().may_have_forgotten() && raft.configuration().IsMember(raft.self());
  });
  if (recovering == 0) {
    return OnNode(boots.found_old_at() && seen.now.mono - *boots.found_old_at() < kLeastTime,
                  "the recovery has ended");
  }
  std::string detail = absl::StrCat("this node is still recovering in ", recovering, " of ",
                                    seen.replica.groups().size(), " Raft groups");
  if (boots.is_copy() && !boots.claim_write()) {
    detail +=
        "; its files are copies. If they were only moved, and nothing was restored, delete "
        "DATA/log/birth and restart it";
  }
  return {{.detail = std::move(detail), .effects = kWeakensQuorum}};
}

AlarmCases FindContradictions(const Observed& seen) {
  AlarmCases cases;
  for (const auto& [group, raft] : seen.replica.groups()) {
    if (!raft.recovery().is_contradicted()) continue;
    const bool refuses = raft.refuses_clients();
    cases.push_back(
        {.group = group,
         .detail = refuses ? "this replica refuses clients" : "this replica serves again",
         .effects = refuses ? unsigned{kStopsServing | kWeakensQuorum} : unsigned{kOnlyWarns}});
  }
  return cases;
}

AlarmCases FindDuplicateNodes(const Observed& seen) {
  const NodeSet& nodes = seen.process.duplicate_nodes;
  return OnNode(!nodes.empty(), absl::StrCat("two copies of ", ListOfNodes(nodes), " are running"));
}

AlarmCases FindDoubtedWrites(const Observed& seen) {
  constexpr Duration kTime = Seconds(3600);
  return InGroups(seen, [&](const Raft& raft) {
    const std::optional<MonoTime> since = raft.recovery().writes_doubted_at();
    return since && seen.now.mono - *since < kTime;
  });
}

// ---- the table -------------------------------------------------------------------------------------------------

struct AlarmRow {
  const char* name;
  unsigned effects;
  AlarmCases (*find)(const Observed& seen);
  const char* next_step;
};

constexpr AlarmRow kAlarmRows[] = {
    {"disk_stalled", kStallsNode | kWeakensQuorum,
     [](const Observed& seen) { return OnNode(seen.replica.disk_stalled()); },
     "check the disk of the data directory"},

    {"disk_low", kWeakensQuorum, FindLowDisk,
     "free space on the disk of the data directory, or enlarge it"},

    {"clock_unverified", kOnlyWarns, FindUnverifiedClock, "check the peer connections"},

    {"clock_skew", kOnlyWarns,
     [](const Observed& seen) { return OnNode(seen.replica.clock().IsSkewed(seen.now)); },
     "check NTP on this node"},

    {"state_lost", kStopsServing, FindLostStates,
     "wait for the repair and check the disk; if no replica serves, see disaster-recovery.md"},

    {"state_unrepairable", kStopsServing, FindUnrepairableStates,
     "no member can rebuild the state; delete nothing, and follow disaster-recovery.md"},

    {"replica_diverged", kOnlyWarns, FindDivergedReplicas,
     "wait for the repair and check the hardware; if the alarm stays on, choose a replica to keep"},

    {"state_store_stalled", kStallsNode | kWeakensQuorum,
     [](const Observed& seen) {
       return OnNode(
           seen.replica.disk().IsStateStoreStalled(seen.now.mono, seen.replica.options()));
     },
     "check the disk of the state store, DATA/map"},

    {"disk_slow", kOnlyWarns,
     [](const Observed& seen) {
       return OnNode(seen.replica.disk().notice().condition == DiskCondition::kSlow &&
                     !seen.process.is_cpu_starved);
     },
     "find the other load on the disk, or replace this member"},

    {"disk_flapping", kOnlyWarns,
     [](const Observed& seen) { return OnNode(seen.replica.disk().is_flapping()); },
     "find the other load on the disk, or replace this member"},

    {"no_leader", kStallsNode, FindLeaderlessGroups,
     "start the members that are down, and check the peer connections"},

    {"replica_stalled", kStallsNode, FindStalledReplicas,
     "resolve the members' other alarms first; if there are none, restart this node"},

    {"removed", kStopsServing,
     [](const Observed& seen) { return OnNode(seen.replica.removal().is_removed()); },
     "stop this node"},

    {"restore_incomplete", kStallsNode | kStopsServing, FindIncompleteRestores,
     "wait for the restore or import; if it was interrupted, run it again"},

    {"log_damaged", kOnlyWarns, FindDamagedLogs, "wait for the repair, and check the disk"},

    {"origin_forked", kOnlyWarns,
     [](const Observed& seen) { return OnNode(seen.replica.has_fork()); },
     "recover the writes of the member that has stopped with origin-forked, and replace it"},

    {"insecure_listen", kOnlyWarns,
     [](const Observed& seen) { return OnNode(seen.process.is_open_to_anybody); },
     "configure authentication, and remove the setting insecure_listen"},

    {"inodes_low", kBlocksRestart,
     [](const Observed& seen) {
       if (!seen.process.has_few_inodes) return AlarmCases();
       return OnNode(true, absl::StrCat(seen.process.free_inodes, " inodes are free"));
     },
     "delete other programs' files on the file system of the data directory, or enlarge it"},

    {"certificate_expiring", kOnlyWarns, FindExpiringCertificates,
     "renew the certificate and send SIGHUP"},

    {"certificate_expired", kOnlyWarns, FindExpiredCertificates,
     "renew the certificate and send SIGHUP; restart no node before that"},

    {"credentials_invalid", kBlocksRestart,
     [](const Observed& seen) {
       return OnNode(!seen.process.credentials_error.empty(), seen.process.credentials_error);
     },
     "correct the file before this node restarts; quorate-node --check-config verifies it"},

    {"cpu_starved", kOnlyWarns,
     [](const Observed& seen) { return OnNode(seen.process.is_cpu_starved); },
     "raise this node's CPU limit, or move other load off its machine"},

    {"link_degraded", kOnlyWarns, FindDegradedLinks,
     "check the MTU and the packet loss of that link, in both directions"},

    {"former_cluster", kOnlyWarns, FindFormerCluster,
     "stop every node of the former cluster now: both clusters can grant the same lock"},

    {"member_change_blocked", kOnlyWarns, FindBlockedMemberChange,
     "start that member, or remove it with --lost if its disk is permanently lost; see quorate "
     "members"},

    {"state_unreadable", kOnlyWarns, FindUnreadableStates,
     "check the disk of DATA/map and delete nothing; the node resumes when reads work"},

    {"compaction_failing", kOnlyWarns,
     [](const Observed& seen) {
       const std::string& error = seen.health.store().compaction_error;
       return OnNode(!error.empty(), error);
     },
     "check the disk of DATA/map and its free space before writes are held back"},

    {"unreplicated_writes", kOnlyWarns, FindUnreplicatedWrites,
     "reconnect this node to a majority, or enlarge the disks of all members"},

    {"fallback_active", kOnlyWarns, FindActiveFallback,
     "restore the quorum, and keep this node's disk: it has the only copy of its writes"},

    {"fallback_filling", kOnlyWarns, FindFillingFallback,
     "restore the quorum before this node refuses writes, or raise fallback_memory_mb"},

    {"late_writes_owed", kOnlyWarns, FindOwedWrites,
     "reconnect that member, or remove it with --lost if its disk is permanently lost"},

    {"late_writes_listed", kOnlyWarns, FindListedWrites,
     "review them with quorate ns conflicts --late, then remove them with --clear"},

    {"future_timestamps", kStallsNode, FindFutureTimestamps,
     "correct the clock; then wait, or switch the namespace to strong and back with quorate ns "
     "mode"},

    {"old_disk", kOnlyWarns, FindOldDisk,
     "this node runs on an old copy of its disk; start the members that are down, and stop none"},

    {"writes_may_be_missing", kOnlyWarns, FindDoubtedWrites,
     "old copies of disks may have undone acknowledged writes; check the data and the holders of "
     "locks"},

    {"snapshot_space_low", kBlocksRestart, FindSnapshotsWithoutSpace,
     "enlarge the disk of DATA/map or delete keys: this node could not catch up from a snapshot"},

    {"contradicted", kOnlyWarns, FindContradictions,
     "a leader has lost committed writes that this node holds; keep its data directory, and follow "
     "disaster-recovery.md before you delete DATA/CONTRADICTED"},

    {"duplicate_node", kOnlyWarns, FindDuplicateNodes,
     "stop the copy that is not the member; the log event peer.connection_ended has its address"},

    {"cache_too_small", kOnlyWarns, FindSmallCache,
     "uncached reads are very slow; raise cache_mb to at least twice the size of the indexes"},

    {"too_many_restarts", kStallsNode, FindTooManyRestarts,
     "this node refuses eventual writes; stop restarting it, and reconnect it to a majority"},
};

}  // namespace

std::vector<Alarm> HealthMonitor::Alarms(const Replica& replica, Now now,
                                         const ProcessFacts& process) const {
  const Observed seen{replica, *this, process, now};
  std::vector<Alarm> alarms;
  alarms.reserve(std::size(kAlarmRows));
  for (const AlarmRow& row : kAlarmRows) {
    AlarmCases cases = row.find(seen);
    for (AlarmCase& one : cases) one.effects |= row.effects;
    const bool is_active = !cases.empty();
    alarms.push_back({row.name, row.next_step, is_active, std::move(cases)});
  }
  return alarms;
}

}  // namespace quorate
