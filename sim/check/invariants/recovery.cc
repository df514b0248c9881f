#include "sim/check/invariants/recovery.h"

namespace quorate::sim {

namespace {

void AdoptRecovered(const GhostReplica& replica, const RecoveredGroup& group) {
  GroupGhost& ghost = replica.ghost;
  NodeDisk& disk = replica.node.disk;
  ghost.Adopt(group.start.entry);
  if (ghost.configurations.empty()) {
    const EntryId at{group.start.configuration_index, group.start.entry.term};
    ghost.configurations.emplace(at.index == Index() ? EntryId{} : at, group.start.configuration);
  }
  std::uint64_t prefix = ghost.Find(group.start.entry)->prefix;
  disk.Reset(PersistSeq(), replica.slot, GhostStartOf(group.start, prefix));
  disk.SetHardState(PersistSeq(), replica.slot, group.hard);
  Index at = Next(group.start.entry.index);
  for (std::size_t run = 0; run < group.terms.size(); ++run) {
    const Term term = group.terms[run].term;
    const Index end = run + 1 < group.terms.size() ? group.terms[run + 1].first : Next(group.last);
    for (; at < end; at = Next(at)) {
      // An entry whose creation was not observed is taken on trust.
      if (ghost.Find({at, term}) == nullptr) ghost.Make(at, {term, Mix(prefix, term.value())});
      const GhostEntry* entry = ghost.Find({at, term});
      disk.Append(PersistSeq(), replica.slot, {entry, 1});
      prefix = entry->prefix;
    }
  }
}

void CompareRecovered(const GhostReplica& replica, const RecoveredGroup& group) {
  const GroupImage& image = replica.durable();
  const auto expect = [&](bool holds, const char* what) {
    return replica.Expect(Check::kRecovery, holds, "recovers a different ", what,
                          " from the one on its disk");
  };
  if (!expect(image.exists, "group")) return;
  expect(group.hard == image.hard, "hard state");
  const GhostStart& start = image.start();
  expect(group.start.entry == start.entry && group.start.generation == start.generation &&
             group.start.configuration_index == start.configuration_index &&
             group.start.configuration == start.configuration,
         "start");
  if (!expect(group.last == image.last(), "last index")) return;
  std::size_t run = 0;
  bool same = group.terms.empty() == (image.last() == start.entry.index);
  for (Index at = Next(start.entry.index); at <= image.last() && same; at = Next(at)) {
    while (run + 1 < group.terms.size() && group.terms[run + 1].first <= at) ++run;
    same = group.terms[run].term == image.At(at)->term;
  }
  expect(same, "sequence of terms");
  bool configured = group.configurations.size() == image.configurations().size();
  for (std::size_t i = 0; i < group.configurations.size() && configured; ++i) {
    const Index at = image.configurations()[i];
    const auto known = replica.ghost.configurations.find(EntryId{at, *image.TermAt(at)});
    configured = group.configurations[i].index == at &&
                 known != replica.ghost.configurations.end() &&
                 group.configurations[i].configuration == known->second;
  }
  expect(configured, "list of configurations");
}

}  // namespace

void RecoveryCheck::CheckBootNumber(const GhostNode& node, const Recovered& recovered,
                                    BootNumber boot) {
  node.Expect(Check::kRecovery, boot == Next(recovered.last_boot), "boots as ", boot, " after ",
              recovered.last_boot);
  const BootNumber durable = durable_boots_[node.id.value()];
  node.Expect(Check::kRecovery, !node.has_known_disk() || boot > durable, "boots as ", boot,
              ", a number that it has used before: ", durable, " was durable");
}

void RecoveryCheck::OnRecovered(GhostNode& node, const Recovered& recovered) {
  if (!node.has_known_disk()) {
    node.disk = NodeDisk();
    for (const auto& group : recovered.groups) AdoptRecovered(node.ReplicaOf(group.group), group);
    while (node.disk.Covered(PersistSeq()) != nullptr) node.disk.Fold();
    return;
  }
  std::size_t found = 0;
  for (const auto& replica : node.replicas) found += replica->durable().exists ? 1 : 0;
  node.Expect(Check::kRecovery, found == recovered.groups.size(), "has ", found,
              " groups on its disk and recovers ", recovered.groups.size());
  for (const auto& group : recovered.groups) CompareRecovered(node.ReplicaOf(group.group), group);
}

void RecoveryCheck::OnWrite(const GhostNode& node, PersistSeq seq) {
  const PersistSeq last = node.disk.last_written();
  node.Expect(Check::kRecovery, seq == Next(last), "numbers a write ", seq, " after ", last);
}

void RecoveryCheck::OnCrash(const GhostNode& node, PersistSeq surviving) {
  node.Expect(Check::kRecovery, surviving >= node.disk.durable_upto(),
              "lost synced data in a crash: its disk had confirmed log writes up to ",
              node.disk.durable_upto(), ", but kept only those up to ", surviving);
  if (surviving > PersistSeq()) OnDurable(node);
}

void RecoveryCheck::MarkLostWrites(GhostNode& node) {
  for (const NodeDisk::Op& op : node.disk.pending()) {
    if (op.kind == NodeDisk::Kind::kAppend) ReachMark("restart.lost_suffix");
    const bool is_vote = op.kind == NodeDisk::Kind::kHardState && op.hard.vote != NodeId();
    if (is_vote && op.hard != node.disk.durable(op.slot).hard) ReachMark("vote.lost_unsynced");
  }
}

}  // namespace quorate::sim
