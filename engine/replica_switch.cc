// What whoever leads a namespace's log does to bring a switch to strong to its end: it looks how far the members have come,
// and writes the next step. All that it knows it reads from the log and from what members say to everybody, so that the next
// leader goes on where this one stops. None of it is owed: before the last step a switch may always be given up.
#include <algorithm>
#include <utility>

#include "engine/eventual/token.h"
#include "engine/mode/switch.h"
#include "engine/replica.h"

namespace quorate {

namespace {

// Without a fetch: fence, what each member holds, and the next era.
constexpr unsigned kRoundTrips = 3;

// Who has not answered for so long, or lacks the entry that asked for the switch, is not there.
NodeSet OutOfTouch(const Raft& raft, MonoTime now, Duration patience) {
  NodeSet missing;
  if (raft.asleep()) return missing;
  for (const Progress& peer : raft.leadership()->peers) {
    if (now - peer.there_at() > patience || peer.match < raft.mode().change)
      Insert(missing, peer.node);
  }
  return missing;
}

// At most one a member: what comes first weighs most.
void Add(std::vector<SwitchBlocker>& blockers, GivenUp why, const NodeSet& members) {
  for (const NodeId member : members) {
    const bool known =
        std::any_of(blockers.begin(), blockers.end(),
                    [&](const SwitchBlocker& blocker) { return blocker.member == member; });
    if (!known) blockers.push_back({why, member});
  }
}

}  // namespace

// Looks at what the step has touched, and at what is due: there may be a thousand of them under way.
void Replica::DriveSwitches(StepContext& context) {
  std::vector<GroupId> due = std::exchange(moved_drives_, {});
  for (const GroupId group : touched_) {
    const Raft* raft = Find(group);
    if (raft == nullptr || raft->mode().phase == Phase::kSteady) {
      drives_.erase(group);
      continue;
    }
    Drive& drive = drives_[group];
    const bool fenced = raft->mode().phase != Phase::kPredrain;
    if (drive.change != raft->mode().change || drive.fenced != fenced)
      drive = {.change = raft->mode().change,
               .fenced = fenced,
               .since = context.now.mono,
               .leads = drive.leads};
    SOMETIMES(raft->leads() && !drive.leads && fenced, "mode.next_leader_goes_on");
    if (raft->leads() != drive.leads) {
      drive.leads = raft->leads();
      drive.away_since = drive.look_at = kNever;
    }
    if (drive.leads) due.push_back(group);
  }
  if (context.now.mono >= drive_wakeup_) {
    drive_wakeup_ = kNever;
    for (const auto& [group, drive] : drives_) {
      if (drive.look_at <= context.now.mono) {
        due.push_back(group);
      } else {
        drive_wakeup_ = std::min(drive_wakeup_, drive.look_at);
      }
    }
  }
  for (const GroupId group : due) {
    const auto drive = drives_.find(group);
    if (drive == drives_.end() || !drive->second.leads) continue;
    drive->second.look_at = DriveSwitch(context, group, drive->second);
    drive_wakeup_ = std::min(drive_wakeup_, drive->second.look_at);
  }
}

// The next step of a switch to strong, and who keeps it from being made.
Replica::NextStep Replica::NextStepOf(Now now, const Raft& raft, const Era& era) const {
  const ModeState& mode = raft.mode();
  NextStep next;
  next.step.change = mode.change;
  if (mode.phase == Phase::kSteady || mode.phase == Phase::kPredrain) {
    next.step.kind = StepKind::kFence;
    Add(next.blockers, GivenUp::kDiffers, era.Damaged(raft.rows_of()));
    Add(next.blockers, GivenUp::kMemberAway, era.Away());
    Add(next.blockers, GivenUp::kMemberAway, OutOfTouch(raft, now.mono, options_.heartbeat * 3));
    Add(next.blockers, GivenUp::kMemberBehind, era.Behind(options_.era.predrain_lag, mode.change));
    Add(next.blockers, GivenUp::kMemberAhead, era.Ahead(clock_.DateAt(now), options_.era.clock));
    AddDate(now, next);
    return next;
  }
  next.step.kind = StepKind::kComplete;
  Add(next.blockers, GivenUp::kNotFenced, era.NotFenced());
  // Its own word counts as the others' does: once a crash cannot make it write again.
  if (raft.acts_since() > durable_) Add(next.blockers, GivenUp::kNotFenced, {identity_.node});
  if (!next.blockers.empty()) return next;
  next.step.upto = mode.phase == Phase::kDraining ? mode.cut : era.Cut();
  if (const NodeSet missing = era.NotAt(next.step.upto); missing.empty()) {
    next.step.rows = era.Rows();
    Add(next.blockers, GivenUp::kDiffers, era.Differing(raft.rows_of()));
    AddDate(now, next);
  } else if (mode.phase == Phase::kFenced && !era.AllAgree()) {
    next.step.kind = StepKind::kCut;
  } else {
    Add(next.blockers, GivenUp::kNotDrained, missing);
  }
  return next;
}

// Some member may have left rows out of its reads by a date that is a little ahead: so far the next era is. A date that is
// not agreed on says nothing, and could end rows long before their time.
void Replica::AddDate(Now now, NextStep& next) const {
  if (!clock_.verified()) Add(next.blockers, GivenUp::kMemberAhead, {identity_.node});
  if (next.step.kind == StepKind::kComplete)
    next.step.date_ms = MillisOf(WallTime{clock_.DateAt(now).ns + options_.era.clock.bound.ns});
}

Duration Replica::PatienceIn(Phase phase) const {
  return phase == Phase::kPredrain ? options_.era.predrain_most : options_.era.fenced_most;
}

// Who is away for longer than a link takes to come back ends the switch, and so do other rows once nobody writes: before,
// there is time to replace them.
MonoTime Replica::GiveUpAt(const Drive& drive, Phase phase, const SwitchBlocker& blocker) const {
  const MonoTime until = drive.since + PatienceIn(phase);
  if (blocker.why == GivenUp::kDiffers)
    return phase == Phase::kPredrain ? std::min(until, drive.since + options_.era.fenced_most)
                                     : drive.since;
  if (blocker.why == GivenUp::kMemberAway && drive.away_since != kNever)
    return std::min(until, drive.away_since + options_.election_timeout_max);
  return until;
}

// Returns when to look again at the latest.
MonoTime Replica::DriveSwitch(StepContext& context, GroupId group, Drive& drive) {
  Raft& raft = groups_.at(group);
  const ModeState& mode = raft.mode();
  const MonoTime now = context.now.mono;
  const MonoTime until = drive.since + PatienceIn(mode.phase);
  const auto slot = CurrentEra(group);
  if (slot == eras_.end() || !slot->second.era.ready()) return now < until ? until : kNever;

  NextStep next = NextStepOf(context.now, raft, slot->second.era);
  bool due = next.blockers.empty();
  bool away = false;
  if (!due) {
    const SwitchBlocker blocker = next.blockers.front();
    away = blocker.why == GivenUp::kMemberAway;
    SOMETIMES(blocker.why == GivenUp::kMemberAhead, "mode.member_ahead_of_time");
    drive.away_since = away ? std::min(drive.away_since, now) : kNever;
    due = now >= GiveUpAt(drive, mode.phase, blocker);
    next.step = {.kind = StepKind::kAbort,
                 .change = mode.change,
                 .upto = {},
                 .why = blocker.why,
                 .blocked_by = blocker.member};
  }
  if (due) raft.ProposeOwn(context, EntryKind::kSwitchStep, Payload(Encode(next.step)));
  const bool predrain = mode.phase == Phase::kPredrain;
  if (now < until) return predrain ? std::min(until, now + options_.election_timeout_max) : until;
  return now + options_.election_timeout_max;
}

std::optional<SwitchOutlook> Replica::Outlook(Now now, GroupId group) const {
  const Raft* raft = this->group(group);
  if (raft == nullptr || !raft->leads() || raft->replays() || group == kSystemGroup)
    return std::nullopt;
  // Until then an earlier leader may have got further.
  if (raft->applied() < raft->leadership()->barrier) return std::nullopt;
  SwitchOutlook outlook{.now = raft->mode()};
  if (outlook.now.phase == Phase::kSteady && !raft->MaySwitchMode())
    outlook.blockers.push_back({GivenUp::kMembersChange, NodeId()});
  if (outlook.now.mode == Mode::kStrong) return outlook;  // one entry, like any other: no pause
  const Era* const era = this->era(group);
  if (era == nullptr || !era->ready()) return std::nullopt;
  NextStep next = NextStepOf(now, *raft, *era);
  outlook.blockers.insert(outlook.blockers.end(), next.blockers.begin(), next.blockers.end());
  outlook.to_fetch = era->ToFetch();
  outlook.round_trips = kRoundTrips + (outlook.to_fetch > 0 ? 1 : 0);
  const auto drive = drives_.find(group);
  if (drive != drives_.end()) {
    const SwitchBlocker blocker =
        outlook.blockers.empty() ? SwitchBlocker{} : outlook.blockers.front();
    const MonoTime at = GiveUpAt(drive->second, outlook.now.phase, blocker);
    outlook.gives_up_in = std::max(at - now.mono, Duration());
  }
  return outlook;
}

std::optional<EraFigures> Replica::Figures(Now now, GroupId group) const {
  const Era* const era = this->era(group);
  if (era == nullptr) return std::nullopt;
  EraFigures figures = era->Figures(clock_.DateAt(now), groups_.at(group).rows_of());
  // What a member has written since it was heard nobody knows. A link may be up for long though nothing comes over it.
  for (const MemberLag& lag : figures.members) {
    if (lag.member == identity_.node) continue;
    const MonoTime heard = peers_.HeardAt(lag.member);
    const Duration silence = now.mono - (heard == kNever ? started_ : heard);
    if (silence > options_.election_timeout_max)
      figures.convergence_lag = std::max(figures.convergence_lag, silence);
  }
  return figures;
}

std::size_t Replica::HoldersOf(GroupId group, const Payload& token, Index commit) const {
  const Raft* const raft = this->group(group);
  if (raft == nullptr) return 0;
  Token seen;
  const Era* const era = this->era(group);
  // All of an era that is over is in the state that the next one began with.
  if (era != nullptr && Decode(token.bytes(), seen))
    return era->HoldersOf(seen.era == era->era() ? seen.seen : VersionVector());
  // It was decided by the voters of then, and this configuration may have come behind it.
  const Index decided = std::max(commit, raft->log().start().entry.index);
  const std::size_t majority =
      std::min(raft->configuration().incoming.size(),
               raft->ConfigurationAt(decided).configuration.incoming.size()) /
      2;
  const Leader* const leader = raft->leadership();
  if (leader == nullptr) return majority;
  // A new leader may learn only by its first entry what was decided before it.
  const Index wanted = std::max(commit, leader->barrier);
  const auto known = std::count_if(leader->peers.begin(), leader->peers.end(),
                                   [wanted](const Progress& peer) { return peer.match >= wanted; });
  return std::max(majority, static_cast<std::size_t>(known));
}

std::size_t Replica::VotersInReach(const Raft& raft, MonoTime now) const {
  const NodeSet& voters = raft.configuration().incoming;
  // A link may be up for long though nothing comes over it. Whoever is there answers a question for a leader at once.
  MonoTime since = now - options_.election_timeout_max * 2;
  if (raft.asks_since() <= now - options_.heartbeat) since = std::max(since, raft.asks_since());
  return static_cast<std::size_t>(std::count_if(voters.begin(), voters.end(), [&](NodeId voter) {
    return voter == identity_.node ||
           (peers_.SessionOf(voter) != LinkSession() && peers_.HeardSince(voter, since));
  }));
}

Payload Replica::Inspect(Now now, GroupId group) const {
  std::optional<SwitchOutlook> outlook = Outlook(now, group);
  if (!outlook) return {};
  return Payload(Encode(Inspection{
      .leader = identity_.node, .outlook = *std::move(outlook), .figures = Figures(now, group)}));
}

}  // namespace quorate
