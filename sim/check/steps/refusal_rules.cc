#include "sim/check/steps/refusal_rules.h"

#include "engine/full_disk.h"
#include "engine/kv/txn.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kRefusalRules> kRefusalRule;

bool RefreshesKeys(const ClientRequest& request) {
  TxnBatch batch;
  return DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch) &&
         std::ranges::any_of(batch.txns,
                             [](const Txn& txn) { return Summarize(txn).refreshes > 0; });
}

bool MayBeBehind(const GroupStep& step, const OpenRequest& open) {
  const ClientRequest& request = open.request;
  Token token;
  Decode(request.token.bytes(), token);
  if (token.era > step.before.standing.era || request.min_epoch > step.before.standing.epoch)
    return true;
  // A strong era can lack only late writes: those that a token names by their origins, or the node's own of an earlier era.
  const auto is_earlier = [&](const LateLogId& log) { return log.era < step.raft.mode().era; };
  if (step.era == nullptr)
    return std::ranges::any_of(token.seen.origins(),
                               [](const OriginAt& at) { return at.origin != OriginId(); }) ||
           (!request.require_mode &&
            std::ranges::any_of(step.replica.late().IdsOf(request.group), is_earlier));
  if (step.now.mono < open.deadline) return false;
  // These wait for more than their token. In another step, the entries may just have arrived.
  if (request.read_level == ReadLevel::kQuorum || RefreshesKeys(request) ||
      step.replica.group(kSystemGroup)->replays() || !std::holds_alternative<Wakeup>(step.input))
    return true;
  if (step.era->logs().own() != step.replica.writer() || !step.era->state().coverage().redo.empty())
    return true;
  return token.era == step.era->era() && !step.era->logs().merged().Covers(token.seen);
}

// With a wide margin, because the size of a write's rows is not known here.
bool MayFallbackBeFull(const GroupStep& step) {
  const Options& options = step.options();
  const std::uint64_t used =
      step.replica.fallback().bytes() + step.replica.late().Pending(step.raft.group()).bytes;
  constexpr std::uint64_t kMarginBytes = std::uint64_t{8} << 20;
  return used + options.kv.max_txn_bytes + kMarginBytes > options.max_fallback_bytes / 2 ||
         step.replica.late().IdsOf(step.raft.group()).size() >= options.era.max_own_logs;
}

bool HasCause(const GroupStep& step, const OpenRequest& open, Refusal refusal) {
  const Raft& raft = step.raft;
  const Era* const era = step.era;
  const auto voters = [&] {
    return raft.ConfigurationAt(std::max(raft.applied(), raft.log().start().entry.index))
        .configuration.incoming;
  };
  if (refusal == Refusal::kBehind)
    return open.request.kind > RequestKind::kStaleRead || MayBeBehind(step, open);
  if (refusal == Refusal::kNoLeader) return raft.leader() == NodeId();
  if (refusal == Refusal::kSwitching) return raft.mode().phase > quorate::Phase::kPredrain;
  if (refusal == Refusal::kFallbackFull) return MayFallbackBeFull(step);
  if (refusal == Refusal::kNoSpace && open.request.kind == RequestKind::kFallbackWrite)
    return step.replica.space() != Space::kEnough &&
           !CommandOnlyDeletes(open.request.payload.bytes());
  if (refusal == Refusal::kTooFew)
    return open.request.copies < kQuorumOfCopies && open.request.copies.value() > voters().size();
  if (refusal == Refusal::kNoReplica)
    return era == nullptr || step.replica.writer() == WriterId() ||
           !Contains(voters(), raft.self());
  // A write's timestamp may be earlier than the rows of a snapshot that arrived after it.
  if (refusal == Refusal::kLoading)
    return raft.replays() || raft.needs_state() || raft.recovery().may_have_forgotten() ||
           std::holds_alternative<OldDisk>(step.input) ||
           (step.InputAs<Prepared>() != nullptr &&
            open.generation != raft.log().start().generation) ||
           (era != nullptr && era->logs().merged() != era->logs().have());
  if (refusal == Refusal::kClockSkewed)
    return !open.had_cluster_time || !step.replica.clock().verified() ||
           step.now.mono >= open.deadline ||
           (era != nullptr && DateOf(era->clock().last()) > step.date());
  // A strong read also ends early if it would show a key that the log has yet to expire, and an eventual write with its era.
  if (refusal == Refusal::kTimeout)
    return step.now.mono >= open.deadline || step.InputAs<Answered>() != nullptr ||
           raft.mode().era != step.before.standing.era;
  return refusal != Refusal::kNoSuchNamespace && refusal != Refusal::kStopped;
}

// Only the log can tell that no copy of a forwarded write has been applied.
bool IsAnsweredByLog(const GroupStep& step, RequestId request) {
  bool is_answered = step.before.leads;
  step.Received<ForwardReply>([&](const ForwardReply& reply) {
    for (const ForwardedOutcome& outcome : reply.outcomes)
      is_answered |= outcome.id == request && outcome.verdict == ForwardVerdict::kApplied;
  });
  return is_answered;
}

// The query usually runs after the pending applies anyway, so its result would rarely show this.
void CheckStaleReadIsCovered(const GroupStep& step, const ClientRequest& read) {
  Token token;
  if (read.kind != RequestKind::kStaleRead || !Decode(read.token.bytes(), token)) return;
  const Index needed(token.seen.Of(OriginId()).value());
  kRefusalRule(step, needed <= step.raft.applied(),
               "reads without its leader before it has applied entry ", needed,
               ", which the client has seen");
}

// A local read whose token the node has merged waits only for a second merge.
void CheckReadIsPrompt(const GroupStep& step, const OpenRequest& open) {
  const ClientRequest& read = open.request;
  Token token;
  if ((read.kind != RequestKind::kRead && read.kind != RequestKind::kStaleRead) ||
      read.read_level != ReadLevel::kLocal || !open.had_cluster_time || step.raft.replays() ||
      !step.era->state().coverage().redo.empty() || !Decode(read.token.bytes(), token) ||
      token.era > step.era->era() ||
      (token.era == step.era->era() && !step.era->logs().merged().Covers(token.seen)))
    return;
  bool has_begun = std::ranges::any_of(step.traffic.replies,
                                       [&](const auto& one) { return one.first == &open; });
  step.Emitted<RunQuery>([&](const RunQuery& query) {
    has_begun |= std::ranges::count(query.items, read.id, &QueryItem::request) > 0;
  });
  kRefusalRule(step, has_begun,
               "delays a local read, although it has all that the client has seen");
}

}  // namespace

void CheckRefusals(const GroupStep& step) {
  for (const OpenRequest* const open : step.traffic.requests) {
    if (step.era != nullptr) CheckReadIsPrompt(step, *open);
    CheckStaleReadIsCovered(step, open->request);
  }
  for (const auto& [open, reply] : step.traffic.replies) {
    const Outcome& outcome = reply->outcome;
    if (outcome.kind == OutcomeKind::kDone) continue;
    kRefusalRule(step, HasCause(step, *open, outcome.refusal), "fails a request as ",
                 NameOf(outcome.refusal), " without that cause");
    if (open->was_forwarded && outcome.kind == OutcomeKind::kNotApplied)
      kRefusalRule(step,
                   outcome.refusal == Refusal::kWrongEpoch && IsAnsweredByLog(step, reply->request),
                   "refuses a write that it has forwarded");
  }
}

}  // namespace quorate::sim
