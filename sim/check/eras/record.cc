#include "sim/check/eras/record.h"

#include <algorithm>

namespace quorate::sim {

void EraRecord::OnLogStart(NodeId node, PersistSeq seq, GroupId group, const LogStart& start) {
  OriginDisk& disk = disks.FindOrAdd(node);
  for (const auto& [id, era] : history.all()) {
    if (id.group != group || era.ended.value_or(kAllApplied) <= start.entry.index) continue;
    const VersionVector sealed = era.coverage.SealedAt(start.entry.index);
    for (const OriginAt& last : sealed.origins()) {
      if (disk.written[id].Holds(last)) continue;
      disk.written[id].Raise(last.origin, last.seq);
      disk.unsynced.push_back({seq, id, last.origin, last.seq});
    }
  }
}

void EraRecord::OnDurable(NodeId node, PersistSeq upto) {
  OriginDisk& disk = disks.FindOrAdd(node);
  for (; !disk.unsynced.empty() && disk.unsynced.front().seq <= upto; disk.unsynced.pop_front()) {
    const OriginDisk::Unsynced& write = disk.unsynced.front();
    if (write.last == OriginSeq()) {
      disk.FinishDrop(write.era);
      continue;
    }
    VersionVector& durable = disk.durable[write.era];
    // A member that lacks a sealed log may decide on a snapshot, and get the entries before its request leaves.
    if (history.SealedAt(write.era, kAllApplied).Of(write.writer) > durable.Of(write.writer))
      ever_lagged.insert(write.era.group);
    durable.Raise(write.writer, write.last);
  }
}

void EraRecord::OnCrash(NodeId node, PersistSeq surviving) {
  OnDurable(node, surviving);
  OriginDisk& disk = disks.FindOrAdd(node);
  disk.unsynced.clear();
  for (const auto& [id, writer] : disk.own_logs) {
    RecordedEra& era = history.At(id);
    if (!era.is_dropped) era.entries.Truncate(writer, Next(disk.durable[id].Of(writer)));
  }
  disk.written = disk.durable;
}

void EraRecord::OnRestored(const EraReplica& replica, const std::vector<RecoveredOrigin>& logs,
                           Index applied) const {
  RecordedEra& era = replica.era;
  const bool is_in_era = applied < era.ended.value_or(kAllApplied);
  replica.disk.Restore(replica.id, is_in_era ? era.coverage.SealedAt(applied) : VersionVector(),
                       logs);
  Insert(era.restored, replica.node);
  // The writes that only this disk held are lost, and each other one may have lost a copy.
  std::erase_if(era.acknowledged, [&](const AcknowledgedWrite& write) {
    return holders.Count(replica.id, write.dot) == 0;
  });
  for (AcknowledgedWrite& write : era.acknowledged)
    write.copies = std::max<std::size_t>(write.copies, 2) - 1;
  era.acknowledged_by_majority.Meet(replica.disk.durable.at(replica.id));
}

}  // namespace quorate::sim
