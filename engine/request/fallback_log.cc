#include "engine/request/fallback_log.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace quorate {
namespace {

LateLogId FallbackLogOf(const ReplicaView& view, const Raft& raft) {
  return {raft.group(), raft.mode().era, view.writer()};
}

// The logs of this era that the boots of this node have written, oldest first.
auto OwnFallbackLogs(const LateLogs& late, const LateLogId& current) {
  const OriginId origin = current.origin.origin;
  return std::ranges::subrange(late.logs().lower_bound({current.group, current.era, origin}),
                               late.logs().upper_bound(current));
}

}  // namespace

Stamp LastFallbackStamp(const ReplicaView& view, const Raft& raft) {
  const LateLogId current = FallbackLogOf(view, raft);
  Stamp last = raft.late().LastDecided(current.era, current.origin.origin);
  for (const auto& [id, own] : OwnFallbackLogs(view.late, current))
    last = std::max(last, own.log.last().stamp);
  return last;
}

void FallbackLog::Follow(ReplicaContext& context, const Raft& raft) {
  if (const LateLogId id = FallbackLogOf(context.view(), raft); id != id_) {
    id_ = id;
    overlay_ = {};
    reader_ = {};
    last_unreadable_ = {};
    compaction_.reset();
  }
  if (raft.leads() || context.step.peers.SessionOf(raft.leader()) != LinkSession()) {
    // What a compaction has left out so far may be submitted now.
    overlay_.OnLeader();
    compaction_.reset();
  }
  const auto logs = OwnFallbackLogs(context.late, id_);
  const auto pending =
      std::ranges::find_if(logs, [](const auto& one) { return one.second.pending() > 0; });
  const OriginAt decided = pending == logs.end()
                               ? overlay_.last()
                               : OriginAt{pending->first.origin, pending->second.decided.seq};
  overlay_.DropTo(decided);
  if (last_unreadable_ <= decided) last_unreadable_ = {};
  for (const auto& [id, own] : std::ranges::subrange(pending, logs.end())) {
    if (own.pending() == 0 || overlay_.last() >= OriginAt{id.origin, own.log.durable()}) continue;
    const OriginSeq after =
        overlay_.last().origin == id.origin ? overlay_.last().seq : own.decided.seq;
    // A replay ends soon. A lost state may not, and requests wait while the keys are unknown.
    const bool awaits_replay = raft.replays() && raft.state_fault() == StateFault::kNone;
    if (own.is_checked && !awaits_replay && after < own.log.durable() && !reader_.is_reading())
      reader_.Read(context.step, id, own.log, after);
    return;
  }
}

bool FallbackLog::OnRead(ReplicaContext& context, const OriginRead& read) {
  if (!reader_.Awaits(read)) return false;
  const LateLog* const own = context.late.Find({read.group, read.era, read.origin});
  if (own == nullptr) {
    reader_ = {};
  } else if (const auto page = reader_.OnRead(context.step, own->log, read)) {
    SOMETIMES(true, "fallback.overlay_rebuilt");
    OriginAt at{read.origin, OriginSeq(page->end.seq.value() - page->entries.size())};
    if (page->lost > 0) last_unreadable_ = at;
    for (const OriginEntry& entry : page->entries) {
      at.seq = Next(at.seq);
      if (at > overlay_.last()) overlay_.Add(at, entry);
    }
    overlay_.SkipTo({read.origin, page->end.seq});
  }
  return true;
}

void FallbackLog::Append(ReplicaContext& context, const Payload& writes) {
  const Stamp last = LastFallbackStamp(context.view(), context.groups.at(id_.group));
  const OriginEntry entry{
      std::max(FirstStampOf(context.step.clock.DateAt(context.step.now)), Next(last)), writes};
  last_write_ = context.late.Append(context, id_, {entry});
  overlay_.Add({id_.origin, context.late.Find(id_)->log.last().seq}, entry);
  context.groups.Touch(id_.group);
}

void FallbackLog::Compact(ReplicaContext& context, std::size_t written, std::size_t slack) {
  const LateLog* const own = context.late.Find(id_);
  if (own == nullptr || own->pending() == 0) return;
  if (!compaction_) {
    const std::size_t live = overlay_.bytes() - overlay_.expired_bytes();
    if (Pending(context.late).bytes + 4 * overlay_.expired_bytes() <= 2 * live + slack) return;
    compaction_ = {own->log.last()};
  }
  const OriginAt upto{id_.origin, compaction_->upto.seq};
  if (!compaction_->last_copy) {
    // Each new row of the overlay must be outpaced, however small it is.
    for (std::size_t bytes = 0; compaction_->copied != upto;) {
      if (bytes > 2 * written) return;
      const FallbackOverlay::Copies copies =
          overlay_.Copy(compaction_->copied, upto, context.step.options.max_late_page_bytes);
      if (!copies.writes.empty()) Append(context, copies.writes);
      compaction_->copied = copies.upto;
      bytes += copies.bytes;
    }
    if (overlay_.start() != OriginAt{} && overlay_.start() <= upto) Append(context, {});
    // A drain needs an entry after those that are deleted.
    compaction_->last_copy = std::max(own->log.last().seq, Next(upto.seq));
  }
  if (own->log.durable() < *compaction_->last_copy) return;
  // Decided entries are not copied. They stay until the state store has their verdicts.
  const auto awaits_trim = [](const auto& one) {
    return one.second.log.dropped().seq < one.second.decided.seq;
  };
  if (std::ranges::any_of(OwnFallbackLogs(context.late, id_), awaits_trim)) return;
  if (own->decided.seq < upto.seq) {
    SOMETIMES(true, "fallback.log_compacted");
    context.late.Compact(context, id_, compaction_->upto);
    overlay_.DropTo(upto);
  }
  compaction_.reset();
}

bool FallbackLog::AwaitsWrite() const {
  return compaction_ && compaction_->last_copy && *compaction_->last_copy > overlay_.last().seq;
}

bool FallbackLog::IsLoaded(const ReplicaView& view, const Raft& raft) const {
  return id_ == FallbackLogOf(view, raft) &&
         std::ranges::none_of(OwnFallbackLogs(view.late, id_), [this](const auto& one) {
           return one.second.pending() > 0 &&
                  overlay_.last() < OriginAt{one.first.origin, one.second.log.last().seq};
         });
}

LateBacklog FallbackLog::Pending(const LateLogs& late) const {
  LateBacklog backlog;
  for (const auto& [id, own] : OwnFallbackLogs(late, id_)) {
    backlog.entries += own.pending();
    backlog.bytes += own.log.BytesAfter(own.decided.seq);
  }
  return backlog;
}

bool FallbackLog::HasTooManyLogs(const ReplicaView& view) const {
  return view.late.Find(id_) == nullptr &&
         std::cmp_greater_equal(std::ranges::distance(OwnFallbackLogs(view.late, id_)),
                                view.options.era.max_own_logs);
}

}  // namespace quorate
