// What replicas of an eventual era tell each other: entries, what they hold, and what they lack.
#include <algorithm>
#include <utility>

#include <set>
#include "engine/base/match.h"
#include "engine/eventual/era.h"
#include "engine/full_disk.h"

namespace quorate {
namespace {

constexpr int kNoticesBetween = 16;  // at most, while nothing changes

// As `Peer::tips_at`: the peer cannot tell from a vector which branch of its origin this node holds (unproven_tip.h).
constexpr MonoTime kTipsInEveryReport{};

// 0: it is no voter's latest origin.
NodeId VoterWithOrigin(const EraContext& context, OriginId origin) {
  for (std::size_t i = 0; i < std::min(context.voters.size(), context.writers.size()); ++i) {
    if (context.writers[i] == origin) return context.voters[i];
  }
  return {};
}

}  // namespace

void Era::OnMessage(EraContext& context, NodeId from, const EraMessage& message) {
  Peer* peer = Find(from);
  if (peer == nullptr) {
    ++context.out.malformed;
    return;
  }
  std::visit(Match{
                 [&](const EraEntries& m) { OnEntries(context, *peer, m); },
                 [&](const EraHave& m) { OnHave(context, *peer, m); },
                 [&](const EraPull& m) { OnPull(*peer, m); },
                 [&](const EraAsk& m) { OnAsk(*peer, m); },
                 [&](const EraEnded&) {
                   if (waiting_for_merge_ && !have_.Covers(waiting_for_merge_->needs))
                     context.out.needs_state = true;
                   SOMETIMES(context.out.needs_state, "absentee.stopped_before_the_fence");
                 },
             },
             message);
}

// Nobody has to keep what this log lacks: the namespace's log has released it.
bool Era::Skip(EraContext& context, Peer& peer, OriginId origin, const OriginPlace& to) {
  if (origin == own_) {  // as in OnHave
    OnOwnEntriesLost(context);
    return false;
  }
  if (to.stamp <= logs_[origin].last().stamp) {
    OnFork(context, peer, origin);
    return false;
  }
  if (forks_.Has(origin)) return false;  // the log may hold the only copy of its branch
  if (!context.may_skip || (context.only_wanted && to.seq > wanted_.Of(origin))) return false;
  if (!context.has_space) {  // nor could it take the state that stands for them
    ++context.out.refused_space;
    return false;
  }
  if (!Admits(to.stamp, context.date, context.options.clock)) {
    peer.early = to.stamp;
    ++context.out.refused_ahead;
    return false;
  }
  SOMETIMES(true, "era.missed_entries_are_gone");
  logs_[origin].SkipTo(to);
  skip_write_ = context.write;
  have_.Raise(origin, to.seq);
  clock_.Witness(to.stamp);
  deleted_ = std::max(deleted_, to.stamp);  // maybe: what they held is not known here
  merging_[origin] = logs_[origin].merged();
  reading_.erase(origin);
  context.out.drops.push_back({origin, to, true});
  context.out.needs_state = based_;
  for (Peer& other : peers_) other.tips_at = kTipsInEveryReport;
  return true;
}

void Era::OnEntries(EraContext& context, Peer& peer, const EraEntries& message) {
  const auto schedule_tips = [&] {
    const NodeId owner = VoterWithOrigin(context, message.origin);
    if (owner == peer.node) {
      if (peer.tips_at == kTipsInEveryReport) peer.tips_at = context.now;
      return;
    }
    for (Peer& other : peers_) {
      if (other.node == owner || owner == NodeId()) other.tips_at = kTipsInEveryReport;
    }
  };
  OriginLog& log = logs_[message.origin];
  if (message.oldest) {
    if (message.before.seq > log.last().seq && !Skip(context, peer, message.origin, message.before))
      return;
    if (message.entries.empty()) return;
  }
  if (message.entries.empty() && message.before.seq > OriginSeq())
    return OnFork(context, peer, message.origin);  // the reply to a fork, below
  switch (log.Look(message.before, message.entries)) {
    case OriginLog::Fit::kMalformed:
      ++context.out.malformed;
      return;
    case OriginLog::Fit::kForked:
      OnFork(context, peer, message.origin);
      // The sender cannot see it if its branch is the longer one. A message without entries tells it.
      context.out.tells.push_back({.to = peer.node,
                                   .after = log.WriteOf(log.last().seq),
                                   .message = EraEntries{message.origin, log.last(), {}}});
      return;
    case OriginLog::Fit::kGap:
      peer.tell = peer.gap = true;
      return;
    case OriginLog::Fit::kKnown:
      peer.tell = true;
      break;
    case OriginLog::Fit::kNext: {
      if (message.origin == own_) return OnOwnEntriesLost(context);
      // Whoever sends entries holds them, but not always those before them: its log may have gone on behind a gap.
      if (peer.have.Of(message.origin) >= message.before.seq) {
        peer.have.Raise(message.origin,
                        OriginSeq(message.before.seq.value() + message.entries.size()));
      }
      const std::size_t known = log.last().seq.value() - message.before.seq.value();
      std::span<const OriginEntry> fresh = std::span(message.entries).subspan(known);
      if (!context.has_space) {
        const auto fits = [&](const OriginEntry& entry) {
          return context.takes_deletes && IsAllowedOnFullDisk(entry);
        };
        fresh = {fresh.begin(), std::find_if_not(fresh.begin(), fresh.end(), fits)};
        if (fresh.empty()) {  // they are offered again
          ++context.out.refused_space;
          return;
        }
      }
      // What is not taken is asked for once it is known what is needed.
      if (fence_ != Index() || context.only_wanted) {
        OriginSeq wanted = wanted_.Of(message.origin);
        if (!context.only_wanted)
          wanted = std::max({wanted, cut_.Of(message.origin), closed_.Of(message.origin)});
        const std::uint64_t due = wanted.value();
        const std::uint64_t have = log.last().seq.value();
        fresh = fresh.first(std::min<std::size_t>(fresh.size(), due - std::min(due, have)));
        if (fresh.empty()) return;
      }
      const std::size_t admitted = Admitted(context, fresh);
      if (admitted > 0) {
        Append(context, message.origin, fresh.first(admitted));
        peer.acknowledge = context.write;
        schedule_tips();
      }
      SOMETIMES(peer.asked && admitted > 0, "era.entries_pulled");
      if (admitted == fresh.size()) break;
      peer.asked = false;  // the others' time has not come: to ask at once would be in vain
      peer.early = fresh[admitted].stamp;
      return;
    }
  }
  // It is being asked, and there is more where that came from.
  if (peer.asked && peer.have.Of(message.origin) > have_.Of(message.origin)) peer.ask = true;
  peer.asked = false;
}

// How many of them, from the first on, are taken now.
std::size_t Era::Admitted(EraContext& context, std::span<const OriginEntry> entries) {
  EventualWrites writes;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    // What a cut names is taken whatever its time: the era ends, and its clock with it.
    if (!draining_ && !Admits(entries[i].stamp, context.date, context.options.clock)) {
      context.out.refused_ahead += entries.size() - i;
      SOMETIMES(true, "era.entry_ahead_of_time");
      return i;
    }
    if (!DecodeWrites(entries[i].payload.bytes(), writes)) {
      ++context.out.malformed;
      return i;
    }
    NoteDeletes(writes, entries[i].stamp);
  }
  return entries.size();
}

void Era::Append(EraContext& context, OriginId origin, std::span<const OriginEntry> entries) {
  OriginLog& log = logs_[origin];
  const OriginSeq first = Next(log.last().seq);
  log.Append(entries, context.write);
  lag_.OnAppended(origin, first, entries);
  have_.Raise(origin, log.last().seq);
  if (!draining_) clock_.Witness(log.last().stamp);
  context.out.appends.push_back({origin, first, {entries.begin(), entries.end()}});
}

void Era::OnHave(EraContext& context, Peer& peer, const EraHave& message) {
  if (message.adoptions < peer.adoptions) return;
  // The first report on a link has tips. If it was lost, the entries that a later one counts may be of another branch.
  const bool lacks_tips = context.sends_tips && !peer.has_reported && message.tips.empty();
  const OriginSeq claimed = message.have.Of(own_);
  if (lacks_tips && claimed > std::max(peer.have.Of(own_), at_boot_.Of(own_)) &&
      claimed <= have_.Of(own_))
    return;
  const bool has_adopted = std::exchange(peer.adoptions, message.adoptions) < message.adoptions;
  const bool may_hold_less = !std::exchange(peer.has_reported, true) || has_adopted;
  if (may_hold_less && context.sends_tips && !message.have.Covers(peer.have)) ForgetReports(peer);
  if (has_adopted) forks_.RemovePeer(peer.node);
  if (!message.tips.empty()) OnTips(context, peer, message);
  lag_.OnHave(peer.node, message);
  // Nobody holds what this node has not made, unless its disk has lost it.
  if (message.have.Of(own_) > have_.Of(own_)) return OnOwnEntriesLost(context);
  const OriginSeq before = peer.have.Of(own_);
  peer.silent = peer.probing && message.gap;
  peer.have.Join(message.have);
  SOMETIMES(message.fence != Index() && message.fence < fence_, "mode.word_of_a_former_switch");
  if (message.still) peer.latest = message;
  peer.applied = std::max(peer.applied, message.applied);
  peer.members = std::max(peer.members, message.members);
  peer.spoiled = message.spoiled;
  peer.reported = message.have;
  peer.refresh_floor = message.refresh_floor.value_or(message.have);
  if (message.fence > peer.fence) {  // what it said in another attempt says nothing
    peer.fence = message.fence;
    peer.closed = {};
    peer.still = false;
    peer.still_at = {};
  }
  if (message.still && message.fence != Index() && message.fence == peer.fence &&
      message.have.Covers(peer.still_at)) {
    peer.still = true;
    peer.still_at = message.have;
    peer.rows = message.rows;
    peer.rows_of = message.rows_of;
  }
  // Once it has learned that the switch was given up it says no fence any more, and takes more.
  if (message.fence != Index() && message.fence == peer.fence) {
    peer.closed.Join(message.have);
    NoteClosed(peer);
  }
  if (message.still && forks_.empty()) CompareRows(context, message);
  const OriginSeq after = peer.have.Of(own_);
  if (after > before) {
    peer.probing = peer.has_waited_for_link = false;
    peer.resend_after = context.options.resend;
    peer.resend_at = context.now + peer.resend_after;
  }
  peer.sent = std::max(peer.sent, after);
  if (peer.sent == after) peer.resend_at = kNever;
  if (message.gap && !peer.probing && peer.sent > after) {
    peer.sent = after;
    peer.probing = true;
  }
  if (!round_ || message.round != round_->number || Contains(round_->answered, peer.node)) return;
  if (message.members > context.members_epoch) return;  // as for writes
  Insert(round_->answered, peer.node);
  round_->held.Join(message.have);
  CheckRound(context);
}

// The peer's disk is an old copy, or it has given up a branch. This node then knows as little of it as after a restart.
void Era::ForgetReports(Peer& peer) {
  SOMETIMES(true, "era.peer_holds_less");
  peer.have = peer.closed = peer.still_at = {};
  peer.latest = {};
  peer.fence = peer.applied = Index();
  peer.still = false;
  peer.members = 0;
  peer.sent = OriginSeq();
  peer.probing = true;
}

void Era::OnTips(EraContext& context, Peer& peer, const EraHave& message) {
  for (const OriginTip& tip : message.tips) {
    // A report that was overtaken must not vouch for the entries of a later one.
    OriginTip& known = peer.tips[tip.origin];
    if (tip.origin != own_ || tip.is_adopted || tip.last.seq >= known.last.seq) known = tip;
    const auto log = logs_.find(tip.origin);
    if (log == logs_.end()) continue;
    const Forks::Relation relation = Forks::Compare(log->second, tip.last);
    if (relation == Forks::Relation::kForked) OnFork(context, peer, tip.origin);
    if (relation == Forks::Relation::kSame) forks_.Remove(peer.node, tip.origin);
    forks_.SetTip(peer.node, tip);
    if (tip.is_adopted) CheckWaiting(context);
  }
}

void Era::OnFork(EraContext& context, Peer& peer, OriginId origin) {
  if (origin == own_) {
    OnOwnEntriesLost(context);
  } else {
    context.out.forked.push_back(origin);
  }
  if (!forks_.Add(peer.node, origin, context.now)) return;
  peer.tips_at = kTipsInEveryReport;
  peer.tell = true;
}

void Era::OnOwnEntriesLost(EraContext& context) {
  context.out.forked.push_back(own_);
  has_lost_own_entries_ = true;
  restored_origin_ = own_;
}

bool Era::EndsAt(const Peer& peer, OriginId origin, const OriginPlace& place) {
  const auto tip = peer.tips.find(origin);
  return place.seq == OriginSeq() || (tip != peer.tips.end() && tip->second.last == place);
}

bool Era::HasReported(NodeId node, OriginId origin) const {
  const auto peer = std::ranges::find(peers_, node, &Peer::node);
  return peer != peers_.end() && peer->tips.contains(origin);
}

std::vector<OriginPlace> Era::TipsOfPeers(OriginId origin) const {
  std::vector<OriginPlace> places;
  for (const Peer& peer : peers_) {
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end()) places.push_back(tip->second.last);
  }
  return places;
}

std::ptrdiff_t Era::CountAdoptedBy(NodeId node) const {
  const auto peer = std::ranges::find(peers_, node, &Peer::node);
  if (peer == peers_.end()) return 0;
  return std::ranges::count_if(peer->tips, [](const auto& one) { return one.second.is_adopted; });
}

std::optional<OriginPlace> Era::BranchAdoptedByPeer(OriginId origin) const {
  for (const Peer& peer : peers_) {
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end() && tip->second.is_adopted) return tip->second.last;
  }
  return std::nullopt;
}

// The tip of a busy origin is often ahead of this node's log, where it cannot be compared. So only an adopted branch, which no
// longer grows, needs proof. After a skip, it is enough that a tip past the skipped entries shows no fork.
bool Era::AcceptsStateOf(NodeId node, bool expects_tips, absl::FunctionRef<bool(OriginId)> is_own,
                         bool is_voter) const {
  const auto peer = std::ranges::find(peers_, node, &Peer::node);
  return std::ranges::all_of(logs_, [&](const auto& one) {
    const auto& [origin, log] = one;
    const bool needs_proof = log.lacks() && IsAdopted(origin);
    if (peer == peers_.end() || (!expects_tips && !needs_proof)) return !needs_proof;
    if (!peer->tips.contains(origin)) return !log.lacks() && !forks_.Has(node, origin);
    const OriginTip& tip = peer->tips.at(origin);
    // A peer that has adopted a branch reports it only once its state is of that branch.
    if (tip.is_adopted && peer->reported.Of(origin) < tip.last.seq) return false;
    const Forks::Relation relation = Forks::Compare(log, tip.last);
    if (needs_proof) return relation == Forks::Relation::kSame;
    // A restart forgets forks. A former origin of this node no longer grows, so the peer either catches up or finds the fork.
    if (relation == Forks::Relation::kUnknown && origin != own_ && is_own(origin) &&
        tip.last.seq < log.last().seq)
      return false;
    // A state of another branch would hide entries of this node's log until the node yields.
    if (relation == Forks::Relation::kForked || forks_.Has(node, origin)) {
      // A learner serves no client, and cannot republish its newer branch before it has a state and a vote.
      return !is_voter && !IsAdopted(origin) && !is_own(origin) &&
             tip.last.stamp < log.last().stamp;
    }
    return !log.lacks() || tip.last.seq >= log.dropped().seq;
  });
}

bool Era::HasTipsUpTo(NodeId node, const VersionVector& state) const {
  const auto peer = std::ranges::find(peers_, node, &Peer::node);
  return peer == peers_.end() || std::ranges::all_of(state.origins(), [&](const OriginAt& at) {
           const auto tip = peer->tips.find(at.origin);
           const OriginSeq shown = tip == peer->tips.end() ? OriginSeq() : tip->second.last.seq;
           if (shown < std::min(at.seq, have_.Of(at.origin))) return false;
           // The peer's log may end where this node's is not cached. It then fetches the next entry, or finds the fork.
           const auto log = logs_.find(at.origin);
           return log == logs_.end() || shown <= log->second.dropped().seq ||
                  shown > log->second.last().seq || shown < peer->have.Of(at.origin) ||
                  log->second.PlaceAt(shown).has_value();
         });
}

void Era::SendTips(const EraContext& context, NodeId node) {
  Peer* const peer = Find(node);
  if (peer == nullptr || !context.sends_tips) return;
  peer->tips_at = kTipsInEveryReport;
  peer->notice_after = context.options.notice / 2;
  peer->tell = true;
}

void Era::AnnounceOrigin(EraContext& context) {
  if (ready_ && !context.only_wanted && own_ != OriginId() && have_.Of(own_) == OriginSeq())
    Promise(context);
}

bool Era::Adopt(EraContext& context, OriginId origin, const OriginPlace& place) {
  REQUIRE(origin != own_ && place.seq > OriginSeq());
  OriginLog& log = logs_.at(origin);
  // The next state has to show what this one does, which then includes the republished writes.
  const OriginLog& own = logs_.at(own_);
  const bool is_merging = based_ && (merging_[origin] != log.merged() ||
                                     (!own.lacks() && own.merged() != own.last().seq));
  if (is_merging || log.durable() != log.last().seq || own.durable() != own.last().seq)
    return false;
  log = OriginLog(place, place, OriginSeq());
  log.MarkSkipped();
  const auto replace = [&](VersionVector& vector, OriginSeq seq) {
    VersionVector replaced;
    for (const OriginAt& at : vector.origins()) {
      if (at.origin != origin) replaced.Raise(at.origin, at.seq);
    }
    replaced.Raise(origin, seq);
    vector = std::move(replaced);
  };
  replace(have_, place.seq);
  replace(at_boot_, OriginSeq());
  replace(released_, OriginSeq());
  merging_[origin] = OriginSeq();
  reading_.erase(origin);
  spread_.erase(origin);
  lag_.Reset(origin, place);
  clock_.Witness(place.stamp);
  adopted_.insert(origin);
  forks_.RemoveOrigin(origin);
  ++adoptions_;
  if (origin == restored_origin_) republished_ = {own_, have_.Of(own_)};
  for (Peer& peer : peers_) {
    peer.pulls.erase(origin);
    peer.tips.erase(origin);
    peer.tips_at = kTipsInEveryReport;
    peer.tell = true;
  }
  context.out.adoptions.push_back({origin, place});
  context.out.needs_state = true;
  return true;
}

void Era::OnPull(Peer& peer, const EraPull& message) {
  // Own entries are pushed. Of these one message is out to whoever is being probed. Who says nothing of what it holds, or
  // something else than it asks by, waits for a state or lacks what came between: it has to ask. A question that comes late asks
  // for what was got meanwhile, and what nobody lacks is dropped.
  const bool asks_only =
      peer.probing && (peer.silent || message.have.Of(own_) != peer.have.Of(own_));
  if (asks_only)
    peer.sent = std::min(peer.sent, std::max(message.have.Of(own_), peer.have.Of(own_)));
  for (const auto& [origin, log] : logs_) {
    // Until a state stands for what it lacks, it acknowledges none of these: it has to ask.
    const bool pushed = origin == own_ && !asks_only && peer.have.Of(own_) >= log.dropped().seq;
    if (pushed || log.last().seq <= message.have.Of(origin)) continue;
    if (AwaitsBranch(origin)) continue;  // the peer would skip entries that others keep
    peer.pulls[origin] = message.have.Of(origin);
  }
}

void Era::OnAsk(Peer& peer, const EraAsk& message) {
  peer.asked_round = std::max(peer.asked_round, message.round);
  peer.tell = true;
}

void Era::OnLinkUp(EraContext& context, NodeId node) {
  Peer* peer = Find(node);
  if (peer == nullptr) return;
  peer->up = true;
  peer->tell = true;
  peer->sent = peer->have.Of(own_);
  peer->probing = peer->silent = true;  // until it says what it holds
  peer->asked = peer->has_reported = false;
  peer->adoptions = 0;
  peer->tips_at = kTipsInEveryReport;
  peer->tips.clear();
  peer->asked_round = 0;  // questions of another life of it are numbered anew
  peer->resend_after = context.options.resend;
  peer->resend_at = kNever;
  peer->notice_after = context.options.notice;
}

NodeSet Era::HoldersAfter(WallTime time) const {
  NodeSet holders;
  if (DateOf(clock_.last()) > time) Insert(holders, self_);
  for (const Peer& peer : peers_) {
    Stamp latest = peer.early;
    for (const auto& one : peer.tips) latest = std::max(latest, one.second.last.stamp);
    if (DateOf(latest) > time) Insert(holders, peer.node);
  }
  return holders;
}

std::uint64_t Era::BytesWithoutMajority(const NodeSet& voters) const {
  std::uint64_t bytes = 0;
  for (const auto& [origin, log] : logs_) {
    absl::InlinedVector<OriginSeq, 8> held;
    if (Contains(voters, self_)) held.push_back(log.last().seq);
    for (const Peer& peer : peers_) {
      if (Contains(voters, peer.node)) held.push_back(peer.have.Of(origin));
    }
    held.resize(voters.size());
    std::sort(held.begin(), held.end(), std::greater<>());
    bytes +=
        log.BytesAfter(std::max({held[held.size() / 2], released_.Of(origin), log.dropped().seq}));
  }
  return bytes;
}

void Era::OnLinkDown(NodeId node) {
  if (Peer* peer = Find(node); peer != nullptr) {
    peer->up = false;
    peer->pulls.clear();
  }
}

// ---- sending ---------------------------------------------------------------------------------------------

std::size_t Era::Send(EraContext& context, Peer& peer, OriginId origin, OriginSeq after,
                      std::size_t most, bool asked) {
  const OriginLog& log = logs_.at(origin);
  const std::optional<OriginPlace> before = log.PlaceAt(after);
  if (!before || !log.IsCached(Next(after))) {
    Read(context, origin, Next(after));
    return 0;
  }
  EraEntries message{.origin = origin,
                     .before = *before,
                     .entries = {},
                     .oldest = asked && *before == log.dropped()};
  std::size_t bytes = 0;
  for (OriginSeq at = Next(after); at <= log.last().seq; at = Next(at)) {
    const OriginEntry& entry = log.At(at);
    if (message.entries.size() == std::min(most, context.options.max_entries)) break;
    if (!message.entries.empty() && bytes + CostOf(entry) > context.options.max_bytes) break;
    bytes += CostOf(entry);
    message.entries.push_back(entry);
  }
  const std::size_t sent = message.entries.size();
  const OriginSeq last(after.value() + sent);
  context.out.tells.push_back(
      {.to = peer.node, .after = log.WriteOf(last), .message = std::move(message)});
  return sent;
}

void Era::Push(EraContext& context, Peer& peer) {
  const OriginLog& log = logs_.at(own_);
  const OriginSeq held = peer.have.Of(own_);
  const auto bytes_in_flight = [&] {
    return log.BytesAfter(std::min(held, peer.sent)) - log.BytesAfter(peer.sent);
  };
  if (context.now >= peer.resend_at && !std::exchange(peer.has_waited_for_link, true)) {
    // Large entries may still be waiting for a busy link, where a second copy would add to the delay.
    const auto large = static_cast<std::int64_t>(bytes_in_flight() >> 18);
    peer.resend_at = peer.resend_at + context.options.resend * large;
  }
  if (context.now >= peer.resend_at) {
    peer.has_waited_for_link = false;
    peer.resend_at = kNever;
    if (peer.sent > held) {
      peer.sent = held;
      peer.probing = peer.silent = true;
      peer.resend_after = std::min(peer.resend_after * 2, context.options.resend_most);
    }
  }
  if (peer.sent < log.dropped().seq) return;  // it has not said yet what it holds, or it lacks some
  while (peer.sent < log.last().seq) {
    const std::size_t in_flight = peer.sent.value() - std::min(peer.sent, held).value();
    if (in_flight >= context.options.max_in_flight || (peer.probing && in_flight > 0)) return;
    if (bytes_in_flight() >= context.options.max_in_flight_bytes) return;
    const std::size_t sent =
        Send(context, peer, own_, peer.sent, context.options.max_in_flight - in_flight, false);
    if (sent == 0) return;
    peer.sent = OriginSeq(peer.sent.value() + sent);
    if (peer.resend_at == kNever) peer.resend_at = context.now + peer.resend_after;
  }
}

void Era::ServePulls(EraContext& context, Peer& peer) {
  for (auto pull = peer.pulls.begin(); pull != peer.pulls.end();) {
    const auto& [origin, log] = *logs_.find(pull->first);
    OriginSeq& after = pull->second;
    if (after < log.dropped().seq) after = std::max(log.dropped().seq, peer.have.Of(origin));
    const bool none = after >= log.last().seq;
    if (none && after == log.dropped().seq)
      context.out.tells.push_back({.to = peer.node,
                                   .after = skip_write_,
                                   .message = EraEntries{origin, log.dropped(), {}, true}});
    if (none || Send(context, peer, origin, after, context.options.max_entries, true) > 0) {
      pull = peer.pulls.erase(pull);
    } else {
      ++pull;  // being read
    }
  }
}

bool Era::LacksWhatPeersHave() const {
  return std::any_of(peers_.begin(), peers_.end(),
                     [&](const Peer& peer) { return peer.up && !have_.Covers(peer.have); });
}

// Entries come from their origin. What did not, while some peer has it, is asked for: of all who hold more than this node
// each in its turn, since who holds most may be who cannot be reached.
void Era::LookForMissing(EraContext& context) {
  if (context.now < look_at_) return;
  look_at_ = context.now + context.options.notice * 2;
  std::set<OriginId> missing;
  for (const Peer& peer : peers_) {
    if (!peer.up) continue;
    for (const OriginAt& at : peer.have.origins()) {
      if (at.origin == own_ || have_.Holds(at)) continue;
      if (looked_.Of(at.origin) == have_.Of(at.origin))
        missing.insert(at.origin);  // else they are coming
    }
  }
  looked_ = have_;
  for (Peer& peer : peers_) peer.asked = false;  // what was asked for and did not come is lost
  for (const OriginId origin : missing) {
    for (std::size_t i = 0; i < peers_.size(); ++i) {
      Peer& peer = peers_[(turn_ + i) % peers_.size()];
      if (!peer.up || peer.have.Of(origin) <= have_.Of(origin)) continue;
      peer.ask = true;
      break;
    }
  }
  ++turn_;
}

void Era::Notify(EraContext& context, Peer& peer) {
  // A node that has booted with skipped entries waits for a snapshot. A peer that has adopted a branch may have none to send until
  // it has merged this node's rows, for which it needs the tips.
  // A restored node that awaits a state has to report too, or its peers would serve it by its former vector.
  if (!Speaks() && !context.awaits_state && !(Lacks() && CountAdoptedBy(peer.node) > 0)) return;
  if (context.now >= peer.notice_at) peer.tell = true;
  if (!peer.tell) return;
  // Until the state has an adopted branch, the vector omits that log, even entries that this node has acknowledged.
  const bool omits_entries =
      std::ranges::any_of(adopted_, [&](OriginId origin) { return AwaitsBranch(origin); });
  // Who has forgotten what it had acted on answers no question.
  const std::uint64_t round = context.only_wanted || omits_entries ? 0 : peer.asked_round;
  EraHave have{.have = durable(), .gap = peer.gap, .round = round};
  if (IsClosed()) have.fence = fence_;
  have.still = fence_ != Index() ? IsStill() : IsSettled() && durable() == have_;
  if (have.still) have.rows = *rows_;
  have.applied = applied_;
  have.spoiled = spoiled_;
  have.rows_of = context.rows_of;
  have.members = goes_by_;
  have.refresh_floor = RefreshFloor();
  have.adoptions = adoptions_;
  // A switch compares rows, and must not take two branches of equal length for a diverged state.
  if (context.sends_tips && (context.now >= peer.tips_at || (have.still && fence_ != Index()))) {
    // A peer that has not reported may not be in this era yet, and needs tips in the first report that it takes.
    if (peer.has_reported && peer.tips_at != kTipsInEveryReport)
      peer.tips_at = context.now + context.options.notice * (kNoticesBetween / 2);
    for (const auto& [origin, log] : logs_) {
      if (log.durable() > OriginSeq())
        have.tips.push_back({origin, log.KnownPlaceUpTo(log.durable()), IsAdopted(origin)});
    }
    if (context.relays_progress) have.progress = ProgressOfPeers();
  }
  const bool news = have.have != peer.told;
  peer.told = have.have;
  peer.tell = peer.gap = false;
  peer.notice_after =
      news ? context.options.notice
           : std::min(peer.notice_after * 2, context.options.notice * kNoticesBetween);
  peer.notice_at = context.now + peer.notice_after;
  context.out.tells.push_back({.to = peer.node, .after = PersistSeq(), .message = std::move(have)});
}

}  // namespace quorate
