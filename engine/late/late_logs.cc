#include "engine/late/late_logs.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// Decided entries cost only disk space, and a flush covers all namespaces.
constexpr Duration kLateFlushDelay = Seconds(1);

void CheckLateLogInvariants(const LateLog& late) {
  INVARIANT(late.log.dropped().seq <= late.decided.seq);
  INVARIANT(late.decided.seq <= late.log.last().seq);
  INVARIANT(late.trim_to.seq <= late.decided.seq);
  INVARIANT(!late.log.IsCached(late.log.durable()));
}

}  // namespace

void LateLogs::Recover(const Recovered& recovered) {
  for (const RecoveredGroup& group : recovered.groups) {
    for (const RecoveredOrigin& origin : group.origins) {
      if (IsOfLiveEra(group, origin)) continue;
      groups_[group.group].eras[origin.era].has_ended = origin.era < group.mode.era;
      logs_[{group.group, origin.era, origin.origin}] = {OriginLog(origin.dropped, origin.last, {}),
                                                         origin.dropped, false};
      if (origin.era < group.mode.era) flush_at_ = MonoTime();
    }
  }
  for (const RecoveredSizes& sizes : recovered.sizes) {
    const auto found = logs_.find({sizes.group, sizes.era, sizes.origin});
    if (found != logs_.end()) found->second.log.SetSizes(LogSizes(sizes.bytes));
  }
}

void LateLogs::Retain(GroupId group, std::uint32_t era, const std::map<WriterId, OriginLog>& logs) {
  groups_[group].eras[era].has_ended = true;
  for (const auto& [origin, log] : logs) {
    LateLog& late = logs_[{group, era, origin}] = {log, log.dropped(), false};
    late.log.TrimCache(0, 0, log.durable());
  }
}

PersistSeq LateLogs::Append(ReplicaContext& context, const LateLogId& id,
                            std::vector<OriginEntry> entries) {
  const Raft& raft = context.groups.at(id.group);
  REQUIRE(!raft.replays());
  REQUIRE(raft.mode().mode == Mode::kStrong && raft.mode().era == id.era);
  groups_[id.group].eras.try_emplace(id.era);
  OriginLog& log = logs_[id].log;
  const OriginSeq first = Next(log.last().seq);
  Outbox& out = context.step.out;
  log.Append(entries, out.Record(ActInMode{id.group, raft.applied()}));
  return out.Record(AppendOrigin{id.group, id.era, id.origin, first, std::move(entries)});
}

void LateLogs::Compact(ReplicaContext& context, const LateLogId& id, const OriginPlace& upto) {
  LateLog& late = logs_.at(id);
  REQUIRE(late.decided.seq < upto.seq && upto.seq <= late.log.durable());
  Outbox& out = context.step.out;
  // Should the state store be lost, the node must not serve from a state without the writes that were decided.
  out.Record(ActInMode{id.group, context.groups.at(id.group).applied()});
  for (auto earlier = logs_.lower_bound({id.group, id.era, id.origin.origin}); earlier->first != id;
       earlier = logs_.erase(earlier))
    out.Record(DeleteOrigin{id.group, id.era, earlier->first.origin});
  late.decided = upto;
  late.log.OnMerged(upto.seq);
  late.log.DropTo(upto);
  out.Record(DropOriginPrefix{id.group, id.era, id.origin, upto});
}

void LateLogs::Forget(GroupId group) {
  for (const LateLogId& id : IdsOf(group)) logs_.erase(id);
  groups_.erase(group);
}

void LateLogs::OnPersisted(GroupId group, PersistSeq upto) {
  for (const LateLogId& id : IdsOf(group)) {
    OriginLog& log = logs_.at(id).log;
    log.OnPersisted(upto);
    log.TrimCache(0, 0, log.durable());
  }
}

// ---- deleting --------------------------------------------------------------------------------------------------

void LateLogs::SetDecided(const LateLogId& id, const OriginPlace& place) {
  LateLog& late = logs_.at(id);
  REQUIRE(place.seq <= late.log.last().seq);
  if (place.seq > late.decided.seq) late.decided = place;
}

void LateLogs::Release(ReplicaContext& context, const Raft& raft) {
  REQUIRE(!raft.replays());
  const auto held = groups_.find(raft.group());
  if (held == groups_.end()) return;
  bool needs_flush = false;
  std::uint32_t first_kept = raft.mode().era;
  for (const LateLogId& id : IdsOf(raft.group())) {
    LateLog& late = logs_.at(id);
    CheckLateLogInvariants(late);
    INVARIANT(held->second.eras.contains(id.era));
    if (late.pending() > 0) first_kept = std::min(first_kept, id.era);
    if (ModeOfEra(raft.mode(), id.era) != Mode::kStrong) continue;
    if (late.decided == late.log.dropped()) {
      // No boot appends to it any more, and its verdicts are durable.
      const WriterId own = context.view().writer();
      if (late.pending() == 0 && own.boot != BootId() && id.origin != own) {
        context.step.out.Record(DeleteOrigin{id.group, id.era, id.origin});
        logs_.erase(id);
      }
      continue;
    }
    needs_flush = true;
    // While a flush is in flight, a later index would keep it from deleting anything.
    if (late.trim_to == late.decided || (held->second.awaits_flush && flush_at_ == kNever))
      continue;
    late.trim_to = late.decided;
    late.trim_at = raft.applied();
  }
  for (auto& [number, era] : held->second.eras) {
    era.has_ended = number < raft.mode().era;
    if (number >= first_kept) continue;
    INVARIANT(era.has_ended);
    needs_flush = true;
    if (era.drop_at == Index()) era.drop_at = raft.applied();
  }
  if (needs_flush && !std::exchange(held->second.awaits_flush, true))
    flush_at_ = std::min(flush_at_, context.step.now.mono + kLateFlushDelay);
}

void LateLogs::OnTimer(ReplicaContext& context) {
  if (context.step.now.mono < flush_at_) return;
  flush_at_ = kNever;
  context.groups.RequestFlush();
}

// The flush touches every group, so `Release` asks for another one wherever this one was not enough.
void LateLogs::OnMapFlushed(ReplicaContext& context, const MapFlushed& flushed) {
  for (auto& [group, held] : groups_) held.awaits_flush = false;
  for (const FlushedGroup& one : flushed.groups) {
    if (!groups_.contains(one.group)) continue;
    const Raft& raft = context.groups.at(one.group);
    if (one.generation == raft.log().start().generation && !raft.replays())
      Delete(context, raft, one);
  }
}

void LateLogs::Delete(ReplicaContext& context, const Raft& raft, const FlushedGroup& state) {
  REQUIRE(!raft.replays());
  REQUIRE(state.generation == raft.log().start().generation);  // another one may never be used
  const Index flushed = state.applied;
  const GroupId group = raft.group();
  Outbox& out = context.step.out;
  std::map<std::uint32_t, HeldEra>& eras = groups_.at(group).eras;
  while (!eras.empty()) {
    const auto& [number, era] = *eras.begin();
    if (era.drop_at == Index() || flushed < era.drop_at) break;
    out.Record(DropEra{group, number});
    logs_.erase(logs_.lower_bound({group, number}), logs_.lower_bound({group, number + 1}));
    eras.erase(eras.begin());
  }
  if (eras.empty()) groups_.erase(group);
  for (const LateLogId& id : IdsOf(group)) {
    LateLog& late = logs_.at(id);
    if (late.trim_to.seq <= late.log.dropped().seq || flushed < late.trim_at) continue;
    INVARIANT(late.trim_to.seq <= late.decided.seq);
    late.log.OnMerged(late.trim_to.seq);
    late.log.DropTo(late.trim_to);
    // Should the state store be lost, the node must not serve from a state without these writes.
    out.Record(ActInMode{group, raft.applied()});
    out.Record(DropOriginPrefix{group, id.era, id.origin, late.trim_to});
  }
}

// ---- queries ---------------------------------------------------------------------------------------------------

std::vector<LateLogId> LateLogs::IdsOf(GroupId group) const {
  std::vector<LateLogId> ids;
  for (auto at = logs_.lower_bound({group}); at != logs_.end() && at->first.group == group; ++at)
    ids.push_back(at->first);
  return ids;
}

const LateLog* LateLogs::Find(const LateLogId& id) const {
  const auto found = logs_.find(id);
  return found == logs_.end() ? nullptr : &found->second;
}

LateBacklog LateLogs::Pending(GroupId group) const {
  LateBacklog backlog;
  for (auto at = logs_.lower_bound({group}); at != logs_.end() && at->first.group == group; ++at) {
    const auto& [id, late] = *at;
    if (late.pending() == 0) continue;
    backlog.entries += late.pending();
    backlog.bytes += late.log.BytesAfter(late.decided.seq);
    backlog.has_earlier_era |= groups_.at(group).eras.at(id.era).has_ended;
    backlog.is_checked &= late.is_checked;
  }
  return backlog;
}

bool LateLogs::HoldsUpTo(GroupId group, std::uint32_t era) const {
  return std::ranges::any_of(IdsOf(group), [&](const LateLogId& id) {
    const OriginLog& log = logs_.at(id).log;
    return id.era <= era && log.dropped().seq < log.last().seq;
  });
}

}  // namespace quorate
