#include "engine/service/context.h"

#include <algorithm>

namespace quorate::service {
namespace {

bool IsCausedBySwitch(const Context& context, const Scope& scope, const Outcome& outcome) {
  if (outcome.kind != OutcomeKind::kNotApplied) return false;
  if (outcome.refusal == Refusal::kSwitching || outcome.refusal == Refusal::kLatePending)
    return true;
  const Raft* const raft = context.replica().group(scope.group);
  if (outcome.refusal == Refusal::kWrongEpoch) {
    // The log also refuses a command that a fallback write has overtaken (late/submitter.h).
    return !scope.required_mode || (scope.required_mode == Mode::kStrong && raft != nullptr &&
                                    raft->mode().mode == Mode::kStrong && raft->late().is_open());
  }
  if (raft == nullptr || raft->mode().mode != Mode::kEventual) return false;
  // Writes are throttled while the members catch up for a switch, and a new era takes a moment to become ready.
  if (outcome.refusal == Refusal::kBusy) return raft->mode().phase != Phase::kSteady;
  return outcome.refusal == Refusal::kLoading && raft->mode().era > 0 && !raft->refuses_clients();
}

}  // namespace

void EngineQueue::Send(Part part, Ticket ticket, ClientRequest request, MonoTime now) {
  request.id = last_ = Next(last_);
  const bool is_read = request.kind == RequestKind::kRead ||
                       request.kind == RequestKind::kStaleRead ||
                       request.kind == RequestKind::kFallbackRead;
  in_flight_.emplace_hint(in_flight_.end(), last_,
                          Sender{part, ticket, is_read, now, request.group});
  requests_.push_back(std::move(request));
}

void EngineQueue::Sleep(Part part, Ticket ticket, MonoTime until) {
  sleeping_.emplace(until, Sender{.part = part, .ticket = ticket, .is_read = false, .since = {}});
}

const Sender* EngineQueue::Find(RequestId request) const {
  const auto found = in_flight_.find(request);
  return found == in_flight_.end() ? nullptr : &found->second;
}

std::optional<Sender> EngineQueue::TakeSender(RequestId request) {
  const auto found = in_flight_.find(request);
  if (found == in_flight_.end()) return std::nullopt;
  const Sender sender = found->second;
  in_flight_.erase(found);
  return sender;
}

std::optional<Sender> EngineQueue::TakeDue(MonoTime now) {
  if (NextWakeup() > now) return std::nullopt;
  const Sender sender = sleeping_.begin()->second;
  sleeping_.erase(sleeping_.begin());
  return sender;
}

TxnClock ClockOf(const Replica& replica, Now now) {
  return {MillisOf(replica.clock().DateAt(now)), replica.catalogue().calendar().offset_ms};
}

bool IsModeDurable(const Replica& replica, GroupId group) {
  const Raft* const raft = replica.group(group);
  return raft != nullptr && !raft->replays() && raft->acts_since() <= replica.durable_write();
}

// Outcomes overtake each other: that of a write which waited for other members knows nothing of later ones.
Payload MergeTokens(const Payload& a, const Payload& b, const Replica* replica, GroupId group) {
  if (b.empty() || a == b) return a;
  Token first;
  Token second;
  const bool are_tokens = Decode(a.bytes(), first) && Decode(b.bytes(), second);
  REQUIRE(are_tokens);
  if (second.era < first.era) return a;
  if (second.era > first.era || second.seen.Covers(first.seen)) return b;
  SOMETIMES(true, "service.tokens_joined");
  second.seen.Join(first.seen);
  const Era* const era = replica == nullptr ? nullptr : replica->era(group);
  if (era != nullptr && era->era() == second.era) OmitSealed(era->logs().have(), second.seen);
  return Payload(Encode(second));
}

ClientRequest RequestIn(const Scope& scope, RequestKind kind, std::string payload) {
  ClientRequest request;
  request.group = scope.group;
  request.kind = kind;
  request.payload = Payload(std::move(payload));
  request.require_mode = scope.required_mode;
  return request;
}

std::string BatchOf(const TxnClock& clock, const Txn& txn) {
  TxnBatchWriter batch(clock);
  batch.Add(txn);
  return std::move(batch).Finish();
}

Result Done() {
  Result result;
  result.outcome.kind = OutcomeKind::kDone;
  return result;
}

Result ResultOf(const Scope& scope, const Outcome& outcome) {
  Result result{.outcome = {.kind = outcome.kind,
                            .refusal = outcome.refusal,
                            .serial = outcome.serial,
                            .result = {},
                            .token = outcome.token,
                            .unverified = outcome.unverified,
                            .standing = outcome.standing,
                            .by_fallback = outcome.by_fallback}};
  if (outcome.refusal == Refusal::kWrongMode && scope.required_mode && outcome.standing &&
      outcome.standing->mode != *scope.required_mode)
    result.outcome.refusal = Refusal::kWrongEpoch;
  return result;
}

std::optional<MonoTime> SwitchRetries::Next(const Context& context, const Scope& scope,
                                            const Outcome& outcome) {
  if (!IsCausedBySwitch(context, scope, outcome)) return std::nullopt;
  const MonoTime now = context.now.mono;
  if (first_refused_at_ == kNever) first_refused_at_ = now;
  const Duration waited = now - first_refused_at_;
  if (waited >= context.options.request_timeout) return std::nullopt;
  SOMETIMES(outcome.refusal == Refusal::kSwitching, "service.waited_for_switch");
  SOMETIMES(outcome.refusal == Refusal::kWrongEpoch, "service.retried_in_new_mode");
  // The pause grows: at a node that has not heard of the switch, each attempt costs a log entry.
  return now + std::min(Microseconds(500) + waited / 4, context.options.heartbeat);
}

}  // namespace quorate::service
