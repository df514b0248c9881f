#include "engine/request/fallback.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "engine/full_disk.h"
#include "engine/late/entry.h"
#include "engine/request/admission.h"
#include "engine/request/fallback_txns.h"

namespace quorate {
namespace {

// Compactions keep the logs below it.
constexpr std::uint64_t kMaxLogFactor = 6;

// A follower that may not campaign never forgets its leader.
bool HearsLeader(const ReplicaView& view, const Raft& raft, MonoTime now) {
  return raft.leads() ||
         (raft.leader() != NodeId() &&
          view.peers.HeardSince(raft.leader(), now - admission::RecoveryTime(view.options)));
}

bool IsLateStateStale(const Raft& raft) {
  return raft.replays() || (raft.incoming() && raft.incoming()->phase == InstallPhase::kSwitching);
}

// Before the clock is verified, the overlay's expiry times come from an estimate, which must hide no stored key.
FallbackView FallbackViewOf(const StepContext& step, const FallbackLog& log) {
  return {log.overlay(), step.options.kv, step.clock.ReadTimeAt(step.now.mono),
          MillisOf(step.clock.DateAt(step.now))};
}

// An eventual era only lists them, and must serve without a quorum. During a replay, their era may be yet to come.
bool HasUndecidedFallback(const LateLogs& late, const Raft& raft) {
  return std::ranges::any_of(late.IdsOf(raft.group()), [&](const LateLogId& id) {
    return ModeOfEra(raft.mode(), id.era) == Mode::kStrong &&
           (raft.mode().mode == Mode::kStrong || id.era > raft.mode().era) &&
           late.Find(id)->pending() > 0;
  });
}

// The cluster expects late writes only from these nodes, and clients must see the node's earlier ones.
void AssertMayServeInFallback(const ReplicaView& view, const Raft& raft, const FallbackLog& log) {
  INVARIANT(!raft.replays());
  INVARIANT(!view.groups.at(kSystemGroup).replays());
  INVARIANT(raft.mode().mode == Mode::kStrong);
  INVARIANT(raft.late().AllowsFallbackOn(view.self()));
  INVARIANT(!raft.late().IsFull(view.options.kv));
  INVARIANT(Contains(raft.configuration().incoming, view.self()));
  for (const LateLogId& id : view.late.IdsOf(raft.group())) {
    const LateLog& late = view.late.logs().at(id);
    if (late.pending() == 0) continue;
    const OriginAt last{id.origin, late.log.last().seq};
    INVARIANT(id.era == raft.mode().era);
    INVARIANT(log.overlay().last() >= last);
  }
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
    if (at.origin == kLogOrigin) return false;
    // A node drains its fallback logs in order. So after a later one, the entry is compacted, or lost with an old copy of its disk.
    const bool is_passed = raft.late().CursorOf(token.era, at.origin).seq >= at.seq ||
                           (ModeOfEra(mode, token.era) == Mode::kStrong && cursors != nullptr &&
                            cursors->HasSuccessorOf(at.origin));
    if (is_passed && !raft.late().IsHeld(token.era, at.origin.origin)) return false;
    // A fallback write has one copy, and the current era may never close. A node that is declared lost still has its own.
    const auto origin = catalogue.origins().find(at.origin.origin);
    if (token.era < mode.era || origin == catalogue.origins().end()) return true;
    const NodeId holder = origin->second.node;
    return !catalogue.IsRetired(at.origin.origin) &&
           (holder == raft.self() || !catalogue.IsLost(holder));
  });
}

bool OwesEarlierFallback(const LateLogs& late, const Raft& raft) {
  return !late.logs().empty() && raft.mode().mode == Mode::kStrong &&
         std::ranges::any_of(late.IdsOf(raft.group()), [&](const LateLogId& id) {
           return id.era < raft.mode().era && ModeOfEra(raft.mode(), id.era) == Mode::kStrong &&
                  late.Find(id)->pending() > 0;
         });
}

// ---- entering and leaving --------------------------------------------------------------------------------------

FallbackObstacle Fallback::WhyNotServed(const ReplicaView& view, const Raft& raft) const {
  if (IsLateStateStale(raft)) return FallbackObstacle::kLoading;
  if (raft.mode().mode != Mode::kStrong) return FallbackObstacle::kNotStrong;
  if (!raft.late().fallback.is_allowed) return FallbackObstacle::kNotAllowed;
  if (!Contains(raft.configuration().incoming, view.self()) || view.writer() == WriterId() ||
      !raft.late().AllowsFallbackOn(view.self()))
    return FallbackObstacle::kNotVoter;
  if (raft.late().IsFull(view.options.kv)) return FallbackObstacle::kListFull;
  const auto group = groups_.find(raft.group());
  const LateBacklog backlog = view.late.Pending(raft.group());
  if (group == groups_.end() || !group->second.log.IsLoaded(view, raft) || !backlog.is_checked ||
      view.groups.at(kSystemGroup).replays())
    return FallbackObstacle::kLoading;
  return backlog.entries > group->second.log.Pending(view.late).entries
             ? FallbackObstacle::kEarlierWrites
             : FallbackObstacle::kNone;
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
      Group& group = groups_.at(request.group);
      group.is_manual = true;
      // So that the node is still the operator's choice after a restart.
      if (group.log.overlay().start() == OriginAt{} && !group.log.HasTooManyLogs(context.view()))
        group.log.Append(context, {});
      if (!context.step.disk_stalled) reply.after = std::max(reply.after, group.log.last_write());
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
  group.log.Follow(context, *raft);
  // Without a state, a request is refused at once, and need not wait first.
  group.knows_keys = (!raft->replays() || raft->state_fault() != StateFault::kNone) &&
                     group.log.IsLoaded(context.view(), *raft) && !group.log.HasGap() &&
                     context.late.Pending(id).entries == group.log.Pending(context.late).entries;
  group.leaderless_since =
      HearsLeader(context.view(), *raft, now) ? kNever : std::min(group.leaderless_since, now);
  FallbackPhase phase = FallbackPhase::kOff;
  if (ShouldBeActive(context, *raft, group)) {
    AssertMayServeInFallback(context.view(), *raft, group.log);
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
  group.is_manual = phase == FallbackPhase::kActive &&
                    (group.is_manual || group.log.overlay().start() != OriginAt{});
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
  return group.log.overlay().keys() > 0 || group.log.overlay().start() != OriginAt{} ||
         (after_ms != 0 && std::cmp_greater_equal(waited.ns / Milliseconds(1).ns, after_ms));
}

bool Fallback::OnOriginRead(ReplicaContext& context, const OriginRead& read) {
  const auto found = groups_.find(read.group);
  if (found == groups_.end() || !found->second.log.OnRead(context, read)) return false;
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
  if (step.disk_stalled && (writes || group.log.last_write() > context.durable))
    return refuse(Refusal::kBusy);
  Outcome outcome{OutcomeKind::kDone, Refusal::kNone, applied, {}};
  if (!writes) {
    outcome.result =
        ReadInFallback(FallbackViewOf(step, group.log), FallbackBatchOf(request.payload), stored);
  } else if (const Refusal refusal = Write(context, request, stored, outcome);
             refusal != Refusal::kNone) {
    return refuse(refusal);
  }
  const FallbackOverlay& overlay = group.log.overlay();
  Token token{group.log.id().era, {}};
  token.seen.Raise(kLogOrigin, OriginSeq(applied.value()));
  // The logs of earlier boots are decided first, so the last entry stands for them too.
  if (overlay.keys() > 0) token.seen.Raise(overlay.last().origin, overlay.last().seq);
  outcome.token = Payload(Encode(token));
  outcome.by_fallback = true;
  return {request.id, group.log.last_write(), std::move(outcome)};
}

Refusal Fallback::Write(ReplicaContext& context, const ClientRequest& request,
                        const Payload& stored, Outcome& outcome) {
  const StepContext& step = context.step;
  const bool has_space = step.space == Space::kEnough;
  if (!has_space && !CommandOnlyDeletes(request.payload.bytes())) return Refusal::kNoSpace;
  FallbackLog& log = groups_.at(request.group).log;
  const FallbackView view = FallbackViewOf(step, log);
  const TxnBatch batch = FallbackBatchOf(request.payload);
  const std::size_t limit = step.options.max_fallback_bytes;
  // It must free rows faster than the batch adds them.
  log.overlay().Expire(view.overlay_ms, step.options.max_late_page_entries + 2 * batch.txns.size());
  const Version base = FallbackBase(log.id().era, outcome.serial);
  std::optional<FallbackEffect> effect = WriteInFallback(view, batch, stored, base);
  if (!effect) return Refusal::kTooBig;
  if (!effect->writes.empty()) {
    const std::size_t growth = log.overlay().GrowthBy(effect->writes);
    const std::size_t bytes_before = bytes();
    const bool was_full = growth > 0 && bytes_before + growth > limit;
    if (has_space) {
      const std::size_t slack =
          std::min(step.options.fallback_log_slack_bytes, limit / 4 / groups_.size());
      log.Compact(context, std::max(growth, effect->writes.size()), slack);
    }
    std::uint64_t logged = 0;
    for (const auto& [id, group] : groups_) logged += group.log.Pending(context.late).bytes;
    const bool fits = !was_full || (log.AwaitsWrite() && growth <= limit);
    if (!fits || logged > kMaxLogFactor * limit || log.HasTooManyLogs(context.view()))
      return Refusal::kFallbackFull;
    SOMETIMES(true, "fallback.written");
    INVARIANT(has_space || IsAllowedOnFullDisk(OriginEntry{{}, effect->writes}));
    const bool may_exceed_limit = log.AwaitsWrite();
    log.Append(context, effect->writes);
    INVARIANT(may_exceed_limit || bytes() <= std::max(bytes_before, limit));
    for (const std::string_view key : effect->new_keys) log.overlay().MarkNew(key);
  }
  outcome.result = effect->reply;
  outcome.unverified = !step.clock.verified();
  return Refusal::kNone;
}

// Without a leader, what the node lacks of a token will not come.
bool Fallback::Shows(const ReplicaContext& context, const Group& group, const Payload& token) {
  const LateLogId& id = group.log.id();
  const Raft& raft = context.groups.at(id.group);
  Token wanted;
  if (!Decode(token.bytes(), wanted) || wanted.era > id.era ||
      wanted.seen.Of(kLogOrigin).value() > raft.applied().value())
    return false;
  Token stored{wanted.era, {}};
  for (const OriginAt& at : wanted.seen.origins()) {
    if (wanted.era != id.era || at.origin.origin != id.origin.origin ||
        at > group.log.overlay().last())
      stored.seen.Raise(at.origin, at.seq);
  }
  return !LacksLateWrites(raft, context.catalogue, stored);
}

bool Fallback::MayHaveWritten(GroupId group, std::span<const std::string_view> keys) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return false;
  const FallbackOverlay& overlay = found->second.log.overlay();
  return !found->second.knows_keys ||
         std::ranges::any_of(keys, [&](std::string_view key) { return overlay.Contains(key); });
}

FallbackStatus Fallback::StatusOf(GroupId group) const {
  const auto found = groups_.find(group);
  if (found == groups_.end()) return {};
  const Group& one = found->second;
  return {one.phase, one.is_manual, one.log.overlay().keys(), one.log.overlay().bytes()};
}

std::size_t Fallback::bytes() const {
  std::size_t total = 0;
  for (const auto& [id, group] : groups_) total += group.log.overlay().bytes();
  return total;
}

}  // namespace quorate
