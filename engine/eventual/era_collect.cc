// Deletes of an eventual era: what every member holds of every origin, and which tombstones may go.
#include <algorithm>
#include <utility>

#include "engine/eventual/era.h"
#include "engine/kv/expire.h"

namespace quorate {

// A write with a TTL counts too: it may become a stub, and needs none once the horizon has passed it.
void Era::NoteDeletes(std::span<const EventualWrite> writes, Stamp stamp) {
  const auto count = std::ranges::count_if(writes, [](const EventualWrite& write) {
    return !write.value.has_value() || write.expiry_ms != 0;
  });
  removable_writes_ += static_cast<std::uint64_t>(count);
  if (count > 0) deleted_ = std::max(deleted_, stamp);
}

MonoTime Era::WasteSince(const EraContext& context) const {
  const bool waste =
      rest_ || deleted_ > horizon_ || std::any_of(logs_.begin(), logs_.end(), [&](const auto& one) {
        const OriginLog& log = one.second;
        return log.last().seq.value() - log.dropped().seq.value() >= context.options.drop_every;
      });
  if (waste) return context.now;
  if (context.next_expiry_ms == 0) return kNever;
  return context.now + TimeLeft(context.next_expiry_ms, context.date);
}

// Nothing is done per write for it: a promise and a few comparisons each time, and only while there is something to gain.
void Era::LookWhatMayGo(EraContext& context) {
  if (context.now < collect_at_) return;
  collect_at_ = kNever;  // and anew at the end of the step, if need be
  if (Lacks()) return;
  // The end of a row's time is to be stable as a delete is.
  const bool expired = IsOver(context.next_expiry_ms, MillisOf(context.date));
  const Stamp over = expired ? FirstStampOf(DateOfMillis(context.next_expiry_ms)) : Stamp();
  if (ready_ && own_ != OriginId() && logs_.at(own_).last().stamp < std::max(deleted_, over))
    Promise(context);
  FollowSpread();
  Collect stable = PastRefreshes(context, Stable(context));
  // The log has said already that nothing older comes: the rest may go, whoever has died since.
  if (rest_ && stable.upto < horizon_) stable = {.era = era_, .upto = horizon_, .needs = {}};
  const bool news = deleted_ > horizon_ || (expired && stable.upto >= over);
  const bool lets_go = (news && stable.upto > horizon_) || (rest_ && stable.upto >= horizon_);
  // The map is asked how far a part goes: it has to have all of it.
  if (lets_go && merged().Covers(stable.needs)) context.out.collect = std::move(stable);
  if (!rest_) collect_pace_.StartRun(removable_writes_);
  context.out.collect_rows =
      collect_pace_.NextRows(removable_writes_, context.options.collect_most);
  for (const auto& [origin, spread] : spread_) {
    const OriginSeq dropped = logs_.at(origin).dropped().seq;
    if (spread.goes().seq.value() >= dropped.value() + context.options.drop_every)
      context.out.flush = true;
  }
  VersionVector old;
  for (const auto& [origin, log] : logs_) {
    // A crash may lose the unsynced entries, but not the release.
    const std::uint64_t last = log.durable().value();
    old.Raise(origin, OriginSeq(last - std::min(last, context.options.keep_most)));
  }
  context.out.release = ToRelease(context, old, context.options.drop_every);
}

// Own entries stay until they are merged: their size is what holds back further writes.
void Era::TrimCaches(std::uint64_t bytes) {
  for (auto& [origin, log] : logs_)
    log.TrimMemory(bytes, origin == own_ && based_ && !log.lacks() ? log.merged() : log.durable());
}

// A member that needs a snapshot anyway has no use for the log before it, so nothing more is kept for it.
void Era::TrimLogs(EraContext& context, LogLimit limit) {
  if (!based_ || Lacks()) return;
  VersionVector unneeded;
  for (const auto& one : logs_) {
    const OriginId origin = one.first;
    const OriginLog& log = one.second;
    if (log.bytes() <= limit.bytes) continue;
    const OriginSeq may_go = std::max(HeldEverywhere(origin), released_.Of(origin));
    const OriginPlace upto = log.KnownPlaceUpTo(std::min(may_go, log.merged()));
    if (upto.seq > log.dropped().seq) {
      SOMETIMES(true, "era.trimmed_for_budget");
      spread_[origin].trimmed = upto;
      context.out.flush = true;
    }
    OriginSeq needed = log.last().seq;
    bool gives_up = false;
    for (const Peer& peer : peers_) {
      const OriginSeq has = peer.have.Of(origin);
      const bool is_too_far =
          log.BytesAfter(has) > limit.lagging_bytes || (!peer.up && has < log.dropped().seq);
      gives_up = gives_up || is_too_far;
      if (!is_too_far) needed = std::min(needed, has);
    }
    if (gives_up) unneeded.Raise(origin, needed);
  }
  context.out.release = ToRelease(context, unneeded, 1);
}

void Era::TrimLogTo(EraContext& context, OriginId origin, const OriginPlace& place) {
  const OriginLog& log = logs_.at(origin);
  OriginPlace& trimmed = spread_[origin].trimmed;
  if (place.seq <= log.dropped().seq || place.seq > log.merged()) return;
  if (log.PlaceAt(place.seq).value_or(place) != place) return;
  if (trimmed.seq < place.seq) trimmed = place;
  context.out.flush = true;
}

void Era::OnFlushStarted() {
  for (auto& [origin, spread] : spread_) {
    const bool merged = logs_.at(origin).merged() >= spread.goes().seq;
    spread.flushed = merged ? spread.goes() : OriginPlace();
    if (spread.flushed.seq < spread.trimmed.seq && spread.trimmed.seq <= logs_.at(origin).merged())
      spread.flushed = spread.trimmed;
    // A tip within the uncached part of the log could not be compared when it arrived. If it is of another branch, the repair
    // will need these entries.
    for (const Peer& peer : peers_) {
      const auto tip = peer.tips.find(origin);
      if (tip == peer.tips.end() || tip->second.last == spread.flushed) continue;
      const OriginPlace& theirs = tip->second.last;
      if (theirs.seq >= spread.flushed.seq && theirs.stamp <= spread.flushed.stamp)
        spread.flushed = OriginPlace();
    }
  }
}

void Era::OnMapFlushed(EraContext& context) {
  for (auto& [origin, spread] : spread_) {
    const OriginPlace upto = std::exchange(spread.flushed, OriginPlace());
    OriginLog& log = logs_.at(origin);
    const std::uint64_t least =
        spread.trimmed.seq > log.dropped().seq ? 1 : context.options.drop_every;
    if (upto.seq.value() < log.dropped().seq.value() + least || forks_.Has(origin)) continue;
    SOMETIMES(true, "era.entries_dropped");
    context.out.drops.push_back({origin, upto});
    log.DropTo(upto);
  }
}

// An entry without writes. One with writes that is on its way does as well. A date that no majority has agreed on yet may
// lie far ahead: nobody asked for this entry, and it would keep the node from writing until then.
void Era::Promise(EraContext& context) {
  if (context.only_wanted) return;  // the rest of the replay may hold a fence
  if (fence_ != Index() || spoiled_ || preparing_ > 0 || !Contains(context.voters, self_)) return;
  if (!context.has_space || !context.verified || !MayWrite(context)) return;
  const std::optional<Stamp> stamp = clock_.Issue(context.date, context.options.clock);
  if (!stamp) return;
  const OriginEntry promise{*stamp, {}};
  Append(context, own_, std::span(&promise, 1));
}

void Era::Reach::Follow(OriginSeq so_far, const OriginPlace& end) {
  if (next.seq > so_far) return;
  reached = next;
  next = end;
}

OriginSeq Era::HeldEverywhere(OriginId origin) const {
  OriginSeq everywhere = logs_.at(origin).durable();
  for (const Peer& peer : peers_) everywhere = std::min(everywhere, peer.have.Of(origin));
  return everywhere;
}

void Era::FollowSpread() {
  for (const auto& [origin, log] : logs_) {
    Spread& spread = spread_[origin];
    spread.everywhere.Follow(HeldEverywhere(origin), log.last());
    spread.released.Follow(std::min(released_.Of(origin), log.durable()), log.last());
  }
}

bool Era::IsWriter(const EraContext& context, OriginId origin) {
  return std::find(context.writers.begin(), context.writers.end(), origin) != context.writers.end();
}

// Then what some member holds of them is all that there is.
bool Era::AreOthersComplete(const EraContext& context) const {
  if (goes_by_ != context.members_epoch || !forks_.empty()) return false;
  const VersionVector own = durable();
  return std::all_of(peers_.begin(), peers_.end(), [&](const Peer& peer) {
    const auto same = [&](const VersionVector& a, const VersionVector& b) {
      return std::all_of(a.origins().begin(), a.origins().end(), [&](const OriginAt& at) {
        return IsWriter(context, at.origin) || b.Of(at.origin) == at.seq;
      });
    };
    // Two branches can be equally long. The writes of one are then still to be republished, with their old timestamps.
    for (const auto& [origin, log] : logs_) {
      if (context.sends_tips && !IsWriter(context, origin) && !EndsAt(peer, origin, log.last()))
        return false;
    }
    return peer.members == context.members_epoch && same(peer.have, own) && same(own, peer.have);
  });
}

// Whoever has made no entry yet may still make one with any stamp.
Collect Era::Stable(const EraContext& context) const {
  Collect stable{.era = era_, .upto = Stamp(~std::uint64_t{0}), .needs = {}};
  for (const OriginId writer : context.writers) {
    const auto spread = spread_.find(writer);
    const OriginPlace reached =
        spread == spread_.end() ? OriginPlace() : spread->second.everywhere.reached;
    stable.upto = std::min(stable.upto, reached.stamp);
    stable.needs.Raise(writer, reached.seq);
  }
  if (context.writers.empty()) stable.upto = Stamp();
  if (!AreOthersComplete(context)) stable.upto = Stamp();
  for (const auto& [origin, log] : logs_) {
    if (!IsWriter(context, origin)) stable.needs.Raise(origin, log.last().seq);
  }
  return stable;
}

// A refresh has a late timestamp but repeats an old write, so a stable tombstone may still be needed:
//   1. n1 deletes k.  2. n2, whose log is already past that timestamp, refreshes k.  3. n2 receives the delete.
// Collection therefore waits until no member can refresh without the stable entries, and then for the refreshes made before.
Collect Era::PastRefreshes(const EraContext& context, Collect stable) {
  std::optional<Candidate> latest = Candidate{stable.upto, durable(), context.members_epoch};
  if (!RefreshFloor().value_or(durable()).Covers(stable.needs)) latest.reset();
  for (const Peer& peer : peers_) {
    if (!peer.refresh_floor.Covers(stable.needs)) latest.reset();
    if (latest) latest->refreshes.Join(peer.reported);
  }
  const auto is_complete = [&](const std::optional<Candidate>& candidate) {
    if (!candidate || !merged().Covers(candidate->refreshes)) return false;
    const auto& origins = candidate->refreshes.origins();
    return std::all_of(origins.begin(), origins.end(),
                       [this](const OriginAt& at) { return HeldEverywhere(at.origin) >= at.seq; });
  };
  if (candidate_ && candidate_->members_epoch != context.members_epoch) candidate_.reset();
  if (!candidate_ || is_complete(latest)) candidate_ = latest;
  if (!is_complete(candidate_)) return {.era = era_, .upto = Stamp(), .needs = {}};
  stable.upto = std::min(stable.upto, candidate_->upto);
  stable.needs.Join(candidate_->refreshes);
  candidate_ = latest;
  return stable;
}

// Of a majority that this node is one of, since it would send the state. Who lags behind the namespace's log may lack what was
// released before.
std::optional<Release> Era::ToRelease(const EraContext& context, const VersionVector& wanted,
                                      std::uint64_t least) const {
  if (!ready_ || spoiled_ || predrains_ || fence_ != Index()) return std::nullopt;
  const auto goes = [&](OriginId origin, OriginSeq upto) {
    const OriginSeq gone = std::max(released_.Of(origin), logs_.at(origin).dropped().seq);
    return upto.value() >= gone.value() + least;
  };
  if (std::none_of(logs_.begin(), logs_.end(),
                   [&](const auto& one) { return goes(one.first, wanted.Of(one.first)); }))
    return std::nullopt;
  std::vector<const Peer*> others;
  for (const Peer& peer : peers_) {
    if (Contains(context.voters, peer.node) && !peer.spoiled && peer.applied >= applied_)
      others.push_back(&peer);
  }
  const std::size_t enough = context.voters.size() / 2;
  if (others.size() < enough) return std::nullopt;
  std::sort(others.begin(), others.end(), [&](const Peer* a, const Peer* b) {
    return std::pair(a->have.MissingOf(have_), a->node) <
           std::pair(b->have.MissingOf(have_), b->node);
  });
  VersionVector held = durable();
  for (std::size_t i = 0; i < enough; ++i) held.Meet(others[i]->have);
  Release release{era_, {}};
  bool worth = false;
  for (const OriginAt& at : held.origins()) {
    const OriginSeq upto = std::min(at.seq, wanted.Of(at.origin));
    if (upto == OriginSeq() || forks_.Has(at.origin)) continue;
    release.upto.Raise(at.origin, upto);
    worth = worth || goes(at.origin, upto);
  }
  if (!worth) return std::nullopt;
  return release;
}

void Era::OnRelease(EraContext& context, Index index, const Release& release) {
  waiting_for_merge_ = Waiting{index, release.upto, Stamp(), std::nullopt};
  CheckWaiting(context);
}

// After a Collect entry from below cluster version 6, it may leave stubs before the horizon.
void Era::OnStrip() { rest_ = rest_ || (!is_horizon_stored_ && horizon_ != Stamp()); }

void Era::OnCollect(EraContext& context, Index index, const Collect& collect) {
  is_horizon_stored_ = collect.stores_horizon;
  waiting_for_merge_ =
      Waiting{index, collect.needs, collect.upto, std::nullopt, !collect.end.is_all()};
  CheckWaiting(context);
  SOMETIMES(waiting_for_merge_.has_value(), "era.collect_waited_for_merge");
}

void Era::CheckWaiting(EraContext& context) {
  // A release may name entries of a branch that was given up since. They never arrive.
  if (waiting_for_merge_ && waiting_for_merge_->horizon == Stamp() && !waiting_for_merge_->rows) {
    const VersionVector named = std::exchange(waiting_for_merge_->needs, {});
    for (const OriginAt& at : named.origins()) {
      const std::optional<OriginPlace> end =
          IsAdopted(at.origin) ? logs_.at(at.origin).last() : BranchAdoptedByPeer(at.origin);
      waiting_for_merge_->needs.Raise(at.origin, end ? std::min(at.seq, end->seq) : at.seq);
    }
  }
  if (!waiting_for_merge_ || !merged().Covers(waiting_for_merge_->needs)) return;
  const bool differs = waiting_for_merge_->rows && waiting_for_merge_->rows != rows_;
  SOMETIMES(differs, "mode.ended_with_other_rows");
  if (differs) return NoteSpoiled(context);
  // Behind a fence nothing goes. An entry of a former leader may have got further than this one.
  const Stamp horizon = waiting_for_merge_->horizon;
  if (fence_ == Index() && horizon != Stamp() && horizon >= horizon_) {
    horizon_ = horizon;
    rest_ = waiting_for_merge_->rest;
  }
  released_.Join(waiting_for_merge_->needs);
  context.out.ready_for = waiting_for_merge_->index;
  waiting_for_merge_.reset();
}

// One entry at a time is under way, so that reads and writes get in between: only now is it the next part's turn.
// The pause leaves most of the event loop's time to clients.
void Era::OnLogApplied(const EraContext& context) {
  constexpr Duration kPausePerRow = Microseconds(6);
  const auto rows = static_cast<std::int64_t>(context.options.collect_most);
  if (rest_ && fence_ == Index())
    collect_at_ = std::min(collect_at_, context.now + kPausePerRow * rows);
}

}  // namespace quorate
