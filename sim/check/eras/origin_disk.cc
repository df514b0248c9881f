#include "sim/check/eras/origin_disk.h"

#include <algorithm>

namespace quorate::sim {

OriginSeq OriginDisk::HoldsUpTo(EraId era, WriterId writer) const {
  const auto held = durable.find(era);
  if (held == durable.end()) return {};
  if (const auto of_era = gaps.find(era); of_era != gaps.end()) {
    const auto gap = of_era->second.find(writer);
    if (gap != of_era->second.end() && gap->second.is_lacked)
      return std::min(gap->second.from, held->second.Of(writer));
  }
  return held->second.Of(writer);
}

bool OriginDisk::Holds(EraId era, OriginAt dot) const {
  if (dot.seq <= HoldsUpTo(era, dot.origin)) return true;
  const auto held = durable.find(era);
  const auto of_era = gaps.find(era);
  if (held == durable.end() || of_era == gaps.end()) return false;
  const auto gap = of_era->second.find(dot.origin);
  return gap != of_era->second.end() && dot.seq > gap->second.to && held->second.Holds(dot);
}

bool OriginDisk::HasForgotten(EraId era, OriginAt dot) const {
  const auto held = forgotten.find(era);
  return held != forgotten.end() && held->second.Holds(dot);
}

bool OriginDisk::HasReached(EraId era, OriginAt dot) const {
  const auto is_in = [&](const std::map<EraId, VersionVector>& vectors) {
    const auto held = vectors.find(era);
    return held != vectors.end() && held->second.Holds(dot);
  };
  return is_in(durable) || is_in(held_when_dropped);
}

void OriginDisk::Skip(PersistSeq seq, EraId era, OriginAt last) {
  VersionVector& entries = written[era];
  log_ends[era][last.origin] = last.seq;
  Gap& gap = gaps[era][last.origin];
  if (!gap.is_lacked) gap.from = entries.Of(last.origin);
  gap.to = last.seq;
  gap.is_lacked = true;
  entries.Raise(last.origin, last.seq);
  unsynced.push_back({seq, era, last.origin, last.seq});
}

bool OriginDisk::FillGap(EraId era, OriginAt last) {
  std::map<WriterId, Gap>& of_era = gaps[era];
  const auto gap = of_era.find(last.origin);
  if (gap == of_era.end() || (!gap->second.is_lacked && gap->second.to != last.seq)) return false;
  gap->second.is_lacked = false;
  return true;
}

void OriginDisk::StartDrop(PersistSeq seq, EraId era) {
  log_ends.erase(era);
  unsynced.push_back({seq, era, {}, {}});
}

void OriginDisk::FinishDrop(EraId era) {
  held_when_dropped[era].Join(durable[era]);
  written.erase(era);
  durable.erase(era);
  reported.erase(era);
  compacted.erase(era);
  gaps.erase(era);
  std::erase_if(own_logs, [era](const auto& log) { return log.first == era; });
}

VersionVector OriginDisk::Recover(EraId era, const EraCoverage& coverage,
                                  const std::vector<RecoveredOrigin>& logs) {
  VersionVector found;
  VersionVector skipped;
  VersionVector starts;
  // FORK-2 and STEP-4 check that a sealed log is deleted only once the state holds it.
  if (const auto held = durable.find(era); held != durable.end()) {
    found = coverage.sealed();
    found.Meet(held->second);
  }
  for (const RecoveredOrigin& log : logs) {
    if (log.era != era.era) continue;
    found.Raise(log.origin, log.last.seq);
    log_ends[era][log.origin] = log.last.seq;
    starts.Raise(log.origin, log.dropped.seq);
    if (log.skipped) skipped.Raise(log.origin, log.dropped.seq);
  }
  // The crash may have lost the write that made a gap, or the one that filled it.
  std::map<WriterId, Gap>& of_era = gaps[era];
  std::erase_if(of_era, [&](const auto& gap) {
    return skipped.Of(gap.first) == OriginSeq() && starts.Of(gap.first) != gap.second.to;
  });
  for (auto& [writer, gap] : of_era) gap.is_lacked = skipped.Of(writer) != OriginSeq();
  return found;
}

void OriginDisk::Restore(EraId era, VersionVector sealed,
                         const std::vector<RecoveredOrigin>& logs) {
  VersionVector held = std::move(sealed);
  compacted.erase(era);
  gaps.erase(era);
  for (const RecoveredOrigin& log : logs) {
    if (log.era != era.era) continue;
    if (log.skipped) {
      const bool is_lacked = !held.Holds({log.origin, log.dropped.seq});
      gaps[era][log.origin] = {log.merged, log.dropped.seq, is_lacked};
    } else {
      compacted[era].Raise(log.origin, log.dropped.seq);
    }
    held.Raise(log.origin, log.last.seq);
  }
  forgotten[era].Join(durable[era]);
  written[era] = durable[era] = held;
  reported[era].Meet(held);
}

void OriginDisks::OnWiped(NodeId node) {
  OriginDisk& disk = disks_[node];
  OriginDisk empty;
  empty.held_when_wiped = std::move(disk.durable);
  empty.is_wiped = true;
  empty.is_lost = disk.is_lost;  // the catalogue says so, not the disk
  disk = std::move(empty);
}

const OriginDisk* OriginDisks::Find(NodeId node) const {
  const auto found = disks_.find(node);
  return found == disks_.end() ? nullptr : &found->second;
}

bool OriginDisks::IsLost(NodeId node) const {
  const OriginDisk* const disk = Find(node);
  return disk != nullptr && disk->is_lost;
}

bool OriginDisks::HasLostState(NodeId node) const {
  const OriginDisk* const disk = Find(node);
  return disk != nullptr && disk->has_lost_state;
}

bool OriginDisks::Holds(NodeId node, EraId era, OriginAt dot) const {
  const OriginDisk* const disk = Find(node);
  return disk != nullptr && disk->Holds(era, dot);
}

bool OriginDisks::HoldsOrLost(NodeId node, EraId era, OriginAt dot) const {
  const OriginDisk* const disk = Find(node);
  return disk != nullptr && disk->HoldsOrLost(era, dot);
}

}  // namespace quorate::sim
