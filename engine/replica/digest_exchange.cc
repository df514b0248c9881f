#include "engine/replica/digest_exchange.h"

namespace quorate {
namespace {

NodeId OwnWitness(const Raft& raft) {
  return raft.rows_of() == NodeId() ? raft.self() : raft.rows_of();
}

bool IsStrong(const Raft& raft) { return raft.mode().mode == Mode::kStrong; }

// The index does not determine an eventual replica's rows, but it does its era. Such a replica only replies, and only a
// Raft log that has split after a restore lets a strong replica ask about one of its indexes.
Digest DigestOfEra(const Raft& raft) { return Digest{raft.mode().era}; }

}  // namespace

void DigestExchange::OnStateOpened(const Options& options, const Raft& raft, Digest digest) {
  Forget(raft.group());
  if (raft.group() == kSystemGroup || raft.state_fault() == StateFault::kLost) return;
  groups_.emplace(raft.group(), Group{DigestTally(raft.self(), options.max_digest_samples),
                                      IsStrong(raft) ? digest : DigestOfEra(raft)});
  if (IsStrong(raft)) unsettled_.insert(raft.group());
}

void DigestExchange::OnApplied(StepContext& context, Raft& raft, Digest digest) {
  const auto known = groups_.find(raft.group());
  if (known == groups_.end() || (!IsStrong(raft) && known->second.digest != DigestOfEra(raft)))
    return OnStateOpened(context.options, raft, digest);
  if (!IsStrong(raft)) {
    Group* const group = Find(raft);
    if (group == nullptr) return;
    SampleApplied(raft, *group);
    return Judge(context, raft, *group, raft.applied());
  }
  known->second.digest = digest;
  unsettled_.insert(raft.group());
  if (raft.applied().value() % context.options.digest_checkpoint_every != 0) return;
  Group* const group = Find(raft);
  if (group == nullptr) return;
  SOMETIMES(true, "digest.checkpoint_reported");
  SampleApplied(raft, *group);
  for (const NodeId member : raft.configuration().Members())
    Report(context, raft, member, {.index = raft.applied(), .digest = digest});
  Judge(context, raft, *group, raft.applied());
}

void DigestExchange::OnReport(StepContext& context, Raft& raft, NodeId from,
                              const DigestReport& report) {
  Group* const group = Find(raft);
  if (group == nullptr) return context.out.Drop(DropReason::kWrongMode);
  if (!raft.configuration().IsMember(from)) return context.out.Drop(DropReason::kUnknownPeer);
  if (report.witness == NodeId()) return context.out.Drop(DropReason::kMalformed);
  group->tally.Keep(raft.configuration());
  group->tally.Add(from, report.index, {report.digest, report.witness});
  if (report.index == raft.applied()) SampleApplied(raft, *group);
  const std::optional<DigestTally::Sample> own = group->tally.Find(raft.self(), report.index);
  if (!own) return;
  if (report.wants_reply)
    Report(context, raft, from, {.index = report.index, .digest = own->digest});
  if (own->digest != report.digest) unsettled_.insert(raft.group());
  Judge(context, raft, *group, report.index);
}

void DigestExchange::OnTimer(StepContext& context, GroupMap& groups) {
  if (context.now.mono < report_at_) return;
  report_at_ = kNever;
  std::erase_if(unsettled_, [&](GroupId group) { return AskMembers(context, groups.at(group)); });
}

bool DigestExchange::AskMembers(StepContext& context, Raft& raft) {
  Group* const group = Find(raft);
  if (group == nullptr) return false;
  const Index index = raft.applied();
  SampleApplied(raft, *group);
  Judge(context, raft, *group, index);
  bool all_agree = true;
  for (const NodeId member : raft.configuration().Members()) {
    if (group->tally.Agrees(member, index)) continue;
    all_agree = false;
    Report(context, raft, member, {.index = index, .digest = group->digest, .wants_reply = true});
  }
  return all_agree;
}

void DigestExchange::Finish(const StepContext& context) {
  if (report_at_ == kNever && !unsettled_.empty())
    report_at_ = context.now.mono + context.options.election_timeout_max;
}

void DigestExchange::Forget(GroupId group) {
  groups_.erase(group);
  unsettled_.erase(group);
}

NodeSet DigestExchange::Disagreeing(const Raft& raft) const {
  const auto group = groups_.find(raft.group());
  return group == groups_.end() ? NodeSet() : group->second.tally.Disagreeing(raft.configuration());
}

DigestExchange::Group* DigestExchange::Find(const Raft& raft) {
  const auto group = groups_.find(raft.group());
  const bool is_being_replaced =
      raft.incoming() && raft.incoming()->phase == InstallPhase::kSwitching;
  const bool takes_part = raft.configuration().IsMember(raft.self());
  return group == groups_.end() || is_being_replaced || !takes_part ? nullptr : &group->second;
}

void DigestExchange::SampleApplied(const Raft& raft, Group& group) {
  group.tally.Add(raft.self(), raft.applied(), {group.digest, OwnWitness(raft)});
}

void DigestExchange::Report(StepContext& context, Raft& raft, NodeId to, DigestReport report) {
  report.witness = OwnWitness(raft);
  if (to != raft.self()) raft.Send(context, to, report);
}

void DigestExchange::Judge(StepContext& context, Raft& raft, Group& group, Index index) {
  const DigestTally::Verdict verdict = group.tally.Compare(raft.configuration(), index);
  if (raft.state_fault() != StateFault::kNone) return;
  switch (verdict) {
    case DigestTally::Verdict::kOpen:
      SOMETIMES(!group.tally.Disagreeing(raft.configuration()).empty(), "digest.no_majority");
      return;
    case DigestTally::Verdict::kConfirmed:
      if (raft.rows_of() == NodeId() || !IsStrong(raft)) return;
      SOMETIMES(true, "digest.snapshot_confirmed");
      raft.ConfirmRows(context);
      context.out.events.touched.push_back(raft.group());
      return;
    case DigestTally::Verdict::kDiverged:
      INVARIANT(group.tally.CountDiffering(index) >= 2);  // one replica never outvotes another
      SOMETIMES(true, "digest.replica_diverged");
      SOMETIMES(raft.leads(), "digest.leader_diverged");
      return raft.DiscardState(context, StateFault::kDiverged);
  }
}

}  // namespace quorate
