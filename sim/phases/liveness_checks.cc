#include "sim/phases/liveness_checks.h"

#include <algorithm>
#include <limits>

#include "sim/phases/silent_divergence.h"

namespace quorate::sim {
namespace {

// One namespace may need a verdict on a hole, a transfer, an election and a snapshot, several times over.
constexpr std::int64_t kRepairRounds = 4;

bool SnapshotWaits(const Machine& machine) {
  if (!machine.serving()) return false;
  const GroupMap& groups = machine.replica()->groups();
  return std::any_of(groups.begin(), groups.end(), [](const auto& one) {
    const std::optional<Incoming>& incoming = one.second.incoming();
    return incoming && incoming->phase == InstallPhase::kWaiting;
  });
}

}  // namespace

LivenessChecks::LivenessChecks(Shared& shared, Wire& wire, Machines& machines, Clients& clients,
                               Core& core, const LivenessBounds& bounds, std::int64_t max_wait_ns)
    : shared_(shared),
      machines_(machines),
      clients_(clients),
      core_(core),
      bounds_(bounds),
      max_wait_ns_(max_wait_ns),
      repair_(shared, core),
      convergence_(shared, wire, machines, core) {}

bool LivenessChecks::IsRepairDue() const {
  return shared_.has_repairable_damage || shared_.has_restored_origins ||
         shared_.budget.CountOf(Hurt::kRecovering) > 0;
}

void LivenessChecks::ExpectRepair() {
  ExpectLeaders();
  deadline_ += kRepairRounds * (bounds_.leader_ns + catch_up_ns_) + TimestampLead();
}

bool LivenessChecks::PollRepair() {
  CheckStatesAreKept(machines_);
  if (core_.RemoveDamaged()) {
    ExpectBy(Check::kRepairInTime,
             core_.nodes().empty() ? std::optional("every node has stopped") : std::nullopt, 0);
    if (!core_.nodes().empty()) clients_.UseOnly(core_.nodes());
    return false;
  }
  std::optional<std::string> missing = repair_.MissingRepair();
  ExpectBy(Check::kRepairInTime, missing, deadline_);
  if (missing) return false;
  if (core_.HasRestoredNode()) {
    missing = repair_.MissingRecovery();
    ExpectBy(Check::kRecoveryEnds, missing, deadline_);
  }
  if (missing || !shared_.has_restored_origins) return !missing;
  missing = repair_.MissingSeal();
  ExpectBy(Check::kLogsConverge, missing, deadline_);
  return !missing;
}

void LivenessChecks::ExpectLeaders() {
  // Healing does not shorten a disk operation that has begun. It may still make a leader step down, also outside the core.
  busy_until_ = shared_.now();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (core_.Has(machine->id()) || machine->LeadsAny())
      busy_until_ = std::max(busy_until_, machine->disk().busy_until());
  }
  waiting_since_ = busy_until_;
  deadline_ = busy_until_ + bounds_.leader_ns;
  catch_up_ns_ = TimeToCatchUp();
}

bool LivenessChecks::PollLeaders() {
  const std::optional<std::string> missing = convergence_.MissingLeader();
  // A snapshot of an eventual era waits for the writes that it contains, and a write from the future waits for its time.
  const bool waits = std::ranges::any_of(
      core_.nodes(), [this](NodeId node) { return SnapshotWaits(core_.At(node)); });
  if (waits && TimestampLead() > shared_.config.cluster.options.era.clock.bound.ns)
    deadline_ = std::max(deadline_, shared_.now() + bounds_.leader_ns);
  // A leader, perhaps outside the core, commits its first entry only after a quorum has caught up.
  ExpectBy(Check::kLeaderInTime, missing,
           deadline_ + (convergence_.LeadersCatchUp() ? catch_up_ns_ : 0));
  if (missing || shared_.now() < busy_until_) return false;
  space_known_at_ = shared_.now() + TimeToReportSpace();
  return true;
}

void LivenessChecks::ExpectConvergence() {
  clients_.Hold(core_.nodes());
  convergence_ns_ = TimeToCatchUp() +
                    std::max(shared_.config.workload.timeout_ns, bounds_.operation_ns) +
                    TimestampLead();
  waiting_since_ = shared_.now();
  deadline_ = shared_.now() + convergence_ns_;
}

bool LivenessChecks::PollConvergence(Goal goal) {
  // The time for convergence begins when the last request of a connection has ended.
  const bool is_drained = clients_.Drain(bounds_.operation_ns);
  // Servers keep writing and renewing their leases, so convergence is due only when they have ended.
  const bool has_servers = clients_.programs() != nullptr && clients_.programs()->has_servers();
  if (!is_drained || (!has_servers && AwaitsLeasesOrTrims())) {
    ExpectConvergence();
    return false;
  }
  std::optional<std::string> missing =
      clients_.idle() ? convergence_.MissingConvergence() : "operations are open";
  if (has_servers && shared_.now() >= deadline_) missing.reset();
  if (!missing && goal == Goal::kConvergedAndReady) missing = convergence_.MissingReadiness();
  ExpectBy(Check::kConvergenceInTime, missing, deadline_);
  return !missing && shared_.now() >= space_known_at_;
}

void LivenessChecks::ExpectNoSilentDivergence(std::int64_t from) {
  waiting_since_ = from;
  deadline_ = waiting_since_ + kRepairRounds * (bounds_.leader_ns + TimeToCatchUp());
}

bool LivenessChecks::PollSilentDivergence() {
  const std::optional<std::string> divergence = FindSilentDivergence(machines_);
  ExpectBy(Check::kDivergenceRaisesAlarm, divergence, deadline_);
  return !divergence || shared_.now() >= deadline_;
}

void LivenessChecks::ExpectBy(Check check, const std::optional<std::string>& missing,
                              std::int64_t deadline) {
  if (max_wait_ns_ > 0) deadline = std::min(deadline, waiting_since_ + max_wait_ns_);
  shared_.edges.OnDue(check, missing, shared_.now(), deadline);
}

// Long enough to send the entries of all logs, and a snapshot of the largest state store.
std::int64_t LivenessChecks::TimeToCatchUp() const {
  std::uint64_t entries = 0;
  std::uint64_t bytes = 0;
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (machine->running()) {
      for (const auto& [group, raft] : machine->replica()->groups()) {
        entries += raft.log().last().index.value();
        const Era* era = machine->replica()->era(group);
        if (era == nullptr) continue;
        for (const OriginAt& at : era->logs().have().origins()) entries += at.seq.value();
      }
    }
    std::uint64_t own = 0;
    for (const auto& [key, value] : machine->disk().map.rows()) own += key.size() + value.size();
    bytes = std::max(bytes, own);
  }
  const std::uint64_t chunks = bytes / shared_.config.cluster.options.snapshot_chunk_bytes + 4;
  return ConvergenceBound(bounds_, shared_.config, entries, chunks);
}

// How far the latest timestamp of an eventual namespace is ahead of the core's cluster time. Entries wait for their timestamps.
std::int64_t LivenessChecks::TimestampLead() const {
  std::int64_t latest = 0;
  std::int64_t now = std::numeric_limits<std::int64_t>::max();
  for (const std::unique_ptr<Machine>& machine : machines_) {
    if (!machine->serving()) continue;
    if (core_.Has(machine->id()))
      now = std::min(now, machine->replica()->clock().DateAt(machine->now()).ns);
    for (const GroupId group : core_.Groups()) {
      const Era* era = machine->replica()->era(group);
      if (era != nullptr) latest = std::max(latest, DateOf(era->clock().last()).ns);
    }
  }
  return latest > now ? latest - now : 0;
}

// A leader learns that a follower has space again from the reply to one heartbeat, and tells the followers with the next.
// Until then, nodes rightly refuse writes.
std::int64_t LivenessChecks::TimeToReportSpace() const {
  const bool has_lacked_space =
      std::any_of(machines_.begin(), machines_.end(),
                  [](const auto& machine) { return machine->has_lacked_space(); });
  return has_lacked_space ? 2 * (shared_.config.cluster.options.heartbeat.ns + bounds_.round_ns)
                          : 0;
}

// Each of these steps gets as long as the convergence that follows them.
bool LivenessChecks::AwaitsLeasesOrTrims() {
  const std::int64_t grace_ns = 2 * shared_.config.cluster.options.election_timeout_max.ns;
  bool awaits = false;
  for (const GroupId group : core_.Groups())
    awaits |= shared_.leases.AwaitsLeader(group, shared_.now(), convergence_ns_ + grace_ns);
  return awaits;
}

}  // namespace quorate::sim
