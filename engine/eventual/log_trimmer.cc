#include "engine/eventual/log_trimmer.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "engine/eventual/era_members.h"

namespace quorate {
namespace {

// What the best majority holds; nullopt: there is none. This node must be part of it, because it would send the snapshot. A
// peer that lags behind the Raft log may lack what was released before.
std::optional<VersionVector> HeldByOneMajority(const EraContext& context, const EraCore& core) {
  std::vector<const PeerReport*> peers;
  for (const PeerReport& peer : core.reports.peers()) {
    if (Contains(context.voters, peer.node) && !peer.last.spoiled &&
        peer.applied >= core.state.applied())
      peers.push_back(&peer);
  }
  const std::size_t needed = context.voters.size() / 2;
  if (peers.size() < needed) return std::nullopt;
  const VersionVector& have = core.logs.have();
  std::sort(peers.begin(), peers.end(), [&](const PeerReport* a, const PeerReport* b) {
    return std::pair(a->have.MissingOf(have), a->node) <
           std::pair(b->have.MissingOf(have), b->node);
  });
  VersionVector held = core.logs.durable();
  for (std::size_t i = 0; i < needed; ++i) held.Meet(peers[i]->have);
  return held;
}

// As much of `wanted` as one majority holds; nullopt unless that frees `min_entries` of some origin.
std::optional<Release> PlanRelease(const EraContext& context, const EraCore& core,
                                   const VersionVector& wanted, std::uint64_t min_entries) {
  if (!core.state.MayServe() || core.fence.phase() != SwitchFence::Phase::kOpen)
    return std::nullopt;
  const auto frees_enough = [&](OriginId origin, OriginSeq upto) {
    const OriginSeq freed =
        std::max(core.gate.released().Of(origin), core.logs.at(origin).dropped().seq);
    return upto.value() >= freed.value() + min_entries;
  };
  if (std::ranges::none_of(core.logs.all(), [&](const auto& one) {
        return frees_enough(one.first, wanted.Of(one.first));
      }))
    return std::nullopt;
  const std::optional<VersionVector> held = HeldByOneMajority(context, core);
  if (!held) return std::nullopt;
  Release release{core.era, {}};
  bool is_worthwhile = false;
  for (const OriginAt& at : held->origins()) {
    const OriginSeq upto = std::min(at.seq, wanted.Of(at.origin));
    if (upto == OriginSeq() || core.branches.forks().Has(at.origin)) continue;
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
    Origin& marks = origins_[origin];
    marks.stable.Follow(HeldEverywhere(core, origin), log.last());
    marks.released.Follow(std::min(core.gate.released().Of(origin), log.durable()), log.last());
  }
}

void LogTrimmer::TrimByCount(EraContext& context, const EraCore& core) const {
  for (const auto& [origin, marks] : origins_) {
    const OriginSeq dropped = core.logs.at(origin).dropped().seq;
    if (marks.compactable().seq.value() >= dropped.value() + context.options.drop_every)
      context.out.flush = true;
  }
  VersionVector old;
  for (const auto& [origin, log] : core.logs.all()) {
    // A crash may lose the unsynced entries, but not the release.
    const std::uint64_t last = log.durable().value();
    old.Raise(origin, OriginSeq(last - std::min(last, context.options.keep_most)));
  }
  context.out.release = PlanRelease(context, core, old, context.options.drop_every);
}

// A member that needs a snapshot anyway has no use for the log before it, so nothing more is kept for it.
void LogTrimmer::TrimByBytes(EraContext& context, const EraCore& core, LogLimit limit) {
  if (!core.state.has_state() || core.logs.HasGap()) return;
  VersionVector unneeded;
  for (const auto& [origin, log] : core.logs.all()) {
    if (log.bytes() <= limit.bytes) continue;
    const OriginSeq compactable =
        std::max(HeldEverywhere(core, origin), core.gate.released().Of(origin));
    const OriginPlace upto = log.KnownPlaceUpTo(std::min(compactable, log.merged()));
    if (upto.seq > log.dropped().seq) {
      SOMETIMES(true, "era.trimmed_for_budget");
      origins_[origin].urgent = upto;
      context.out.flush = true;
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

void LogTrimmer::TrimTo(EraContext& context, const LogSet& logs, OriginId origin,
                        const OriginPlace& place) {
  const OriginLog& log = logs.at(origin);
  OriginPlace& urgent = origins_[origin].urgent;
  if (place.seq <= log.dropped().seq || place.seq > log.merged()) return;
  if (log.PlaceAt(place.seq).value_or(place) != place) return;
  if (urgent.seq < place.seq) urgent = place;
  context.out.flush = true;
}

void LogTrimmer::OnFlushStarted(const EraCore& core) {
  for (auto& [origin, marks] : origins_) {
    const OriginSeq merged = core.logs.at(origin).merged();
    OriginPlace& upto = marks.flushing;
    upto = merged >= marks.compactable().seq ? marks.compactable() : OriginPlace();
    if (upto.seq < marks.urgent.seq && marks.urgent.seq <= merged) upto = marks.urgent;
    // A tip within the uncached part of the log could not be compared when it arrived. If it is of another branch, the repair
    // will need these entries.
    for (const PeerReport& peer : core.reports.peers()) {
      const auto tip = peer.tips.find(origin);
      if (tip == peer.tips.end() || tip->second.last == upto) continue;
      const OriginPlace& theirs = tip->second.last;
      if (theirs.seq >= upto.seq && theirs.stamp <= upto.stamp) upto = OriginPlace();
    }
  }
}

void LogTrimmer::OnFlushed(EraContext& context, LogSet& logs, const Forks& forks) {
  for (auto& [origin, marks] : origins_) {
    const OriginPlace upto = std::exchange(marks.flushing, OriginPlace());
    OriginLog& log = logs.at(origin);
    const std::uint64_t min_entries =
        marks.urgent.seq > log.dropped().seq ? 1 : context.options.drop_every;
    if (upto.seq.value() < log.dropped().seq.value() + min_entries || forks.Has(origin)) continue;
    SOMETIMES(true, "era.entries_dropped");
    context.out.drops.push_back({origin, upto});
    log.DropTo(upto);
  }
}

void LogTrimmer::CancelFlush() {
  for (auto& [origin, marks] : origins_) marks.flushing = OriginPlace();
}

OriginPlace LogTrimmer::StablePlace(OriginId origin) const {
  const auto found = origins_.find(origin);
  return found == origins_.end() ? OriginPlace() : found->second.stable.reached;
}

// Own entries stay until they are merged: their size is what holds back further writes.
void TrimLogCaches(EraCore& core, std::uint64_t bytes) {
  for (auto& [origin, log] : core.logs.all()) {
    const bool keeps_unmerged = origin == core.logs.own() && core.state.has_state() && !log.lacks();
    log.TrimMemory(bytes, keeps_unmerged ? log.merged() : log.durable());
  }
}

}  // namespace quorate
