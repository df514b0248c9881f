#include "engine/service/procedure_queue.h"

#include <algorithm>
#include <utility>

namespace quorate::service {
namespace {

// Whether the procedures of a round could fare differently by themselves.
bool MayConcernSome(const Result& result) {
  const Refusal refusal = result.outcome.refusal;
  return result.is_done() || refusal == Refusal::kWrongMode || refusal == Refusal::kOverQuota ||
         refusal == Refusal::kTooBig || refusal == Refusal::kNoSpace ||
         refusal == Refusal::kClockSkewed;
}

ReplyStatus StatusOfTxn(const Result& result) {
  return result.is_done() ? std::get<TxnResult>(result.body).status : ReplyStatus::kMalformed;
}

Duration PollInterval(const Context& context) { return context.options.heartbeat / 4; }

std::uint64_t HoldMs(Duration hold) {
  return static_cast<std::uint64_t>(hold.ns / Milliseconds(1).ns) + 1;
}

// Its next run gets a state of its own, and so a full timeout.
void MarkAsReader(const Context& context, PendingProcedure& pending) {
  if (!std::exchange(pending.is_reader, true) && pending.conflicts == 0 && !pending.needs_pin)
    pending.since = context.now.mono;
  pending.needs_pin = true;
}

}  // namespace

void ProcedureQueue::Add(PendingProcedure pending, const Payload& token) {
  pending.arrival = ++last_arrival_;
  pending.footprint = pending.procedure->footprint();
  token_ = MergeTokens(token_, token);
  if (timeout_at_ == kNever) timeout_at_ = pending.since;
  lanes_.Add(std::move(pending));
}

void ProcedureQueue::Close(ConnectionId connection) {
  const auto is_its = [&](const auto* one) { return one->ticket.connection == connection; };
  if (std::ranges::any_of(members_, is_its)) return closed_.push_back(connection);
  lanes_.Erase(connection);
}

void ProcedureQueue::OnRoundRun() {
  round_->Unpin();
  phase_ = Phase::kRun;
}

void ProcedureQueue::OnResult(std::optional<Result> result) {
  result_ = std::move(result);
  phase_ = Phase::kAnswered;
}

void ProcedureQueue::Advance(const Context& context, const Outlets& outlets) {
  if (phase_ == Phase::kRun) ConcludeRun(context, outlets);
  if (phase_ == Phase::kAnswered) {
    const std::optional<Result> result = std::exchange(result_, std::nullopt);
    if (result && purpose_ == Purpose::kCommit) ConcludeCommit(context, *result);
    if (result && purpose_ != Purpose::kCommit) ConcludeRead(context, *result);
    EndAttempt();
  }
  if (NextTimeout() <= context.now.mono) RefuseLate(context);
}

void ProcedureQueue::RefuseLate(const Context& context) {
  const Duration timeout = context.options.request_timeout;
  timeout_at_ = kNever;
  lanes_.PopWhile([&](const PendingProcedure& one) {
    if (context.now.mono < one.since + timeout) {
      timeout_at_ = std::min(timeout_at_, one.since + timeout);
      return false;
    }
    const Failure failure =
        one.conflicts > 0 && !one.is_reader ? Failure::kContention : Failure::kNone;
    context.Finish(one.ticket, NotApplied(Refusal::kTimeout, failure));
    return true;
  });
}

// ---- before a round ------------------------------------------------------------------------------------

std::shared_ptr<Round> ProcedureQueue::StartRound(const Context& context, const Outlets& outlets,
                                                  Pace pace, std::size_t node_lanes,
                                                  MonoTime& retry_at) {
  const auto must_wait = [&retry_at](std::optional<MonoTime> until) {
    retry_at = std::min(retry_at, until.value_or(kNever));
    return until.has_value();
  };
  ProcedureLanes::Members selected =
      lanes_.Select(pace, std::min(max_members_, context.limits.max_batch_txns),
                    [&](PendingProcedure& one) { return !must_wait(WaitsUntil(context, one)); });
  if (selected.empty() || must_wait(WaitsForReplicaUntil(context, *selected.front())))
    return nullptr;
  id_ = ++outlets.last_id;
  const auto lacks_barrier = [this](const PendingProcedure* one) {
    return (one->is_reader || one->pace == Pace::kSlow) && one->arrival > barrier_.last_arrival;
  };
  if (must_catch_up_ || std::ranges::any_of(selected, lacks_barrier)) {
    // A read waits for the replica, or returns the error that explains why it is behind.
    SOMETIMES(true, "procedure.caught_up_by_read");
    SendRead(context, outlets, Purpose::kCatchUp);
    return nullptr;
  }
  members_ = std::move(selected);
  if (pace == Pace::kQuick) max_members_ = SIZE_MAX;
  std::vector<Round::Member> members;
  members.reserve(members_.size());
  for (const PendingProcedure* const one : members_)
    members.push_back({one->procedure, one->compares, one->passed ? &*one->passed : nullptr});
  members.front().may_be_preempted = pace == Pace::kQuick && node_lanes > 1;
  round_ = std::make_shared<Round>(
      id_, std::move(members),
      Workspace(context.host, scope_.group, context.clock, context.options.kv),
      context.limits.max_batch_bytes, std::ranges::any_of(members_, &PendingProcedure::needs_pin));
  started_at_ = context.now.mono;
  was_clock_verified_ = context.replica().clock().verified();
  behind_since_ = kNever;
  is_caught_up_ = false;
  phase_ = Phase::kRunning;
  return round_;
}

std::optional<MonoTime> ProcedureQueue::WaitsUntil(const Context& context,
                                                   PendingProcedure& pending) const {
  if (pending.needs_clock && !context.replica().clock().verified())
    return context.now.mono + PollInterval(context);
  if (!pending.footprint.writes) return std::nullopt;
  const std::optional<MonoTime> until =
      pending.claim_wait.Until(context, scope_.group, pending.footprint, context.replica().self());
  SOMETIMES(until.has_value(), "procedure.waited_for_claim");
  return until;
}

// A round on a replica that is behind this node's own replies would most likely fail.
std::optional<MonoTime> ProcedureQueue::WaitsForReplicaUntil(const Context& context,
                                                             const PendingProcedure& first) {
  const StateMachine* const machine = context.host.machine(scope_.group);
  const Index needed = std::max(last_commit_, first.acknowledged);
  if (!must_catch_up_ && machine != nullptr &&
      (is_caught_up_ || machine->applied().index >= needed))
    return std::nullopt;
  behind_since_ = std::min(behind_since_, context.now.mono);
  const MonoTime until = behind_since_ + PollInterval(context);
  if (context.now.mono < until) return until;
  must_catch_up_ = true;
  return std::nullopt;
}

// ---- after a run ---------------------------------------------------------------------------------------

void ProcedureQueue::ConcludeRun(const Context& context, const Outlets& outlets) {
  members_.resize(round_->members().size());
  SOMETIMES(members_.size() > 1, "procedure.shared_round");
  if (IsVoid(context)) return EndAttempt();
  const Workspace& workspace = round_->workspace();
  if (workspace.has_writes()) return SendCommit(context, outlets);
  if (claim_ && !KeepsClaim(context)) {
    claim_.reset();
    OwnedTxn release;
    release.Add(ClaimOp{.node = context.replica().self().value(), .round = ++outlets.last_id});
    SendWrite(context, outlets, outlets.last_id, std::move(release));
  }
  was_past_barrier_ = IsPastBarrier();
  // Before an eventual era shows a key as expired, a read has to write the time to disk.
  if (was_past_barrier_ && !workspace.view().is_eventual()) {
    FinishFromView(context);
    return EndAttempt();
  }
  SendRead(context, outlets,
           was_past_barrier_ || workspace.is_wide() ? Purpose::kBarrier : Purpose::kCompare);
}

bool ProcedureQueue::IsVoid(const Context& context) {
  const Workspace& workspace = round_->workspace();
  PendingProcedure& last = *members_.back();
  if (workspace.has_failed() && members_.size() > 1) max_members_ = members_.size() - 1;
  switch (workspace.fault()) {
    case Workspace::Fault::kNone:
      break;
    case Workspace::Fault::kTooBig:
      last.runs_alone = true;
      if (members_.size() == 1) Finish(context, NotApplied(Refusal::kTooBig));
      return true;
    case Workspace::Fault::kUnreadable:
      must_catch_up_ = true;
      return true;
    case Workspace::Fault::kOutdated:
      last.needs_pin = true;
      return true;
    case Workspace::Fault::kPreempted:
      SOMETIMES(true, "procedure.preempted");
      last.pace = Pace::kSlow;
      last.needs_pin = true;
      lanes_.MoveToBack(last.ticket.connection);
      return true;
  }
  if (round_->members().back().depends_on_passed) {
    SOMETIMES(true, "procedure.depended_on_passed");
    last.runs_alone = true;
    return true;
  }
  const bool has_writes = workspace.has_writes();
  const bool needs_clock = !was_clock_verified_ && workspace.sets_expiry();
  bool is_void = needs_clock;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    PendingProcedure& one = *members_[i];
    one.footprint = round_->members()[i].used;
    one.is_reader &= !one.footprint.writes;
    one.needs_clock = needs_clock && members_.size() == 1;
    one.runs_alone |= needs_clock;
    // Its compares would make the others conflict with nearly every write.
    const bool is_wide_reader =
        has_writes && !one.footprint.writes && one.footprint.covers_all_keys;
    if (is_wide_reader) MarkAsReader(context, one);
    if (!is_wide_reader && !WaitsUntil(context, one)) continue;
    if (!std::exchange(is_void, true) && i > 0) max_members_ = i;
  }
  return is_void;
}

// Whether the round has seen one state, which has all that was acknowledged before its procedures arrived.
bool ProcedureQueue::IsPastBarrier() const {
  const ReplicaView& view = round_->workspace().view();
  const KvMeta& meta = view.meta();
  const auto is_covered = [this](const auto* one) { return one->arrival <= barrier_.last_arrival; };
  if (!view.is_consistent() || !std::ranges::all_of(members_, is_covered) ||
      meta.applied.index < std::max(last_commit_, barrier_.outcome.serial))
    return false;
  if (barrier_.outcome.token.empty()) return !view.is_eventual();
  Token token;
  return view.is_eventual() && Decode(barrier_.outcome.token.bytes(), token) &&
         token.era == meta.mode.era && meta.merged.Covers(token.seen) && meta.coverage.redo.empty();
}

bool ProcedureQueue::KeepsClaim(const Context& context) const {
  return claim_ && context.now.mono < claim_->until && lanes_.Contains(claim_->claimant) &&
         std::ranges::count(members_, claim_->claimant, &PendingProcedure::ticket) == 0;
}

void ProcedureQueue::SendWrite(const Context& context, const Outlets& outlets, std::uint64_t id,
                               OwnedTxn txn) {
  const std::size_t bytes = EncodedSize(*txn);
  outlets.writes.Add(context, {scope_},
                     {.ticket = {kProcedureConnection, id},
                      .txn = std::move(txn),
                      .summary = {},
                      .bytes = bytes,
                      .is_alone = true},
                     {});
}

void ProcedureQueue::SendCommit(const Context& context, const Outlets& outlets) {
  const Workspace& workspace = round_->workspace();
  OwnedTxn txn = workspace.Compares();
  workspace.AddWrites(txn);
  const MonoTime now = context.now.mono;
  const auto writes = [](const PendingProcedure* one) { return one->footprint.writes; };
  Claim& next = claim_on_conflict_ = {(*std::ranges::find_if(members_, writes))->ticket,
                                      workspace.KeyChecksums(),
                                      now + (context.options.heartbeat + (now - started_at_)) * 2};
  // A node has one claim, which each commit replaces.
  ClaimOp claim{.node = context.replica().self().value(), .round = id_};
  if (!KeepsClaim(context)) claim_.reset();
  if (claim_) {
    SOMETIMES(true, "procedure.claim_kept");
    claim.hold_ms = HoldMs(claim_->until - now);
    claim.keys = claim_->keys;
    next = {claim_->claimant,
            next.keys.empty() || claim.keys.empty() ? "" : next.keys + claim_->keys,
            std::max(next.until, claim_->until)};
    if (next.keys.size() > context.options.kv.max_claimed_keys * sizeof(std::uint32_t))
      next.keys.clear();
  }
  txn.Add(claim);
  claim.hold_ms = HoldMs(next.until - now);
  claim.keys = next.keys;
  txn.AddOtherwise(claim);
  purpose_ = Purpose::kCommit;
  phase_ = Phase::kSent;
  SendWrite(context, outlets, id_, std::move(txn));
}

void ProcedureQueue::SendRead(const Context& context, const Outlets& outlets, Purpose purpose) {
  OwnedTxn txn = purpose == Purpose::kCompare ? round_->workspace().Compares() : OwnedTxn();
  txn.Add(CountOp{});  // a transaction needs an operation
  const ReadOptions options{
      .scope = scope_,
      .kind = scope_.reads_stale ? RequestKind::kStaleRead : RequestKind::kRead,
      .required_mode = scope_.required_mode};
  purpose_ = purpose;
  phase_ = Phase::kSent;
  read_after_ = last_arrival_;
  BlockPool pool;
  PendingReads reads{PoolAllocator<PendingRead>(pool)};
  reads.push_back({{kProcedureConnection, id_}, options, std::move(txn)});
  outlets.reads.Add(context, reads, 1, token_, 0);
}

// ---- after a request -----------------------------------------------------------------------------------

void ProcedureQueue::ConcludeRead(const Context& context, const Result& result) {
  if (result.is_done()) barrier_ = {read_after_, result.outcome};
  if (purpose_ == Purpose::kCatchUp) {
    must_catch_up_ = false;
    behind_since_ = kNever;
    is_caught_up_ = result.is_done();
    if (is_caught_up_) return;
    return lanes_.PopWhile([&](const PendingProcedure& one) {
      if (one.arrival <= read_after_) context.Finish(one.ticket, result);
      return one.arrival <= read_after_;
    });
  }
  const ReplyStatus status = StatusOfTxn(result);
  if (status > ReplyStatus::kConditionFailed) return Refuse(context, result);
  if (purpose_ == Purpose::kCompare && status == ReplyStatus::kOk) return Finish(context, result);
  // The date by which an eventual era hid keys must not be from before the procedures arrived.
  if (was_past_barrier_ || (!round_->workspace().view().is_eventual() && IsPastBarrier()))
    return FinishFromView(context);
  for (PendingProcedure* const one : members_) MarkAsReader(context, *one);
}

void ProcedureQueue::ConcludeCommit(const Context& context, const Result& result) {
  const ReplyStatus status = StatusOfTxn(result);
  if (result.is_done()) last_commit_ = result.outcome.serial;
  if (status == ReplyStatus::kOk) return Finish(context, result);
  if (status != ReplyStatus::kConditionFailed) return Refuse(context, result);
  SOMETIMES(true, "procedure.commit_conflicted");
  claim_ = claim_on_conflict_;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    PendingProcedure& one = *members_[i];
    const ConnectionId connection = one.ticket.connection;
    one.claim_wait = {};
    ++one.conflicts;
    // Taking readers out of a pipeline cuts it into many rounds, so that is put off.
    const bool is_pipelined =
        (i > 0 && members_[i - 1]->ticket.connection == connection) ||
        (i + 1 < members_.size() && members_[i + 1]->ticket.connection == connection);
    if (!one.footprint.writes && (!is_pipelined || one.conflicts >= kAttemptsPerTurn))
      MarkAsReader(context, one);
    if (one.conflicts % kAttemptsPerTurn == 0) lanes_.MoveToBack(connection);
  }
}

void ProcedureQueue::Refuse(const Context& context, const Result& result) {
  if (members_.size() == 1 || !MayConcernSome(result)) return Finish(context, result);
  SOMETIMES(true, "procedure.round_split");
  for (PendingProcedure* const one : members_) one->runs_alone = true;
}

void ProcedureQueue::FinishFromView(const Context& context) {
  SOMETIMES(true, "procedure.answered_from_read");
  const ReplicaView& view = round_->workspace().view();
  const KvMeta& meta = view.meta();
  Result result = Done();
  result.outcome.standing = StandingOf(meta.mode);
  if (view.is_eventual()) {
    result.outcome.token = Payload(Encode(Token{meta.mode.era, meta.merged}));
  } else {
    result.outcome.serial = meta.applied.index;
  }
  result.body.emplace<TxnResult>(TxnResult{ReplyStatus::kOk, meta.revision});
  Finish(context, result);
}

void ProcedureQueue::Finish(const Context& context, const Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  const bool has_succeeded = txn != nullptr && txn->status <= ReplyStatus::kConditionFailed;
  for (std::size_t i = 0; i < members_.size(); ++i) {
    Result own{.outcome = result.outcome, .failure = result.failure};
    if (txn != nullptr) {
      TxnResult& body = own.body.emplace<TxnResult>(TxnResult{txn->status, txn->revision});
      own.started_ms = round_->workspace().clock().now_ms;
      if (has_succeeded)
        body.status =
            round_->members()[i].has_run ? ReplyStatus::kOk : ReplyStatus::kConditionFailed;
    }
    const Ticket ticket = members_[i]->ticket;
    context.Finish(ticket, std::move(own));
    PendingProcedure* const next = lanes_.Pop(ticket.connection);
    if (next == nullptr) continue;
    if (next->passed && (i + 1 == members_.size() || members_[i + 1] != next)) {
      lanes_.Erase(ticket.connection);
      continue;
    }
    if (result.is_done()) next->since = context.now.mono;
    if (!result.is_done()) timeout_at_ = context.now.mono;
  }
}

void ProcedureQueue::EndAttempt() {
  members_.clear();
  for (const ConnectionId connection : std::exchange(closed_, {})) lanes_.Erase(connection);
  round_.reset();
  phase_ = Phase::kIdle;
}

}  // namespace quorate::service
