#include "engine/eventual/log_trimmer.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "engine/eventual/era_members.h"

namespace quorate {
namespace {

// What the Raft log has released of this log, and the state covers (coverage.h).
OriginSeq ReleasedOf(const EraCore& core, WriterId origin) {
  return core.state.coverage().covered.Of(origin);
}

bool HasManyUnreleasedBytes(const EraContext& context, const EraCore& core, WriterId origin) {
  const OriginLog& log = core.logs.at(origin);
  const OriginSeq freed = std::max(ReleasedOf(core, origin), log.dropped().seq);
  return log.BytesAfter(freed) >= context.options.max_bytes;
}

// A snapshot that is on its way may be older than the seal.
bool MayDelete(const EraContext& context) { return !context.only_wanted && !context.awaits_state; }

// As much of `wanted` as one majority holds; nullopt unless that frees `min_entries` of some origin.
std::optional<Release> PlanRelease(const EraContext& context, const EraCore& core,
                                   const VersionVector& wanted, std::uint64_t min_entries) {
  if (!core.state.MayServe() || core.fence.phase() != SwitchFence::Phase::kOpen)
    return std::nullopt;
  const auto frees_enough = [&](WriterId origin, OriginSeq upto) {
    const OriginSeq freed = std::max(ReleasedOf(core, origin), core.logs.at(origin).dropped().seq);
    // A follower can trim only what is released, and may have less disk space than the leader.
    return upto > freed && (upto.value() - freed.value() >= min_entries ||
                            HasManyUnreleasedBytes(context, core, origin));
  };
  if (std::ranges::none_of(core.logs.all(), [&](const auto& one) {
        return frees_enough(one.first, wanted.Of(one.first));
      }))
    return std::nullopt;
  const std::optional<VersionVector> held = HeldByOneMajority(context, core);
  if (!held) return std::nullopt;
  Release release{.era = core.era, .upto = {}, .covers = true};
  bool is_worthwhile = false;
  for (const OriginAt& at : held->origins()) {
    const OriginSeq upto = std::min(at.seq, wanted.Of(at.origin));
    // A peer without a state lists sealed logs, which may be deleted here.
    if (upto == OriginSeq() || core.forks.Has(at.origin)) continue;
    release.upto.Raise(at.origin, upto);
    is_worthwhile = is_worthwhile || frees_enough(at.origin, upto);
  }
  if (!is_worthwhile) return std::nullopt;
  return release;
}

}  // namespace

void LogTrimmer::Watermark::Follow(OriginSeq reported, const OriginPlace& end) {
  if (next.seq > reported) return;
  reached = next;
  next = end;
}

void LogTrimmer::FollowMembers(const EraCore& core) {
  for (const auto& [origin, log] : core.logs.all()) {
    if (origin == WriterId()) continue;  // stands in until the node has an own log
    Origin& marks = origins_[origin];
    marks.stable.Follow(HeldEverywhere(core, origin), log.last());
    marks.released.Follow(std::min(ReleasedOf(core, origin), log.durable()), log.last());
  }
}

void LogTrimmer::TrimByCount(EraContext& context, const EraCore& core) const {
  for (const auto& [origin, marks] : origins_) {
    const OriginSeq dropped = core.logs.at(origin).dropped().seq;
    if (marks.released.reached.seq.value() >= dropped.value() + context.options.drop_every)
      context.out.flush = true;
  }
  VersionVector old;
  for (const auto& [origin, log] : core.logs.all()) {
    // A crash may lose the unsynced entries, but not the release.
    const std::uint64_t last = log.durable().value();
    old.Raise(origin, OriginSeq(last - std::min(last, context.options.keep_most)));
    old.Raise(origin, HeldEverywhere(core, origin));
  }
  context.out.release = PlanRelease(context, core, old, context.options.drop_every);
}

// A member that needs a snapshot anyway has no use for the log before it, so nothing more is kept for it.
void LogTrimmer::TrimByBytes(EraContext& context, EraCore& core, LogLimit limit) {
  if (!core.state.has_state() || core.logs.HasGap()) return;
  VersionVector unneeded;
  for (const auto& [origin, log] : core.logs.all()) {
    if (log.bytes() <= limit.bytes) continue;
    unneeded.Raise(origin, HeldEverywhere(core, origin));
    const OriginSeq compactable = std::min(ReleasedOf(core, origin), log.merged());
    const OriginPlace upto = log.KnownPlaceUpTo(compactable);
    if (upto.seq > log.dropped().seq) {
      SOMETIMES(true, "era.trimmed_for_budget");
      origins_[origin].urgent = upto;
      context.out.flush = true;
    } else if (log.bytes() - log.BytesAfter(compactable) > log.bytes() / 8 &&
               compactable > Next(log.dropped().seq)) {
      // A restart has forgotten the places of the entries, and no further release may come.
      SOMETIMES(true, "era.place_read_for_budget");
      core.feed.StartRead(context, core.logs, origin, compactable);
    }
    OriginSeq needed = log.last().seq;
    bool leaves_peer_behind = false;
    for (const PeerReport& peer : core.reports.peers()) {
      const OriginSeq held = peer.have.Of(origin);
      const bool is_too_far =
          log.BytesAfter(held) > limit.lagging_bytes || (!peer.is_up && held < log.dropped().seq);
      leaves_peer_behind = leaves_peer_behind || is_too_far;
      if (!is_too_far) needed = std::min(needed, held);
    }
    if (leaves_peer_behind) unneeded.Raise(origin, needed);
  }
  context.out.release = PlanRelease(context, core, unneeded, 1);
}

void LogTrimmer::TrimTo(EraContext& context, const LogSet& logs, WriterId origin,
                        const OriginPlace& place) {
  const OriginLog& log = logs.at(origin);
  OriginPlace& urgent = origins_[origin].urgent;
  if (place.seq <= log.dropped().seq || place.seq > log.merged()) return;
  if (log.PlaceAt(place.seq).value_or(place) != place) return;
  if (urgent.seq < place.seq) urgent = place;
  context.out.flush = true;
}

void LogTrimmer::FlushSealed(EraContext& context, const LogSet& logs) const {
  // Besides an empty own log, only sealed logs are not listed.
  const std::size_t empty_logs = logs.own_log().last().seq == OriginSeq() ? 1 : 0;
  if (logs.all().size() == logs.have().origins().size() + empty_logs || !MayDelete(context)) return;
  for (const auto& [origin, log] : logs.all()) {
    if (origin != logs.own() && logs.IsSealed(origin) && !Contains(deleting_, origin))
      context.out.flush = true;
  }
}

void LogTrimmer::OnFlushStarted(const EraCore& core) {
  for (auto& [origin, marks] : origins_) {
    const OriginSeq merged = core.logs.at(origin).merged();
    OriginPlace& upto = marks.flushing;
    upto = merged >= marks.released.reached.seq ? marks.released.reached : OriginPlace();
    if (upto.seq < marks.urgent.seq && marks.urgent.seq <= merged) upto = marks.urgent;
  }
  deleting_.clear();
  for (const auto& [origin, log] : core.logs.all()) {
    if (core.logs.IsSealed(origin)) deleting_.push_back(origin);
  }
}

void LogTrimmer::OnFlushed(EraContext& context, EraCore& core) {
  LogSet& logs = core.logs;
  for (const WriterId origin : std::exchange(deleting_, {})) {
    if (origin == logs.own() || !logs.IsSealed(origin) || !MayDelete(context)) continue;
    SOMETIMES(true, "era.sealed_log_deleted");
    logs.Delete(context, origin);
    core.feed.Forget(origin);
    core.lag.Forget(origin);
    origins_.erase(origin);
  }
  for (auto& [origin, marks] : origins_) {
    const OriginPlace upto = std::exchange(marks.flushing, OriginPlace());
    OriginLog& log = logs.at(origin);
    const std::uint64_t min_entries =
        marks.urgent.seq > log.dropped().seq ? 1 : context.options.drop_every;
    if (upto.seq.value() < log.dropped().seq.value() + min_entries || core.forks.Has(origin))
      continue;
    SOMETIMES(true, "era.entries_dropped");
    context.out.drops.push_back({origin, upto});
    log.DropTo(upto);
  }
}

void LogTrimmer::CancelFlush() {
  for (auto& [origin, marks] : origins_) marks.flushing = OriginPlace();
  deleting_.clear();
}

OriginPlace LogTrimmer::StablePlace(WriterId origin) const {
  const auto found = origins_.find(origin);
  return found == origins_.end() ? OriginPlace() : found->second.stable.reached;
}

bool HasLogToCompact(const EraContext& context, const EraCore& core) {
  return std::ranges::any_of(core.logs.all(), [&](const auto& one) {
    const OriginLog& log = one.second;
    return log.last().seq.value() - log.dropped().seq.value() >= context.options.drop_every ||
           (log.bytes() >= context.options.max_bytes &&
            HasManyUnreleasedBytes(context, core, one.first));
  });
}

// Own entries stay until they are merged: their size is what holds back further writes.
void TrimLogCaches(EraCore& core, std::uint64_t bytes) {
  for (auto& [origin, log] : core.logs.all()) {
    const bool keeps_unmerged = origin == core.logs.own() && core.state.has_state() && !log.lacks();
    log.TrimMemory(bytes, keeps_unmerged ? log.merged() : log.durable());
  }
}

}  // namespace quorate
