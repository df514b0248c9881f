#include "sim/phases/serving.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/health/route.h"
#include "sim/check/steps/step_checks.h"

namespace quorate::sim {
namespace {

bool ReportsReady(const Machine& machine, GroupId group) {
  return machine.host()->health().WhyNotReady(*machine.replica(), group, machine.now().mono) ==
         nullptr;
}

const char* EventualProblemOf(const Machine& machine, GroupId group) {
  return machine.host()->health().WhyNotReadyForEventual(*machine.replica(), group, machine.now());
}

// By the probe that the namespace's clients use, or by any alarm.
bool ShowsTrouble(const Machine& machine, const Raft& raft) {
  const bool is_ready = raft.mode().mode == Mode::kStrong
                            ? ReportsReady(machine, raft.group())
                            : EventualProblemOf(machine, raft.group()) == nullptr;
  return !is_ready ||
         std::ranges::any_of(machine.host()->health().Alarms(*machine.replica(), machine.now()),
                             &Alarm::is_active);
}

Duration LeadOfStamp(const Machine& machine, Stamp stamp) {
  return {DateOf(stamp).ns - machine.replica()->clock().DateAt(machine.now()).ns};
}

bool HasPutAfter(const OriginLog& log, Stamp stamp) {
  for (OriginSeq at = log.last().seq; log.IsCached(at) && log.At(at).stamp > stamp;
       at = OriginSeq(at.value() - 1)) {
    EventualWrites writes;
    if (DecodeWrites(log.At(at).payload.bytes(), writes) &&
        std::ranges::any_of(writes, [](const auto& write) { return write.value.has_value(); }))
      return true;
  }
  return false;
}

// Whether the logs of its earlier boots leave this boot no room for its own.
bool HasNoRoomForLog(const Machine& machine, const Era& era) {
  const WriterId own = era.logs().own();
  const auto earlier = std::ranges::count_if(era.logs().have().origins(), [&](const OriginAt& at) {
    return at.origin.origin == own.origin;
  });
  return era.logs().at(own).last().seq == OriginSeq() &&
         std::cmp_greater_equal(earlier, machine.replica()->options().era.max_own_logs);
}

}  // namespace

void ServingMonitor::OnLook(const Soundness& sound) {
  if (!shared_.has_ghost_state()) return;
  for (const GroupId group : shared_.members.groups()) {
    if (group == kSystemGroup) continue;
    for (const auto& machine : machines_) {
      LookAtBoot(*machine, group, sound);
      if (machine->serving() && machine->replica()->group(group) != nullptr)
        LookAtDamage(*machine, *machine->replica()->group(group));
      Seen& seen = seen_[{machine->id(), group}];
      const bool is_sound = sound.nodes[shared_.EndpointOf(machine->id())];
      const Raft* const raft = is_sound ? machine->replica()->group(group) : nullptr;
      if (raft == nullptr) {
        seen = {};
        continue;
      }
      LookAtQuorum(*machine, *raft, seen);
      LookAtTimestamps(*machine, group);
      LookAtRestarts(*machine, group);
      LookAtRefusals(*machine, *raft, seen);
      LookAtSpace(*machine, *raft, seen);
    }
  }
}

std::int64_t ServingMonitor::TrueFor(std::optional<std::int64_t>& since, bool holds) const {
  since = holds ? std::optional(since.value_or(shared_.now())) : std::nullopt;
  return shared_.now() - since.value_or(shared_.now());
}

NodeSet ServingMonitor::SideOf(NodeId node) const {
  NodeSet side{node};
  for (std::size_t known = 0; known != side.size();) {
    known = side.size();
    for (const auto& other : machines_) {
      const Endpoint to = shared_.EndpointOf(other->id());
      const auto reaches = [&](NodeId one) {
        const Endpoint from = shared_.EndpointOf(one);
        return !net_.IsCut(from, to) || !net_.IsCut(to, from);
      };
      if (other->running() && std::ranges::any_of(side, reaches)) Insert(side, other->id());
    }
  }
  return side;
}

// A later leader may at first know of fewer commits, and a lost append hides them. Neither case is judged.
void ServingMonitor::LookAtBoot(const Machine& machine, GroupId group, const Soundness& sound) {
  const std::pair key(machine.id(), group);
  const auto leader =
      std::ranges::find_if(machines_, [&](const auto& one) { return one->Leads(group); });
  if (leader == machines_.end() || !sound.nodes[shared_.EndpointOf((*leader)->id())] ||
      !sound.IsLinked(shared_.EndpointOf(machine.id()), shared_.EndpointOf((*leader)->id()))) {
    before_boot_.erase(key);
    return;
  }
  if (!machine.serving()) {
    const Raft& leading = *(*leader)->replica()->group(group);
    before_boot_[key] = {leading.term(), leading.commit()};
    return;
  }
  if (!before_boot_.contains(key) || !ReportsReady(machine, group) ||
      !ReportsReady(machine, kSystemGroup))
    return;
  // The leader sends nothing to a node that it has removed, so that node's fallback timer fires as in a partition.
  if (!(*leader)->replica()->group(group)->configuration().IsMember(machine.id()) &&
      machine.replica()->fallback().StatusOf(group).phase == FallbackPhase::kActive)
    return;
  const Committed committed = before_boot_.extract(key).mapped();
  const Raft& raft = *machine.replica()->group(group);
  if (raft.term() != committed.term) return;
  shared_.verdicts.Expect(Check::kReadyNodeServes, raft.applied() >= committed.index, [&] {
    return absl::StrCat(NodeName(machine.id()), " is ready at index ", raft.applied().value(),
                        " of group ", group.value(), ", but index ", committed.index.value(),
                        " was committed before its boot");
  });
}

void ServingMonitor::LookAtQuorum(const Machine& machine, const Raft& raft, Seen& seen) {
  const Replica& replica = *machine.replica();
  const GroupId group = raft.group();
  const NodeSet side = SideOf(machine.id());
  // A link can be up between two looks, and a frame can outlive its sender.
  std::int64_t heard_ns = 0;
  for (const PeerLink& link : replica.peers().links())
    heard_ns += Contains(side, link.node) ? 0 : link.heard.ns;
  const auto has_majority = [&](const NodeSet& voters) {
    return HasMajority(voters, [&](NodeId voter) { return Contains(side, voter); });
  };
  const bool is_cut_off = std::exchange(seen.heard_ns, heard_ns) == heard_ns &&
                          !has_majority(raft.configuration().incoming) &&
                          std::ranges::none_of(shared_.members.VoterSets(group), has_majority) &&
                          shared_.members.IsSureMember(group, machine.id());
  const std::int64_t lasts_ns = TrueFor(seen.cut_off_since, is_cut_off);
  // A quiesced group notices silence only by the nodes' heartbeat.
  const Duration bound = replica.options().election_timeout_max * 10 + Seconds(2);
  if (lasts_ns <= bound.ns || shared_.now() - machine.resumed_ns() <= bound.ns) return;
  const auto describe = [&](const char* report) {
    return absl::StrCat(NodeName(machine.id()), " reports '", report, "' for group ", group.value(),
                        " after ", lasts_ns, " ns without a quorum");
  };
  if (raft.mode().mode == Mode::kStrong) {
    // LATE-2 checks the policy.
    const bool is_in_fallback = raft.late().fallback.is_allowed &&
                                replica.fallback().StatusOf(group).phase == FallbackPhase::kActive;
    shared_.verdicts.Expect(Check::kReadyNodeServes,
                            is_in_fallback || !ReportsReady(machine, group),
                            [&] { return describe("ready"); });
    return;
  }
  const Era* const era = replica.era(group);
  if (era == nullptr || !era->state().is_ready() || era->state().has_diverged() ||
      era->fence().is_fenced() || raft.replays() || replica.removal().is_removed() ||
      !Contains(raft.configuration().incoming, machine.id()) || HasNoRoomForLog(machine, *era) ||
      LeadOfStamp(machine, era->clock().last()) > replica.options().era.clock.bound)
    return;
  const char* const problem = EventualProblemOf(machine, group);
  shared_.verdicts.Expect(Check::kServingNodeIsReady, problem == nullptr,
                          [&] { return describe(problem); });
}

void ServingMonitor::LookAtDamage(const Machine& machine, const Raft& raft) {
  const Replica& replica = *machine.replica();
  const GroupId group = raft.group();
  const Era* const era = replica.era(group);
  const bool is_lost = raft.state_fault() == StateFault::kLost;
  const bool has_diverged = raft.state_fault() == StateFault::kDiverged ||
                            (era != nullptr && era->state().has_diverged());
  if (is_lost) ExpectAlarm(machine, "state_lost");
  const bool may_have_forgotten = raft.recovery().may_have_forgotten();
  if (may_have_forgotten && raft.configuration().IsMember(machine.id()))
    ExpectAlarm(machine, "old_disk");
  if (has_diverged) ExpectAlarm(machine, "replica_diverged");
  if (!raft.replays() && !has_diverged && !may_have_forgotten && !replica.removal().is_removed())
    return;
  const Route route = RouteOf(replica, machine.host()->health(), group, machine.now().mono);
  const bool attracts_clients =
      ReportsReady(machine, group) || route.serves || route.target == machine.id() ||
      (raft.mode().mode == Mode::kEventual && EventualProblemOf(machine, group) == nullptr);
  shared_.verdicts.Expect(Check::kReadyNodeServes, !attracts_clients, [&] {
    return absl::StrCat(NodeName(machine.id()), " offers to serve group ", group.value(),
                        " without a usable state");
  });
}

void ServingMonitor::LookAtTimestamps(const Machine& machine, GroupId group) {
  const Replica& replica = *machine.replica();
  const Era* const era = replica.era(group);
  if (era == nullptr) return;
  const Duration lead = LeadOfStamp(machine, era->logs().at(era->logs().own()).last().stamp);
  if (lead <= replica.options().era.clock.bound * 2) return;
  const bool is_ready = EventualProblemOf(machine, group) == nullptr ||
                        (replica.clock().verified() && ReportsReady(machine, group));
  shared_.verdicts.Expect(Check::kReadyNodeServes, !is_ready, [&] {
    return absl::StrCat(NodeName(machine.id()), " is ready, although it refuses writes to group ",
                        group.value(), " for ", lead.ns, " ns");
  });
  ExpectAlarm(machine, "future_timestamps");
}

void ServingMonitor::LookAtRestarts(const Machine& machine, GroupId group) {
  const Replica& replica = *machine.replica();
  const Era* const era = replica.era(group);
  if (era == nullptr || replica.group(group)->mode().mode != Mode::kEventual ||
      !HasNoRoomForLog(machine, *era))
    return;
  shared_.verdicts.Expect(
      Check::kReadyNodeServes, EventualProblemOf(machine, group) != nullptr, [&] {
        return absl::StrCat(NodeName(machine.id()), " is ready, although its restarts leave it ",
                            "no log to write to in group ", group.value());
      });
  ExpectAlarm(machine, "too_many_restarts");
}

// Whatever the cause is, an operator must be able to see it.
void ServingMonitor::LookAtRefusals(const Machine& machine, const Raft& raft, Seen& seen) {
  const MonoTime sound_since = seen.sound_since.value_or(machine.now().mono);
  seen.sound_since = sound_since;
  RefusalStreaks refusals;
  shared_.Watch(
      [&](Invariants& watch) { refusals = watch.steps().RefusalsOf(machine.id(), raft.group()); });
  const Duration bound = HealthMonitor::AlarmAfter(machine.replica()->options()) + Seconds(1);
  for (std::size_t writes = 0; writes < 2; ++writes) {
    const RefusalStreak& streak = refusals.streaks().at(writes);
    const Duration length = streak.last - streak.first;
    bool& is_reported = seen.has_reported_refusals.at(writes);
    if (length < bound / 2) {
      is_reported = false;
      continue;
    }
    is_reported = is_reported || ShowsTrouble(machine, raft);
    // Its disk or process may have been at fault until a moment ago, and it may serve again by now.
    const bool has_lasted = length >= bound && streak.last - sound_since >= bound;
    shared_.verdicts.Expect(Check::kReadyNodeServes, is_reported || !has_lasted, [&] {
      return absl::StrCat(NodeName(machine.id()), " is ready and raises no alarm, although it has ",
                          "refused all ", streak.refusals, writes == 1 ? " writes" : " reads",
                          " of group ", raft.group().value(), " for ", length.ns, " ns, lastly as ",
                          NameOf(streak.reason));
    });
  }
}

void ServingMonitor::LookAtSpace(const Machine& machine, const Raft& raft, Seen& seen) {
  const Era* const era = machine.replica()->era(raft.group());
  const std::optional<std::uint64_t> headroom = machine.headroom_bytes();
  if (era == nullptr || !headroom || !seen.cut_off_since ||
      raft.configuration_index() > raft.applied() || SideOf(machine.id()).size() > 1)
    return seen.overfull_since.reset();
  const OriginLog& log = era->logs().at(era->logs().own());
  OriginSeq spread;
  for (const auto& other : machines_) {
    const Era* const theirs = other->serving() ? other->replica()->era(raft.group()) : nullptr;
    if (theirs == nullptr || theirs->era() != era->era()) return seen.overfull_since.reset();
    if (theirs != era) spread = std::max(spread, theirs->logs().have().Of(era->logs().own()));
  }
  const std::uint64_t bytes = log.BytesAfter(spread);
  const std::size_t voters = raft.configuration().incoming.size();
  const Stamp before = std::exchange(seen.clock, era->clock().last());
  // An admitted write may wait for its timestamp.
  const bool is_overfull = TrueFor(seen.overfull_since, voters > 1 && bytes * voters > *headroom) >
                           (machine.replica()->options().era.clock.bound + Seconds(1)).ns;
  shared_.verdicts.Expect(
      Check::kSpaceIsLeftForPeers, !is_overfull || !HasPutAfter(log, before), [&] {
        return absl::StrCat(NodeName(machine.id()), " accepts a put, although only it holds ",
                            bytes, " bytes of group ", raft.group().value(), " and has ", *headroom,
                            " bytes free for ", voters, " members");
      });
  if (is_overfull) ExpectAlarm(machine, "unreplicated_writes");
}

void ServingMonitor::ExpectAlarm(const Machine& machine, const char* name) {
  const bool is_raised = std::ranges::any_of(
      machine.host()->health().Alarms(*machine.replica(), machine.now()),
      [&](const Alarm& alarm) { return alarm.is_active && std::string_view(alarm.name) == name; });
  shared_.verdicts.Expect(Check::kAlarmIsRaised, is_raised, [&] {
    return absl::StrCat(NodeName(machine.id()), " raises no alarm ", name);
  });
}

}  // namespace quorate::sim
