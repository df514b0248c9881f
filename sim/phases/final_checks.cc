#include "sim/phases/final_checks.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/rows/row.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/late_writes.h"
#include "sim/client/outage_steps.h"
#include "sim/phases/reservations.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate::sim {
namespace {

// Further namespaces get only a read and a write.
constexpr std::size_t kFullyProbedNamespaces = 3;

// The others are meant to outlast their cause, or have one that healing does not remove.
constexpr std::array kAlarmsThatClear = {"disk_stalled",
                                         "disk_low",
                                         "state_lost",
                                         "state_unrepairable",
                                         "replica_diverged",
                                         "state_store_stalled",
                                         "no_leader",
                                         "replica_stalled",
                                         "removed",
                                         "log_damaged",
                                         "member_change_blocked",
                                         "state_unreadable"};

const ModeState& ModeAt(const Machine& machine, GroupId group) {
  return machine.replica()->group(group)->mode();
}

std::optional<std::string> WhyNoRequestIsServed(const Machine& voter, GroupId group) {
  if (voter.serving() && voter.replica()->group(group) != nullptr) return std::nullopt;
  return absl::StrCat(NodeName(voter.id()), " serves no request in group ", group.value(), ": ",
                      voter.serving()   ? "it has no replica of that namespace"
                      : voter.running() ? "it has stopped itself"
                                        : "it is not running");
}

std::deque<Probe::Kind> AllProbeKinds(const Machine& voter, GroupId group) {
  using enum Probe::Kind;
  std::deque kinds = {kRead,  kWrite,        kWaitForMajority, kStaleRead,
                      kRange, kWriteWithTtl, kInspection,      kRefresh};
  if (ModeAt(voter, group).mode == Mode::kStrong) {
    const StateMachine* const state = voter.host()->machine(group);
    if (state != nullptr && state->history() != nullptr)
      kinds.insert(kinds.end(), {kGrantLease, kLeasedWrite, kRenewLease, kRevokeLease});
    kinds.insert(kinds.end(), {kBoundedRead, kWriteWithId, kConditionalWrite, kProcedure, kDelete});
  } else {
    kinds.insert(kinds.end(), {kQuorumRead, kQuorumWrite, kDelete});
  }
  return kinds;
}

// As before a shutdown. The probes then meet a leader whose state no client has used yet. An outsider could not serve them.
void HandOverAllGroups(const FinalChecks::Namespace& first) {
  for (Machine* const voter : first.voters) {
    const Replica& replica = *voter->replica();
    const auto is_healed_or_silent = [&](const PeerLink& link) {
      return std::ranges::count(first.voters, link.node, &Machine::id) > 0 ||
             voter->now().mono - link.heard > replica.options().election_timeout_max;
    };
    if (voter->Leads(first.group) &&
        std::ranges::all_of(replica.peers().links(), is_healed_or_silent))
      return voter->Order(TransferLeadership{kEveryGroup, NodeId()});
  }
}

// A tombstone of an eventual era, or a row that had expired by `date_ms`.
std::optional<std::string> FindGarbageRow(Machine& machine, GroupId group, std::uint64_t date_ms) {
  const DiskRows disk = machine.disk_faults().ReadDisk(nullptr).rows;
  const Raft& raft = *machine.replica()->group(group);
  const std::string prefix = TablePrefix({group, raft.log().start().generation}, Table::kRow);
  for (auto at = disk.map.lower_bound(prefix);
       at != disk.map.end() && at->first.starts_with(prefix); ++at) {
    RowView row;
    if (!DecodeRow(Unseal(at->first, at->second, disk.seed).value_or(""), row)) continue;
    const bool is_garbage = row.tombstone() ? raft.mode().mode == Mode::kEventual
                                            : row.expiry_ms != 0 && row.expiry_ms <= date_ms;
    if (is_garbage)
      return (row.tombstone() ? "the tombstone of " : "the expired key ") +
             at->first.substr(prefix.size());
  }
  return std::nullopt;
}

// Of an era that has ended, or of fallback.
std::optional<std::string> FindRetainedLog(Machine& machine, GroupId group) {
  const DiskRows disk = machine.disk_faults().ReadDisk(nullptr).rows;
  const std::string prefix = GroupKey(LogTag::kOriginEntry, group);
  const auto first = disk.log.lower_bound(prefix);
  if (first == disk.log.end() || !first->first.starts_with(prefix)) return std::nullopt;
  const std::optional<LogKey> key = ParseLogKey(first->first);
  const ModeState& mode = ModeAt(machine, group);
  if (!key || (key->era == mode.era && mode.mode == Mode::kEventual)) return std::nullopt;
  return absl::StrCat("origin entries of era ", key->era);
}

}  // namespace

FinalChecks::FinalChecks(Shared& shared, std::vector<Namespace> namespaces, std::int64_t step_ns)
    : shared_(shared),
      namespaces_(std::move(namespaces)),
      step_ns_(step_ns),
      deadline_(shared.now() + step_ns) {
  for (const Namespace& one : namespaces_) {
    for (const Machine* const voter : one.voters)
      started_ms_ = std::min(started_ms_, MillisOf(voter->replica()->clock().DateAt(voter->now())));
  }
}

bool FinalChecks::Poll() {
  // A drop that was sent before the healing can still arrive.
  std::erase_if(namespaces_,
                [this](const Namespace& one) { return shared_.catalogue.IsGone(one.group); });
  while (step_ != Step::kDone && IsStepDone()) {
    step_ = static_cast<Step>(static_cast<int>(step_) + 1);
    deadline_ = shared_.now() + step_ns_;
    if (step_ != Step::kDone) StartProbes();
  }
  return step_ == Step::kDone;
}

bool FinalChecks::IsStepDone() {
  // A check that is being ignored must not keep the run from ending.
  const auto is_done = [this](Check check, const std::optional<std::string>& missing) {
    shared_.edges.OnDue(check, missing, shared_.now(), deadline_);
    return !missing || (shared_.now() >= deadline_ && !shared_.verdicts.found());
  };
  for (const Namespace& one : namespaces_) {
    for (const Machine* const voter : one.voters) {
      const std::optional<std::string> why = WhyNoRequestIsServed(*voter, one.group);
      if (!why) continue;
      if (is_done(Check::kEachNodeServes, why)) step_ = Step::kDone;
      return false;
    }
  }
  if (step_ != Step::kCleanUp) return is_done(Check::kEachNodeServes, PollProbes());
  return is_done(Check::kGarbageIsCollected, FindGarbage()) &&
         is_done(Check::kAlarmClears, FindAlarm());
}

void FinalChecks::StartProbes() {
  using enum Probe::Kind;
  if (step_ == Step::kServe && !namespaces_.empty()) HandOverAllGroups(namespaces_.front());
  if (step_ == Step::kSwitch) {
    std::erase_if(namespaces_, [this](const Namespace& one) {
      // A joint configuration that waits to be left allows no switch, and nor does fallback.
      return !one.is_whole ||
             !shared_.invariants.eras().record.history.WasEverEventual(one.group) ||
             MayOweLateWrites(shared_, one.group) ||
             one.voters.front()->replica()->group(one.group)->configuration().joint();
    });
    namespaces_.resize(std::min(namespaces_.size(), kFullyProbedNamespaces));
  }
  for (std::size_t nth = 0; nth < namespaces_.size(); ++nth) {
    const Namespace& one = namespaces_[nth];
    const Mode mode = ModeAt(*one.voters.front(), one.group).mode;
    if (step_ == Step::kSwitch) {
      AddProbe(*one.voters.front(), one.group,
               {mode == Mode::kStrong ? kSwitchToEventual : kSwitchToStrong});
      continue;
    }
    for (Machine* const voter : one.voters) {
      std::deque kinds = nth < kFullyProbedNamespaces ? AllProbeKinds(*voter, one.group)
                                                      : std::deque{kRead, kWrite};
      // The port of the lock clients takes all notifications of the node's watches.
      if (nth < kFullyProbedNamespaces && shared_.lock_clients == nullptr) kinds.front() = kWatch;
      if (mode == Mode::kEventual && one.is_whole) kinds.push_back(kWriteToAll);
      if (nth == 0 && one.is_whole) kinds.push_back(kConflicts);
      if (nth == 0 && shared_.members.IsSureMember(kSystemGroup, voter->id()))
        kinds.push_back(kCatalogueRead);
      AddProbe(*voter, one.group, std::move(kinds));
    }
  }
}

void FinalChecks::AddProbe(Machine& machine, GroupId group, std::deque<Probe::Kind> kinds) {
  CheckNothingIsReserved(shared_.verdicts, machine);
  probes_.emplace_back(machine, group, std::move(kinds),
                       static_cast<std::uint32_t>(probes_.size()));
}

std::optional<std::string> FinalChecks::PollProbes() {
  std::optional<std::string> missing;
  for (Probe& probe : probes_) {
    if (shared_.catalogue.IsGone(probe.group())) continue;
    std::optional<std::string> awaited = probe.Poll();
    if (!missing) missing = std::move(awaited);
  }
  if (missing || step_ != Step::kSwitch) return missing;
  for (const Namespace& one : namespaces_) {
    for (const Machine* const voter : one.voters) {
      if (ModeAt(*voter, one.group).era != ModeAt(*one.voters.front(), one.group).era)
        return absl::StrCat("the voters of group ", one.group.value(), " stay in different eras");
    }
  }
  return std::nullopt;
}

std::optional<std::string> FinalChecks::FindAlarm() const {
  // Alarms name no namespace.
  if (namespaces_.empty() || !std::ranges::all_of(namespaces_, &Namespace::is_whole))
    return std::nullopt;
  for (const Machine* const voter : namespaces_.front().voters) {
    // A node that was taken out of a single namespace may never learn of it.
    const auto is_member = [&](GroupId group) {
      return shared_.members.IsSureMember(group, voter->id());
    };
    if (!std::ranges::all_of(shared_.members.groups(), is_member)) continue;
    for (const Alarm& alarm : voter->host()->health().Alarms(*voter->replica(), voter->now())) {
      if (alarm.is_active && std::ranges::count(kAlarmsThatClear, std::string_view(alarm.name)) > 0)
        return absl::StrCat(NodeName(voter->id()), " still raises the alarm ", alarm.name);
    }
  }
  return std::nullopt;
}

std::optional<std::string> FinalChecks::FindGarbage() const {
  for (const Namespace& one : namespaces_) {
    if (!one.is_whole) continue;
    for (Machine* const voter : one.voters) {
      std::optional<std::string> row = FindGarbageRow(*voter, one.group, started_ms_);
      if (!row && shared_.invariants.late_writes().is_used())
        row = FindRetainedLog(*voter, one.group);
      if (row)
        return absl::StrCat("group ", one.group.value(), ": ", NodeName(voter->id()),
                            " still stores ", *row);
    }
  }
  return std::nullopt;
}

}  // namespace quorate::sim
