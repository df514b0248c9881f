#include "engine/service/procedures.h"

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

Footprint FootprintOfRows(const Workspace& workspace) {
  const std::string checksums = workspace.KeyChecksums();
  Footprint footprint{.writes = true, .covers_all_keys = checksums.empty()};
  for (Decoder keys(checksums); keys.left() > 0;) footprint.keys.push_back(keys.U32());
  return footprint;
}

}  // namespace

void ProcedureQueue::Close(ConnectionId connection) {
  for (PendingProcedure& one : pending_) one.is_closed |= one.ticket.connection == connection;
  const auto waiting = pending_.begin() + static_cast<std::ptrdiff_t>(in_flight_);
  pending_.erase(std::remove_if(waiting, pending_.end(),
                                [](const PendingProcedure& one) { return one.is_closed; }),
                 pending_.end());
}

void ProcedureQueue::OnResult(std::optional<Result> result) {
  result_ = std::move(result);
  phase_ = Phase::kAnswered;
}

void ProcedureQueue::Advance(const Context& context, const Outlets& outlets) {
  wakeup_ = kNever;
  if (phase_ == Phase::kRun) ConcludeRun(context, outlets);
  if (phase_ == Phase::kAnswered) ConcludeRequest(context, outlets);
  if (phase_ == Phase::kIdle) StartIfReady(context, outlets);
}

// ---- before a round ------------------------------------------------------------------------------------

void ProcedureQueue::StartIfReady(const Context& context, const Outlets& outlets) {
  const MonoTime now = context.now.mono;
  const bool needs_upgrade = context.replica().cluster_version() < kClusterVersion3;
  // A new cluster reaches its version within moments.
  const Duration timeout = needs_upgrade ? std::min(context.options.election_timeout_max * 2,
                                                    context.options.request_timeout)
                                         : context.options.request_timeout;
  for (; !pending_.empty() && now - pending_.front().since >= timeout; pending_.pop_front()) {
    const PendingProcedure& late = pending_.front();
    const Failure failure = late.has_conflicted ? Failure::kContention : Failure::kNone;
    context.Finish(late.ticket,
                   NotApplied(Refusal::kTimeout, needs_upgrade ? Failure::kNeedsUpgrade : failure));
  }
  if (pending_.empty()) return;
  const std::optional<MonoTime> until =
      needs_upgrade ? now + context.options.heartbeat / 4 : WaitsUntil(context);
  if (until) {
    wakeup_ = std::min(*until, pending_.front().since + timeout);
    return;
  }
  if (!must_catch_up_) return StartRound(context, outlets, std::nullopt);
  // A read waits for the replica, or returns the error that explains why it is behind.
  SOMETIMES(true, "procedure.caught_up_by_read");
  in_flight_ = pending_.size();
  id_ = ++outlets.last_id;
  SendRead(context, outlets, Purpose::kCatchUp, {});
}

// A round on a replica that is behind this node's own replies would most likely fail.
std::optional<MonoTime> ProcedureQueue::WaitsUntil(const Context& context) {
  const MonoTime now = context.now.mono;
  const Duration pause = context.options.heartbeat / 4;
  if (needs_clock_ && !context.replica().clock().verified()) return now + pause;
  const StateMachine* const machine = context.host.machine(scope_.group);
  const Index needed = std::max(last_commit_, pending_.front().acknowledged);
  if (must_catch_up_ || machine == nullptr ||
      (!is_caught_up_ && machine->applied().index < needed)) {
    behind_since_ = std::min(behind_since_, now);
    if (now < behind_since_ + pause) return behind_since_ + pause;
    must_catch_up_ = true;
    return std::nullopt;
  }
  Footprint footprint;
  for (std::size_t i = 0; i < std::min(pending_.size(), context.limits.max_batch_txns); ++i) {
    if (machine->claims().all().empty()) break;
    Footprint own = pending_[i].procedure->footprint();
    own.covers_all_keys |= pending_[i].has_conflicted;  // perhaps on a key that it has not declared
    if (own.writes) footprint.Join(own);
  }
  if (!footprint.writes) return std::nullopt;
  const std::optional<MonoTime> until =
      claim_wait_.Until(context, scope_.group, footprint, context.replica().self());
  SOMETIMES(until.has_value(), "procedure.waited_for_claim");
  return until;
}

void ProcedureQueue::StartRound(const Context& context, const Outlets& outlets,
                                std::optional<Result> read) {
  Workspace workspace(context.host, scope_.group, context.clock, context.options.kv);
  // Only the procedures that started before the read may be answered from it.
  const std::size_t max_count = read ? in_flight_ : context.limits.max_batch_txns;
  if (read) workspace.Preload(*gets_, std::move(std::get<TxnResult>(read->body).results));
  std::vector<Round::Member> members;
  for (const PendingProcedure& one : pending_) {
    if (members.size() == max_count || (!members.empty() && pending_.front().runs_alone)) break;
    members.push_back({one.procedure, one.compares});
  }
  in_flight_ = members.size();
  id_ = ++outlets.last_id;
  round_ = std::make_shared<Round>(id_, std::move(members), std::move(workspace),
                                   context.limits.max_batch_bytes);
  outlets.rounds.push_back(round_);
  result_ = std::move(read);
  started_at_ = context.now.mono;
  was_clock_verified_ = context.replica().clock().verified();
  behind_since_ = kNever;
  is_caught_up_ = needs_clock_ = false;
  phase_ = Phase::kRunning;
}

// ---- after a run ---------------------------------------------------------------------------------------

void ProcedureQueue::ConcludeRun(const Context& context, const Outlets& outlets) {
  in_flight_ = round_->members().size();
  SOMETIMES(in_flight_ > 1, "procedure.shared_round");
  const Workspace& workspace = round_->workspace();
  if (workspace.is_too_big()) return Refuse(context, NotApplied(Refusal::kTooBig));
  must_catch_up_ = workspace.has_failed();
  needs_clock_ = !was_clock_verified_ && workspace.sets_expiry();
  if (must_catch_up_ || needs_clock_) return EndAttempt();
  if (workspace.has_writes() && claim_wait_.Until(context, scope_.group, FootprintOfRows(workspace),
                                                  context.replica().self())) {
    for (std::size_t i = 0; i < in_flight_; ++i) pending_[i].has_conflicted = true;
    return EndAttempt();
  }
  claim_wait_ = {};
  if (workspace.has_writes() || has_claim_) return SendCommit(context, outlets);
  if (result_ && !workspace.has_read_replica()) {
    SOMETIMES(true, "procedure.answered_from_read");
    return Finish(context, *std::exchange(result_, std::nullopt));
  }
  gets_ = workspace.Gets();
  SendRead(context, outlets, Purpose::kValidate, workspace.Compares());
}

void ProcedureQueue::SendCommit(const Context& context, const Outlets& outlets) {
  const Workspace& workspace = round_->workspace();
  ClaimOp claim{.node = context.replica().self().value(), .round = id_};
  OwnedTxn txn = workspace.Compares();
  workspace.AddWrites(txn);
  txn.Add(claim);
  const std::string keys = workspace.KeyChecksums();
  const Duration hold = (context.options.heartbeat + (context.now.mono - started_at_)) * 2;
  claim.hold_ms = static_cast<std::uint64_t>(hold.ns / Milliseconds(1).ns) + 1;
  claim.keys = keys;
  txn.AddOtherwise(claim);
  const std::size_t bytes = EncodedSize(*txn);
  purpose_ = Purpose::kCommit;
  phase_ = Phase::kSent;
  outlets.writes.Add(context, {scope_},
                     {.ticket = {Procedures::kConnection, id_},
                      .txn = std::move(txn),
                      .summary = {},
                      .bytes = bytes,
                      .is_alone = true},
                     {});
}

void ProcedureQueue::SendRead(const Context& context, const Outlets& outlets, Purpose purpose,
                              OwnedTxn txn) {
  txn.Add(CountOp{});  // a transaction needs an operation
  if (purpose == Purpose::kValidate) {
    for (const TxnOp& get : gets_->then) txn.AddOtherwise(get);
  }
  Payload token;
  for (std::size_t i = 0; i < in_flight_; ++i) token = MergeTokens(token, pending_[i].token);
  const ReadOptions options{
      .scope = scope_,
      .kind = scope_.reads_stale ? RequestKind::kStaleRead : RequestKind::kRead,
      .required_mode = scope_.required_mode};
  purpose_ = purpose;
  phase_ = Phase::kSent;
  std::deque<PendingRead> reads;
  reads.push_back({{Procedures::kConnection, id_}, options, std::move(txn)});
  outlets.reads.Add(context, reads, 1, token, 0);
}

// ---- after a request -----------------------------------------------------------------------------------

void ProcedureQueue::ConcludeRequest(const Context& context, const Outlets& outlets) {
  if (!result_) return EndAttempt();
  Result result = *std::exchange(result_, std::nullopt);
  if (purpose_ == Purpose::kCatchUp) {
    must_catch_up_ = false;
    behind_since_ = kNever;
    is_caught_up_ = result.is_done();
    return is_caught_up_ ? EndAttempt() : Finish(context, result);
  }
  const ReplyStatus status =
      result.is_done() ? std::get<TxnResult>(result.body).status : ReplyStatus::kMalformed;
  const bool is_conflict = status == ReplyStatus::kConditionFailed;
  if (purpose_ == Purpose::kCommit) {
    has_claim_ = is_conflict;
    if (result.is_done()) last_commit_ = result.outcome.serial;
    // It went through the log only to release the claim.
    if (status != ReplyStatus::kOk && !round_->workspace().has_writes()) return EndAttempt();
  }
  if (status == ReplyStatus::kOk) return Finish(context, result);
  if (!is_conflict) return Refuse(context, result);
  SOMETIMES(purpose_ == Purpose::kCommit, "procedure.commit_conflicted");
  for (std::size_t i = 0; i < in_flight_; ++i) pending_[i].has_conflicted = true;
  const bool has_rows = purpose_ == Purpose::kValidate && !gets_->then.empty() &&
                        context.now.mono - pending_.front().since < context.options.request_timeout;
  if (has_rows) return StartRound(context, outlets, std::move(result));
  EndAttempt();
}

void ProcedureQueue::Refuse(const Context& context, const Result& result) {
  if (in_flight_ == 1 || !MayConcernSome(result)) return Finish(context, result);
  SOMETIMES(true, "procedure.round_split");
  for (std::size_t i = 0; i < in_flight_; ++i) pending_[i].runs_alone = true;
  EndAttempt();
}

void ProcedureQueue::Finish(const Context& context, const Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  const bool has_succeeded = txn != nullptr && txn->status <= ReplyStatus::kConditionFailed;
  for (std::size_t i = 0; i < in_flight_; ++i) {
    Result own{.outcome = result.outcome, .failure = result.failure};
    if (txn != nullptr) {
      TxnResult& body = own.body.emplace<TxnResult>(TxnResult{txn->status, txn->revision});
      own.started_ms = round_->workspace().clock().now_ms;
      if (has_succeeded)
        body.status =
            round_->members()[i].has_run ? ReplyStatus::kOk : ReplyStatus::kConditionFailed;
    }
    context.Finish(pending_[i].ticket, std::move(own));
  }
  pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(in_flight_));
  EndAttempt();
}

void ProcedureQueue::EndAttempt() {
  std::erase_if(pending_, [](const PendingProcedure& one) { return one.is_closed; });
  in_flight_ = 0;
  round_.reset();
  result_.reset();
  phase_ = Phase::kIdle;
}

// ---- all scopes ----------------------------------------------------------------------------------------

void Procedures::Add(const Scope& scope, PendingProcedure pending) {
  auto queue = std::find_if(queues_.begin(), queues_.end(),
                            [&scope](const ProcedureQueue& one) { return one.scope() == scope; });
  if (queue == queues_.end()) queue = queues_.emplace(queue, scope);
  queue->Add(std::move(pending));
}

void Procedures::Close(ConnectionId connection) {
  for (ProcedureQueue& queue : queues_) queue.Close(connection);
}

ProcedureQueue& Procedures::QueueOf(std::uint64_t id) {
  const auto queue = std::find_if(queues_.begin(), queues_.end(),
                                  [id](const ProcedureQueue& one) { return one.id() == id; });
  REQUIRE(queue != queues_.end());
  has_news_ = true;
  return *queue;
}

void Procedures::OnRoundRun(const Round& round) { QueueOf(round.id()).OnRoundRun(); }

void Procedures::OnResult(std::uint64_t id, std::optional<Result> result) {
  QueueOf(id).OnResult(std::move(result));
}

void Procedures::OnStateChanged(GroupId group) {
  for (const ProcedureQueue& queue : queues_)
    has_news_ |= queue.is_waiting() && queue.scope().group == group;
}

void Procedures::Advance(const Context& context, Reads& reads, Writes& writes) {
  has_news_ = false;
  // Numbers that differ between boots keep traces unambiguous.
  if (last_id_ == 0) last_id_ = context.replica().boot().value() << 20;
  for (ProcedureQueue& queue : queues_) queue.Advance(context, {reads, writes, rounds_, last_id_});
  queues_.remove_if([](const ProcedureQueue& queue) { return queue.is_empty(); });
}

MonoTime Procedures::NextWakeup() const {
  MonoTime at = kNever;
  for (const ProcedureQueue& queue : queues_) at = std::min(at, queue.wakeup());
  return at;
}

}  // namespace quorate::service
