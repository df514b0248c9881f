#include "engine/replica/era_output.h"

#include <algorithm>
#include <utility>

#include "engine/eventual/token.h"
#include "engine/replica/era_output_checks.h"
#include "engine/rows/overlay.h"

namespace quorate {
namespace {

Refusal RefusalOf(EraRefusal refusal) {
  switch (refusal) {
    case EraRefusal::kNone:
      return Refusal::kNone;
    case EraRefusal::kNotReady:
      return Refusal::kLoading;
    case EraRefusal::kBusy:
      return Refusal::kBusy;
    case EraRefusal::kClock:
      return Refusal::kClockSkewed;
    case EraRefusal::kTooFew:
      return Refusal::kTooFew;
    case EraRefusal::kBehind:
      return Refusal::kBehind;
    case EraRefusal::kTimeout:
      return Refusal::kTimeout;
    case EraRefusal::kSwitching:
      return Refusal::kSwitching;
    case EraRefusal::kSwitched:
      return Refusal::kWrongEpoch;
    case EraRefusal::kEnded:
      return Refusal::kNoSuchNamespace;
    case EraRefusal::kOverQuota:
      return Refusal::kOverQuota;
    case EraRefusal::kNoVoter:
      return Refusal::kNoReplica;
    case EraRefusal::kStopped:
      return Refusal::kStopped;
  }
  UNREACHABLE("an era's refusal");
}

void EmitEraWrites(StepContext& step, const Raft& raft, const EraSlot& slot, EraOut& out) {
  const auto [group, era] = slot.key();
  for (const EraOut::Drop& drop : out.drops)
    step.out.Record(DropOriginPrefix{group, era, drop.origin, drop.upto, drop.skips});
  // Should the state store be lost, the node must not serve from a state without these logs.
  if (!out.deletions.empty()) step.out.Record(ActInMode{group, raft.applied()});
  for (const WriterId writer : out.deletions) step.out.Record(DeleteOrigin{group, era, writer});
  for (EraOut::Append& append : out.appends) {
    step.out.Record(
        AppendOrigin{group, era, append.origin, append.first, std::move(append.entries)});
  }
  for (EraOut::Prepare& prepare : out.prepares) {
    step.out.Emit(Prepare{.group = group,
                          .version = VersionOf(era, slot.era.logs().own(), prepare.stamp),
                          .command = std::move(prepare.command)});
  }
  for (EraOut::Merge& merge : out.merges) {
    step.out.Emit(MergeEntries{.group = group,
                               .era = era,
                               .after = merge.after,
                               .origin = merge.origin,
                               .first = merge.first,
                               .entries = std::move(merge.entries),
                               .generation = raft.log().start().generation});
  }
}

void EmitEraReads(ReplicaContext& context, const EraSlot& slot, EraOut& out) {
  StepContext& step = context.step;
  const auto [group, era] = slot.key();
  for (const EraOut::Read& read : out.reads) {
    step.last_port_request = Next(step.last_port_request);
    step.out.Emit(ReadOrigin{.id = step.last_port_request,
                             .group = group,
                             .era = era,
                             .origin = read.origin,
                             .first = read.first,
                             .last = read.last,
                             .max_bytes = step.options.era.max_bytes});
  }
  for (EraOut::Query& query : out.queries) {
    step.last_port_request = Next(step.last_port_request);
    RunQuery run{.id = step.last_port_request, .group = group, .after_applied = {}, .items = {}};
    run.date_ms = query.date_ms;
    if (IsOver(step.expiries.NextOf(group), query.date_ms))
      context.time_floor.Cover(query.date_ms, step);
    run.items.push_back({query.request, std::move(query.query)});
    step.out.Emit(std::move(run));
  }
}

void EmitEraMessages(StepContext& step, const Raft& raft, const EraSlot& slot, EraOut& out) {
  const auto [group, era] = slot.key();
  const PersistSeq since = std::max(step.boot_write, raft.acts_since());
  for (EraOut::Tell& tell : out.tells) {
    const LinkSession session = step.peers.SessionOf(tell.to);
    if (session == LinkSession()) continue;
    step.out.Emit(Send{.to = tell.to,
                       .session = session,
                       .after = std::max(tell.after, since),
                       .message = {group, EraGossip{era, std::move(tell.message)}}});
  }
  for (EraOut::Answer& answer : out.answers) {
    Outcome outcome{.kind = OutcomeKind::kDone,
                    .refusal = RefusalOf(answer.refusal),
                    .serial = {},
                    .result = std::move(answer.reply),
                    .standing = raft.standing()};
    if (answer.refusal != EraRefusal::kNone) {
      outcome.kind = answer.unknown ? OutcomeKind::kUnknown : OutcomeKind::kNotApplied;
    } else {
      outcome.token = Payload(Encode(Token{era, answer.token}));
      outcome.unverified = !answer.verified;
    }
    step.out.Emit(Reply{.request = answer.request,
                        .after = std::max(answer.after, since),
                        .outcome = std::move(outcome)});
  }
}

void PassEraOutputToRaft(ReplicaContext& context, Raft& raft, EraSlot& slot, EraOut& out) {
  StepContext& step = context.step;
  const auto [group, era] = slot.key();
  // A configuration that is not applied yet may add a writer, which the collection must take into account.
  if (out.collect && raft.leads() && raft.configuration_index() <= raft.applied()) {
    slot.planned = std::move(out.collect);
    step.out.Emit(FindWaste{group, era, slot.planned->upto, out.collect_rows});
  }
  // While a snapshot is being sent, the origin logs are kept, so that they continue it when it arrives.
  // Its receiver would wait for a damaged entry for ever, but can skip a compacted one.
  if (out.release && raft.log().last().index == slot.era.state().applied() && raft.leads() &&
      (!raft.leadership()->view || out.has_hole))
    raft.ProposeOwn(step, EntryKind::kRelease, Payload(Encode(*out.release)));
  if (out.ready_for != Index()) {
    raft.AllowApply(out.ready_for);
    context.groups.Touch(group);
  }
  if (out.confirmed) raft.ConfirmRows(step);
  if (out.needs_state) {
    raft.NeedState();
    context.groups.Touch(group);
  }
}

void CountEraDrops(ReplicaContext& context, const EraOut& out) {
  StepContext& step = context.step;
  for (std::uint64_t i = 0; i < out.refused_ahead; ++i) step.out.Drop(DropReason::kAheadOfTime);
  for (std::uint64_t i = 0; i < out.refused_space; ++i) step.out.Drop(DropReason::kNoSpace);
  for (std::uint64_t i = 0; i < out.malformed; ++i) step.out.Drop(DropReason::kMalformed);
  for (const WriterId forked : out.forked) {
    step.out.Drop(DropReason::kForked);
    // Further writes would only add to those that an operator has to recover. An unfinished repair of release 0.5.0 may have
    // given this node another origin.
    const auto& origins = context.catalogue.origins();
    const auto origin = origins.find(forked.origin);
    if (origin != origins.end() && origin->second.node == context.self() && !step.is_version_stale)
      step.out.events.fatal = StopReason::kForked;
  }
}

}  // namespace

void EmitEraOutput(ReplicaContext& context, EraSlot& slot, EraOut& out) {
  Raft& raft = context.groups.at(slot.group);
  AssertEraOutput(context.step, raft, slot, out);
  EmitEraWrites(context.step, raft, slot, out);
  EmitEraReads(context, slot, out);
  EmitEraMessages(context.step, raft, slot, out);
  if (out.flush) context.groups.RequestFlush();
  PassEraOutputToRaft(context, raft, slot, out);
  CountEraDrops(context, out);
}

}  // namespace quorate
