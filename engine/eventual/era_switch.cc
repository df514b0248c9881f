// Leaving an era: nobody writes, everybody gets what the others hold, and then all have the same state.
//
// A member says since which entry of the namespace's log it takes no write, and what it holds: with the vector that it
// tells anyway, to everybody. So whoever leads that log knows at once how far all have come, be it new or not.
#include <algorithm>

#include "engine/eventual/era.h"

namespace quorate {

void Era::OnMode(const ModeState& mode) {
  predrains_ = mode.phase == Phase::kPredrain;
  if (!predrains_) pace_.reset();
  const bool fenced = mode.phase == Phase::kFenced || mode.phase == Phase::kDraining;
  const Index fence = fenced ? mode.fence : Index();
  const bool draining = mode.phase == Phase::kDraining;
  absent_ = mode.absent;
  if (fenced && !absent_.empty()) {
    wanted_ = {};  // an absentee may have sent that snapshot
    // An absentee's branch returns as late writes.
    for (const NodeId node : absent_) forks_.RemovePeer(node);
  }
  if (fence == fence_ && draining == draining_) return;
  const bool waits = std::any_of(pending_.begin(), pending_.end(), [](const Own& own) {
    return !own.answered && own.copies > kOneCopy;
  });
  SOMETIMES(waits && fence_ == Index() && fenced, "mode.write_in_flight_at_the_fence");
  fence_ = fence;
  draining_ = draining;
  cut_ = mode.cut;
  closed_ = {};
  told_closed_ = told_still_ = false;
  if (fenced && !draining) {
    for (Peer& peer : peers_) NoteClosed(peer);
    return;
  }
  // What was fetched for a cut did not move the clock. If the era goes on after all, it counts.
  if (!fenced) {
    for (const auto& [origin, log] : logs_) clock_.Witness(log.last().stamp);
  }
  if (draining && have_.Covers(cut_)) return;
  // What came meanwhile was not taken.
  for (Peer& peer : peers_) AskFor(peer);
}

void Era::AskFor(Peer& peer) {
  peer.tell = peer.gap = true;
  peer.ask = peer.up && !have_.Covers(peer.have);
}

void Era::Want(const VersionVector& entries) {
  wanted_ = entries;
  for (Peer& peer : peers_) AskFor(peer);
}

void Era::NoteClosed(Peer& peer) {
  if (Contains(absent_, peer.node)) return;
  if (fence_ == Index() || peer.fence != fence_ || closed_.Covers(peer.closed)) return;
  closed_.Join(peer.closed);
  if (!have_.Covers(peer.closed)) AskFor(peer);
}

// For each entry that is written, two are to arrive at whoever lags: so it comes closer. Who takes none at all has other troubles
// than the pace, and whoever leads sees to it that the switch does not wait for them.
bool Era::Outruns(const EraContext& context) {
  const OriginSeq made = have_.Of(own_);
  OriginSeq slowest = made;
  for (const Peer& peer : peers_) {
    if (peer.up && !Contains(absent_, peer.node)) slowest = std::min(slowest, peer.have.Of(own_));
  }
  if (!pace_ || slowest < pace_->latest)  // another one is the slowest: it was away
    pace_ = {.written = made, .arrived = slowest, .latest = slowest, .latest_at = context.now};
  if (slowest > pace_->latest) {
    pace_->latest = slowest;
    pace_->latest_at = context.now;
  }
  const std::uint64_t most = context.options.predrain_lag / context.members.size();
  const std::uint64_t written = made.value() - pace_->written.value();
  const std::uint64_t arrived = slowest.value() - pace_->arrived.value();
  const bool outruns = made.value() - slowest.value() > most && written * 2 > most + arrived &&
                       context.now - pace_->latest_at <= context.options.resend_most;
  SOMETIMES(outruns, "mode.writes_held_back");
  return outruns;
}

bool Era::IsClosed() const {
  return fence_ != Index() && preparing_ == 0 && durable() == have_ && forks_.empty() &&
         !has_lost_own_entries_;
}

bool Era::IsSettled() const { return ready_ && rows_ && merged() == have_ && forks_.empty(); }

bool Era::IsStill() const { return IsClosed() && IsSettled() && (!draining_ || have_ == cut_); }

void Era::TellOfFence() {
  const bool closed = IsClosed();
  const bool still = IsStill();
  if (closed == told_closed_ && still == told_still_) return;
  told_closed_ = closed;
  told_still_ = still;
  for (Peer& peer : peers_) peer.tell = true;
}

// ---- for whoever leads -------------------------------------------------------------------------------------

NodeSet Era::Away() const {
  NodeSet away;
  for (const Peer& peer : peers_) {
    if (!peer.up) Insert(away, peer.node);
  }
  return away;
}

NodeSet Era::Behind(std::uint64_t most, Index applied) const {
  NodeSet behind;
  for (const Peer& peer : peers_) {
    if (peer.have.MissingOf(have_) > most || have_.MissingOf(peer.have) > most ||
        peer.applied < applied)
      Insert(behind, peer.node);
  }
  return behind;
}

NodeSet Era::Ahead(WallTime date, const ClockLimits& clock) const {
  NodeSet ahead;
  if (!Admits(clock_.last(), date, clock)) Insert(ahead, self_);
  for (const Peer& peer : peers_) {
    if (!Admits(peer.early, date, clock)) Insert(ahead, peer.node);
  }
  return ahead;
}

NodeSet Era::NotFenced() const {
  NodeSet open;
  if (!IsClosed()) Insert(open, self_);
  for (const Peer& peer : peers_) {
    if (peer.fence != fence_) Insert(open, peer.node);
  }
  return open;
}

VersionVector Era::Cut() const {
  VersionVector cut = have_;
  for (const Peer& peer : peers_) {
    if (!Contains(absent_, peer.node)) cut.Join(peer.have);
  }
  return cut;
}

NodeSet Era::NotAt(const VersionVector& cut) const {
  NodeSet missing;
  if (!IsStill() || have_ != cut) Insert(missing, self_);
  for (const Peer& peer : peers_) {
    if (peer.fence != fence_ || !peer.still || peer.still_at != cut) Insert(missing, peer.node);
  }
  return missing;
}

bool Era::AllAgree() const {
  return std::all_of(peers_.begin(), peers_.end(), [&](const Peer& peer) {
    return peer.have == have_ || Contains(absent_, peer.node);
  });
}

namespace {

// Whose rows are others than those of most members, of replicas that stand at the same place, the first of them this node. A
// replica that was given its rows by another one says nothing about them that the other one does not: so many witnesses it takes.
template <class Seen>
NodeSet OddOnes(const std::vector<Seen>& rows, std::size_t members) {
  Digest right = rows.front().digest;
  for (const Seen& candidate : rows) {
    NodeSet witnesses;
    for (const Seen& one : rows) {
      if (one.digest == candidate.digest) Insert(witnesses, one.witness);
    }
    if (2 * witnesses.size() > members) right = candidate.digest;
  }
  NodeSet odd;
  for (const Seen& one : rows) {
    if (one.digest != right) Insert(odd, one.node);
  }
  return odd;
}

NodeId WitnessOf(NodeId node, NodeId rows_of) { return rows_of == NodeId() ? node : rows_of; }

}  // namespace

NodeSet Era::Differing(NodeId rows_of) const {
  std::vector<Seen> rows{{self_, WitnessOf(self_, rows_of), *rows_}};
  for (const Peer& peer : peers_) {
    if (!Contains(absent_, peer.node))
      rows.push_back({peer.node, WitnessOf(peer.node, peer.rows_of), peer.rows});
  }
  return OddOnes(rows, rows.size());
}

std::vector<Era::Seen> Era::SeenHere(NodeId rows_of) const {
  std::vector<Seen> rows;
  if (!IsSettled()) return rows;
  rows.push_back({self_, WitnessOf(self_, rows_of), *rows_});
  for (const Peer& peer : peers_) {
    const EraHave& latest = peer.latest;
    if (latest.still && latest.have == have_ && latest.applied == applied_)
      rows.push_back({peer.node, WitnessOf(peer.node, latest.rows_of), latest.rows});
  }
  return rows;
}

NodeSet Era::Damaged(NodeId rows_of) const {
  NodeSet damaged;
  const std::vector<Seen> rows = SeenHere(rows_of);
  if (!rows.empty()) damaged = OddOnes(rows, peers_.size() + 1);
  if (spoiled_) Insert(damaged, self_);
  for (const Peer& peer : peers_) {
    if (peer.spoiled) Insert(damaged, peer.node);
  }
  return damaged;
}

void Era::CompareRows(EraContext& context, const EraHave& theirs) {
  if (!rows_ || spoiled_) return;
  if (theirs.rows != *rows_) {
    // Snapshots come from a leader, so the only voter could never replace a discarded state.
    const bool is_only_voter = context.voters.size() == 1 && Contains(context.voters, self_);
    if (!is_only_voter && Contains(Damaged(context.rows_of), self_)) NoteSpoiled(context);
    return;
  }
  if (context.rows_of == NodeId()) return;
  std::size_t same = 0;
  NodeSet witnesses;
  for (const Seen& one : SeenHere(context.rows_of)) {
    if (one.digest != *rows_) continue;
    Insert(witnesses, one.witness);
    ++same;
  }
  // Where all agree nobody knows better.
  const std::size_t members = peers_.size() + 1;
  if (2 * witnesses.size() <= members && same < members) return;
  SOMETIMES(true, "era.rows_confirmed");
  context.out.confirmed = true;
}

// Whoever asks is told that another node may help. What was written here is in the log, and stays.
void Era::NoteSpoiled(EraContext& context) {
  if (spoiled_) return;
  SOMETIMES(true, "era.rows_differ_from_most");
  spoiled_ = context.out.needs_state = true;
  for (Peer& peer : peers_) peer.tell = true;
  for (const EraWrite& write : early_) Refuse(context, write.request, EraRefusal::kNotReady);
  early_.clear();
  RefuseReads(context, EraRefusal::kNotReady);
}

void Era::NoteRows(std::optional<Digest> rows, Index applied) {
  rows_ = rows;
  if (applied == applied_) return;
  applied_ = applied;
  for (Peer& peer : peers_) peer.tell = true;
}

std::uint64_t Era::ToFetch() const {
  const VersionVector all = Cut();
  std::uint64_t most = have_.MissingOf(all);
  for (const Peer& peer : peers_) {
    if (!Contains(absent_, peer.node)) most = std::max(most, peer.have.MissingOf(all));
  }
  return most;
}

void Era::OnComplete(EraContext& context, Index index, const VersionVector& base,
                     std::optional<Digest> rows) {
  has_cut_ = true;
  waiting_for_merge_ = Waiting{index, base, Stamp(), rows};
  CheckWaiting(context);
}

}  // namespace quorate
