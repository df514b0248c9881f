// Own writes of an eventual era: stamped, prepared, numbered, logged, and answered once enough replicas hold them.
#include <algorithm>
#include <utility>

#include "engine/eventual/era.h"
#include "engine/eventual/unproven_tip.h"

namespace quorate {

void Era::Refuse(EraContext& context, RequestId request, EraRefusal refusal) {
  context.out.answers.push_back({.request = request,
                                 .after = {},
                                 .refusal = refusal,
                                 .unknown = false,
                                 .version = {},
                                 .token = {},
                                 .reply = {}});
}

void Era::OnWrite(EraContext& context, EraWrite write) {
  if (!ready_ || spoiled_) return Refuse(context, write.request, EraRefusal::kNotReady);
  if (fence_ != Index()) return Refuse(context, write.request, EraRefusal::kSwitching);
  if (!Contains(context.voters, self_)) return Refuse(context, write.request, EraRefusal::kNoVoter);
  if (pending() >= context.options.max_pending ||
      logs_.at(own_).unmerged_bytes() >= context.options.max_unmerged_bytes)
    return Refuse(context, write.request, EraRefusal::kBusy);
  if (predrains_ && Outruns(context)) return Refuse(context, write.request, EraRefusal::kBusy);
  const std::size_t voters = context.voters.size();
  const bool is_number = write.copies != kQuorumOfCopies && write.copies != kAllCopies;
  if (is_number && write.copies.value() > voters)
    return Refuse(context, write.request, EraRefusal::kTooFew);
  if (write.refresh_floor) {
    for (const auto& [origin, log] : logs_) write.refresh_floor->Raise(origin, log.durable());
  }
  early_.push_back(std::move(write));
  TakeEarly(context);
  SOMETIMES(!early_.empty() && date_at_ == kNever, "era.write_waited_for_token");
  SOMETIMES(date_at_ != kNever, "era.write_waited_for_date");
}

bool Era::Shows(const VersionVector& seen) const {
  return std::all_of(seen.origins().begin(), seen.origins().end(), [&](const OriginAt& at) {
    // What this node writes is found by whatever it writes next, before the map holds it.
    if (at.origin == own_) return have_.Holds(at);
    const auto log = logs_.find(at.origin);
    return log != logs_.end() && at.seq <= log->second.merged();
  });
}

// A snapshot that is being installed may be older than the state that it replaces. The size of a refresh is known only once it
// is prepared, so few are prepared at a time.
bool Era::MayRefresh(const EraContext& context, const VersionVector& floor) const {
  constexpr std::ptrdiff_t kMaxPreparing = 2;
  const std::ptrdiff_t preparing =
      std::count_if(pending_.end() - static_cast<std::ptrdiff_t>(preparing_), pending_.end(),
                    [](const Own& own) { return own.refresh_floor.has_value(); });
  return context.may_skip && preparing < kMaxPreparing &&
         logs_.at(own_).unmerged_bytes() < context.options.max_unmerged_bytes &&
         merged().Covers(floor);
}

std::optional<VersionVector> Era::RefreshFloor() const {
  std::optional<VersionVector> least;
  const auto add = [&least](const std::optional<VersionVector>& floor) {
    if (floor && least) least->Meet(*floor);
    if (floor && !least) least = floor;
  };
  for (const EraWrite& write : early_) add(write.refresh_floor);
  const OriginSeq durable = logs_.at(own_).durable();
  for (auto own = pending_.rbegin(); own != pending_.rend(); ++own) {
    if (own->seq != OriginSeq() && own->seq <= durable) break;
    add(own->refresh_floor);
  }
  return least;
}

bool Era::MayWrite(const EraContext& context) const {
  // Republished entries are not prepared, so a write finds them only in the state.
  if (republished_.origin == own_ && logs_.at(own_).merged() < republished_.seq) return false;
  return !holds_writes_ && !has_lost_own_entries_ &&
         (context.own == own_ || context.own == OriginId());
}

// Writes in flight are numbered in the former origin's log, so they end first.
void Era::FollowOwnOrigin(const EraContext& context) {
  const OriginId own = context.own.value_or(OriginId());
  if (own == OriginId() || own == own_ || !pending_.empty()) return;
  own_ = own;
  logs_.try_emplace(own_);
  has_lost_own_entries_ = false;
  for (Peer& peer : peers_) {
    // A peer that holds more of it is noticed in its next report.
    if (peer.have.Of(own_) > have_.Of(own_)) ForgetReports(peer);
    peer.sent = peer.have.Of(own_);
    peer.resend_at = kNever;
    peer.tell = true;
  }
}

// A node that awaits a state cannot learn that a fence was lifted, and gets no state before it has given up its branch. No switch
// completes while a member is on another branch, so it may ignore the fence.
bool Era::MayRepublish(const EraContext& context) const {
  const OriginLog& own = logs_.at(own_);
  const bool is_open = based_ && fence_ == Index() && !context.only_wanted;
  const std::uint64_t backlog = based_ ? own.unmerged_bytes() : own.BytesAfter(own.durable());
  return context.own == own_ && !has_lost_own_entries_ && preparing_ == 0 && context.has_space &&
         (is_open || context.awaits_state) && backlog < context.options.max_unmerged_bytes;
}

void Era::Republish(EraContext& context, std::span<const OriginEntry> entries) {
  REQUIRE(MayRepublish(context));
  Append(context, own_, entries);
  republished_ = {own_, have_.Of(own_)};
  deleted_ = std::max(deleted_, entries.back().stamp);  // maybe
}

void Era::TakeEarly(EraContext& context) {
  date_at_ = kNever;
  const bool votes = Contains(context.voters, self_);
  if (fence_ != Index() || !votes) {
    const EraRefusal why = votes ? EraRefusal::kSwitching : EraRefusal::kNoVoter;
    for (const EraWrite& write : early_) Refuse(context, write.request, why);
    return early_.clear();
  }
  // Whoever has just begun to need the date waits a little until it is not its own clock alone that says it.
  const Duration unsure = context.verified ? Duration() : sure_by_ - context.now;
  std::erase_if(early_, [&](const EraWrite& write) {
    const bool shows = MayWrite(context) && Shows(write.seen) &&
                       (!write.refresh_floor || MayRefresh(context, *write.refresh_floor));
    const Duration ahead =
        std::max(Duration{clock_.IssuesFrom(context.options.clock).ns - context.date.ns}, unsure);
    if (shows && ahead <= Duration()) {
      Accept(context, write);
      return true;
    }
    // Who would wait for long, or in vain, may be served by another node at once.
    const bool too_long =
        shows && (ahead > context.options.clock.bound || context.now + ahead >= write.deadline);
    if (too_long || write.deadline <= context.now) {
      Refuse(context, write.request, shows ? EraRefusal::kClock : EraRefusal::kBehind);
      return true;
    }
    if (shows) date_at_ = std::min(date_at_, context.now + ahead);
    return false;
  });
}

void Era::Accept(EraContext& context, const EraWrite& write) {
  const std::optional<Stamp> stamp =
      clock_.Issue(context.date, context.options.clock, context.date_lag);
  if (!stamp) return Refuse(context, write.request, EraRefusal::kClock);
  pending_.push_back({.seq = {},
                      .request = write.request,
                      .copies = write.copies,
                      .deadline = write.deadline,
                      .stamp = *stamp,
                      .verified = context.verified,
                      .seen = write.seen,
                      .reply = {},
                      .refresh_floor = write.refresh_floor});
  ++preparing_;
  deadlines_.emplace(write.deadline, *stamp);
  context.out.prepares.push_back({*stamp, write.command});
}

// The state machine works in order.
std::deque<Era::Own>::iterator Era::BeingPrepared(Stamp stamp) {
  REQUIRE(preparing_ > 0);
  const auto at = pending_.end() - static_cast<std::ptrdiff_t>(preparing_);
  REQUIRE(at->stamp == stamp && at->seq == OriginSeq());
  --preparing_;
  return at;
}

void Era::OnOverQuota(EraContext& context, Stamp stamp) {
  const auto at = BeingPrepared(stamp);
  if (!at->answered) {
    deadlines_.erase({at->deadline, stamp});
    Refuse(context, at->request, EraRefusal::kOverQuota);
  }
  pending_.erase(at);
}

void Era::OnPrepared(EraContext& context, Stamp stamp, Payload writes, Payload reply) {
  const auto at = BeingPrepared(stamp);
  at->seq = Next(have_.Of(own_));
  at->reply = std::move(reply);
  const OriginEntry entry{at->stamp, std::move(writes)};
  EventualWrites decoded;
  const bool good = DecodeWrites(entry.payload.bytes(), decoded);
  INVARIANT(good);
  NoteDeletes(decoded, entry.stamp);
  Append(context, own_, std::span(&entry, 1));
}

void Era::Answer(EraContext& context, Own& own, EraRefusal refusal) {
  own.answered = true;
  deadlines_.erase({own.deadline, own.stamp});
  const bool done = refusal == EraRefusal::kNone;
  EraOut::Answer answer{.request = own.request,
                        .after = done ? logs_.at(own_).WriteOf(own.seq) : PersistSeq(),
                        .refusal = refusal,
                        .unknown = !done,
                        .version = VersionOf(era_, own_, own.stamp),
                        .token = std::move(own.seen),
                        .verified = own.verified,
                        .reply = done ? std::move(own.reply) : Payload()};
  answer.token.Raise(own_, own.seq);
  context.out.answers.push_back(std::move(answer));
}

void Era::ResolveHeld(EraContext& context) {
  if (!deadlines_.empty()) {
    // How much of the own log is durable at so many replicas that vote, this one included: by_voters[n - 1] at n. Others may be gone
    // soon.
    absl::InlinedVector<OriginSeq, 8> held{logs_.at(own_).durable()};
    absl::InlinedVector<OriginSeq, 8> by_voters;
    if (Contains(context.voters, self_)) by_voters = held;
    for (const Peer& peer : peers_) {
      // A peer with a later configuration may be of no majority that counts any more, and may know of more members.
      const bool counts = peer.members <= context.members_epoch && !has_lost_own_entries_ &&
                          !EndsAtUnprovenTip(peer.tips, peer.have, own_, logs_.at(own_));
      held.push_back(counts && peer.has_reported ? peer.have.Of(own_) : OriginSeq());
      if (Contains(context.voters, peer.node)) by_voters.push_back(held.back());
    }
    std::sort(held.begin(), held.end(), std::greater<>());
    std::sort(by_voters.begin(), by_voters.end(), std::greater<>());
    const OriginSeq by_quorum = by_voters[by_voters.size() / 2];
    for (Own& own : pending_) {
      if (own.seq == OriginSeq() || own.seq > held.front()) break;
      const std::size_t others = own.copies.value() - 1u;
      OriginSeq enough = others < by_voters.size() ? by_voters[others] : OriginSeq();
      if (own.copies == kQuorumOfCopies) enough = by_quorum;
      if (own.copies == kAllCopies) enough = held.back();
      if (!own.answered && own.seq <= enough) Answer(context, own, EraRefusal::kNone);
    }
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= context.now) {
    const Stamp stamp = deadlines_.begin()->second;
    const auto at = std::lower_bound(pending_.begin(), pending_.end(), stamp,
                                     [](const Own& own, Stamp of) { return own.stamp < of; });
    INVARIANT(at != pending_.end() && at->stamp == stamp);
    Answer(context, *at, EraRefusal::kTimeout);
  }
  if (deadlines_.size() == pending_.size()) return;
  const OriginSeq durable = logs_.at(own_).durable();
  std::erase_if(pending_, [durable](const Own& own) {
    return own.answered && own.seq != OriginSeq() && (!own.refresh_floor || own.seq <= durable);
  });
}

// Writes that are in the log already are answered as usual.
void Era::DiscardBase(EraContext& context) {
  for (const EraWrite& write : early_) Refuse(context, write.request, EraRefusal::kNotReady);
  early_.clear();
  date_at_ = kNever;
  for (; preparing_ > 0; --preparing_, pending_.pop_back()) {
    const Own& own = pending_.back();
    if (own.answered) continue;
    deadlines_.erase({own.deadline, own.stamp});
    Refuse(context, own.request, EraRefusal::kNotReady);
  }
  RefuseReads(context, EraRefusal::kNotReady);
  based_ = ready_ = false;
  rows_.reset();
  waiting_for_merge_.reset();
  for (auto& [origin, log] : logs_) log.OnMapReplaced(OriginSeq());
  merging_.clear();
  for (auto& [origin, spread] : spread_) spread.flushed = OriginPlace();
}

// An entry that is not appended yet never will be.
void Era::Abandon(EraContext& context, EraRefusal refusal) {
  for (const EraWrite& write : early_) Refuse(context, write.request, refusal);
  early_.clear();
  for (Own& own : pending_) {
    if (own.answered) continue;
    if (own.seq == OriginSeq()) {
      Refuse(context, own.request, refusal);
    } else if (refusal == EraRefusal::kSwitched) {
      // All participants hold the cut. A snapshot that ends the era does not tell who they were.
      const bool has_copies = own.copies == kOneCopy ||
                              (has_cut_ && (absent_.empty() || own.copies == kQuorumOfCopies));
      Answer(context, own, has_copies ? EraRefusal::kNone : EraRefusal::kTimeout);
    } else {
      Answer(context, own, refusal);
    }
  }
  pending_.clear();
  preparing_ = 0;
  deadlines_.clear();
  RefuseReads(context, refusal);
  waiting_for_merge_.reset();
}

}  // namespace quorate
