#include "engine/request/admission.h"

#include <algorithm>

#include "engine/kv/txn.h"
#include "engine/late/entry.h"
#include "engine/mode/switch.h"
#include "engine/raft/quorum.h"
#include "engine/replica/status.h"
#include "engine/request/fallback_txns.h"
#include "engine/rows/quota.h"

namespace quorate::admission {
namespace {

constexpr std::size_t kEnvelopeSlackBytes = 1024;

bool SetsExpiry(const ClientRequest& request) {
  TxnBatch batch;
  return request.kind == RequestKind::kWrite &&
         DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch) &&
         std::ranges::any_of(batch.txns, [](const Txn& txn) { return Summarize(txn).sets_expiry; });
}

std::size_t MaxPayloadBytes(const ClientRequest& request, const KvLimits& limits) {
  constexpr std::size_t kBytesPerOperation = 64;  // besides its strings
  if (!TxnBatchOf(request.payload.bytes())) return limits.max_batch_bytes + kEnvelopeSlackBytes;
  return limits.max_txn_bytes + kBytesPerOperation * limits.max_txn_operations +
         kEnvelopeSlackBytes;
}

// Whether the request removes a member that the working majority needs. The leaders check again before each step, so this
// only spares the operator a change that would stay pending.
bool PutsQuorumAtRisk(const ReplicaContext& context, const ClientRequest& request) {
  const absl::StatusOr<CatalogueCommand> command = DecodeCatalogueCommand(request.payload.bytes());
  const auto* const change = command.ok() ? std::get_if<ChangeMembers>(&*command) : nullptr;
  if (change == nullptr) return false;
  NodeSet members = WantedMembers(context.view());
  const NodeSet unavailable = UnavailableMembers(context.view(), context.step.now.mono);
  const auto works = [&](NodeId member) { return !Contains(unavailable, member); };
  // Without a majority now, the change may be the remedy. Removing a failed member never hurts.
  if (!Contains(members, change->remove) || !works(change->remove) ||
      !IsQuorum(context.groups.at(kSystemGroup).configuration(), works))
    return false;
  Remove(members, change->remove);
  if (change->add != NodeId()) Insert(members, change->add);  // it must catch up first
  return !members.empty() && !IsQuorum(ConfigurationOf(members), works);
}

bool MisusesFallback(const ClientRequest& request) {
  const bool writes = request.kind == RequestKind::kFallbackWrite;
  if (!writes && request.kind != RequestKind::kFallbackRead) return false;
  const TxnBatch batch = FallbackBatchOf(request.payload);
  return batch.txns.empty() || std::ranges::any_of(batch.txns, [writes](const Txn& txn) {
           return Summarize(txn).writes != writes;
         });
}

Duration ClockOffset(const StepContext& step) {
  return {step.clock.DateAt(step.now).ns - step.now.mono.ns};
}

}  // namespace

std::optional<Refusal> WhyRefused(const ReplicaContext& context, const RequestTable& table,
                                  const ClientRequest& request) {
  const Options& options = context.step.options;
  if (context.is_removed) return Refusal::kRemoved;
  // A read of the system group has no query. It is done once this node's catalogue is up to date.
  const bool awaits_catalogue = request.kind == RequestKind::kRead &&
                                request.group == kSystemGroup && request.payload.empty();
  if ((request.kind == RequestKind::kCatalogue || awaits_catalogue) !=
      (request.group == kSystemGroup))
    return Refusal::kMalformed;
  if (request.group == kEveryGroup) return Refusal::kMalformed;
  if (request.payload.size() > MaxPayloadBytes(request, options.kv)) return Refusal::kTooBig;
  if (MisusesFallback(request)) return Refusal::kMalformed;
  if (request.kind == RequestKind::kWrite && !TxnBatchOf(request.payload.bytes()))
    return Refusal::kMalformed;
  if (request.kind == RequestKind::kSwitchMode && !DecodeSwitchMode(request.payload.bytes()))
    return Refusal::kMalformed;
  if (request.kind == RequestKind::kSetQuota && !DecodeSetQuota(request.payload.bytes()))
    return Refusal::kMalformed;
  if (request.kind == RequestKind::kLate && !DecodeLateEntry(request.payload.bytes()))
    return Refusal::kMalformed;
  if (request.kind == RequestKind::kCatalogue && PutsQuorumAtRisk(context, request)) {
    SOMETIMES(true, "members.refused_for_quorum");
    return Refusal::kQuorumAtRisk;
  }
  if (table.of_clients() >= options.max_requests) return Refusal::kBusy;
  if (context.groups.contains(request.group)) return std::nullopt;
  if (context.catalogue.IsGone(request.group)) return Refusal::kNoSuchNamespace;
  if (table.parked() >= options.max_parked_requests) return Refusal::kBusy;
  return std::nullopt;
}

bool NeedsLeader(const ClientRequest& request) {
  return request.kind == RequestKind::kSwitchMode || request.kind == RequestKind::kSetQuota ||
         request.kind == RequestKind::kInspect || request.kind == RequestKind::kLate ||
         (request.kind == RequestKind::kWrite && request.session != SessionId());
}

std::optional<Duration> ClockEstimate(const StepContext& step, const ClientRequest& request) {
  if (step.clock.verified() || !SetsExpiry(request)) return std::nullopt;
  return ClockOffset(step);
}

// An eventual namespace serves without a majority, so it waits only while cluster time is likely to arrive.
bool WaitsForClock(const StepContext& step, const Raft& raft, const PendingRequest& pending) {
  const ClusterClock& clock = step.clock;
  if (clock.verified()) return false;
  const bool awaits_expiries = step.expiries.NextOf(raft.group()) != 0 && clock.starts_soon();
  // A cold start can take longer than a read waits for the log to expire keys.
  if (raft.mode().mode == Mode::kStrong && pending.request.kind == RequestKind::kRead)
    return awaits_expiries;
  if (raft.mode().mode == Mode::kStrong || NeedsLeader(pending.request))
    return pending.estimate.has_value();
  const bool has_just_started = step.now.mono - clock.started_at() < ClusterClock::kNoticeEvery;
  if (pending.request.kind == RequestKind::kWrite) return has_just_started || clock.starts_soon();
  return awaits_expiries;
}

bool IsMisestimated(const StepContext& step, const PendingRequest& pending) {
  if (!pending.estimate || !step.clock.verified()) return false;
  const Duration error = ClockOffset(step) - *pending.estimate;
  return std::max(error, Duration() - error) > step.options.era.clock.bound / 2;
}

Duration RecoveryTime(const Options& options) { return options.election_timeout_max * 2; }

// A reachable voter replies to a vote request within a heartbeat, if only to refuse. A node that may not campaign sends
// none, so it waits longer.
bool IsPartitioned(const ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr || raft->leader() != NodeId()) return false;
  const Options& options = context.step.options;
  const MonoTime now = context.step.now.mono;
  const MonoTime long_ago = now - RecoveryTime(options);
  const bool has_asked = raft->asks_since() <= now - options.heartbeat;
  if (!has_asked && raft->leader_changed_at() > long_ago) return false;
  const MonoTime since = has_asked ? std::max(raft->asks_since(), long_ago) : long_ago;
  return !IsQuorum(raft->configuration(), [&](NodeId voter) {
    return voter == context.self() || context.step.peers.HeardSince(voter, since);
  });
}

}  // namespace quorate::admission
