#include "engine/request/eventual_requests.h"

#include <algorithm>
#include <utility>

#include "engine/eventual/era_members.h"
#include "engine/eventual/token.h"
#include "engine/full_disk.h"
#include "engine/kv/txn.h"

namespace quorate {
namespace {

// Whether an eventual namespace takes a batch, and whether it then repeats a stored value.
enum class Mergeable : std::uint8_t { kNo, kYes, kWithRefresh };

Mergeable MergeableAs(const ClientRequest& request, const Catalogue& catalogue) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch))
    return Mergeable::kNo;
  Mergeable mergeable = Mergeable::kNo;
  for (const Txn& txn : batch.txns) {
    const TxnSummary summary = Summarize(txn);
    if (summary.only_gets) continue;
    if (!summary.is_mergeable ||
        (summary.hash_writes > 0 && !catalogue.HasLwwHashes(request.group)))
      return Mergeable::kNo;
    mergeable =
        std::max(mergeable, summary.refreshes > 0 ? Mergeable::kWithRefresh : Mergeable::kYes);
  }
  return mergeable;
}

std::optional<Refusal> WhyNotEventual(const ReplicaContext& context, const EraSlot& slot,
                                      const ClientRequest& request, Mergeable& mergeable) {
  if (!Contains(slot.voters, context.self())) return Refusal::kNoReplica;  // joining or leaving
  switch (request.kind) {
    case RequestKind::kRead:
      return std::nullopt;
    case RequestKind::kStaleRead:
      // An unreachable member may have accepted writes, so the lag has no bound.
      if (request.max_lag > Duration()) return Refusal::kWrongMode;
      return std::nullopt;
    case RequestKind::kFallbackRead:
    case RequestKind::kFallbackWrite:
    case RequestKind::kStartFallback:
    case RequestKind::kOpenSession:
    case RequestKind::kCatalogue:
    case RequestKind::kSwitchMode:
    case RequestKind::kSetQuota:
    case RequestKind::kLate:
    case RequestKind::kInspect:
    case RequestKind::kConflicts:
      return Refusal::kWrongMode;
    case RequestKind::kWrite:
      break;
  }
  if (request.copies == Copies()) return Refusal::kMalformed;
  mergeable = MergeableAs(request, context.catalogue);
  if (mergeable == Mergeable::kNo) return Refusal::kWrongMode;
  if (context.step.space != Space::kEnough && !CommandOnlyDeletes(request.payload.bytes()))
    return Refusal::kNoSpace;
  if (context.view().writer() == WriterId()) return Refusal::kNoReplica;  // it has no origin yet
  return std::nullopt;
}

// Removes from `seen` the writes that only a lost disk held. While some member may still have them, the client waits.
// A seal that this node lacks although it has applied that index was lost in a restore of all nodes.
void ForgetLostWrites(const Catalogue& catalogue, const Era& era, const EraContext& context,
                      VersionVector& seen) {
  const VersionVector& have = era.logs().have();
  const bool awaits_seal = seen.seal() > std::max(have.seal(), era.state().applied());
  if (have.Covers(seen) || awaits_seal || !era.reports().AreAllUp()) return;
  const WriterList writers = CurrentWriters(context, era.core());
  const auto has_ended = [&](WriterId writer) {
    const auto origin = catalogue.origins().find(writer.origin);
    if (origin == catalogue.origins().end()) return false;
    if (catalogue.IsRetired(writer.origin)) return true;
    if (!Contains(context.members, origin->second.node))
      return catalogue.IsLost(origin->second.node);
    return std::ranges::any_of(writers, [&](WriterId current) {
      return current.origin == writer.origin && current > writer;
    });
  };
  // A report from before its sender knew of a later boot may lack entries that the former boot has sent since.
  const Digest known = era.reports().DigestOfWriters(era.logs().own());
  const auto is_stale = [&](const PeerReport& peer) { return peer.last.writers != known; };
  if (std::ranges::any_of(era.reports().peers(), is_stale)) return;
  if (!AreClosedLogsFinal(context, era.core(), writers)) return;
  VersionVector remaining(seen.seal() == Index() ? nullptr : have.sealed());
  for (const OriginAt& at : seen.origins())
    remaining.Raise(at.origin,
                    has_ended(at.origin) ? std::min(at.seq, have.Of(at.origin)) : at.seq);
  seen = std::move(remaining);
}

}  // namespace

void AdmitEventual(ReplicaContext& context, EraTable& eras, UnreplicatedLimit& unreplicated,
                   const RaftEvents::Eventual& asked) {
  const ClientRequest& request = asked.request;
  EraSlot* slot = eras.Current(context.groups, request.group);
  if (slot == nullptr) {
    const bool known = context.groups.contains(request.group);
    return RefuseEventual(context, request, known ? Refusal::kLoading : Refusal::kNoSuchNamespace);
  }
  Token token;
  Mergeable mergeable = Mergeable::kNo;
  std::optional<Refusal> refusal = WhyNotEventual(context, *slot, request, mergeable);
  if (!refusal && request.kind == RequestKind::kWrite &&
      !unreplicated.Admit(eras, request.payload.size(), context.step.now.mono) &&
      !CommandOnlyDeletes(request.payload.bytes()))
    refusal = Refusal::kNoSpace;
  if (!refusal && !Decode(request.token.bytes(), token)) refusal = Refusal::kMalformed;
  if (!refusal && token.era > slot->era.era()) refusal = Refusal::kBehind;
  if (refusal) return RefuseEventual(context, request, *refusal);
  // The state that an era begins with contains all writes of earlier eras.
  if (token.era < slot->era.era()) token.seen = {};
  eras.Run(context, *slot, [&](Era& era, EraContext& in) {
    OmitSealed(era.logs().have(), token.seen);
    ForgetLostWrites(context.catalogue, era, in, token.seen);
    if (request.kind == RequestKind::kWrite) {
      return era.OnWrite(in, {.request = request.id,
                              .command = request.payload,
                              .copies = request.copies,
                              .seen = std::move(token.seen),
                              .deadline = asked.deadline,
                              .refresh_floor = mergeable == Mergeable::kWithRefresh
                                                   ? std::optional(VersionVector())
                                                   : std::nullopt});
    }
    era.OnRead(in, {.request = request.id,
                    .query = request.payload,
                    .level = request.read_level,
                    .seen = std::move(token.seen),
                    .deadline = asked.deadline});
  });
}

void RefuseEventual(ReplicaContext& context, const ClientRequest& request, Refusal refusal) {
  Reply reply{request.id,
              context.step.boot_write,
              {.kind = OutcomeKind::kNotApplied, .refusal = refusal, .serial = {}, .result = {}}};
  if (const Raft* raft = context.groups.Find(request.group); raft != nullptr) {
    reply.after = std::max(reply.after, raft->acts_since());
    reply.outcome.standing = raft->standing();
  }
  context.step.out.Emit(std::move(reply));
}

bool AnswerEventualReads(ReplicaContext& context, EraTable& eras, const Answered& answered) {
  EraSlot* slot = eras.Current(context.groups, answered.group);
  if (slot == nullptr) return false;
  const Raft& raft = context.groups.at(answered.group);
  bool known = false;
  for (const QueryAnswer& answer : answered.answers) {
    if (!slot->era.reads().OnAnswered(answer.request)) continue;
    known = true;
    Outcome outcome{.kind = OutcomeKind::kDone,
                    .refusal = Refusal::kNone,
                    .serial = {},
                    .result = answer.reply};
    outcome.token = Payload(Encode(Token{slot->era.era(), answered.merged}));
    outcome.standing = raft.standing();
    const PersistSeq after =
        std::max({context.step.boot_write, raft.acts_since(), context.time_floor.promised_by()});
    context.step.out.Emit(Reply{answer.request, after, std::move(outcome)});
  }
  return known;
}

}  // namespace quorate
