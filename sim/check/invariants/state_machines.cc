#include "sim/check/invariants/state_machines.h"

#include "sim/check/invariants/flow_control.h"

namespace quorate::sim {

namespace {

void CheckAppliedIsCommitted(const GhostReplica& replica, EntryId applied) {
  replica.Expect(Check::kStateMachineSafety, replica.ghost.MayBeCommitted(applied), "has applied ",
                 applied, ", which was never committed");
}

}  // namespace

void StateMachineCheck::OnRecovered(const GhostReplica& replica, EntryId applied) {
  states_[replica].next = Next(applied.index);
  replica.Expect(Check::kStateMachineSafety, replica.ghost.MayBeCommitted(applied),
                 "recovers as applied what was never committed: ", applied);
}

void StateMachineCheck::OnStateReplaced(const GhostReplica& replica) {
  states_[replica].next = Next(replica.written().start().entry.index);
}

void StateMachineCheck::CheckOrder(const ObservedStep& step, const GhostReplica& replica,
                                   const Apply& apply) {
  Index& next = states_[replica].next;
  replica.Expect(Check::kApplyOrder, next == Index() || apply.first == next, "applies ",
                 apply.first, " where ", next, " is next");
  CheckBatchSize(replica, apply);
  if (replica.dropped) return;
  next = apply.first + Count(apply.entries.size());
  const Index last = Before(next);
  const GroupView* view = step.After(apply.group);
  const Index commit = view != nullptr ? view->commit : last;
  replica.Expect(Check::kApplyOrder, last <= commit, "applies up to ", last, " but knows only ",
                 commit, " to be committed");
}

void StateMachineCheck::CheckEntries(const GhostReplica& replica, const Apply& apply) {
  Index at = Before(apply.first);
  const GhostEntry* previous = replica.ghost.Committed(at);
  if (previous == nullptr) return;
  for (const Entry& entry : apply.entries) {
    at = Next(at);
    if (replica.ghost.CommitIsUnseen(at)) return;
    const GhostEntry* known = replica.ghost.Committed(at);
    const bool matches = known != nullptr && known->prefix == PrefixAfter(previous->prefix, entry);
    replica.Expect(Check::kStateMachineSafety, matches, "applies at ", at,
                   " a different entry from the one committed there");
    if (!matches) return;
    previous = known;
  }
}

void StateMachineCheck::OnView(const GhostReplica& replica, const GroupView& view) {
  if (view.applied == replica.last_view.applied) return;
  CheckAppliedIsCommitted(replica, view.applied);
  if (view.group == kSystemGroup) return;  // the catalogue is rebuilt from its log
  // Otherwise a crash could leave the state store ahead of the log.
  const Index at = view.applied.index;
  const std::optional<std::uint64_t> durable = replica.durable().PrefixAt(at);
  replica.Expect(Check::kApplyOrder, durable && durable == replica.written().PrefixAt(at),
                 "has applied ", view.applied, ", which its own disk does not hold");
}

void StateMachineCheck::OnApplied(const GhostReplica& replica, EntryId applied, Digest digest) {
  CheckAppliedIsCommitted(replica, applied);
  if (eras_.history.IsEventualAt(replica.group, applied.index))
    return;  // the log does not decide its rows
  if (const std::optional<Digest> known = replica.ghost.MachineAt(applied.index)) {
    replica.Expect(Check::kSameState, *known == digest, "its state at ", applied.index,
                   " has digest ", digest.value, "; expected ", known->value,
                   ", as first seen there");
  } else {
    replica.ghost.SetMachine(applied.index, digest);
  }
  states_[replica].last_seen.emplace(applied, digest);
}

void StateMachineCheck::OnSeen(const GhostReplica& replica, EntryId applied, Digest digest) {
  const auto& last = states_[replica].last_seen;
  if (!last || last->first != applied) return OnApplied(replica, applied, digest);
  replica.Expect(Check::kIsolation, last->second == digest,
                 "its state changed although nothing was applied to it since ", applied.index);
}

}  // namespace quorate::sim
