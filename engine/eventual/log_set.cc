#include "engine/eventual/log_set.h"

#include <algorithm>
#include <utility>

namespace quorate {

void LogSet::Recover(OriginId origin, OriginLog log) {
  have_.Raise(origin, log.last().seq);
  const bool is_new = logs_.emplace(origin, std::move(log)).second;
  REQUIRE(is_new);
}

void LogSet::SetOwn(OriginId origin) {
  own_ = origin;
  logs_.try_emplace(own_);
}

void LogSet::Append(EraContext& context, OriginId origin, std::span<const OriginEntry> entries) {
  OriginLog& log = logs_.at(origin);
  const OriginSeq first = Next(log.last().seq);
  log.Append(entries, context.write);
  have_.Raise(origin, log.last().seq);
  context.out.appends.push_back({origin, first, {entries.begin(), entries.end()}});
}

void LogSet::Skip(EraContext& context, OriginId origin, const OriginPlace& to) {
  REQUIRE(origin != own_);
  logs_.at(origin).SkipTo(to);
  skip_write_ = context.write;
  have_.Raise(origin, to.seq);
  context.out.drops.push_back({origin, to, true});
}

void LogSet::Replace(OriginId origin, const OriginPlace& place) {
  REQUIRE(origin != own_);
  OriginLog& log = logs_.at(origin);
  log = OriginLog(place, place, OriginSeq());
  log.MarkSkipped();
  have_ = WithoutOrigin(have_, origin);
  have_.Raise(origin, place.seq);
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
    log.OnMapReplaced(merged.Of(origin));
    if (log.lacks()) context.out.needs_state = true;
    // This write tells the log store that the gap is closed.
    if (had_gap && !log.lacks()) context.out.drops.push_back({origin, log.dropped()});
  }
}

VersionVector LogSet::durable() const {
  VersionVector vector;
  for (const auto& [origin, log] : logs_) {
    if (!log.has_skipped()) vector.Raise(origin, log.durable());
  }
  return vector;
}

VersionVector LogSet::merged() const {
  VersionVector vector;
  for (const auto& [origin, log] : logs_) vector.Raise(origin, log.merged());
  return vector;
}

bool LogSet::HasGap() const {
  return std::any_of(logs_.begin(), logs_.end(),
                     [](const auto& one) { return one.second.lacks(); });
}

SnapshotFit LogSet::FitOf(const VersionVector& snapshot) const {
  for (const OriginAt& at : snapshot.origins()) {
    const auto log = logs_.find(at.origin);
    if (log == logs_.end() || log->second.durable() < at.seq) return SnapshotFit::kNotYet;
  }
  // All members or a majority hold what was compacted here, so a later snapshot has it.
  const bool covers = std::all_of(logs_.begin(), logs_.end(), [&](const auto& one) {
    return one.second.dropped().seq <= snapshot.Of(one.first);
  });
  return covers ? SnapshotFit::kFits : SnapshotFit::kTooOld;
}

void LogSet::CheckInvariants() const {
  // Both are ordered by origin, and a vector leaves out an empty log.
  const auto* end = have_.origins().begin();
  bool has_own = false;
  for (const auto& [origin, log] : logs_) {
    has_own = has_own || origin == own_;
    INVARIANT(log.merged() <= log.durable());
    INVARIANT(log.durable() <= log.last().seq);
    if (log.last().seq == OriginSeq()) continue;
    INVARIANT(end != have_.origins().end());
    INVARIANT(end->origin == origin && end->seq == log.last().seq);
    ++end;
  }
  INVARIANT(end == have_.origins().end());
  INVARIANT(has_own);
}

VersionVector WithoutOrigin(const VersionVector& vector, OriginId origin) {
  VersionVector rest;
  for (const OriginAt& at : vector.origins()) {
    if (at.origin != origin) rest.Raise(at.origin, at.seq);
  }
  return rest;
}

}  // namespace quorate
