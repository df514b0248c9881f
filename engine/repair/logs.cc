#include "engine/repair/logs.h"

#include <algorithm>
#include <utility>

#include "engine/late/late_logs.h"

namespace quorate {

std::vector<LogId> Logs::All() const {
  std::vector<LogId> logs;
  for (const auto& [group, raft] : context_.groups.all()) {
    if (group != kSystemGroup) logs.push_back({group});
  }
  for (const auto& [key, slot] : eras_.slots()) {
    for (const auto& [origin, log] : slot.era.logs().all()) {
      if (origin != WriterId()) logs.push_back({key.first, key.second, origin});
    }
  }
  return logs;
}

std::optional<LogBounds> Logs::BoundsOf(const LogId& log) const {
  const Raft* const group = context_.groups.Find(log.group);
  if (group == nullptr) return std::nullopt;
  const bool has_state = group->state_fault() == StateFault::kNone;
  if (log.is_raft()) {
    const Index start = group->log().start().entry.index;
    return LogBounds{start.value(), group->log().last().index.value(),
                     has_state ? std::max(start, group->applied()).value() : 0};
  }
  const EraSlot* const slot = SlotOf(log);
  if (slot == nullptr || !slot->era.logs().all().contains(log.origin)) return std::nullopt;
  const OriginLog& origin = OriginLogOf(log);
  return LogBounds{origin.dropped().seq.value(), origin.last().seq.value(),
                   has_state && slot->era.state().has_state() ? origin.merged().value() : 0};
}

std::uint64_t Logs::LastUnneeded(const LogId& log) const {
  const std::uint64_t in_state = BoundsOf(log).value_or(LogBounds()).in_state;
  if (log.is_raft() || in_state == 0) return in_state;
  const OriginSeq redo = SlotOf(log)->era.state().coverage().RedoOf(log.origin);
  return redo == OriginSeq() ? in_state : redo.value() - 1;
}

LogPosition Logs::PositionOf(const LogId& log, std::uint64_t number) const {
  const Term term = log.is_raft() ? raft(log).log().TermAt(Index(number)).value_or(Term()) : Term();
  return {log.era, log.origin, number, term};
}

OriginPlace Logs::StartOf(const LogId& log) const {
  return log.is_raft() ? OriginPlace() : OriginLogOf(log).dropped();
}

bool Logs::IsOwnOrigin(const LogId& log) const {
  return !log.is_raft() && log.origin.origin == context_.view().writer().origin;
}

PersistSeq Logs::WriteOf(const LogId& log, std::uint64_t number) const {
  return log.is_raft() ? PersistSeq() : OriginLogOf(log).WriteOf(OriginSeq(number));
}

PortRequest Logs::Read(const LogId& log, std::uint64_t first) const {
  const Options& options = step().options;
  const PortRequest id = step().last_port_request = Next(step().last_port_request);
  const std::uint64_t most = first + options.max_append_entries - 1;
  if (log.is_raft()) {
    const Index last = std::min(raft(log).log().last().index, Index(most));
    step().out.Emit(ReadLog{id, log.group, Index(first), last, options.max_append_bytes});
  } else {
    const LateLog* const retained = context_.late.Find({log.group, log.era, log.origin});
    REQUIRE(retained != nullptr || BoundsOf(log).value_or(LogBounds()).Contains(first));
    const OriginLog& origin = retained != nullptr ? retained->log : OriginLogOf(log);
    const OriginSeq last = std::min(origin.last().seq, OriginSeq(most));
    step().out.Emit(ReadOrigin{id, log.group, log.era, log.origin, OriginSeq(first), last,
                               options.max_append_bytes});
  }
  return id;
}

LogBatch Logs::Cached(const LogId& log, std::uint64_t first) const {
  REQUIRE(BoundsOf(log));
  LogBatch batch;
  const auto copy = [&](const auto& from, auto at, auto& to) {
    for (std::size_t bytes = 0; from.IsCached(at) && bytes < step().options.max_append_bytes;
         at = Next(at)) {
      to.push_back(from.At(at));
      bytes += CostOf(to.back());
    }
  };
  if (log.is_raft()) {
    copy(raft(log).log(), Index(first), batch.entries);
  } else if (const auto before = OriginLogOf(log).PlaceAt(OriginSeq(first - 1))) {
    batch.before = *before;
    copy(OriginLogOf(log), OriginSeq(first), batch.origin_entries);
  }
  return batch;
}

// Two Raft entries with the same index and term are the same. Beyond the wanted one, the sender's log may differ.
std::uint64_t Logs::Rewrite(const LogId& log, std::uint64_t first, LogBatch batch) const {
  if (log.is_raft()) {
    RepairEntries record{log.group, Index(first), {}};
    for (Entry& entry : batch.entries) {
      if (!raft(log).log().Holds({record.first + Count(record.entries.size()), entry.term})) break;
      record.entries.push_back(std::move(entry));
    }
    const std::size_t count = record.entries.size();
    if (count > 0) step().out.Record(std::move(record));
    return count;
  }
  const OriginLog& origin = OriginLogOf(log);
  std::vector<OriginEntry>& entries = batch.origin_entries;
  if (batch.before.seq.value() + 1 != first ||
      origin.Look(batch.before, entries) != OriginLog::Fit::kKnown)
    return 0;
  const std::size_t count = entries.size();
  INVARIANT(first + count - 1 <= origin.last().seq.value());
  step().out.Record(RepairOrigin{log.group, log.era, log.origin, batch.before, std::move(entries)});
  return count;
}

void Logs::RetryReads(const LogId& log) const {
  REQUIRE(BoundsOf(log));
  if (!log.is_raft()) {
    return eras_.Run(context_, *SlotOf(log),
                     [&](Era& era, EraContext&) { era.core().feed.RetryRead(log.origin); });
  }
  raft(log).RetryReads();
  context_.groups.Touch(log.group);
}

void Logs::ReadPastGap(const LogId& log, const GapAnchor& anchor) const {
  if (!anchor.entry || !BoundsOf(log).value_or(LogBounds()).Contains(anchor.place.seq.value()))
    return;
  EraSlot& slot = *SlotOf(log);
  for (const OriginPlace& tip : slot.era.reports().TipsOf(log.origin)) {
    if (!anchor.Confirms(tip)) continue;
    SOMETIMES(true, "repair.read_past_gap");
    return eras_.Run(context_, slot, [&](Era& era, EraContext& in) {
      era.OnLogRead(in, log.origin, tip, {*anchor.entry});
    });
  }
  eras_.Run(context_, slot, [&](Era& era, EraContext& in) {
    era.OnReadPastGap(in, {log.origin, anchor.place.seq}, *anchor.entry);
  });
}

void Logs::Compact(const LogId& log, const OriginPlace& peer_start) const {
  REQUIRE(BoundsOf(log));
  Raft& group = raft(log);
  if (log.is_raft()) {
    group.TrimLog({.bytes = 0, .lagging_bytes = 0});
    return context_.groups.Touch(log.group);
  }
  // The origin logs must continue a snapshot that is on its way.
  if (group.incoming() || group.needs_state()) return;
  eras_.Run(context_, *SlotOf(log), [&](Era& era, EraContext& in) {
    era.trimmer().TrimByBytes(in, era.core(), {.bytes = 0, .lagging_bytes = 0});
    in.out.has_hole = true;
    era.trimmer().TrimTo(in, era.logs(), log.origin, peer_start);
  });
}

void Logs::RequestSnapshot(const LogId& log) const {
  raft(log).NeedStateForHole();
  context_.groups.Touch(log.group);
}

void Logs::WithdrawSnapshotRequest(GroupId group) const {
  if (!raft({group}).OnHolesRepaired()) return;
  SOMETIMES(true, "repair.snapshot_request_withdrawn");
  context_.groups.Touch(group);
}

void Logs::Discard(const LogId& log, std::uint64_t from) const {
  REQUIRE(log.is_raft());
  raft(log).DiscardUncommitted(step(), Index(from));
  context_.groups.Touch(log.group);
}

}  // namespace quorate
