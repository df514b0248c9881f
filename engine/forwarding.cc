#include "engine/forwarding.h"

#include <algorithm>
#include <utility>

#include "absl/container/btree_set.h"
#include "engine/eventual/token.h"
#include "engine/kv/command.h"
#include "engine/kv/command_view.h"
#include "engine/kv/envelope.h"
#include "engine/kv/quota.h"
#include "engine/mode/switch.h"
#include "engine/raft/quorum.h"

namespace quorate {
namespace {

constexpr std::size_t kEnvelopeSlackBytes = 1024;
constexpr std::size_t kStaleTimers = 64;  // overtaken ones that are left where they are

Outcome NotApplied(Refusal refusal) {
  return {.kind = OutcomeKind::kNotApplied, .refusal = refusal, .serial = {}, .result = {}};
}
Outcome Unknown(Refusal refusal) {
  return {.kind = OutcomeKind::kUnknown, .refusal = refusal, .serial = {}, .result = {}};
}

bool Says(const Payload& reply, ReplyStatus status) {
  return !reply.empty() &&
         static_cast<std::uint8_t>(reply.bytes().front()) == static_cast<std::uint8_t>(status);
}
// The number that the node gave the request says nothing any more: it was not applied under it by this entry.
bool IsRefusedNumber(RequestKind kind, const Payload& reply) {
  if (kind != RequestKind::kCatalogue) return Says(reply, ReplyStatus::kSessionUnknown);
  const absl::StatusOr<CatalogueReply> decoded = DecodeCatalogueReply(reply.bytes());
  return decoded.ok() && decoded->status == CatalogueStatus::kForgotten;
}

// Whatever can be had without an operator has come by then: a leader, an answer, somebody with space.
Duration Patience(const Options& options) { return options.election_timeout_max * 2; }

MonoTime CameAt(const Options& options, const PendingRequest& pending) {
  const Duration timeout = pending.request.timeout;
  return pending.deadline - (timeout > Duration{} ? timeout : options.request_timeout);
}

bool SetsExpiry(const ClientRequest& request) {
  CommandView command;
  if (request.kind != RequestKind::kWrite || !DecodeCommandView(request.payload.bytes(), command))
    return false;
  return command.expiry_ms != 0 ||
         std::any_of(command.writes.begin(), command.writes.end(),
                     [](const WriteView& write) { return write.expiry_ms != 0; });
}

Duration ClockOffset(const StepContext& step) {
  return {step.clock.DateAt(step.now).ns - step.now.mono.ns};
}

// Whether the node's estimate of cluster time, from which an expiry time was computed, has proved wrong.
bool IsMisestimated(const StepContext& step, const PendingRequest& pending) {
  if (!pending.estimate || !step.clock.verified()) return false;
  const Duration error = ClockOffset(step) - *pending.estimate;
  return std::max(error, Duration() - error) > step.options.era.clock.bound / 2;
}

// The pause until the next repetition to somebody who says nothing.
Duration Doubled(const Options& options, Duration pause) {
  const Duration most = std::max(options.resend, options.election_timeout_max);
  return std::min(pause * 2, most);
}

}  // namespace

// Whatever mode the namespace is in: only its log can say what became of the request, or whoever leads it how it stands.
bool Forwarding::GoesByTheLog(const ClientRequest& request) {
  return request.kind == RequestKind::kSwitchMode || request.kind == RequestKind::kSetQuota ||
         request.kind == RequestKind::kInspect ||
         (request.kind == RequestKind::kWrite && request.session != SessionId());
}

std::uint32_t Forwarding::EraOf(const Context& context, const PendingRequest& pending) {
  return context.groups.at(pending.request.group).mode().era;
}

bool Forwarding::IsRead(const PendingRequest& pending) {
  return pending.request.kind == RequestKind::kRead ||
         pending.request.kind == RequestKind::kStaleRead;
}

PendingRequest* Forwarding::Find(RequestId id) {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &slots_[found->second];
}

// ---- coming in -------------------------------------------------------------------------------------------------

std::optional<Refusal> Forwarding::WhyRefused(const Context& context,
                                              const ClientRequest& request) const {
  const Options& options = context.step.options;
  if ((request.kind == RequestKind::kCatalogue) != (request.group == kSystemGroup))
    return Refusal::kMalformed;
  if (request.group == kEveryGroup) return Refusal::kMalformed;
  if (request.payload.size() > options.kv.max_batch_bytes + kEnvelopeSlackBytes)
    return Refusal::kTooBig;
  if (request.kind == RequestKind::kSwitchMode && !DecodeSwitchMode(request.payload.bytes()))
    return Refusal::kMalformed;
  if (request.kind == RequestKind::kSetQuota && !DecodeSetQuota(request.payload.bytes()))
    return Refusal::kMalformed;
  if (size() >= options.max_requests) return Refusal::kBusy;
  if (context.groups.contains(request.group)) return std::nullopt;
  if (context.catalogue.IsGone(request.group)) return Refusal::kNoSuchNamespace;
  if (parked_ >= options.max_parked_requests) return Refusal::kBusy;
  return std::nullopt;
}

void Forwarding::OnRequest(Context& context, const ClientRequest& request) {
  REQUIRE(!by_id_.contains(request.id));
  // An opening of the node's own is what requests within the limit wait for: it does not count against it.
  const std::optional<Refusal> refusal =
      IsOwn(request.id) ? std::nullopt : WhyRefused(context, request);
  if (refusal) return Answer(context, request.id, request.group, NotApplied(*refusal));
  if (free_.empty()) {
    free_.push_back(static_cast<Slot>(slots_.size()));
    slots_.emplace_back();
  }
  const Slot slot = free_.back();
  free_.pop_back();
  by_id_.emplace_hint(by_id_.end(), request.id, slot);
  if (IsOwn(request.id)) ++own_under_way_;

  PendingRequest& pending = slots_[slot];
  pending = PendingRequest{};
  pending.slot = slot;
  pending.request = request;
  if (request.kind == RequestKind::kOpenSession) pending.kind = EntryKind::kOpenSession;
  if (request.kind == RequestKind::kSwitchMode) pending.kind = EntryKind::kSwitchMode;
  if (request.kind == RequestKind::kSetQuota) pending.kind = EntryKind::kSetQuota;
  const Duration timeout =
      request.timeout > Duration{} ? request.timeout : context.step.options.request_timeout;
  pending.deadline = context.step.now.mono + timeout;
  pending.wake_at = kNever;
  if (!context.step.clock.verified() && SetsExpiry(request))
    pending.estimate = ClockOffset(context.step);
  Route(context, pending);
  // Whatever became of it, it is woken by its deadline at the latest.
  if (pending.request.id != request.id) return;
  if (pending.wake_at == kNever) Schedule(pending, pending.deadline);
  WakeIfNotKnownYet(context, pending);
}

void Forwarding::SetStage(PendingRequest& pending, RequestStage stage) {
  if (pending.stage == RequestStage::kParked) --parked_;
  pending.stage = stage;
  if (stage == RequestStage::kParked) ++parked_;
}

// An eventual namespace serves without a majority, so it waits only while cluster time is likely to arrive.
bool Forwarding::WaitsForClock(const Context& context, const Raft& raft,
                               const PendingRequest& pending) {
  const ClusterClock& clock = context.step.clock;
  if (clock.verified()) return false;
  if (raft.mode().mode == Mode::kStrong || GoesByTheLog(pending.request))
    return pending.estimate.has_value();
  const bool has_just_started =
      context.step.now.mono - clock.started_at() < ClusterClock::kNoticeEvery;
  if (pending.request.kind == RequestKind::kWrite) return has_just_started || clock.starts_soon();
  return context.step.expiries.NextOf(raft.group()) != 0 && clock.starts_soon();
}

void Forwarding::OnClockChanged(Context& context) {
  absl::btree_set<GroupId> groups;
  for (const auto& [id, slot] : by_id_) groups.insert(slots_[slot].request.group);
  for (const GroupId group : groups) RouteWaiting(context, group);
}

// Gives a request its next push: to the own log, to the leader, among the reads, or nowhere yet.
void Forwarding::Route(Context& context, PendingRequest& pending) {
  const GroupId group = pending.request.group;
  const auto found = context.groups.find(group);
  if (found == context.groups.end()) return SetStage(pending, RequestStage::kParked);
  Raft& raft = found->second;
  // A repair takes as long as a snapshot does: the client should try another node.
  if (raft.state_fault() != StateFault::kNone && !pending.exposed)
    return OnOwnRefusal(context, pending, Refusal::kLoading);
  if (pending.stage != RequestStage::kReady) {
    if (raft.replays()) return SetStage(pending, RequestStage::kParked);
    const ModeState& mode = raft.mode();
    if (pending.request.min_epoch > mode.epoch)
      return Finish(context, pending, NotApplied(Refusal::kBehind));
    // What was done in a session was done in a strong era, and is known in every mode.
    const Mode serves = pending.request.session != SessionId() ? Mode::kStrong : mode.mode;
    if (pending.request.require_mode.value_or(serves) != serves)
      return Finish(context, pending, NotApplied(Refusal::kWrongMode));
    if (WaitsForClock(context, raft, pending)) {
      SOMETIMES(true, "clock.request_waited");
      if (mode.mode == Mode::kStrong && IsCutOff(context, group))
        return Finish(context, pending, NotApplied(Refusal::kNoLeader));
      return SetStage(pending, RequestStage::kParked);
    }
    if (IsMisestimated(context.step, pending))
      return Finish(context, pending, NotApplied(Refusal::kClockSkewed));
    pending.estimate.reset();
    if (mode.mode == Mode::kEventual && !GoesByTheLog(pending.request))
      return HandOver(context, pending);
  }
  if (pending.request.kind == RequestKind::kStaleRead) {
    Token token;
    if (!Decode(pending.request.token.bytes(), token))
      return Finish(context, pending, NotApplied(Refusal::kMalformed));
    const bool has_limit = pending.request.max_lag > Duration();
    // Its client has seen an era that this node has not come to.
    const bool is_behind = token.era > raft.mode().era;
    if (is_behind && !has_limit) return Finish(context, pending, NotApplied(Refusal::kBehind));
    if (!is_behind && (!has_limit || IsRecent(context, pending.request)))
      return EmitQuery(context, group, {pending.request.id}, raft.applied());
  }
  if (!pending.exposed && IsCutOff(context, group))
    return OnOwnRefusal(context, pending, Refusal::kNoLeader);
  if (IsRead(pending)) {
    SetStage(pending, RequestStage::kAsking);
    reads_[group].waiting.push_back(pending.request.id);
    if (context.gathers_reads) return;
    return AskReads(context, group);
  }
  if (pending.stage == RequestStage::kParked) SetStage(pending, RequestStage::kUnsent);
  if (pending.stage == RequestStage::kUnsent && !TakeNumber(context, pending))
    return WaitForNumber(context, pending);
  Send(context, raft, pending);
}

// ---- writes ----------------------------------------------------------------------------------------------------

// Sends a write unless its last copy went the same way.
void Forwarding::Send(Context& context, Raft& raft, PendingRequest& pending) {
  const NodeId leader = raft.leader();
  const LinkSession over =
      raft.leads() ? LinkSession() : context.step.peers.SessionOf(raft.leader());
  const bool same = pending.sent_in != Term() && pending.sent_in == raft.term() &&
                    pending.sent_to == leader && pending.sent_over == over;
  if (same) return;
  pending.pause = context.step.options.resend;
  Push(context, raft, pending);
}

// Sends a write to whoever leads, if it can be reached, and arms its timer.
void Forwarding::Push(Context& context, Raft& raft, PendingRequest& pending) {
  Schedule(pending, std::min(pending.deadline, context.step.now.mono + pending.pause));
  const RequestId id = pending.request.id;
  const NodeId leader = raft.leader();
  const bool inspects = pending.request.kind == RequestKind::kInspect;
  LinkSession over;
  if (raft.leads()) {
    pending.sent_in = Term();
    if (inspects) return context.step.out.events.inspected.push_back({raft.group(), id});
    switch (raft.Propose(context.step, pending.kind, pending.payload,
                         {context.identity.node, context.boot, id})) {
      case ProposeResult::kAppended:
        break;
      case ProposeResult::kNotLeader:
      case ProposeResult::kHandingOver:
      case ProposeResult::kOutOfContact:
        return;
      case ProposeResult::kBusy:
        return OnOwnRefusal(context, pending, Refusal::kBusy);
      case ProposeResult::kNoSpace:
        return OnOwnRefusal(context, pending, Refusal::kNoSpace);
    }
  } else {
    over = context.step.peers.SessionOf(leader);
    if (leader == NodeId() || over == LinkSession()) return;
    if (inspects) {
      raft.Send(context.step, leader, InspectRequest{id});
    } else {
      Forward forward{.term = raft.term(), .requests = {}};
      forward.requests.push_back({.id = id, .kind = pending.kind, .payload = pending.payload});
      raft.Send(context.step, leader, std::move(forward));
    }
  }
  SOMETIMES(pending.exposed && pending.sent_to != leader, "forward.resent_over_leader_change");
  pending.exposed = !inspects;
  pending.sent_to = leader;
  pending.sent_over = over;
  pending.sent_in = raft.term();
}

// The own log did not take it. If no other copy can have been taken anywhere, that is certain.
void Forwarding::OnOwnRefusal(Context& context, PendingRequest& pending, Refusal refusal) {
  if (pending.exposed) return;
  ReturnNumber(pending);
  Finish(context, pending, NotApplied(refusal));
}

// Whoever is there has answered a question for a leader within a heartbeat, be it with a refusal. A node that asks nobody, since
// it may not lead, waits for longer.
bool Forwarding::IsCutOff(const Context& context, GroupId group) {
  const auto found = context.groups.find(group);
  if (found == context.groups.end()) return false;
  const Raft& raft = found->second;
  if (raft.leader() != NodeId()) return false;
  const Options& options = context.step.options;
  const MonoTime now = context.step.now.mono;
  const MonoTime patience = now - Patience(options);
  const bool has_asked = raft.asks_since() <= now - options.heartbeat;
  if (!has_asked && raft.leader_changed_at() > patience) return false;
  const MonoTime since = has_asked ? std::max(raft.asks_since(), patience) : patience;
  return !IsQuorum(raft.configuration(), [&](NodeId voter) {
    return voter == context.identity.node || context.step.peers.HeardSince(voter, since);
  });
}

void Forwarding::WakeWhenKnown(const Context& context, PendingRequest& pending) {
  const auto found = context.groups.find(pending.request.group);
  if (found == context.groups.end() || found->second.leader() != NodeId() ||
      found->second.asks_since() == kNever)
    return;
  const MonoTime known = found->second.asks_since() + context.step.options.heartbeat;
  Schedule(pending, std::min(pending.wake_at, std::max(known, context.step.now.mono)));
}

void Forwarding::WakeIfNotKnownYet(const Context& context, PendingRequest& pending) {
  const auto raft = context.groups.find(pending.request.group);
  if (raft != context.groups.end() &&
      raft->second.asks_since() > context.step.now.mono - context.step.options.heartbeat)
    WakeWhenKnown(context, pending);
}

// Nobody knows for how long there will be no quorum: what is in doubt is said to be so.
void Forwarding::GiveUp(Context& context, PendingRequest& pending, Refusal refusal) {
  ReturnNumber(pending);
  Finish(context, pending, pending.exposed ? Unknown(refusal) : NotApplied(refusal));
}

void Forwarding::RouteWaiting(Context& context, GroupId group) {
  std::vector<RequestId> due;
  for (const auto& [id, slot] : by_id_) {
    if (slots_[slot].request.group == group) due.push_back(id);
  }
  const auto raft = context.groups.find(group);
  const bool awaits_repair =
      raft != context.groups.end() && raft->second.state_fault() != StateFault::kNone;
  for (const RequestId id : due) {
    PendingRequest* pending = Find(id);
    if (pending == nullptr) continue;
    if (pending->stage == RequestStage::kParked || pending->stage == RequestStage::kReady ||
        awaits_repair)
      Route(context, *pending);
  }
}

void Forwarding::OnLeaderChanged(Context& context, GroupId group) {
  RouteWaiting(context, group);
  ServeWaiting(context, group);
  if (const auto reads = reads_.find(group); reads != reads_.end()) {
    reads->second.pause = context.step.options.resend;
    AskReadsAgain(context, group);
  }
  // Last: whoever is sent again has his timer set anew.
  for (const auto& [id, slot] : by_id_) {
    if (slots_[slot].request.group == group) WakeWhenKnown(context, slots_[slot]);
  }
}

void Forwarding::OnModeChanged(Context& context, GroupId group) {
  std::vector<RequestId> asked;
  for (const auto& [id, slot] : by_id_) {
    if (slots_[slot].request.group == group) asked.push_back(id);
  }
  for (const RequestId id : asked) {
    PendingRequest* pending = Find(id);
    if (pending == nullptr) continue;
    const bool left = pending->exposed || pending->stage == RequestStage::kEvaluated ||
                      GoesByTheLog(pending->request);
    SOMETIMES(pending->stage == RequestStage::kEvaluated, "mode.read_under_way_at_its_end");
    if (pending->stage == RequestStage::kParked) {
      Route(context, *pending);
    } else if (!left) {
      ReturnNumber(*pending);
      Finish(context, *pending, NotApplied(Refusal::kWrongEpoch));
    }
  }
}

// It is served when a number is free. The timer is for openings that came to nothing.
void Forwarding::WaitForNumber(Context& context, PendingRequest& pending) {
  const Options& options = context.step.options;
  const bool lends = pending.request.kind == RequestKind::kWrite;
  if (lends && CameAt(options, pending) <= writes_[pending.request.group].no_space_until)
    return OnOwnRefusal(context, pending, Refusal::kNoSpace);
  const bool again = pending.pause > Duration{};
  pending.pause = again ? Doubled(options, pending.pause) : options.resend;
  Schedule(pending, std::min(pending.deadline, context.step.now.mono + pending.pause));
  if (!std::exchange(pending.queued, true)) QueueOf(pending).push_back(pending.request.id);
}

// ---- what comes back -------------------------------------------------------------------------------------------

void Forwarding::OnResolved(Context& context, const RaftEvents::Resolved& resolved) {
  FinishWrite(context, resolved.request, resolved.took_effect, resolved.reply);
}

void Forwarding::OnAnswered(Context& context, const RaftEvents::Answered& answered) {
  const ForwardedOutcome& outcome = answered.outcome;
  switch (outcome.verdict) {
    case ForwardVerdict::kApplied:
      return FinishWrite(context, outcome.id, outcome.index, outcome.result);
    case ForwardVerdict::kNotLeader:
    case ForwardVerdict::kBusy:
    case ForwardVerdict::kNoSpace:
      break;
  }
  // Not by this copy; another may be on its way. It is sent again at the next leader, or in a little while.
  PendingRequest* pending = Find(outcome.id);
  // A leader without space hands over, if anybody has some.
  const bool nobody_has = pending != nullptr && IsOwn(outcome.id) &&
                          outcome.verdict == ForwardVerdict::kNoSpace &&
                          context.step.now.mono - CameAt(context.step.options, *pending) >
                              Patience(context.step.options);
  if (nobody_has) {
    ReturnNumber(*pending);
    return Finish(context, *pending, Unknown(Refusal::kNoSpace));
  }
  if (pending != nullptr && pending->stage == RequestStage::kReady) TryAgain(context, *pending);
}

void Forwarding::TryAgain(Context& context, PendingRequest& pending) {
  pending.sent_in = Term();
  pending.pause = context.step.options.resend;
  Schedule(pending, std::min(pending.wake_at, context.step.now.mono + pending.pause));
}

void Forwarding::OnInspected(Context& context, RequestId id, const Payload& inspection) {
  PendingRequest* pending = Find(id);
  if (pending == nullptr || pending->request.kind != RequestKind::kInspect)
    return context.step.out.Drop(DropReason::kStaleReply);
  if (inspection.empty()) return TryAgain(context, *pending);
  Finish(context, *pending,
         {.kind = OutcomeKind::kDone, .refusal = {}, .serial = {}, .result = inspection});
}

void Forwarding::FinishWrite(Context& context, RequestId id, Index took_effect,
                             const Payload& result) {
  PendingRequest* pending = Find(id);
  if (pending == nullptr || IsRead(*pending) || pending->request.kind == RequestKind::kInspect) {
    return context.step.out.Drop(DropReason::kStaleReply);
  }
  const GroupId group = pending->request.group;
  const bool numbered = pending->number != SessionSeq();
  ReturnNumber(*pending);
  Outcome outcome{.kind = OutcomeKind::kDone,
                  .refusal = Refusal::kNone,
                  .serial = took_effect,
                  .result = result};
  const bool of_an_era = pending->request.kind == RequestKind::kWrite ||
                         pending->request.kind == RequestKind::kOpenSession;
  if (of_an_era && Says(result, ReplyStatus::kWrongEpoch)) {
    outcome = NotApplied(Refusal::kWrongEpoch);  // by no copy, since that one would be known
  } else if (numbered && IsRefusedNumber(pending->request.kind, result)) {
    // Another copy may have been applied before.
    outcome = Unknown(Refusal::kBusy);
    if (pending->session != SessionId()) {
      std::erase_if(writes_.at(group).sessions,
                    [&](const LentSession& session) { return session.id == pending->session; });
    }
  } else if (IsOwn(id)) {
    for (LentSession& session : writes_.at(group).sessions) {
      if (session.id == SessionId()) session.id = SessionId(took_effect.value());
    }
  }
  // An opening that the log refuses for its mode was made by a node that has not heard of the switch. The next one would
  // be refused as well, and so on as fast as the links are: who waits for it asks again by its timer, or learns the mode.
  const bool is_behind = IsOwn(id) && outcome.refusal == Refusal::kWrongEpoch;
  Finish(context, *pending, std::move(outcome));
  if (!numbered) return;
  ServeWaiting(context, group, &GroupWrites::waiting_for_nonce);
  if (!is_behind) ServeWaiting(context, group, &GroupWrites::waiting_for_session);
}

void Forwarding::OnCatalogueChanged(Context& context) {
  std::vector<RequestId> gone;
  for (const auto& [id, slot] : by_id_) {
    const GroupId group = slots_[slot].request.group;
    if (group != kSystemGroup && context.catalogue.IsGone(group)) gone.push_back(id);
  }
  for (const RequestId id : gone) {
    PendingRequest& pending = *Find(id);
    const Refusal refusal = Refusal::kNoSuchNamespace;
    Finish(context, pending, pending.exposed ? Unknown(refusal) : NotApplied(refusal));
  }
  const auto is_gone = [&](const auto& of_group) {
    return of_group.first != kSystemGroup && context.catalogue.IsGone(of_group.first);
  };
  absl::erase_if(reads_, is_gone);
  absl::erase_if(writes_, is_gone);
}

// ---- time ------------------------------------------------------------------------------------------------------

bool Forwarding::IsStale(const Timer& timer) const {
  const PendingRequest& pending = slots_[timer.slot];
  return pending.request.id != timer.id || pending.wake_at != timer.at;
}

namespace {

// The first one to come in front; of two at one instant the older request.
constexpr auto kLater = [](const auto& a, const auto& b) {
  return std::pair(a.at, a.id) > std::pair(b.at, b.id);
};

}  // namespace

void Forwarding::Schedule(PendingRequest& pending, MonoTime at) {
  if (pending.wake_at == at) return;
  pending.wake_at = at;
  timers_.push_back({at, pending.request.id, pending.slot});
  std::push_heap(timers_.begin(), timers_.end(), kLater);
  DropStaleTimers();
}

// The front one is never overtaken, and the others are never many more than the requests.
void Forwarding::DropStaleTimers() {
  while (!timers_.empty() && IsStale(timers_.front())) {
    std::pop_heap(timers_.begin(), timers_.end(), kLater);
    timers_.pop_back();
  }
  if (timers_.size() <= 2 * by_id_.size() + kStaleTimers) return;
  std::erase_if(timers_, [&](const Timer& timer) { return IsStale(timer); });
  std::make_heap(timers_.begin(), timers_.end(), kLater);
}

void Forwarding::OnTimer(Context& context) {
  while (!timers_.empty() && timers_.front().at <= context.step.now.mono) {
    PendingRequest& pending = slots_[timers_.front().slot];
    if (context.step.now.mono >= pending.deadline) {
      OnDeadline(context, pending);
      continue;
    }
    const RequestId id = pending.request.id;
    Schedule(pending, pending.deadline);
    if (IsRead(pending)) {
      const auto reads = reads_.find(pending.request.group);
      if (reads == reads_.end()) continue;
      OnApplied(context, pending.request.group);  // its wait for an expiry may be over
      if (IsCutOff(context, pending.request.group)) {
        RefuseReads(context, pending.request.group);
        continue;
      }
      const std::optional<ReadBatch>& asked = reads->second.asked;
      if (asked && asked->requests.front() != pending.request.id) continue;  // one asks for all
      reads->second.pause = Doubled(context.step.options, reads->second.pause);
      AskReadsAgain(context, pending.request.group);
    } else if (pending.stage == RequestStage::kReady) {
      const auto raft = context.groups.find(pending.request.group);
      if (raft == context.groups.end()) continue;
      if (IsCutOff(context, pending.request.group)) {
        GiveUp(context, pending, Refusal::kNoLeader);
        continue;
      }
      const bool no_word = pending.sent_in != Term();
      if (no_word) pending.pause = Doubled(context.step.options, pending.pause);
      Push(context, raft->second, pending);
    } else {
      Route(context, pending);
    }
    // Its next pause may be much longer than it takes to know that nobody is there.
    if (PendingRequest* const left = Find(id)) WakeIfNotKnownYet(context, *left);
  }
}

void Forwarding::OnDeadline(Context& context, PendingRequest& pending) {
  const GroupId group = pending.request.group;
  const bool read = IsRead(pending);
  Outcome outcome = Unknown(Refusal::kTimeout);
  if (!pending.exposed) {
    const auto raft = context.groups.find(group);
    outcome = NotApplied(raft == context.groups.end()        ? Refusal::kNoSuchNamespace
                         : raft->second.leader() == NodeId() ? Refusal::kNoLeader
                                                             : Refusal::kTimeout);
  }
  ReturnNumber(pending);
  Finish(context, pending, std::move(outcome));
  if (read) {
    AskReadsAgain(context, group);
  } else {
    ServeWaiting(context, group);
  }
}

void Forwarding::OnStop(Context& context) {
  while (!by_id_.empty()) {
    PendingRequest& pending = slots_[by_id_.begin()->second];
    Finish(context, pending,
           pending.exposed ? Unknown(Refusal::kStopped) : NotApplied(Refusal::kStopped));
  }
}

void Forwarding::HandOver(Context& context, PendingRequest& pending) {
  context.step.out.events.eventual.push_back({pending.request, pending.deadline});
  Forget(pending);
}

void Forwarding::Forget(PendingRequest& pending) {
  const RequestId id = pending.request.id;
  const auto found = by_id_.find(id);
  INVARIANT(found != by_id_.end());
  if (pending.stage == RequestStage::kAsking) LeaveReads(pending);
  if (pending.queued) {
    std::deque<RequestId>& queue = QueueOf(pending);
    queue.erase(std::find(queue.begin(), queue.end(), id));
  }
  SetStage(pending, RequestStage::kUnsent);
  pending.request = ClientRequest{};  // its timers are overtaken; its bytes are let go of
  pending.payload = Payload();
  free_.push_back(found->second);
  by_id_.erase(found);
  DropStaleTimers();
}

void Forwarding::Answer(Context& context, RequestId id, GroupId group, Outcome outcome,
                        PersistSeq after) {
  after = std::max(after, context.step.boot_write);
  if (const auto raft = context.groups.find(group); raft != context.groups.end()) {
    outcome.standing = raft->second.standing();
    after = std::max(after, raft->second.acts_since());
  }
  context.step.out.Emit(Reply{id, after, std::move(outcome)});
}

void Forwarding::Finish(Context& context, PendingRequest& pending, Outcome outcome) {
  const RequestId id = pending.request.id;
  const GroupId group = pending.request.group;
  const MonoTime came_at = CameAt(context.step.options, pending);
  // What a stale read has seen expired stays expired after a restart.
  const bool is_stale = pending.request.kind == RequestKind::kStaleRead;
  const PersistSeq after = is_stale ? context.step.expiries.WriteOf(group) : PersistSeq();
  Forget(pending);
  if (!IsOwn(id)) return Answer(context, id, group, std::move(outcome), after);
  --own_under_way_;
  if (outcome.kind == OutcomeKind::kDone) return;
  ForgetOpening(group);
  // Whoever came later may find some.
  if (outcome.refusal == Refusal::kNoSpace) writes_[group].no_space_until = came_at;
}

}  // namespace quorate
