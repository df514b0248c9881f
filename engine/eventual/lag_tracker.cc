#include "engine/eventual/lag_tracker.h"

#include <algorithm>
#include <iterator>

namespace quorate {

void LagTracker::Reset(WriterId origin, const OriginPlace& last) {
  origins_[origin] = {.start = last};
  std::erase_if(relayed_, [origin](const auto& one) { return one.first.second == origin; });
}

void LagTracker::Forget(WriterId origin) { origins_.erase(origin); }

void LagTracker::OnSealed(const VersionVector& known) {
  const auto is_sealed = [&](WriterId origin) {
    return known.Of(origin) != OriginSeq() && known.Of(origin) == known.SealedEndOf(origin).seq;
  };
  std::erase_if(origins_, [&](const auto& one) { return is_sealed(one.first); });
  std::erase_if(relayed_, [&](const auto& one) { return is_sealed(one.first.second); });
}

void LagTracker::OnAppended(WriterId origin, OriginSeq first, std::span<const OriginEntry> entries,
                            std::size_t coarsen_every) {
  Timeline& timeline = origins_[origin].appended;
  for (const OriginEntry& entry : entries)
    timeline.Add(std::exchange(first, Next(first)), entry.stamp, coarsen_every);
}

void LagTracker::OnHave(NodeId from, const EraHave& message) {
  heard_.insert(from);
  // The member's own word replaces what was relayed. It leaves out an origin while it waits for a snapshot.
  for (auto it = relayed_.lower_bound({from, WriterId()});
       it != relayed_.end() && it->first.first == from;) {
    const OriginSeq held = message.have.Of(it->first.second);
    const bool is_outdated =
        held >= it->second.upto || (held != OriginSeq() && held < it->second.held);
    it = is_outdated ? relayed_.erase(it) : std::next(it);
  }
  for (const OriginTip& tip : message.tips) {
    Origin& known = origins_[tip.origin];
    if (known.tip.seq <= known.start.seq || known.appended.SpanFrom(known.tip.seq))
      known.tip = tip.last;
  }
  for (const MemberProgress& progress : message.progress) {
    Relayed& known = relayed_[{progress.member, progress.origin}];
    const bool is_older =
        progress.oldest_missing != Stamp() &&
        (known.oldest_missing == Stamp() || progress.oldest_missing <= known.oldest_missing);
    if (progress.held > known.held || (progress.held == known.held && is_older))
      known = {progress.held, progress.oldest_missing, message.have.Of(progress.origin)};
  }
}

std::optional<OriginSeq> LagTracker::Held(NodeId member, OriginAt reported) const {
  const auto relayed = relayed_.find({member, reported.origin});
  if (relayed != relayed_.end()) reported.seq = std::max(reported.seq, relayed->second.held);
  if (reported.seq == OriginSeq() && !heard_.contains(member)) return std::nullopt;
  return reported.seq;
}

std::optional<Stamp> LagTracker::OldestMissing(NodeId member, WriterId origin,
                                               std::optional<OriginSeq> held) const {
  const OriginSeq missing = Next(held.value_or(OriginSeq()));
  std::optional<Stamp> oldest;
  Stamp earlier;
  const auto consider = [&](OriginSeq upto, Stamp stamp) {
    if (upto >= missing && stamp != Stamp()) oldest = std::min(oldest.value_or(stamp), stamp);
  };
  if (const auto found = origins_.find(origin); found != origins_.end()) {
    const Origin& known = found->second;
    if (const std::optional<Timeline::Span> span = known.appended.SpanFrom(missing)) {
      oldest = span->first_stamp;
      if (span->first <= missing) return oldest;
    }
    earlier = known.appended.StampBefore(missing);
    // A member of which nothing is known probably has what was written before this node's boot.
    if (held) {
      consider(known.start.seq, known.start.stamp);
      consider(known.tip.seq, known.tip.stamp);
    }
  }
  if (const auto relayed = relayed_.find({member, origin}); relayed != relayed_.end())
    consider(relayed->second.upto, relayed->second.oldest_missing);
  if (!oldest) return std::nullopt;
  return std::max(*oldest, earlier);  // the member may have advanced since the peer's report
}

}  // namespace quorate
