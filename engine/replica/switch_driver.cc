#include "engine/replica/switch_driver.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/eventual/divergence.h"
#include "engine/eventual/era_members.h"
#include "engine/eventual/switch_progress.h"
#include "engine/mode/switch.h"
#include "engine/raft/quorum.h"
#include "engine/replica/absence.h"

namespace quorate {
namespace {

// Without a fetch: the fence, the members' reports, and the next era.
constexpr unsigned kRoundTrips = 3;
// Of the slowest member, between the fence and the leader's decision, while clients write.
constexpr std::int64_t kSyncsWhileFenced = 10;
constexpr std::int64_t kSyncsWhileFencedIfIdle = 3;

struct SwitchPlan {
  SwitchStep step;
  std::vector<SwitchBlocker> blockers;
  NodeSet absent;

  // Keeps only the first reason for each member, and none for an absentee.
  void Block(GivenUp why, const NodeSet& members) {
    for (const NodeId member : members) {
      const bool known =
          std::any_of(blockers.begin(), blockers.end(),
                      [&](const SwitchBlocker& blocker) { return blocker.member == member; });
      if (!known && !Contains(absent, member)) blockers.push_back({why, member});
    }
  }
};

// The followers that have not replied within `timeout`, or lack the entry that requested the switch.
NodeSet OutOfTouch(const Raft& raft, MonoTime now, Duration timeout) {
  NodeSet missing;
  if (raft.asleep()) return missing;
  for (const Progress& peer : raft.leadership()->peers) {
    if (now - peer.there_at() > timeout || peer.match < raft.mode().change)
      Insert(missing, peer.node);
  }
  return missing;
}

// A member whose clock is slightly ahead may already have hidden keys as expired, so the next era starts that far ahead.
// An unverified time could expire keys much too early.
void AddSwitchTime(const ReplicaView& view, Now now, SwitchPlan& next) {
  if (!view.clock.verified()) next.Block(GivenUp::kMemberAhead, {view.self()});
  if (next.step.kind == StepKind::kComplete)
    next.step.date_ms =
        MillisOf(WallTime{view.clock.DateAt(now).ns + view.options.era.clock.bound.ns});
}

// Entries from the far future cannot spread before the fence, so waiting is useless. The cut takes them, and their timestamps
// end with the era.
void AddCatchUpBlockers(const ReplicaView& view, Now now, const ModeState& mode, const Era& era,
                        SwitchPlan& next) {
  const EraOptions& options = view.options.era;
  const WallTime date = view.clock.DateAt(now);
  const Duration longest_wait = options.clock.bound + options.predrain_most / 2;
  NodeSet far_ahead = HoldersAfter(era.core(), {date.ns + longest_wait.ns});
  for (const NodeId node : mode.absent) Remove(far_ahead, node);
  // A lag is measured against this node, so it says nothing if either side holds such entries.
  NodeSet behind;
  if (!Contains(far_ahead, view.self()))
    behind = PeersBehind(era.core(), options.predrain_lag, mode.change);
  for (const NodeId holder : far_ahead) Remove(behind, holder);
  next.Block(GivenUp::kMemberBehind, behind);
  next.Block(GivenUp::kMemberBehind, PeersBehind(era.core(), ~std::uint64_t{0}, mode.change));
  const SwitchProgress progress(era.core(), era.writes());
  if (far_ahead.empty()) next.Block(GivenUp::kMemberAhead, progress.Ahead(date, options.clock));
}

// The configuration cannot change during a switch.
std::optional<SwitchBlocker> AbsenteeBlocker(const Raft& raft) {
  const NodeSet& absent = raft.mode().absent;
  const Configuration& members = raft.configuration();
  if (CheckAbsentees(absent, members.incoming, members.learners))
    return SwitchBlocker{GivenUp::kNoMajority, NodeId()};
  if (Contains(absent, raft.self())) return SwitchBlocker{GivenUp::kAbsenteeLeads, raft.self()};
  return std::nullopt;
}

// A transfer pauses the log, so one that has failed is not repeated at once.
void TransferToParticipant(ReplicaContext& context, Raft& raft) {
  SOMETIMES(true, "absentee.leads");
  if (context.step.now.mono < raft.leadership()->failed_until) return;
  const NodeSet& incoming = raft.configuration().incoming;
  std::vector<NodeId> voters(incoming.begin(), incoming.end());
  std::ranges::sort(voters, {}, [&](NodeId voter) {
    return std::tuple(raft.FailureRankOf(voter), context.step.peers.DiskOf(voter), voter);
  });
  for (const NodeId voter : voters) {
    if (!Contains(raft.mode().absent, voter) && raft.StartTransfer(context.step, voter))
      return context.groups.Touch(raft.group());
  }
}

// The participants whose disks would make the fenced phase time out.
NodeSet TooSlowToDrain(const ReplicaView& view, Now now, const Raft& raft, const Era& era,
                       Duration own_sync_time) {
  const Duration timeout = view.options.era.fenced_most;
  const WallTime date = view.clock.DateAt(now);
  const bool is_written = std::ranges::any_of(era.logs().all(), [&](const auto& one) {
    return date.ns - DateOf(one.second.last().stamp).ns < timeout.ns;
  });
  const Duration limit = timeout / (is_written ? kSyncsWhileFenced : kSyncsWhileFencedIfIdle);
  NodeSet slow;
  if (own_sync_time > limit) Insert(slow, view.self());
  for (const PeerLink& link : view.peers.links()) {
    if (link.disk.sync_time > limit && raft.configuration().IsMember(link.node) &&
        !Contains(raft.mode().absent, link.node))
      Insert(slow, link.node);
  }
  return slow;
}

// The next step of a switch to strong, and the members that block it.
SwitchPlan PlanSwitchStep(const ReplicaView& view, Now now, const Raft& raft, const Era& era,
                          Duration own_sync_time) {
  REQUIRE(era.state().is_ready());
  const Options& options = view.options;
  const ModeState& mode = raft.mode();
  const SwitchProgress progress(era.core(), era.writes());
  SwitchPlan next;
  next.step.change = mode.change;
  next.absent = mode.absent;
  if (const std::optional<SwitchBlocker> blocker = AbsenteeBlocker(raft)) {
    next.blockers.push_back(*blocker);
    return next;
  }
  if (mode.phase == Phase::kSteady || mode.phase == Phase::kPredrain) {
    next.step.kind = StepKind::kFence;
    next.Block(GivenUp::kDiffers, DivergedMembers(era.core(), raft.rows_of()));
    next.Block(GivenUp::kMemberAway, progress.Unreachable());
    next.Block(GivenUp::kMemberAway, OutOfTouch(raft, now.mono, options.heartbeat * 3));
    AddCatchUpBlockers(view, now, mode, era, next);
    AddSwitchTime(view, now, next);
    next.Block(GivenUp::kNotDrained, TooSlowToDrain(view, now, raft, era, own_sync_time));
    return next;
  }
  INVARIANT(mode.fence != Index());
  next.step.kind = StepKind::kComplete;
  next.Block(GivenUp::kNotFenced, progress.NotClosed());
  // The leader's own fence counts only once it is durable, like any other member's.
  if (raft.acts_since() > view.durable) next.Block(GivenUp::kNotFenced, {view.self()});
  if (!next.blockers.empty()) return next;
  next.step.upto = mode.phase == Phase::kDraining
                       ? mode.cut
                       : era.fence().HeldByParticipants(era.logs(), era.reports());
  NodeSet missing = progress.NotDrainedTo(next.step.upto);
  for (const NodeId node : mode.absent) Remove(missing, node);
  if (missing.empty()) {
    next.step.stores_cut = true;
    next.step.ends = absence::EndsOf(era);
    next.step.rows = era.state().rows().value_or(Digest());
    next.Block(GivenUp::kDiffers, DivergedAtCut(era.core(), raft.rows_of()));
    AddSwitchTime(view, now, next);
  } else if (mode.phase == Phase::kFenced && !progress.HoldTheSame()) {
    next.step.kind = StepKind::kCut;
  } else {
    next.Block(GivenUp::kNotDrained, missing);
  }
  return next;
}

void AddMembersAndDebts(const ReplicaView& view, Now now, const Raft& raft,
                        SwitchOutlook& outlook) {
  outlook.voters = raft.configuration().incoming;
  outlook.learners = raft.configuration().learners;
  outlook.debtors = raft.late().Debtors();
  outlook.guards = GuardsOf(raft.late(), view.options.kv);
  outlook.away = OutOfTouch(raft, now.mono, view.options.election_timeout_max);
  for (const Progress& peer : raft.leadership()->peers) {
    if (view.peers.SessionOf(peer.node) == LinkSession()) Insert(outlook.away, peer.node);
  }
}

// Each quorum write is on a participant, and only a participant knows what the cut must contain.
void AssertParticipantsDecide(const Raft& raft) {
  NodeSet participants = raft.configuration().Members();
  for (const NodeId node : raft.mode().absent) Remove(participants, node);
  INVARIANT(!Contains(raft.mode().absent, raft.self()));
  INVARIANT(HasMajorityIn(ConfigurationOf(raft.configuration().incoming), participants));
}

Duration PhaseTimeout(const Options& options, Phase phase) {
  return phase == Phase::kPredrain ? options.era.predrain_most : options.era.fenced_most;
}

}  // namespace

// A thousand switches may be in progress, so a step does not check them all.
void SwitchDriver::Drive(ReplicaContext& context, const EraTable& eras,
                         const std::vector<GroupId>& moved, Duration own_sync_time) {
  const MonoTime now = context.step.now.mono;
  std::vector<GroupId> due;
  for (const GroupId group : moved) {
    if (switches_.contains(group)) due.push_back(group);
  }
  for (const GroupId group : context.groups.touched()) {
    if (Track(context, group)) due.push_back(group);
  }
  if (now >= wakeup_) {
    wakeup_ = kNever;
    for (const auto& [group, current] : switches_) {
      if (current.check_at <= now) {
        due.push_back(group);
      } else {
        wakeup_ = std::min(wakeup_, current.check_at);
      }
    }
  }
  for (const GroupId group : due) {
    const auto found = switches_.find(group);
    if (found == switches_.end() || !found->second.leads) continue;
    found->second.check_at = Advance(context, eras, group, found->second, own_sync_time);
    wakeup_ = std::min(wakeup_, found->second.check_at);
  }
}

bool SwitchDriver::Track(const ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr || raft->mode().phase == Phase::kSteady) {
    switches_.erase(group);
    return false;
  }
  Switch& current = switches_[group];
  const bool fenced = raft->mode().phase != Phase::kPredrain;
  if (current.change != raft->mode().change || current.fenced != fenced)
    current = {.change = raft->mode().change,
               .fenced = fenced,
               .since = context.step.now.mono,
               .leads = current.leads};
  SOMETIMES(raft->leads() && !current.leads && fenced, "mode.next_leader_goes_on");
  if (raft->leads() != current.leads) {
    current.leads = raft->leads();
    current.away_since = current.check_at = kNever;
  }
  return current.leads;
}

// A member that is unreachable for longer than a reconnect takes aborts the switch. A diverged member aborts it at once
// after the fence; before the fence, there is a short time for a repair, and for a slow disk to recover.
MonoTime SwitchDriver::AbortAt(const Options& options, const Switch& current, Phase phase,
                               const SwitchBlocker& blocker) {
  const MonoTime until = current.since + PhaseTimeout(options, phase);
  if (blocker.why == GivenUp::kNoMajority) return current.since;
  if (blocker.why == GivenUp::kDiffers && phase != Phase::kPredrain) return current.since;
  if (blocker.why == GivenUp::kAbsenteeLeads || blocker.why == GivenUp::kDiffers ||
      blocker.why == GivenUp::kNotDrained)
    return std::min(until, current.since + options.era.fenced_most);
  if (blocker.why == GivenUp::kMemberAway && current.away_since != kNever)
    return std::min(until, current.away_since + options.election_timeout_max);
  return until;
}

MonoTime SwitchDriver::Advance(ReplicaContext& context, const EraTable& eras, GroupId group,
                               Switch& current, Duration own_sync_time) {
  const Options& options = context.step.options;
  Raft& raft = context.groups.at(group);
  const ModeState& mode = raft.mode();
  const MonoTime now = context.step.now.mono;
  INVARIANT(current.fenced == (mode.fence != Index()));  // each phase has its own time
  const MonoTime until = current.since + PhaseTimeout(options, mode.phase);
  const EraSlot* slot = eras.Current(context.groups, group);
  if (slot == nullptr || !slot->era.state().is_ready()) return now < until ? until : kNever;

  SwitchPlan next =
      PlanSwitchStep(context.view(), context.step.now, raft, slot->era, own_sync_time);
  bool due = next.blockers.empty();
  if (next.blockers.empty()) AssertParticipantsDecide(raft);
  if (!due) {
    const SwitchBlocker blocker = next.blockers.front();
    INVARIANT(blocker.why == GivenUp::kAbsenteeLeads || !Contains(mode.absent, blocker.member));
    const bool away = blocker.why == GivenUp::kMemberAway;
    SOMETIMES(blocker.why == GivenUp::kMemberAhead, "mode.member_ahead_of_time");
    current.away_since = away ? std::min(current.away_since, now) : kNever;
    due = now >= AbortAt(options, current, mode.phase, blocker);
    if (!due && blocker.why == GivenUp::kAbsenteeLeads) TransferToParticipant(context, raft);
    next.step = {.kind = StepKind::kAbort,
                 .change = mode.change,
                 .upto = {},
                 .why = blocker.why,
                 .blocked_by = blocker.member};
  }
  if (due) raft.ProposeOwn(context.step, EntryKind::kSwitchStep, Payload(Encode(next.step)));
  const bool predrain = mode.phase == Phase::kPredrain;
  if (now < until) return predrain ? std::min(until, now + options.election_timeout_max) : until;
  return now + options.election_timeout_max;
}

std::optional<SwitchOutlook> SwitchDriver::Outlook(const ReplicaView& view, const EraTable& eras,
                                                   Now now, GroupId group,
                                                   Duration own_sync_time) const {
  const Raft* raft = view.groups.Find(group);
  if (raft == nullptr || !raft->leads() || raft->replays() || group == kSystemGroup)
    return std::nullopt;
  // Until then, an earlier leader may have committed later steps.
  if (raft->applied() < raft->leadership()->barrier) return std::nullopt;
  SwitchOutlook outlook{.now = raft->mode()};
  AddMembersAndDebts(view, now, *raft, outlook);
  if (outlook.now.phase == Phase::kSteady && !raft->MaySwitchMode())
    outlook.blockers.push_back({GivenUp::kMembersChange, NodeId()});
  if (outlook.now.mode == Mode::kStrong) return outlook;  // a switch to eventual is a single entry
  const EraSlot* slot = eras.Current(view.groups, group);
  if (slot == nullptr || !slot->era.state().is_ready()) return std::nullopt;
  const SwitchPlan next = PlanSwitchStep(view, now, *raft, slot->era, own_sync_time);
  outlook.blockers.insert(outlook.blockers.end(), next.blockers.begin(), next.blockers.end());
  outlook.to_fetch = SwitchProgress(slot->era.core(), slot->era.writes()).EntriesToFetch();
  outlook.round_trips = kRoundTrips + (outlook.to_fetch > 0 ? 1 : 0);
  if (const auto found = switches_.find(group); found != switches_.end()) {
    const SwitchBlocker blocker =
        outlook.blockers.empty() ? SwitchBlocker{} : outlook.blockers.front();
    const MonoTime at = AbortAt(view.options, found->second, outlook.now.phase, blocker);
    outlook.gives_up_in = std::max(at - now.mono, Duration());
  }
  return outlook;
}

}  // namespace quorate
