#include "engine/eventual/log_set.h"

#include <algorithm>
#include <utility>

namespace quorate {

void LogSet::Recover(WriterId origin, OriginLog log) {
  have_.Raise(origin, log.last().seq);
  const bool is_new = logs_.emplace(origin, std::move(log)).second;
  REQUIRE(is_new);
}

void LogSet::SetOwn(WriterId origin) {
  if (own_ == WriterId()) logs_.erase(own_);
  own_ = origin;
  logs_.try_emplace(own_);
}

const OriginLog& LogSet::Open(EraContext& context, WriterId origin) {
  const OriginPlace end = have_.SealedEndOf(origin);
  REQUIRE(!logs_.contains(origin) && end != LogEnds::kForgotten);
  if (end.seq == OriginSeq()) return logs_[origin];
  SOMETIMES(true, "era.sealed_log_continued");
  context.out.drops.push_back({origin, end});
  return logs_.try_emplace(origin, end, end, end.seq).first->second;
}

void LogSet::SetSealed(const VersionVector& state) {
  have_ = VersionVector(state.sealed());
  for (const auto& [origin, log] : logs_) have_.Raise(origin, log.last().seq);
}

void LogSet::Delete(EraContext& context, WriterId origin) {
  REQUIRE(origin != own_ && IsSealed(origin));
  logs_.erase(origin);
  context.out.deletions.push_back(origin);
}

void LogSet::Append(EraContext& context, WriterId origin, std::span<const OriginEntry> entries) {
  OriginLog& log = logs_.at(origin);
  const OriginSeq first = Next(log.last().seq);
  log.Append(entries, context.write);
  have_.Raise(origin, log.last().seq);
  context.out.appends.push_back({origin, first, {entries.begin(), entries.end()}});
}

void LogSet::Skip(EraContext& context, WriterId origin, const OriginPlace& to) {
  REQUIRE(origin != own_);
  logs_.at(origin).SkipTo(to);
  skip_write_ = context.write;
  have_.Raise(origin, to.seq);
  context.out.drops.push_back({origin, to, true});
}

bool LogSet::OnPersisted(PersistSeq upto) {
  bool has_risen = false;
  for (auto& [origin, log] : logs_) {
    const OriginSeq before = log.durable();
    log.OnPersisted(upto);
    has_risen = has_risen || log.durable() > before;
  }
  return has_risen;
}

void LogSet::OnStateReplaced(EraContext& context, const VersionVector& merged) {
  for (auto& [origin, log] : logs_) {
    const bool had_gap = log.lacks();
    log.OnMapReplaced(std::min(merged.Of(origin), log.durable()));
    if (log.lacks()) context.out.needs_state = true;
    // This write tells the log store that the gap is closed.
    if (had_gap && !log.lacks()) context.out.drops.push_back({origin, log.dropped()});
  }
}

VersionVector LogSet::durable() const {
  VersionVector vector(have_.sealed());
  for (const auto& [origin, log] : logs_) {
    if (!log.has_skipped()) vector.Raise(origin, log.durable());
  }
  return vector;
}

VersionVector LogSet::merged() const {
  VersionVector vector(have_.sealed());
  for (const auto& [origin, log] : logs_) vector.Raise(origin, log.merged());
  return vector;
}

bool LogSet::IsSealed(WriterId origin) const {
  const OriginSeq end = have_.SealedEndOf(origin).seq;
  return end != OriginSeq() && logs_.at(origin).last().seq <= end;
}

bool LogSet::HasGap() const {
  return std::any_of(logs_.begin(), logs_.end(),
                     [](const auto& one) { return one.second.lacks(); });
}

SnapshotFit LogSet::FitOf(const VersionVector& snapshot) const {
  for (const OriginAt& at : snapshot.origins()) {
    const auto log = logs_.find(at.origin);
    const OriginSeq sealed = have_.SealedEndOf(at.origin).seq;
    if (log == logs_.end() && sealed > at.seq) return SnapshotFit::kTooOld;
    if ((log == logs_.end() ? sealed : log->second.durable()) < at.seq) return SnapshotFit::kNotYet;
  }
  // All members or a majority hold what was compacted here, so a later snapshot has it.
  const bool covers = std::all_of(logs_.begin(), logs_.end(), [&](const auto& one) {
    return one.second.dropped().seq <= snapshot.Of(one.first);
  });
  return covers ? SnapshotFit::kFits : SnapshotFit::kTooOld;
}

void LogSet::CheckInvariants() const {
  // Both are ordered by origin, and a vector leaves out an empty or sealed log.
  const auto* end = have_.origins().begin();
  bool has_own = false;
  for (const auto& [origin, log] : logs_) {
    has_own = has_own || origin == own_;
    INVARIANT(log.merged() <= log.durable());
    INVARIANT(log.durable() <= log.last().seq);
    const bool is_listed = end != have_.origins().end() && end->origin == origin;
    INVARIANT(is_listed ? end->seq == log.last().seq : have_.Holds({origin, log.last().seq}));
    if (is_listed) ++end;
  }
  INVARIANT(end == have_.origins().end());
  INVARIANT(has_own);
}

}  // namespace quorate
