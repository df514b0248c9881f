#include "sim/check/eras/checkers.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <variant>

namespace quorate::sim {

EraCheckers::EraCheckers(Verdicts& verdicts, const EraOptions& options, const KvLimits& limits)
    : acknowledgements(verdicts, record),
      collection(verdicts, record, options.keep_most),
      convergence(verdicts, record),
      cuts(verdicts, record),
      durability(verdicts),
      fences(verdicts),
      logs(verdicts, options.clock.bound),
      results(verdicts, record, limits),
      tokens(verdicts, record),
      clients(verdicts, record, {acknowledgements, convergence, durability, results, tokens}) {}

// ---- a node's disk -----------------------------------------------------------------------------------------

void EraCheckers::OnBoot(NodeId node, const Recovered& recovered) {
  OriginDisk& disk = record.disks.FindOrAdd(node);
  disk.unsynced.clear();
  disk.own_logs.clear();
  disk.log_ends.clear();
  for (auto& [id, era] : record.history.all()) {
    const auto group = std::ranges::find(recovered.groups, id.group, &RecoveredGroup::group);
    if (group == recovered.groups.end()) continue;
    durability.CheckRecovered({node, id, era, disk},
                              disk.Recover(id, era.coverage, group->origins));
  }
  disk.written = disk.durable;
  disk.has_booted = true;
  clients.OnRequestsLost(node);
  convergence.OnMemoryLost(node);
}

void EraCheckers::OnWrite(NodeId node, PersistSeq seq, const LogRecord& write) {
  const EraHistory& history = record.history;
  const auto is_of_fallback = [&](const auto& one) {
    if constexpr (requires { one.era; }) return history.HasFallback({one.group, one.era});
    return false;
  };
  if (history.has_any_fallback() && std::visit(is_of_fallback, write)) return;
  if (const auto* reset = std::get_if<ResetLog>(&write)) {
    OnResetLog(node, seq, *reset);
  } else if (const auto* append = std::get_if<AppendOrigin>(&write)) {
    OnAppend(node, seq, *append);
  } else if (const auto* start = std::get_if<DropPrefix>(&write)) {
    record.OnLogStart(node, seq, start->group, start->start);
  } else if (const auto* deletion = std::get_if<DeleteOrigin>(&write)) {
    const EraReplica replica = record.ReplicaOf(node, {deletion->group, deletion->era});
    const OriginSeq end = std::exchange(replica.disk.log_ends[replica.id][deletion->origin], {});
    logs.CheckDelete(replica, {deletion->origin, end});
  } else if (const auto* repair = std::get_if<RepairOrigin>(&write)) {
    logs.CheckRepair(WriterOf(node, {repair->group, repair->era}), *repair);
  } else if (const auto* prefix = std::get_if<DropOriginPrefix>(&write)) {
    OnDropPrefix(node, seq, *prefix);
  } else if (const auto* drop = std::get_if<DropGroup>(&write)) {
    OnDropGroup(node, seq, drop->group);
  } else if (const auto* ended = std::get_if<DropEra>(&write)) {
    acknowledgements.CheckLogsDropped(node, {ended->group, ended->era});
    record.disks.FindOrAdd(node).StartDrop(seq, {ended->group, ended->era});
  }
}

EraReplica EraCheckers::WriterOf(NodeId node, EraId id) {
  return {node, id, record.history.FindOrAdd(id), record.disks.FindOrAdd(node)};
}

void EraCheckers::OnResetLog(NodeId node, PersistSeq seq, const ResetLog& reset) {
  const LogStart& start = reset.start;
  record.OnLogStart(node, seq, reset.group, start);
  // A namespace that is created as eventual has no entry that begins its first era.
  if (start.mode.mode != Mode::kEventual || start.entry != EntryId{}) return;
  RecordedEra& era = record.history.FindOrAdd({reset.group, start.mode.era});
  if (era.configurations.empty()) era.configurations.push_back(start.configuration);
}

void EraCheckers::OnAppend(NodeId node, PersistSeq seq, const AppendOrigin& append) {
  const EraReplica replica = WriterOf(node, {append.group, append.era});
  VersionVector& written = replica.disk.written[replica.id];
  if (replica.era.is_dropped) {  // a node that has dropped its log may create the entries again
    written.Raise(append.origin, OriginSeq(append.first.value() + append.entries.size() - 1));
  } else {
    OriginSeq& end = replica.disk.log_ends[replica.id][append.origin];
    logs.CheckAppend(replica, append, end);
    OriginAt dot{append.origin, append.first};
    for (const OriginEntry& entry : append.entries) {
      if (dot.seq.value() == replica.era.entries.logs[dot.origin].size() + 1) {
        OnNewEntry(replica, dot, entry);
      } else {
        logs.CheckCopy(replica, dot, entry);
      }
      end = dot.seq;
      written.Raise(dot.origin, dot.seq);
      dot.seq = Next(dot.seq);
    }
  }
  replica.disk.unsynced.push_back({seq, replica.id, append.origin, written.Of(append.origin)});
}

void EraCheckers::OnNewEntry(const EraReplica& replica, OriginAt dot, const OriginEntry& entry) {
  CreatedEntries& entries = replica.era.entries;
  entries.creators.try_emplace(dot.origin, replica.node);
  logs.CheckNewEntry(replica, dot, entry);
  replica.disk.own_logs.emplace(replica.id, dot.origin);
  entries.Append(dot, entry);
  collection.CheckNewEntry(replica, dot, entry.stamp);
  const EventualWrites writes = logs.CheckAndDecode(dot, entry);
  acknowledgements.CheckNewEntry(replica, dot);
  const Version version{replica.id.era, entry.stamp.value(), dot.origin.origin.value()};
  for (const EventualWrite& write : writes) {
    std::vector<CreatedWrite>& earlier = entries.writes[std::string(write.key)];
    CreatedWrite created = CreatedEntries::WriteOf(dot, version, write);
    if (write.is_refresh && !results.CheckRefresh(write.key, created, earlier))
      replica.era.has_corrupt_refresh = true;
    logs.CheckNewWrite(replica, write.key, created, earlier);
    entries.has_expiry |= write.expiry_ms != 0;
    earlier.push_back(std::move(created));
  }
}

void EraCheckers::OnDropPrefix(NodeId node, PersistSeq seq, const DropOriginPrefix& prefix) {
  const EraId id{prefix.group, prefix.era};
  const OriginAt last{prefix.origin, prefix.upto.seq};
  const EraReplica replica = prefix.skips ? WriterOf(node, id) : record.ReplicaOf(node, id);
  OriginDisk& disk = replica.disk;
  if (prefix.skips) {
    logs.CheckSkip(replica, prefix);
    disk.Skip(seq, id, last);
    record.ever_lagged.insert(id.group);
  } else if (OriginSeq& end = disk.log_ends[id][last.origin]; end < last.seq) {
    logs.CheckStartBeyondEnd(replica, last);
    end = last.seq;
  } else if (!disk.FillGap(id, last)) {
    disk.compacted[id].Raise(last.origin, last.seq);
    collection.CheckCompaction(replica, last);
  }
}

void EraCheckers::OnDropGroup(NodeId node, PersistSeq seq, GroupId group) {
  for (auto& [id, era] : record.history.all()) {
    if (id.group != group) continue;
    era.is_dropped = true;
    record.disks.FindOrAdd(node).StartDrop(seq, id);
  }
}

void EraCheckers::OnCrash(NodeId node, PersistSeq surviving) {
  record.OnCrash(node, surviving);
  clients.OnRequestsLost(node);
}

void EraCheckers::OnWiped(NodeId node) {
  if (record.disks.FindOrAdd(node).is_wiped) return;
  record.disks.OnWiped(node);
  record.planted.OnWiped(node);
  clients.OnWiped(node);
  convergence.OnMemoryLost(node);
  logs.OnWiped(node);
}

void EraCheckers::OnRestored(NodeId node, GroupId group, const std::vector<RecoveredOrigin>& found,
                             Index applied) {
  OriginDisk& disk = record.disks.FindOrAdd(node);
  for (auto& [id, era] : record.history.all()) {
    if (id.group != group) continue;
    record.OnRestored({node, id, era, disk}, found, applied);
    fences.OnRestored(node, group, id.era);
    clients.OnRestored(id, disk.durable.at(id));
  }
}

// ---- the namespace's Raft log ------------------------------------------------------------------------------

void EraCheckers::OnCommitted(GroupId group, const ModeState& mode, Index index,
                              const Entry& entry) {
  RecordedEra* const era = record.history.Find({group, mode.era});
  if (era == nullptr) return;
  const bool is_fenced = mode.phase > Phase::kPredrain;
  era->coverage.OnCommitted(mode.era, is_fenced, index, entry);
  // What a Raft entry needs passes the fence.
  if (is_fenced) fences.OnStateSent(group, mode.era, era->coverage.needed());
}

void EraCheckers::OnMembers(GroupId group, const Configuration& members) {
  const EraId* const id = record.history.Latest(group);
  if (id == nullptr) return;
  RecordedEra& era = record.history.At(*id);
  std::vector<Configuration>& known = era.configurations;
  if (era.ended || (!known.empty() && members.epoch <= known.back().epoch)) return;
  const bool removes =
      !known.empty() && !std::ranges::includes(members.Members(), known.back().Members());
  known.push_back(members);
  if (removes) acknowledgements.CheckHandover(*id);
}

void EraCheckers::OnMode(NodeId node, GroupId group, const ModeState& mode,
                         const Configuration& members) {
  const EraId id{group, mode.era};
  RecordedEra* const era = record.history.Find(id);
  if (era == nullptr) return;
  ModeState expanded = mode;
  expanded.cut = era->coverage.Expand(mode.cut);
  fences.OnMode(node, group, expanded, members);  // a node continues until it learns of a drop
  if (era->is_dropped) return;
  cuts.CheckMembers(node, id, members);
  ModeState& latest = era->latest_mode;
  if (std::pair(mode.epoch, mode.phase) > std::pair(latest.epoch, latest.phase)) latest = mode;
  convergence.CheckMode(node, id, mode);
}

void EraCheckers::OnCollect(NodeId node, GroupId group, std::string_view payload) {
  const std::optional<Collect> collect = DecodeCollect(payload);
  if (!collection.CheckHasEra(node, group, collect)) return;
  const EraId id{group, collect->era};
  RecordedEra& era = record.history.At(id);
  if (era.is_dropped || era.ended) return;  // the entry has no effect
  era.horizon = std::max(era.horizon, collect->upto);
  era.latest_expired_ms = std::max(era.latest_expired_ms, MillisOf(collect->upto));
  collection.CheckCollect(node, id, *collect);
}

void EraCheckers::OnSwitchStep(GroupId group, std::string_view payload) {
  const std::optional<SwitchStep> step = DecodeSwitchStep(payload);
  convergence.CheckSwitchStep(group, step);
  const EraId* const id = record.history.Latest(group);
  if (!step || step->kind != StepKind::kCut || id == nullptr) return;
  RecordedEra& era = record.history.At(*id);
  era.named_by_cuts.Join(era.coverage.Expand(step->upto));
}

EraOutcome EraCheckers::OnEnded(EraId id, Index at, const VersionVector& cut) {
  RecordedEra* const era = record.history.Find(id);
  if (era == nullptr) return {};
  era->ended = at;
  era->cut = era->coverage.Expand(cut);
  if (!era->is_dropped) fences.OnEnded(id.group, id.era, era->cut);
  if (!era->restored.empty()) ReachMark("fork.era_ended");
  cuts.CheckParticipants(id);
  acknowledgements.CheckCut(id);
  cuts.CheckHasReported(id);
  cuts.CheckWasCreated(id);
  return era->MergeOfCut();
}

// ---- what a node sends and merges --------------------------------------------------------------------------

void EraCheckers::OnGossipLeft(NodeId node, GroupId group, const EraGossip& gossip) {
  const EraId id{group, gossip.era};
  // A message from before the end of an era may leave after the era's logs are dropped.
  if (const RecordedEra* era = record.history.Find(id); era != nullptr && era->ended) return;
  OriginDisk& disk = record.disks.FindOrAdd(node);
  disk.durable.try_emplace(id);  // the node takes part in the era
  if (const auto* entries = std::get_if<EraEntries>(&gossip.message)) {
    durability.CheckSent(node, id, disk, *entries);
  } else if (const auto* report = std::get_if<EraHave>(&gossip.message)) {
    const VersionVector reported = record.history.Expand(id, report->have);
    durability.CheckReported(node, id, disk, reported);
    disk.reported[id].Join(reported);
    fences.OnSaid(node, group, gossip.era,
                  {.have = reported, .fence = report->fence, .still = report->still});
  }
}

void EraCheckers::OnSnapshotLeft(NodeId node, EraId id, const VersionVector& merged) {
  record.planted.OnStateSent(node, id.group);
  fences.OnStateSent(id.group, id.era, record.history.Expand(id, merged));
}

// The receiver may fetch what that state has merged, unless it is an absentee's.
void EraCheckers::OnRowsLeft(NodeId node, GroupId group) {
  for (const auto& [id, durable] : record.disks.FindOrAdd(node).durable) {
    if (id.group == group && record.history.IsKnown(id) && !record.history.IsAbsent(node, id))
      fences.OnStateSent(group, id.era, durable);
  }
}

void EraCheckers::OnState(NodeId node, EraId id, const VersionVector& merged, Index applied,
                          Digest state) {
  if (!convergence.CheckHasBegun(node, id)) return;
  const EraReplica replica = record.ReplicaOf(node, id);
  if (replica.era.is_dropped) return;
  durability.CheckMerged(replica, merged);
  convergence.CheckState(node, id, merged, applied, state);
}

}  // namespace quorate::sim
