#include "sim/check/invariants/log.h"

#include "sim/check/invariants/configurations.h"

namespace quorate::sim {

void LogCheck::OnAppend(const ObservedStep& step, PersistSeq seq, const AppendEntries& append) {
  const GhostReplica& replica = step.node.ReplicaOf(append.group);
  EntryId at = replica.written().last_entry();
  const bool follows = append.first == Next(at.index);
  replica.Expect(Check::kNoGap, follows, "appends at ", append.first, " after a log that ends at ",
                 at.index);
  if (!follows) return;
  std::uint64_t prefix = *replica.written().PrefixAt(at.index);
  appended_.clear();
  for (const Entry& entry : append.entries) {
    dates_.OnAppended(append.group, entry);
    replica.Expect(Check::kContiguousAppend, entry.term >= at.term, "appends term ", entry.term,
                   " after term ", at.term, " at ", Next(at.index));
    at = {Next(at.index), entry.term};
    prefix = PrefixAfter(prefix, entry);
    const GhostEntry made{entry.term, prefix, entry.kind == EntryKind::kConfiguration};
    if (const GhostEntry* known = replica.ghost.Find(at)) {
      replica.Expect(Check::kLogMatching, known->prefix == prefix, "appends at ", at,
                     " a different entry, or after a different log, from the one created there");
    } else {
      leaders_.OnEntryCreated(step, replica, at, entry.kind);
      if (made.configuration) OnConfigurationCreated(step, replica, entry, appended_);
      replica.ghost.Make(at.index, made);
    }
    appended_.push_back(made);
  }
  step.node.disk.Append(seq, replica.slot, appended_);
}

void LogCheck::OnTruncate(const ObservedStep& step, PersistSeq seq,
                          const TruncateSuffix& truncate) {
  const GhostReplica& replica = step.node.ReplicaOf(truncate.group);
  const GroupImage& image = replica.written();
  const Index from = truncate.from;
  if (const GroupView* before = replica.before()) {
    replica.Expect(Check::kCommittedStays, from > before->commit, "truncates from ", from,
                   " although it knows ", before->commit, " to be committed");
    const GroupView* view = step.After(truncate.group);
    const bool leads = view != nullptr && view->role == Role::kLeader;
    replica.Expect(Check::kLeaderAppendOnly, !leads || !replica.WasLeaderOf(view->term),
                   "truncates from ", from, " while it leads");
  }
  // A node whose term is older than the commit may drop the entry for a deposed leader. It was not
  // part of the quorum, and will receive the entry again.
  const bool must_keep = from <= replica.ghost.CommittedBefore(Next(image.hard.term));
  replica.Expect(Check::kCommittedStays, !must_keep || !replica.HasWrittenCommitted(from),
                 "truncates the committed entry at ", from);
  replica.Expect(Check::kNoGap, from > image.start().entry.index && from <= image.last(),
                 "truncates from ", from, " a log of (", image.start().entry.index, ", ",
                 image.last(), "]");
  step.node.disk.TruncateFrom(seq, replica.slot, from);
}

void LogCheck::OnRepair(const GhostReplica& replica, const RepairEntries& repair) {
  const GroupImage& image = replica.written();
  Index at = repair.first;
  for (const Entry& entry : repair.entries) {
    const std::optional<std::uint64_t> before = image.PrefixAt(Before(at));
    replica.Expect(Check::kRepairRestoresEntry,
                   before && image.PrefixAt(at) == PrefixAfter(*before, entry), "repairs entry ",
                   at, " with a different one");
    at = Next(at);
  }
}

// start <= applied <= commit <= last, and the view agrees with the ghost disk.
void LogCheck::OnView(const ObservedStep& step, const GhostReplica& replica,
                      const GroupView& view) {
  const Index applied = view.applied.index;
  replica.Expect(Check::kNoGap, view.installing || view.start.index <= applied, "has applied ",
                 applied, " and a log that begins after ", view.start.index);
  replica.Expect(Check::kApplyOrder, view.installing || applied <= view.commit, "has applied ",
                 applied, " and knows ", view.commit, " to be committed");
  replica.Expect(Check::kCommitKnown, view.commit <= view.last.index, "has committed ", view.commit,
                 " of a log that ends at ", view.last.index);
  if (step.whole.stopped) return;  // a step that stops writes nothing
  const GroupImage& written = replica.written();
  replica.Expect(Check::kPromisedVote, HoldsVote(written.hard, view.term, view.vote), "is in term ",
                 view.term, " with vote ", view.vote, " but wrote ", written.hard.term, " and ",
                 written.hard.vote);
  replica.Expect(Check::kPromisedVote, written.hard.is_recovering == view.stores_recovery,
                 "has not written whether it is recovering");
  const EntryId start = written.start().entry;
  const EntryId last = written.last_entry();
  replica.Expect(Check::kDurablePointer, view.start == start && view.last == last, "has a log of (",
                 view.start, ", ", view.last, "] but wrote (", start, ", ", last, "]");
  if (view.durable <= view.start.index) return;
  const GroupImage& durable = replica.durable();
  const std::optional<std::uint64_t> prefix = durable.PrefixAt(view.durable);
  replica.Expect(Check::kDurablePointer, prefix && prefix == written.PrefixAt(view.durable),
                 "counts ", view.durable, " as durable; its disk holds ", durable.last());
}

void LogCheck::OnLeft(const GhostReplica& replica, const AppendRequest& request) {
  EntryId at = request.prev;
  if (at.index < replica.ghost.forgotten()) return;
  const GhostEntry* previous = replica.ghost.Find(at);
  replica.Expect(Check::kContiguousAppend, previous != nullptr, "sends entries after ", at,
                 ", which was never created");
  if (previous == nullptr) return;
  for (const Entry& entry : request.entries) {
    const bool in_order = entry.term >= at.term && entry.term <= request.term;
    at = {Next(at.index), entry.term};
    const GhostEntry* known = replica.ghost.Find(at);
    const bool matches =
        in_order && known != nullptr && known->prefix == PrefixAfter(previous->prefix, entry);
    replica.Expect(Check::kContiguousAppend, matches, "sends as entry ", at,
                   " something that was not created there");
    if (!matches) return;
    previous = known;
  }
}

}  // namespace quorate::sim
