#include "engine/request/forwarding.h"

#include <algorithm>
#include <utility>

#include <set>
#include "engine/eventual/token.h"
#include "engine/full_disk.h"
#include "engine/replica/era_table.h"
#include "engine/request/admission.h"

namespace quorate {
namespace {

Outcome NotApplied(Refusal refusal) {
  return {.kind = OutcomeKind::kNotApplied, .refusal = refusal, .serial = {}, .result = {}};
}
Outcome Unknown(Refusal refusal) {
  return {.kind = OutcomeKind::kUnknown, .refusal = refusal, .serial = {}, .result = {}};
}
Outcome Interrupted(const PendingRequest& pending, Refusal refusal) {
  return pending.exposed ? Unknown(refusal) : NotApplied(refusal);
}
Outcome DoneAt(Index serial, const Payload& result) {
  return {
      .kind = OutcomeKind::kDone, .refusal = Refusal::kNone, .serial = serial, .result = result};
}

bool Says(const Payload& reply, ReplyStatus status) {
  return !reply.empty() &&
         static_cast<std::uint8_t>(reply.bytes().front()) == static_cast<std::uint8_t>(status);
}
// Whether the state machine has forgotten the session or nonce that this node gave the request.
bool IsRefusedNumber(RequestKind kind, const Payload& reply) {
  if (kind != RequestKind::kCatalogue) return Says(reply, ReplyStatus::kSessionUnknown);
  const absl::StatusOr<CatalogueReply> decoded = DecodeCatalogueReply(reply.bytes());
  return decoded.ok() && decoded->status == CatalogueStatus::kForgotten;
}

// The service may have admitted an unpinned request in an eventual era, which waits for no late write.
bool AwaitsLateWrites(const ReplicaContext& context, const Raft& raft,
                      const ClientRequest& request) {
  const bool uses_keys = request.kind == RequestKind::kWrite ||
                         request.kind == RequestKind::kRead ||
                         request.kind == RequestKind::kStaleRead;
  if (uses_keys && !request.require_mode && OwesEarlierFallback(context.late, raft)) return true;
  Token token;
  return !request.token.empty() && Decode(request.token.bytes(), token) &&
         LacksLateWrites(raft, context.catalogue, token);
}

// The catalogue's requests are all decided by its leader.
bool RefusesRequests(const Raft& raft) {
  return raft.refuses_clients() && raft.group() != kSystemGroup;
}

// Whether the token names an era, a seal or a member that only later entries than this node's could have brought.
bool IsTokenAhead(const ReplicaContext& context, const Raft& raft, const ClientRequest& request) {
  Token token;
  if (request.token.empty() || !Decode(request.token.bytes(), token)) return false;
  if (token.era != raft.mode().era) return token.era > raft.mode().era;
  if (raft.mode().mode != Mode::kEventual) return false;
  if (token.seen.seal() > raft.log().last().index) return true;
  // The writes of a new member can arrive before the entries that add it, which a full disk holds up for long.
  const EraSlot* const slot = context.eras.Current(context.groups, raft.group());
  const auto is_known = [&](const OriginAt& at) {
    return context.catalogue.origins().contains(at.origin.origin) ||
           (slot != nullptr && slot->era.logs().have().Holds(at));
  };
  if (std::ranges::all_of(token.seen.origins(), is_known)) return false;
  // Only a catalogue that has followed the namespace's changes of members can tell.
  return context.catalogue.members_at() >= raft.configuration().ordered_at;
}

void EmitOutcome(ReplicaContext& context, RequestId id, GroupId group, Outcome outcome,
                 PersistSeq after = {}) {
  after = std::max(after, context.step.boot_write);
  if (const Raft* raft = context.groups.Find(group)) {
    outcome.standing = raft->standing();
    after = std::max(after, raft->acts_since());
  }
  context.step.out.Emit(Reply{id, after, std::move(outcome)});
}

}  // namespace

// ---- routing ---------------------------------------------------------------------------------------------------

void Forwarding::OnRequests(ReplicaContext& context, const std::vector<ClientRequest>& requests) {
  for (auto one = requests.begin(); one != requests.end(); ++one) {
    if (one->kind == RequestKind::kConflicts) continue;  // see ConflictPoll
    if (one->kind == RequestKind::kStartFallback) continue;
    const auto next = one + 1;
    const bool continues = next != requests.end() && next->group == one->group &&
                           one->kind == RequestKind::kRead && next->kind == RequestKind::kRead;
    const bool has_gathered = std::exchange(gathers_reads_, continues);
    OnRequest(context, *one);
    // The last read of the batch may have been refused.
    if (has_gathered && !continues) reads_.Ask(context, table_, one->group);
  }
}

void Forwarding::OnRequest(ReplicaContext& context, const ClientRequest& request) {
  REQUIRE(table_.Find(request.id) == nullptr);
  // The limits do not apply to a session opening of this node, because admitted requests wait for it.
  const std::optional<Refusal> refusal =
      IsOwn(request.id) ? std::nullopt : admission::WhyRefused(context, table_, request);
  if (refusal) return EmitOutcome(context, request.id, request.group, NotApplied(*refusal));
  PendingRequest& pending = table_.Add(context.step, request);
  pending.estimate = admission::ClockEstimate(context.step, request);
  Route(context, pending);
  if (pending.request.id != request.id) return;  // answered or handed over
  if (pending.wake_at == kNever) table_.Schedule(pending, pending.deadline);
  WakeIfNotKnownYet(context, pending);
}

void Forwarding::Route(ReplicaContext& context, PendingRequest& pending) {
  const GroupId group = pending.request.group;
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return table_.SetStage(pending, RequestStage::kParked);
  // A repair takes as long as a snapshot does: the client should try another node.
  if (RefusesRequests(*raft) && !pending.exposed)
    return RefuseUnlessExposed(context, pending, Refusal::kLoading);
  if (pending.uses_fallback()) {
    if (raft->replays() || raft->mode().mode != Mode::kStrong)
      return RefuseUnlessExposed(context, pending, Refusal::kBehind);
    return ReadBatches::Evaluate(context.step, table_, group, {pending.request.id},
                                 raft->applied());
  }
  if (pending.stage != RequestStage::kReady && !CheckMode(context, *raft, pending)) return;
  if (pending.request.kind == RequestKind::kStaleRead && !NeedsReadIndex(context, *raft, pending))
    return;
  if (!pending.exposed && admission::IsPartitioned(context, group))
    return RefuseUnlessExposed(context, pending, Refusal::kNoLeader);
  if (pending.is_read()) {
    table_.SetStage(pending, RequestStage::kAsking);
    reads_.Add(pending);
    if (!gathers_reads_) reads_.Ask(context, table_, group);
    return;
  }
  if (pending.stage == RequestStage::kParked) table_.SetStage(pending, RequestStage::kUnsent);
  if (pending.stage == RequestStage::kUnsent && !TakeNumber(context, pending))
    return WaitForNumber(context, pending);
  SendIfNewRoute(context, *raft, pending);
}

bool Forwarding::CheckMode(ReplicaContext& context, const Raft& raft, PendingRequest& pending) {
  const auto park = [&] {
    table_.SetStage(pending, RequestStage::kParked);
    return false;
  };
  const auto refuse = [&](Refusal refusal) {
    Finish(context, pending, NotApplied(refusal));
    return false;
  };
  if (raft.replays()) return park();
  if (pending.is_read() && !CheckToken(context, raft, pending)) return false;
  const ModeState& mode = raft.mode();
  if (pending.request.min_epoch > mode.epoch) return refuse(Refusal::kBehind);
  // A session's writes were made in a strong era, and their results are known in every mode.
  const Mode serves = pending.request.session != SessionId() ? Mode::kStrong : mode.mode;
  if (pending.request.require_mode.value_or(serves) != serves) return refuse(Refusal::kWrongMode);
  if (mode.mode == Mode::kStrong && AwaitsLateWrites(context, raft, pending.request))
    return refuse(admission::IsPartitioned(context, raft.group()) ? Refusal::kBehind
                                                                  : Refusal::kLatePending);
  if (admission::WaitsForClock(context.step, raft, pending)) {
    SOMETIMES(true, "clock.request_waited");
    const bool in_vain =
        mode.mode == Mode::kStrong && admission::IsPartitioned(context, raft.group());
    return in_vain ? refuse(Refusal::kNoLeader) : park();
  }
  if (admission::IsMisestimated(context.step, pending)) return refuse(Refusal::kClockSkewed);
  pending.estimate.reset();
  if (mode.mode != Mode::kEventual || admission::NeedsLeader(pending.request)) return true;
  context.step.out.events.eventual.push_back({pending.request, pending.deadline});
  Remove(pending);
  return false;
}

// After a restore of all nodes, a token can name what the cluster has lost and will never reach. A read index tells that from a lag.
bool Forwarding::CheckToken(ReplicaContext& context, const Raft& raft, PendingRequest& pending) {
  if (!IsTokenAhead(context, raft, pending.request)) return true;
  if (pending.token_check == TokenCheck::kDone) {
    SOMETIMES(true, "old_disk.token_of_lost_writes");
    pending.request.token = {};
    return true;
  }
  if (raft.leader() == NodeId()) return true;
  pending.token_check = TokenCheck::kAsking;
  table_.SetStage(pending, RequestStage::kAsking);
  reads_.Add(pending);
  if (!gathers_reads_) reads_.Ask(context, table_, raft.group());
  return false;
}

void Forwarding::EndTokenCheck(ReplicaContext& context, PendingRequest& pending,
                               TokenCheck result) {
  pending.token_check = result;
  table_.SetStage(pending, RequestStage::kParked);
  table_.Schedule(pending, pending.deadline);
  Route(context, pending);
}

bool Forwarding::NeedsReadIndex(ReplicaContext& context, const Raft& raft,
                                PendingRequest& pending) {
  const ClientRequest& request = pending.request;
  Token token;
  const bool is_valid = Decode(request.token.bytes(), token);
  const bool has_limit = request.max_lag > Duration();
  // Its client has seen an era that this node has not reached.
  const bool is_behind = token.era > raft.mode().era;
  if (!is_valid || (is_behind && !has_limit)) {
    Finish(context, pending, NotApplied(is_valid ? Refusal::kBehind : Refusal::kMalformed));
    return false;
  }
  if (is_behind || (has_limit && !reads_.IsRecent(context.step.now.mono, request))) return true;
  ReadBatches::Evaluate(context.step, table_, request.group, {request.id}, raft.applied());
  return false;
}

void Forwarding::RouteWaiting(ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  const bool awaits_repair = raft != nullptr && RefusesRequests(*raft);
  for (const RequestId id : table_.IdsOf(group)) {
    PendingRequest* pending = table_.Find(id);
    if (pending == nullptr) continue;
    if (pending->stage == RequestStage::kParked || pending->stage == RequestStage::kReady ||
        awaits_repair)
      Route(context, *pending);
  }
}

void Forwarding::OnLeaderChanged(ReplicaContext& context, GroupId group) {
  RouteWaiting(context, group);
  ServeQueues(context, group);
  reads_.OnLeaderChanged(context, table_, group);
  // Last, because sending a request resets its timer.
  for (const RequestId id : table_.IdsOf(group)) WakeWhenKnown(context, table_.at(id));
}

void Forwarding::OnModeChanged(ReplicaContext& context, GroupId group) {
  for (const RequestId id : table_.IdsOf(group)) {
    PendingRequest* pending = table_.Find(id);
    if (pending == nullptr) continue;
    const bool continues = pending->exposed || pending->stage == RequestStage::kEvaluated ||
                           admission::NeedsLeader(pending->request);
    SOMETIMES(pending->stage == RequestStage::kEvaluated, "mode.read_under_way_at_its_end");
    if (pending->stage == RequestStage::kParked) {
      Route(context, *pending);
    } else if (!continues) {
      numbers_.Return(*pending);
      Finish(context, *pending, NotApplied(Refusal::kWrongEpoch));
    }
  }
}

void Forwarding::OnClockChanged(ReplicaContext& context) {
  std::set<GroupId> groups;
  for (const RequestId id : table_.Ids()) groups.insert(table_.at(id).request.group);
  for (const GroupId group : groups) RouteWaiting(context, group);
}

// ---- sending writes --------------------------------------------------------------------------------------------

// false: the write must wait for a reply that frees a number, or for a new implicit session.
bool Forwarding::TakeNumber(ReplicaContext& context, PendingRequest& pending) {
  if (numbers_.Take(context, pending)) return true;
  if (pending.request.kind != RequestKind::kWrite) return false;
  if (const auto opening = numbers_.BeginOpening(context.step.options, pending.request.group))
    OnRequest(context, *opening);
  return false;
}

// The timer covers a session opening that fails.
void Forwarding::WaitForNumber(ReplicaContext& context, PendingRequest& pending) {
  const Options& options = context.step.options;
  if (numbers_.LacksSpace(pending)) return RefuseUnlessExposed(context, pending, Refusal::kNoSpace);
  const bool again = pending.pause > Duration{};
  pending.pause = again ? DoubledPause(options, pending.pause) : options.resend;
  table_.Schedule(pending, std::min(pending.deadline, context.step.now.mono + pending.pause));
  numbers_.Enqueue(pending);
}

void Forwarding::ServeQueues(ReplicaContext& context, GroupId group) {
  ServeQueue(context, group, WriteNumbers::Queue::kNonce);
  ServeQueue(context, group, WriteNumbers::Queue::kSession);
}

// In order of arrival, while numbers are free.
void Forwarding::ServeQueue(ReplicaContext& context, GroupId group, WriteNumbers::Queue queue) {
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return;
  while (const std::optional<RequestId> id = numbers_.Front(group, queue)) {
    PendingRequest& pending = table_.at(*id);
    const bool waits = pending.stage == RequestStage::kUnsent;
    if (waits && !TakeNumber(context, pending)) return;
    numbers_.Dequeue(pending);
    if (waits) SendIfNewRoute(context, *raft, pending);
  }
}

void Forwarding::SendIfNewRoute(ReplicaContext& context, Raft& raft, PendingRequest& pending) {
  const NodeId leader = raft.leader();
  const LinkSession over = raft.leads() ? LinkSession() : context.step.peers.SessionOf(leader);
  const bool same = pending.sent_in != Term() && pending.sent_in == raft.term() &&
                    pending.sent_to == leader && pending.sent_over == over;
  if (same) return;
  pending.pause = context.step.options.resend;
  SendToLeader(context, raft, pending);
}

// Arms the retry timer even if no leader is reachable.
void Forwarding::SendToLeader(ReplicaContext& context, Raft& raft, PendingRequest& pending) {
  StepContext& step = context.step;
  // A large write takes longer to commit, and each copy of it costs as much again.
  const Duration for_size =
      step.options.resend * static_cast<std::int64_t>(pending.payload.size() >> 20);
  table_.Schedule(pending, std::min(pending.deadline, step.now.mono + pending.pause + for_size));
  const RequestId id = pending.request.id;
  const NodeId leader = raft.leader();
  const bool inspects = pending.request.kind == RequestKind::kInspect;
  LinkSession over;
  if (raft.leads()) {
    pending.sent_in = Term();
    if (inspects) return step.out.events.inspected.push_back({raft.group(), id});
    switch (raft.Propose(step, pending.kind, pending.payload, {context.self(), context.boot, id})) {
      case ProposeResult::kAppended:
        break;
      case ProposeResult::kNotLeader:
      case ProposeResult::kHandingOver:
      case ProposeResult::kOutOfContact:
        return;
      case ProposeResult::kBusy:
        return RefuseUnlessExposed(context, pending, Refusal::kBusy);
      case ProposeResult::kNoSpace:
        return RefuseUnlessExposed(context, pending, Refusal::kNoSpace);
    }
  } else {
    over = step.peers.SessionOf(leader);
    if (leader == NodeId() || over == LinkSession()) return;
    if (inspects) {
      raft.Send(step, leader, InspectRequest{id});
    } else if (raft.QuorumLacksSpace(step) &&
               !IsAllowedOnFullDisk(raft.group(), {{}, pending.kind, pending.payload})) {
      return RefuseUnlessExposed(context, pending, Refusal::kNoSpace);
    } else {
      // It waits behind the node's other writes on the way there, and behind those of all nodes on the way to the followers.
      const Duration for_link = step.options.TimeToSend(4 * table_.bytes());
      if (for_link > for_size)
        table_.Schedule(pending,
                        std::min(pending.deadline, step.now.mono + pending.pause + for_link));
      Forward forward{.term = raft.term(), .requests = {}};
      forward.requests.push_back({.id = id, .kind = pending.kind, .payload = pending.payload});
      raft.Send(step, leader, std::move(forward));
    }
  }
  SOMETIMES(pending.exposed && pending.sent_to != leader, "forward.resent_over_leader_change");
  pending.exposed = !inspects;
  pending.sent_to = leader;
  pending.sent_over = over;
  pending.sent_in = raft.term();
}

void Forwarding::RetrySoon(const StepContext& step, PendingRequest& pending) {
  pending.sent_in = Term();
  pending.pause = step.options.resend;
  table_.Schedule(pending, std::min(pending.wake_at, step.now.mono + pending.pause));
}

// ---- replies ---------------------------------------------------------------------------------------------------

void Forwarding::OnResolved(ReplicaContext& context, const RaftEvents::Resolved& resolved) {
  FinishWrite(context, resolved.request, resolved.took_effect, resolved.reply);
}

void Forwarding::OnAnswered(ReplicaContext& context, const RaftEvents::Answered& answered) {
  const ForwardedOutcome& outcome = answered.outcome;
  switch (outcome.verdict) {
    case ForwardVerdict::kApplied:
      return FinishWrite(context, outcome.id, outcome.index, outcome.result);
    case ForwardVerdict::kNotLeader:
    case ForwardVerdict::kBusy:
    case ForwardVerdict::kNoSpace:
      break;
  }
  // This copy was refused, but another may be in flight.
  PendingRequest* pending = table_.Find(outcome.id);
  if (pending == nullptr) return;
  // By now, a leader without disk space would have transferred leadership if any member had space.
  if (IsOwn(outcome.id) && outcome.verdict == ForwardVerdict::kNoSpace &&
      context.step.now.mono - pending->arrived_at > admission::RecoveryTime(context.step.options)) {
    numbers_.Return(*pending);
    return Finish(context, *pending, Unknown(Refusal::kNoSpace));
  }
  if (pending->stage == RequestStage::kReady) RetrySoon(context.step, *pending);
}

void Forwarding::OnInspected(ReplicaContext& context, RequestId id, const Payload& inspection) {
  PendingRequest* pending = table_.Find(id);
  if (pending == nullptr || pending->request.kind != RequestKind::kInspect)
    return context.step.out.Drop(DropReason::kStaleReply);
  if (inspection.empty()) return RetrySoon(context.step, *pending);
  Finish(context, *pending, DoneAt(Index(), inspection));
}

void Forwarding::FinishWrite(ReplicaContext& context, RequestId id, Index took_effect,
                             const Payload& result) {
  PendingRequest* pending = table_.Find(id);
  if (pending == nullptr || pending->is_read() || pending->request.kind == RequestKind::kInspect)
    return context.step.out.Drop(DropReason::kStaleReply);
  const GroupId group = pending->request.group;
  const bool numbered = pending->number != SessionSeq();
  numbers_.Return(*pending);
  Outcome outcome = DoneAt(took_effect, result);
  const bool of_an_era = pending->request.kind == RequestKind::kWrite ||
                         pending->request.kind == RequestKind::kOpenSession;
  if (of_an_era && Says(result, ReplyStatus::kWrongEpoch)) {
    outcome = NotApplied(Refusal::kWrongEpoch);  // the session would know of an applied copy
  } else if (numbered && IsRefusedNumber(pending->request.kind, result)) {
    outcome = Unknown(Refusal::kBusy);  // another copy may have been applied earlier
    if (pending->session != SessionId()) numbers_.DropSession(group, pending->session);
  } else if (IsOwn(id)) {
    numbers_.OnOpened(group, SessionId(took_effect.value()));
  }
  // If the log refuses an opening for its mode, this node has not learned of a switch yet. An immediate retry would be
  // refused too, in a tight loop, so the queued writes wait for their timers or for the new mode.
  const bool is_behind = IsOwn(id) && outcome.refusal == Refusal::kWrongEpoch;
  Finish(context, *pending, std::move(outcome));
  if (!numbered) return;
  ServeQueue(context, group, WriteNumbers::Queue::kNonce);
  if (!is_behind) ServeQueue(context, group, WriteNumbers::Queue::kSession);
}

void Forwarding::OnConfirmed(ReplicaContext& context, const RaftEvents::Confirmed& confirmed) {
  if (!reads_.OnConfirmed(table_, confirmed)) return context.step.out.Drop(DropReason::kStaleReply);
  if (context.step.space == Space::kLow) OnSpaceLow(context);
  OnApplied(context, confirmed.group);
  reads_.Ask(context, table_, confirmed.group);
}

void Forwarding::OnApplied(ReplicaContext& context, GroupId group) {
  for (const RequestId id : reads_.EvaluateReady(context, table_, group)) {
    if (group == kSystemGroup) {
      Finish(context, table_.at(id), DoneAt(context.groups.at(group).applied(), Payload()));
    } else {
      EndTokenCheck(context, table_.at(id), TokenCheck::kDone);
    }
  }
}

void Forwarding::OnQueryAnswered(ReplicaContext& context, const Answered& answered,
                                 Fallback& fallback) {
  for (const QueryAnswer& answer : answered.answers) {
    PendingRequest* pending = table_.Find(answer.request);
    if (pending == nullptr) continue;  // its deadline has passed
    if (pending->uses_fallback()) {
      Reply reply = fallback.Serve(context, pending->request, answer.reply, answered.at.index);
      Finish(context, *pending, std::move(reply.outcome), reply.after);
    } else if (!ReadBatches::ShowsOverdueKey(context, *pending, answer.reply)) {
      Finish(context, *pending, DoneAt(answered.at.index, answer.reply));
    } else if (context.step.clock.starts_soon()) {
      table_.SetStage(*pending, RequestStage::kParked);  // it is read again with cluster time
    } else {
      RefuseUnlessExposed(context, *pending, Refusal::kTimeout);
    }
  }
}

// ---- timers ----------------------------------------------------------------------------------------------------

void Forwarding::OnTimer(ReplicaContext& context) {
  while (PendingRequest* pending = table_.NextDue(context.step.now.mono)) {
    if (context.step.now.mono >= pending->deadline) {
      OnDeadline(context, *pending);
      continue;
    }
    const RequestId id = pending->request.id;
    table_.Schedule(*pending, pending->deadline);
    if (!Retry(context, *pending)) continue;
    // Its next pause may be much longer than it takes to detect a partition.
    if (PendingRequest* const left = table_.Find(id)) WakeIfNotKnownYet(context, *left);
  }
}

bool Forwarding::Retry(ReplicaContext& context, PendingRequest& pending) {
  const GroupId group = pending.request.group;
  if (pending.is_read()) {
    if (!reads_.Keeps(group)) return false;
    const RequestId own = pending.request.id;
    if (group != kSystemGroup) OnApplied(context, group);  // its wait for an expiry may be over
    if (table_.Find(own) == nullptr) return false;
    if (!admission::IsPartitioned(context, group)) return reads_.OnTimer(context, table_, pending);
    for (const RequestId id : reads_.Abandon(context.groups.at(group))) {
      PendingRequest& read = table_.at(id);
      if (read.token_check == TokenCheck::kAsking) {
        reads_.Remove(read);
        EndTokenCheck(context, read, TokenCheck::kNone);
      } else {
        RefuseUnlessExposed(context, read, Refusal::kNoLeader);
      }
    }
    return false;
  }
  if (pending.stage != RequestStage::kReady) {
    Route(context, pending);
    return true;
  }
  Raft* raft = context.groups.Find(group);
  if (raft == nullptr) return false;
  if (admission::IsPartitioned(context, group)) {
    GiveUp(context, pending, Refusal::kNoLeader);
    return false;
  }
  const bool no_reply = pending.sent_in != Term();
  if (no_reply) pending.pause = DoubledPause(context.step.options, pending.pause);
  SendToLeader(context, *raft, pending);
  return true;
}

void Forwarding::OnDeadline(ReplicaContext& context, PendingRequest& pending) {
  const GroupId group = pending.request.group;
  const bool is_read = pending.is_read();
  Outcome outcome = Unknown(Refusal::kTimeout);
  if (!pending.exposed) {
    const Raft* raft = context.groups.Find(group);
    outcome = NotApplied(raft == nullptr              ? Refusal::kNoSuchNamespace
                         : raft->leader() == NodeId() ? Refusal::kNoLeader
                                                      : Refusal::kTimeout);
  }
  numbers_.Return(pending);
  Finish(context, pending, std::move(outcome));
  if (is_read) return reads_.AskAgain(context, table_, group);
  ServeQueues(context, group);
}

void Forwarding::WakeWhenKnown(const ReplicaContext& context, PendingRequest& pending) {
  const Raft* raft = context.groups.Find(pending.request.group);
  if (raft == nullptr || raft->leader() != NodeId() || raft->asks_since() == kNever) return;
  const MonoTime known = raft->asks_since() + context.step.options.heartbeat;
  table_.Schedule(pending, std::min(pending.wake_at, std::max(known, context.step.now.mono)));
}

void Forwarding::WakeIfNotKnownYet(const ReplicaContext& context, PendingRequest& pending) {
  const Raft* raft = context.groups.Find(pending.request.group);
  if (raft != nullptr &&
      raft->asks_since() > context.step.now.mono - context.step.options.heartbeat)
    WakeWhenKnown(context, pending);
}

// ---- ending requests -------------------------------------------------------------------------------------------

void Forwarding::OnSpaceLow(ReplicaContext& context) {
  for (const RequestId id : reads_.BeyondLog(context.groups))
    RefuseUnlessExposed(context, table_.at(id), Refusal::kNoSpace);
}

void Forwarding::OnCatalogueChanged(ReplicaContext& context) {
  for (const RequestId id : table_.Ids()) {
    PendingRequest& pending = table_.at(id);
    if (pending.request.group != kSystemGroup && context.catalogue.IsGone(pending.request.group))
      Finish(context, pending, Interrupted(pending, Refusal::kNoSuchNamespace));
  }
  reads_.ForgetDropped(context.catalogue);
  numbers_.ForgetDropped(context.catalogue);
}

void Forwarding::EndAll(ReplicaContext& context, Refusal refusal) {
  for (const RequestId id : table_.Ids()) {
    PendingRequest& pending = table_.at(id);
    Finish(context, pending, Interrupted(pending, refusal));
  }
}

// A refusal is certain only if no other copy can have been accepted.
void Forwarding::RefuseUnlessExposed(ReplicaContext& context, PendingRequest& pending,
                                     Refusal refusal) {
  if (pending.exposed) return;
  numbers_.Return(pending);
  Finish(context, pending, NotApplied(refusal));
}

void Forwarding::GiveUp(ReplicaContext& context, PendingRequest& pending, Refusal refusal) {
  numbers_.Return(pending);
  Finish(context, pending, Interrupted(pending, refusal));
}

void Forwarding::Finish(ReplicaContext& context, PendingRequest& pending, Outcome outcome,
                        PersistSeq after) {
  const RequestId id = pending.request.id;
  const GroupId group = pending.request.group;
  const MonoTime arrived_at = pending.arrived_at;
  // A key that a stale read has seen expired must stay expired after a restart.
  if (pending.request.kind == RequestKind::kStaleRead) after = context.step.expiries.WriteOf(group);
  Remove(pending);
  if (!IsOwn(id)) return EmitOutcome(context, id, group, std::move(outcome), after);
  if (outcome.kind != OutcomeKind::kDone)
    numbers_.OnOpeningFailed(group, outcome.refusal, arrived_at);
}

void Forwarding::Remove(PendingRequest& pending) {
  if (pending.stage == RequestStage::kAsking) reads_.Remove(pending);
  numbers_.Dequeue(pending);
  table_.Remove(pending);
}

}  // namespace quorate
