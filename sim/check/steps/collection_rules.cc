#include "sim/check/steps/collection_rules.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kCollectionRules> kCollectionRule;

// No write up to the horizon may still be on its way, neither to this member nor from it.
void CheckDiskAtCollection(const GroupStep& step, NodeId member, const Collect& collect,
                           const VersionVector& needs) {
  const OriginDisk* const disk = step.eras.disks.Find(member);
  const EraId id = step.era_id();
  for (const OriginAt& last : needs.origins())
    kCollectionRule(step,
                    last.seq <= step.era->logs().have().SealedEndOf(last.origin).seq ||
                        (disk != nullptr && disk->HoldsOrLost(id, last)),
                    "collects while n", member, " lacks origin ", last.origin, " up to ", last.seq);
  if (disk == nullptr || !disk->durable.contains(id)) return;
  for (const OriginAt& last : disk->durable.at(id).origins()) {
    // The leader may not have heard of a later boot yet.
    const auto may_write = [&](WriterId named) {
      return named.origin == last.origin.origin && named <= last.origin;
    };
    kCollectionRule(step,
                    needs.Holds(last) || std::ranges::any_of(collect.named, may_write) ||
                        step.eras.history.HasRestore(id),
                    "collects while n", member, " holds more of the closed log ", last.origin);
  }
}

void CheckCollect(const GroupStep& step, const Collect& collect, CollectionLedger& ledger) {
  const Raft& raft = step.raft;
  kCollectionRule(step, raft.configuration_index() <= raft.applied(),
                  "collects before it knows all writers");
  if (collect.upto <= step.era->collector().horizon()) return;  // a further page
  const VersionVector needs = step.Expand(collect.needs);
  const auto may_be_unknown = [&](WriterId writer) {
    return step.eras.history.IsOfRestoredNode(step.era_id(), writer) &&
           !Contains(collect.named, writer);
  };
  VersionVector older;
  for (const auto& [origin, stamps] : ledger.stamps) {
    const bool is_forgotten = step.era->logs().have().SealedEndOf(origin) == LogEnds::kForgotten;
    if (may_be_unknown(origin) || is_forgotten) continue;
    const auto count = std::ranges::upper_bound(stamps, collect.upto) - stamps.begin();
    older.Raise(origin, std::min(OriginSeq(static_cast<std::uint64_t>(count)),
                                 step.era->logs().have().Of(origin)));
  }
  kCollectionRule(step, needs.Covers(older), "collects up to ", collect.upto,
                  " without naming all entries up to there");
  for (const NodeId member : raft.configuration().Members()) {
    if (member == raft.self()) continue;
    CheckDiskAtCollection(step, member, collect, needs);
    kCollectionRule(step, ledger.epochs[member] >= raft.configuration().epoch, "collects while n",
                    member, " may take entries from a former member");
    kCollectionRule(step, ledger.floors[member].Covers(older), "collects while n", member,
                    " may refresh a key without having seen its tombstone");
  }
  for (const auto& [dot, seen] : ledger.refreshes)
    kCollectionRule(step,
                    seen.Covers(older) || needs.Holds(dot) || may_be_unknown(dot.origin) ||
                        !step.era->logs().have().Holds(dot),
                    "collects without naming refresh ", dot.seq, " of origin ", dot.origin,
                    ", which has not seen all that is collected");
}

// A majority must be able to apply the log. After a change of voters, none may hold the earlier releases yet. Then only entries
// that every voter holds may be released, because they hold back no replica.
void CheckRelease(const GroupStep& step, const VersionVector& released,
                  const VersionVector& earlier) {
  const auto holds = [&](NodeId voter, const VersionVector& entries) {
    return std::ranges::all_of(entries.origins(), [&](const OriginAt& last) {
      return step.eras.disks.HoldsOrLost(voter, step.era_id(), last);
    });
  };
  const auto holds_new = [&](NodeId voter) { return holds(voter, released); };
  const auto holds_all = [&](NodeId voter) { return holds_new(voter) && holds(voter, earlier); };
  const NodeSet& voters = step.raft.configuration().incoming;
  kCollectionRule(step, std::ranges::all_of(voters, holds_new) || IsTrueOfMost(voters, holds_all),
                  "releases entries that no single majority holds");
}

void CheckCleanupIsReady(const GroupStep& step, const Apply& apply, VersionVector& released) {
  for (const Entry& entry : apply.entries) {
    if (entry.kind == EntryKind::kCollect) {
      const Collect collect = DecodeCollect(entry.payload.bytes()).value_or(Collect());
      kCollectionRule(
          step,
          apply.entries.size() == 1 &&
              (collect.era != step.era->era() || step.era->logs().merged().Covers(collect.needs)),
          "applies a collection before it has merged what that names");
      kCollectionRule(step,
                      collect.era != step.era->era() || step.era->state().coverage().redo.empty(),
                      "applies a collection during a second merge");
    } else if (entry.kind == EntryKind::kRelease) {
      const Release release = DecodeRelease(entry.payload.bytes()).value_or(Release());
      if (release.era != step.era->era() || step.raft.replays() ||
          step.raft.configuration().Members().size() == 1)
        continue;
      kCollectionRule(step, step.era->logs().merged().Covers(release.upto),
                      "applies a release before it has merged what that names");
      kCollectionRule(step, step.era->state().coverage().redo.empty(),
                      "applies a release during a second merge");
      released.Join(release.upto);
    }
  }
}

VersionVector FloorOf(const GroupStep& step, std::uint32_t era, const EraHave& report) {
  return step.eras.history.Expand({step.raft.group(), era},
                                  report.refresh_floor.value_or(report.have));
}

}  // namespace

void CollectionRules::OnStep(const GroupStep& step, std::map<EraId, CollectionLedger>& ledgers) {
  if (step.before.standing.era != step.raft.mode().era) *this = {};
  step.Sent<EraGossip>([&](const Send&, const EraGossip& gossip) {
    const auto* const report = std::get_if<EraHave>(&gossip.message);
    if (report == nullptr) return;
    CollectionLedger& of_era = ledgers[{step.raft.group(), gossip.era}];
    const NodeId self = step.raft.self();
    of_era.epochs[self] = std::max(of_era.epochs[self], report->members);
    if (gossip.era == step.raft.mode().era) floor_.Join(FloorOf(step, gossip.era, *report));
  });
  // A crash may come before the write that a report waits for. So only one that has arrived binds a later boot.
  step.Received<EraGossip>([&](const EraGossip& gossip) {
    if (const auto* const report = std::get_if<EraHave>(&gossip.message))
      ledgers[{step.raft.group(), gossip.era}].floors[step.traffic.from].Join(
          FloorOf(step, gossip.era, *report));
  });
  if (step.era == nullptr || !step.era->fence().is_fenced() || step.installs_state()) {
    horizon_at_fence_.reset();
  } else {
    const Stamp horizon = step.era->collector().horizon();
    kCollectionRule(step, std::exchange(horizon_at_fence_, horizon).value_or(horizon) == horizon,
                    "counts on a collection that its fence has voided");
  }
  if (step.era == nullptr || !step.eras.history.IsTracked(step.era_id())) return;
  CollectionLedger& ledger = ledgers[step.era_id()];
  step.Emitted<Prepare>(
      [&](const Prepare&) { merged_.Join(step.Expand(step.era->logs().merged())); });
  step.Recorded<AppendOrigin>([&](const AppendOrigin& append) {
    if (append.era == step.era->era() && append.origin == step.era->logs().own())
      OnAppend(step, append, ledger);
  });
  step.Emitted<Apply>([&](const Apply& apply) { CheckCleanupIsReady(step, apply, released_); });
  step.Proposed([&](Index, const Entry& entry) {
    const std::string_view bytes = entry.payload.bytes();
    if (entry.kind == EntryKind::kCollect)
      CheckCollect(step, DecodeCollect(bytes).value_or(Collect()), ledger);
    if (entry.kind == EntryKind::kRelease)
      CheckRelease(step, DecodeRelease(bytes).value_or(Release()).upto, released_);
  });
}

// It replaces the entries that a crash has taken.
void CollectionRules::OnAppend(const GroupStep& step, const AppendOrigin& append,
                               CollectionLedger& ledger) {
  std::vector<Stamp>& stamps = ledger.stamps[append.origin];
  stamps.resize(append.first.value() - 1);
  for (const OriginEntry& entry : append.entries) {
    stamps.push_back(entry.stamp);
    const OriginAt dot{append.origin, OriginSeq(stamps.size())};
    ledger.refreshes.erase(dot);
    EventualWrites writes;
    if (!DecodeWrites(entry.payload.bytes(), writes) ||
        std::ranges::none_of(writes, &EventualWrite::is_refresh))
      continue;
    VersionVector& seen = ledger.refreshes[dot] = merged_;
    seen.Raise(dot.origin, dot.seq);
    kCollectionRule(step,
                    (seen.Covers(floor_) && seen.Covers(ledger.floors[step.raft.self()])) ||
                        step.eras.history.WasRestored(step.raft.self(), step.era_id()),
                    "refreshes a key before it has merged what it has acknowledged");
  }
}

}  // namespace quorate::sim
