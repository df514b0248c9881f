#include "engine/request/fallback.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "engine/full_disk.h"
#include "engine/late/entry.h"
#include "engine/request/admission.h"

namespace quorate {
namespace {

// A follower that may not campaign never forgets its leader.
bool HearsLeader(const ReplicaView& view, const Raft& raft, MonoTime now) {
  return raft.leads() ||
         (raft.leader() != NodeId() &&
          view.peers.HeardSince(raft.leader(), now - admission::RecoveryTime(view.options)));
}

bool IsLateStateStale(const Raft& raft) {
  return raft.replays() || (raft.incoming() && raft.incoming()->phase == InstallPhase::kSwitching);
}

LateLogId FallbackLogOf(const ReplicaView& view, const Raft& raft) {
  return {raft.group(), raft.mode().era, view.writer()};
}

// clang 14 cannot compile libstdc++ 12's `std::ranges::subrange`.
struct LateLogRange {
  using Iterator = std::map<LateLogId, LateLog>::const_iterator;
  Iterator begin() const { return first; }
  Iterator end() const { return last; }

  Iterator first;
  Iterator last;
};

// The logs of this era that the boots of this node have written, oldest first.
LateLogRange OwnFallbackLogs(const LateLogs& late, const LateLogId& current) {
  const OriginId origin = current.origin.origin;
  return {late.logs().lower_bound({current.group, current.era, origin}),
          late.logs().upper_bound(current)};
}

// An eventual era only lists them, and must serve without a quorum. During a replay, their era may be yet to come.
bool HasUndecidedFallback(const LateLogs& late, const Raft& raft) {
  return std::ranges::any_of(late.IdsOf(raft.group()), [&](const LateLogId& id) {
    return ModeOfEra(raft.mode(), id.era) == Mode::kStrong &&
           (raft.mode().mode == Mode::kStrong || id.era > raft.mode().era) &&
           late.Find(id)->pending() > 0;
  });
}

}  // namespace

bool LacksLateWrites(const Raft& raft, const Catalogue& catalogue, const Token& token) {
  const ModeState& mode = raft.mode();
  if (token.era > mode.era || (token.era == mode.era && mode.mode != Mode::kStrong)) return false;
  // A replica that is behind the token may not know yet that fallback is allowed.
  const bool is_behind = token.seen.Of(kLogOrigin).value() > raft.applied().value();
  if (!is_behind && !IsLateStateStale(raft) && !raft.late().IsOpen(token.era)) return false;
  const LogEnds* const cursors = raft.late().table.Find(token.era);
  return std::ranges::any_of(token.seen.origins(), [&](const OriginAt& at) {
    if (at.origin == kLogOrigin || raft.late().CursorOf(token.era, at.origin).seq >= at.seq)
      return false;
    // A node drains its fallback logs in order, so an old copy of its disk has lost the entry.
    if (ModeOfEra(mode, token.era) == Mode::kStrong && cursors != nullptr &&
        cursors->HasSuccessorOf(at.origin))
      return false;
    // A fallback write has one copy, and the current era may never close.
    const auto origin = catalogue.origins().find(at.origin.origin);
    return token.era < mode.era || origin == catalogue.origins().end() ||
           !(catalogue.IsRetired(at.origin.origin) || catalogue.IsLost(origin->second.node));
  });
}

// ---- entering and leaving --------------------------------------------------------------------------------------

FallbackObstacle Fallback::WhyNotServed(const ReplicaView& view, const Raft& raft) const {
  if (IsLateStateStale(raft)) return FallbackObstacle::kLoading;
  if (raft.mode().mode != Mode::kStrong) return FallbackObstacle::kNotStrong;
  if (!raft.late().fallback.is_allowed) return FallbackObstacle::kNotAllowed;
  const LateLogId id = FallbackLogOf(view, raft);
  if (!Contains(raft.configuration().incoming, view.self()) || id.origin == WriterId() ||
      !raft.late().AllowsFallbackOn(view.self()))
    return FallbackObstacle::kNotVoter;
  if (raft.late().IsFull(view.options.kv)) return FallbackObstacle::kListFull;
  const auto group = groups_.find(raft.group());
  const LateBacklog backlog = view.late.Pending(raft.group());
  if (group == groups_.end() || group->second.log != id || !backlog.is_checked ||
      view.groups.at(kSystemGroup).replays())
    return FallbackObstacle::kLoading;
  std::uint64_t own_entries = 0;
  for (const auto& [log_id, own] : OwnFallbackLogs(view.late, id)) {
    if (own.pending() > 0 &&
        group->second.overlay.last() < OriginAt{log_id.origin, own.log.last().seq})
      return FallbackObstacle::kLoading;
    own_entries += own.pending();
  }
  return backlog.entries > own_entries ? FallbackObstacle::kEarlierWrites : FallbackObstacle::kNone;
}

FallbackObstacle Fallback::ObstacleOf(const ReplicaView& view, const Raft& raft,
                                      MonoTime now) const {
  const FallbackObstacle obstacle = WhyNotServed(view, raft);
  if (obstacle != FallbackObstacle::kNone) return obstacle;
  return HearsLeader(view, raft, now) ? FallbackObstacle::kHasLeader : FallbackObstacle::kNone;
}

void Fallback::OnStart(ReplicaContext& context, const ClientRequest& request) {
  Reply reply{request.id,
              context.step.boot_write,
              {OutcomeKind::kNotApplied,
               context.is_removed ? Refusal::kRemoved : Refusal::kNoSuchNamespace,
               {},
               {}}};
  const Raft* const raft = context.groups.Find(request.group);
  if (raft != nullptr && !context.is_removed) {
    const FallbackObstacle obstacle = ObstacleOf(context.view(), *raft, context.step.now.mono);
    if (obstacle == FallbackObstacle::kNone && request.payload.empty()) {
      groups_.at(request.group).is_manual = true;
      Update(context, request.group);
    }
    reply.after = std::max(reply.after, raft->acts_since());
    reply.outcome = {OutcomeKind::kDone,
                     Refusal::kNone,
                     {},
                     Payload(std::string(1, static_cast<char>(obstacle)))};
    reply.outcome.standing = raft->standing();
  }
  context.step.out.Emit(std::move(reply));
}

void Fallback::Finish(ReplicaContext& context) {
  for (const GroupId id : context.groups.touched()) Update(context, id);
  if (context.step.now.mono < NextWakeup()) return;
  for (auto group = groups_.begin(); group != groups_.end();) Update(context, (group++)->first);
  sweep_at_ = context.step.now.mono + context.step.options.heartbeat;
}

void Fallback::Update(ReplicaContext& context, GroupId id) {
  const Raft* const raft = context.groups.Find(id);
  const bool has_undecided =
      raft != nullptr && !context.late.logs().empty() && HasUndecidedFallback(context.late, *raft);
  if (raft == nullptr || !(has_undecided || raft->late().fallback.is_allowed) ||
      context.is_removed) {
    groups_.erase(id);
    return;
  }
  Group& group = groups_[id];
  const MonoTime now = context.step.now.mono;
  // A node that restarts without a quorum would otherwise be back at its last flush, perhaps from before the policy.
  if (!IsLateStateStale(*raft) && raft->applied() > group.recorded &&
      (now >= sweep_at_ || group.recorded == Index())) {
    group.recorded = raft->applied();
    context.step.out.Record(ActInMode{id, group.recorded});
  }
  FollowLog(context, *raft, group);
  group.leaderless_since =
      HearsLeader(context.view(), *raft, now) ? kNever : std::min(group.leaderless_since, now);
  FallbackPhase phase = FallbackPhase::kOff;
  if (ShouldBeActive(context, *raft, group)) {
    phase = FallbackPhase::kActive;
  } else if (has_undecided) {
    phase =
        admission::IsPartitioned(context, id) ? FallbackPhase::kBlocked : FallbackPhase::kDraining;
  }
  SOMETIMES(phase != group.phase && phase == FallbackPhase::kActive, "fallback.entered");
  SOMETIMES(phase != group.phase && group.phase == FallbackPhase::kActive, "fallback.left");
  SOMETIMES(phase == FallbackPhase::kOff && group.phase == FallbackPhase::kDraining,
            "fallback.drained");
  group.phase = phase;
  group.is_manual &= phase == FallbackPhase::kActive;
}

bool Fallback::ShouldBeActive(const ReplicaContext& context, const Raft& raft,
                              const Group& group) const {
  if (group.leaderless_since == kNever ||
      WhyNotServed(context.view(), raft) != FallbackObstacle::kNone)
    return false;
  if (group.is_manual || group.phase == FallbackPhase::kActive) return true;
  // However short the timer is, an ordinary election does not start it.
  const Duration waited = context.step.now.mono - group.leaderless_since;
  if (waited < admission::RecoveryTime(context.step.options) &&
      !admission::IsPartitioned(context, raft.group()))
    return false;
  const std::uint64_t after_ms = raft.late().fallback.after_ms;
  return group.overlay.keys() > 0 ||
         (after_ms != 0 && std::cmp_greater_equal(waited.ns / Milliseconds(1).ns, after_ms));
}

// ---- the overlay -----------------------------------------------------------------------------------------------

void Fallback::FollowLog(ReplicaContext& context, const Raft& raft, Group& group) {
  const LateLogId id = FallbackLogOf(context.view(), raft);
  if (id != group.log) {
    group.log = id;
    group.overlay = {};
    group.reader = {};
  }
  FallbackOverlay& overlay = group.overlay;
  const auto logs = OwnFallbackLogs(context.late, id);
  const auto pending =
      std::ranges::find_if(logs, [](const auto& one) { return one.second.pending() > 0; });
  if (pending == logs.end()) return overlay.DropTo(overlay.last());
  overlay.DropTo({pending->first.origin, pending->second.decided.seq});
  for (const auto& [log_id, own] : LateLogRange{pending, logs.end()}) {
    if (own.pending() == 0 || overlay.last() >= OriginAt{log_id.origin, own.log.durable()})
      continue;
    const OriginSeq after =
        overlay.last().origin == log_id.origin ? overlay.last().seq : own.decided.seq;
    if (own.is_checked && !raft.replays() && after < own.log.durable() &&
        !group.reader.is_reading())
      group.reader.Read(context.step, log_id, own.log, after);
    return;
  }
}

bool Fallback::OnOriginRead(ReplicaContext& context, const OriginRead& read) {
  const auto found = groups_.find(read.group);
  if (found == groups_.end() || !found->second.reader.Awaits(read)) return false;
  Group& group = found->second;
  const LateLog* const own = context.late.Find({read.group, read.era, read.origin});
  if (own == nullptr) {
    group.reader = {};
  } else if (const auto page = group.reader.OnRead(context.step, own->log, read)) {
    SOMETIMES(true, "fallback.overlay_rebuilt");
    OriginAt at{read.origin, OriginSeq(page->end.seq.value() - page->entries.size())};
    for (const OriginEntry& entry : page->entries) {
      at.seq = Next(at.seq);
      if (at > group.overlay.last()) group.overlay.Add(at, entry.payload);
    }
    group.overlay.SkipTo({read.origin, page->end.seq});
  }
  Update(context, read.group);
  return true;
}

// ---- requests --------------------------------------------------------------------------------------------------

// A leader that has appeared since the service admitted the request is no obstacle: later requests wait for this write too.
Reply Fallback::Serve(ReplicaContext& context, const ClientRequest& request, const Payload& stored,
                      Index applied) {
  const StepContext& step = context.step;
  const auto refuse = [&](Refusal refusal) {
    return Reply{request.id, {}, {OutcomeKind::kNotApplied, refusal, {}, {}}};
  };
  const Raft& raft = context.groups.at(request.group);
  if (applied != raft.applied() || WhyNotServed(context.view(), raft) != FallbackObstacle::kNone)
    return refuse(Refusal::kBehind);
  Group& group = groups_.at(request.group);
  if (!Shows(context, group, request.token)) return refuse(Refusal::kBehind);
  const bool writes = request.kind == RequestKind::kFallbackWrite;
  // The reply would wait for the disk without a deadline.
  if (step.disk_stalled && (writes || group.last_write > context.durable))
    return refuse(Refusal::kBusy);
  const TxnBatch batch = FallbackBatchOf(request.payload);
  // Before the clock is verified, the overlay's expiry times come from an estimate, which must hide no stored key.
  const FallbackTime time{step.clock.ReadTimeAt(step.now.mono),
                          MillisOf(step.clock.DateAt(step.now))};
  Outcome outcome{OutcomeKind::kDone, Refusal::kNone, applied, {}};
  if (writes) {
    if (step.space != Space::kEnough && !CommandOnlyDeletes(request.payload.bytes()))
      return refuse(Refusal::kNoSpace);
    const std::optional<FallbackOverlay::Evaluated> write =
        group.overlay.Write(batch, stored, time, FallbackBase(group.log.era, applied));
    if (!write) return refuse(Refusal::kTooBig);
    const bool has_too_many_logs =
        context.late.Find(group.log) == nullptr &&
        std::cmp_greater_equal(std::ranges::distance(OwnFallbackLogs(context.late, group.log)),
                               step.options.era.max_own_logs);
    if (has_too_many_logs || bytes() + write->bytes > step.options.max_fallback_bytes)
      return refuse(Refusal::kFallbackFull);
    Append(context, group, write->writes);
    outcome.result = write->reply;
    outcome.unverified = !step.clock.verified();
  } else {
    outcome.result = group.overlay.Read(batch, stored, time, step.options.kv);
  }
  Token token{group.log.era, {}};
  token.seen.Raise(kLogOrigin, OriginSeq(applied.value()));
  // The logs of earlier boots are decided first, so the last entry stands for them too.
  if (group.overlay.keys() > 0)
    token.seen.Raise(group.overlay.last().origin, group.overlay.last().seq);
  outcome.token = Payload(Encode(token));
  outcome.by_fallback = true;
  return {request.id, group.last_write, std::move(outcome)};
}

// Without a leader, what the node lacks of a token will not come.
bool Fallback::Shows(const ReplicaContext& context, const Group& group, const Payload& token) {
  const Raft& raft = context.groups.at(group.log.group);
  Token wanted;
  if (!Decode(token.bytes(), wanted) || wanted.era > group.log.era ||
      wanted.seen.Of(kLogOrigin).value() > raft.applied().value())
    return false;
  Token stored{wanted.era, {}};
  for (const OriginAt& at : wanted.seen.origins()) {
    if (wanted.era != group.log.era || at.origin.origin != group.log.origin.origin ||
        at > group.overlay.last())
      stored.seen.Raise(at.origin, at.seq);
  }
  return !LacksLateWrites(raft, context.catalogue, stored);
}

void Fallback::Append(ReplicaContext& context, Group& group, const Payload& writes) {
  SOMETIMES(true, "fallback.written");
  Stamp stamp = FirstStampOf(context.step.clock.DateAt(context.step.now));
  for (const auto& [id, own] : OwnFallbackLogs(context.late, group.log))
    stamp = std::max(stamp, Next(own.log.last().stamp));
  stamp = std::max(stamp, Stamp(1));
  group.last_write = context.late.Append(context, group.log, {{stamp, writes}});
  group.overlay.Add({group.log.origin, context.late.Find(group.log)->log.last().seq}, writes);
  context.groups.Touch(group.log.group);
}

FallbackStatus Fallback::StatusOf(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return {};
  const Group& one = found->second;
  return {one.phase, one.is_manual, one.overlay.keys(), one.overlay.bytes()};
}

std::size_t Fallback::bytes() const {
  std::size_t total = 0;
  for (const auto& [id, group] : groups_) total += group.overlay.bytes();
  return total;
}

}  // namespace quorate
