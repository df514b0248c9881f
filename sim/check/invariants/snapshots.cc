#include "sim/check/invariants/snapshots.h"

#include <algorithm>

namespace quorate::sim {

namespace {

bool StartAgreesWith(const LogStart& start, ConfigurationAtIndex expected) {
  return expected.second == nullptr ||
         (start.configuration_index == expected.first && start.configuration == *expected.second);
}

}  // namespace

void SnapshotCheck::OnBoot(const GhostNode& node) {
  for (const auto& replica : node.replicas) {
    stores_[*replica].known = false;
    stores_[*replica].received = {};
  }
}

void SnapshotCheck::OnRecovered(const GhostReplica& replica, const RecoveredGroup& group) {
  const Index start = group.start.entry.index;
  stores_[replica] = {true, group.start.generation, group.applied.index, {}};
  replica.Expect(Check::kNoGap,
                 start <= group.applied.index || eras_.record.disks.HasLostState(replica.node.id),
                 "the log begins after ", start, " but the state store holds only up to ",
                 group.applied.index);
}

void SnapshotCheck::OnMapDurable(const GhostReplica& replica, Generation generation,
                                 Index applied) {
  Store& store = stores_[replica];
  store.known = true;
  store.durable = generation == store.generation ? std::max(store.durable, applied) : applied;
  store.generation = generation;
}

void SnapshotCheck::OnReceivedDurable(const GhostReplica& replica, Generation generation,
                                      Index entry) {
  stores_[replica].received = {generation, entry};
}

void SnapshotCheck::OnFlushed(GhostNode& node, const MapFlushed& flushed) {
  if (!flushed.ok) return;
  for (const FlushedGroup& group : flushed.groups) {
    const GhostReplica& replica = node.ReplicaOf(group.group);
    const Store& store = stores_[replica];
    // Nothing depends on the state of a dropped group, which is cleared later.
    if (replica.dropped || !store.known || store.generation != group.generation) continue;
    replica.Expect(Check::kNoGap, group.applied <= store.durable,
                   "is told that its state store holds ", group.applied, " durably, but it holds ",
                   store.durable);
  }
}

void SnapshotCheck::OnCompact(const GhostReplica& replica, PersistSeq seq, const LogStart& start) {
  const GroupImage& image = replica.written();
  const EntryId entry = start.entry;
  const std::optional<std::uint64_t> prefix = image.PrefixAt(entry.index);
  const bool held = prefix && image.TermAt(entry.index) == entry.term;
  replica.Expect(Check::kNoGap, held, "compacts its log up to ", entry, ", which it does not hold");
  if (!held) return;
  const Store& store = stores_[replica];
  if (replica.group != kSystemGroup && store.known && store.generation == start.generation) {
    replica.Expect(Check::kNoGap, entry.index <= store.durable, "compacts its log up to ", entry,
                   " although the state store holds only ", store.durable, " durably");
  }
  if (start.generation != image.start().generation) CheckReceived(replica, start, "restarts");
  replica.Expect(Check::kEffectiveConfiguration,
                 StartAgreesWith(start, replica.ConfigurationAt(entry.index)),
                 "keeps the configuration of ", start.configuration_index,
                 " for a log that begins after ", entry);
  replica.node.disk.DropPrefix(seq, replica.slot, GhostStartOf(start, *prefix));
}

bool SnapshotCheck::OnReset(const GhostReplica& replica, PersistSeq seq, const LogStart& start) {
  GroupGhost& ghost = replica.ghost;
  const EntryId entry = start.entry;
  const bool creates = !replica.written().exists && entry == EntryId{};
  if (creates) {
    // Group IDs are never reused: the node would forget its promises.
    replica.Expect(Check::kInstall, !replica.dropped, "is created again after it was dropped");
    ghost.configurations.emplace(EntryId{}, start.configuration);
    stores_[replica].known = false;
  }
  replica.Expect(Check::kInstall, ghost.MayBeCommitted(entry), "installs the snapshot at ", entry,
                 ", which was never committed");
  // The system group's state is in the log's start.
  if (!creates && replica.group != kSystemGroup) CheckReceived(replica, start, "begins");
  replica.Expect(Check::kInstall, StartAgreesWith(start, ghost.CommittedConfiguration(entry.index)),
                 "begins at ", entry, " with ", start.configuration, " of ",
                 start.configuration_index);
  replica.Expect(Check::kCommittedStays, creates || !replica.HasWrittenCommitted(Next(entry.index)),
                 "installs the snapshot at ", entry, " over a log that continues from there");
  const GhostEntry* known = ghost.Find(entry);
  const std::uint64_t prefix = known != nullptr ? known->prefix : 0;
  replica.node.disk.Reset(seq, replica.slot, GhostStartOf(start, prefix));
  return creates;
}

void SnapshotCheck::CheckReceived(const GhostReplica& replica, const LogStart& start,
                                  const char* verb) {
  const bool held = stores_[replica].received == std::pair(start.generation, start.entry.index);
  replica.Expect(Check::kNoGap, held, verb, " its log after ", start.entry,
                 " although its state store does not hold that state durably");
}

void SnapshotCheck::OnView(const GhostReplica& replica, const GroupView& view) {
  if (view.start == replica.last_view.start) return;
  replica.Expect(Check::kNoGap, replica.ghost.MayBeCommitted(view.start),
                 "has compacted uncommitted entries, up to ", view.start);
}

// The receiver of a snapshot continues with the entries that follow it.
void SnapshotCheck::OnSend(const GhostReplica& replica, const PeerMessage& message) {
  const auto* chunk = std::get_if<SnapshotChunk>(&message.message);
  if (chunk == nullptr || !replica.has_view) return;
  const Index start = replica.last_view.start.index;
  replica.Expect(Check::kNoGap, start <= chunk->name.entry.index, "sends the snapshot at ",
                 chunk->name.entry, " with a log that begins after ", start);
}

void SnapshotCheck::OnLeft(const GhostReplica& replica, const SnapshotChunk& chunk) {
  const EntryId entry = chunk.name.entry;
  replica.Expect(Check::kInstall, replica.ghost.MayBeCommitted(entry), "sends the snapshot at ",
                 entry, ", which was never committed");
  if (chunk.mode.mode == Mode::kStrong) {
    CheckChunk(replica, entry, chunk.number, chunk.rows.digest());
    eras_.record.planted.OnStateSent(replica.node.id, replica.group);
  } else {  // its content also depends on a vector
    eras_.OnSnapshotLeft(replica.node.id, {replica.group, chunk.mode.era}, chunk.name.merged);
  }
}

void SnapshotCheck::OnInstall(const GhostReplica& replica, const InstallChunk& chunk) {
  if (eras_.record.history.IsEventualAt(replica.group, chunk.entry.index)) return;
  CheckChunk(replica, chunk.entry, chunk.number, chunk.rows.digest());
}

void SnapshotCheck::CheckChunk(const GhostReplica& replica, EntryId entry, std::uint64_t number,
                               Digest rows) {
  if (diverged_.contains(replica.group)) return;  // the rows are still compared with the model
  const auto first = chunks_.try_emplace({replica.group, entry.index, number}, rows).first;
  replica.Expect(Check::kSnapshotContent, first->second == rows, "has a different chunk ", number,
                 " of the snapshot at ", entry, " from the one first sent");
}

}  // namespace quorate::sim
