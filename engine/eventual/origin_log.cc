#include "engine/eventual/origin_log.h"

#include <algorithm>
#include <iterator>

namespace quorate {
namespace {

// Reports carry the place of the last durable entry, which proves their branch. While that entry is neither cached nor the last
// one, its place is an extra checkpoint.
void InsertCheckpoint(std::vector<OriginPlace>& checkpoints, const OriginPlace& place) {
  const auto at = std::ranges::lower_bound(checkpoints, place.seq, {}, &OriginPlace::seq);
  if (at == checkpoints.end() || at->seq != place.seq) checkpoints.insert(at, place);
}

}  // namespace

OriginLog::OriginLog(OriginPlace dropped, OriginPlace last, OriginSeq merged)
    : dropped_(dropped),
      last_(last),
      durable_(last.seq),
      merged_(merged),
      cached_from_(Next(last.seq)),
      checkpoints_{last} {
  REQUIRE(dropped.seq <= last.seq && merged <= last.seq);
}

OriginLog::Fit OriginLog::Look(const OriginPlace& before,
                               std::span<const OriginEntry> entries) const {
  if (entries.empty()) return Fit::kMalformed;
  Stamp stamp = before.stamp;
  for (const OriginEntry& entry : entries) {
    if (entry.stamp <= stamp) return Fit::kMalformed;
    stamp = entry.stamp;
  }
  if (before.seq > last_.seq) return Fit::kGap;
  // What both name must be the same; what is known here only as a number is taken on trust until the first
  // place that is kept.
  OriginPlace at = before;
  for (std::size_t i = 0;; ++i) {
    const std::optional<OriginPlace> here = PlaceAt(at.seq);
    if (here && *here != at) return Fit::kForked;
    if (at.seq == last_.seq) return i == entries.size() ? Fit::kKnown : Fit::kNext;
    if (i == entries.size()) return Fit::kKnown;
    at.chain = ChainOf(at.chain, Next(at.seq), entries[i]);
    at.stamp = entries[i].stamp;
    at.seq = Next(at.seq);
  }
}

void OriginLog::Append(std::span<const OriginEntry> entries, PersistSeq seq) {
  REQUIRE(!entries.empty());
  const OriginPlace tip = KnownPlaceUpTo(durable_);
  for (const OriginEntry& entry : entries) {
    INVARIANT(entry.stamp > last_.stamp);
    last_.seq = Next(last_.seq);
    last_.stamp = entry.stamp;
    last_.chain = ChainOf(last_.chain, last_.seq, entry);
    cache_.push_back({entry, last_.chain});
    cache_bytes_ += CostOf(entry);
    unmerged_bytes_ += CostOf(entry);
    sizes_.Append(entry.payload.size());
  }
  if (checkpoints_.empty() || BytesAfter(checkpoints_.back().seq) > bytes() / 16)
    checkpoints_.push_back(last_);
  if (!PlaceAt(durable_)) InsertCheckpoint(checkpoints_, tip);
  if (!pending_.empty() && pending_.back().write == seq) {
    pending_.back().last = last_.seq;
  } else {
    pending_.push_back({seq, last_.seq});
  }
}

void OriginLog::OnPersisted(PersistSeq upto) {
  if (pending_.empty() || pending_.front().write > upto) return;
  if (!PlaceAt(durable_)) {
    // The extra checkpoint stays only if it is as far from the previous one as a regular one.
    const auto extra = std::ranges::find(checkpoints_, durable_, &OriginPlace::seq);
    INVARIANT(extra != checkpoints_.end());
    if (extra != checkpoints_.begin() &&
        BytesAfter(std::prev(extra)->seq) - BytesAfter(durable_) <= bytes() / 16)
      checkpoints_.erase(extra);
  }
  while (!pending_.empty() && pending_.front().write <= upto) {
    durable_ = pending_.front().last;
    pending_.pop_front();
  }
}

void OriginLog::OnMerged(OriginSeq upto) {
  REQUIRE(merged_ <= upto && upto <= durable_);
  for (OriginSeq at = std::max(Next(merged_), cached_from_); at <= upto; at = Next(at))
    unmerged_bytes_ -= CostOf(At(at));
  merged_ = upto;
}

void OriginLog::OnMapReplaced(OriginSeq merged) {
  REQUIRE(merged <= durable_);
  merged_ = merged;
  has_skipped_ = has_skipped_ && lacks();
  unmerged_bytes_ = 0;
  for (OriginSeq at = std::max(Next(merged_), cached_from_); at <= last_.seq; at = Next(at))
    unmerged_bytes_ += CostOf(At(at));
}

void OriginLog::DropTo(const OriginPlace& place) {
  REQUIRE(dropped_.seq <= place.seq && place.seq <= merged_);
  const std::optional<OriginPlace> here = PlaceAt(place.seq);
  REQUIRE(!here || *here == place);
  dropped_ = place;
  sizes_.KeepNewest(last_.seq.value() - place.seq.value());
  std::erase_if(checkpoints_, [&](const OriginPlace& one) { return one.seq <= place.seq; });
  while (!cache_.empty() && cached_from_ <= place.seq) ForgetFirst();
  cached_from_ = std::max(cached_from_, Next(place.seq));
}

void OriginLog::SkipTo(const OriginPlace& place) {
  REQUIRE(last_.seq < place.seq);
  *this = OriginLog(place, place, merged_);
  MarkSkipped();
}

const OriginEntry& OriginLog::At(OriginSeq seq) const {
  REQUIRE(IsCached(seq));
  return cache_[seq.value() - cached_from_.value()].entry;
}

std::optional<OriginPlace> OriginLog::PlaceAt(OriginSeq seq) const {
  if (seq == last_.seq) return last_;
  if (seq == dropped_.seq) return dropped_;
  if (!IsCached(seq)) return std::nullopt;
  const Kept& kept = cache_[seq.value() - cached_from_.value()];
  return OriginPlace{seq, kept.entry.stamp, kept.chain};
}

OriginPlace OriginLog::KnownPlaceUpTo(OriginSeq seq) const {
  if (const std::optional<OriginPlace> exact = PlaceAt(seq)) return *exact;
  const auto found = std::find_if(checkpoints_.rbegin(), checkpoints_.rend(),
                                  [&](const OriginPlace& one) { return one.seq <= seq; });
  return found == checkpoints_.rend() ? dropped_ : *found;
}

void OriginLog::NotePlace(const OriginPlace& place) {
  if (place.seq > dropped_.seq && place.seq <= durable_ && KnownPlaceUpTo(place.seq) == dropped_)
    InsertCheckpoint(checkpoints_, place);
}

PersistSeq OriginLog::WriteOf(OriginSeq seq) const {
  REQUIRE(seq <= last_.seq);
  if (seq <= durable_) return PersistSeq();
  const auto write =
      std::lower_bound(pending_.begin(), pending_.end(), seq,
                       [](const PendingWrite& one, OriginSeq at) { return one.last < at; });
  INVARIANT(write != pending_.end());
  return write->write;
}

void OriginLog::TrimCache(std::size_t entries, std::size_t bytes, OriginSeq upto) {
  REQUIRE(upto <= durable_);
  const OriginPlace tip = KnownPlaceUpTo(durable_);
  while ((cache_.size() > entries || cache_bytes_ > bytes) && cached_from_ <= upto) ForgetFirst();
  if (!PlaceAt(durable_)) InsertCheckpoint(checkpoints_, tip);
}

void OriginLog::ForgetFirst() {
  cache_bytes_ -= CostOf(cache_.front().entry);
  if (cached_from_ > merged_) unmerged_bytes_ -= CostOf(cache_.front().entry);
  cache_.pop_front();
  cached_from_ = Next(cached_from_);
}

}  // namespace quorate
