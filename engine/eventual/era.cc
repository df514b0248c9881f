#include "engine/eventual/era.h"

#include <algorithm>

#include "engine/eventual/merge_limit.h"

namespace quorate {

Era::Era(NodeId self, OriginId own, std::uint32_t era, const std::vector<RecoveredOrigin>& found,
         Stamp promised, bool based)
    : self_(self), own_(own), era_(era), based_(based) {
  Stamp last = promised;
  for (const RecoveredOrigin& origin : found) {
    if (origin.era != era) continue;
    logs_.emplace(origin.origin, OriginLog(origin.dropped, origin.last, origin.merged));
    if (origin.skipped) logs_.at(origin.origin).MarkSkipped();
    merging_[origin.origin] = origin.merged;
    lag_.Reset(origin.origin, origin.last);
    if (origin.is_adopted) adopted_.insert(origin.origin);
    have_.Raise(origin.origin, origin.last.seq);
    last = std::max(last, origin.last.stamp);
    // As after `Adopt`. Otherwise the node would be silent, and a leader with the other branch would never yield.
    if (!origin.is_adopted || !origin.skipped) at_boot_.Raise(origin.origin, origin.last.seq);
  }
  logs_.try_emplace(own_);
  clock_ = HybridClock(last, promised);
  deleted_ = last;  // maybe: what the entries hold is not known yet
  if (era_ > 0) deleted_ = std::max(deleted_, Stamp(1));  // nor what former eras have left behind
}

void Era::Start(EraContext& context) {
  SyncPeers(context);
  ready_ = based_ && merged().Covers(at_boot_);
  context.out.needs_state = based_ && Lacks();
}

void Era::Begin(EraContext& context, const VersionVector& merged) {
  if (!based_) {
    based_ = true;
    at_boot_ = {};
    for (const OriginAt& at : have_.origins()) {  // as in the constructor
      if (!AwaitsBranch(at.origin)) at_boot_.Raise(at.origin, at.seq);
    }
    if (!context.verified) sure_by_ = context.now + context.options.clock.bound;
  }
  spoiled_ = false;
  for (auto& [origin, log] : logs_) {
    const bool lacked = log.lacks();
    log.OnMapReplaced(merged.Of(origin));
    merging_[origin] = merged.Of(origin);
    if (log.lacks()) context.out.needs_state = true;
    // From this write on the store knows that it lacks nothing.
    if (lacked && !log.lacks()) context.out.drops.push_back({origin, log.dropped()});
  }
  for (auto& [origin, spread] : spread_) spread.flushed = OriginPlace();
  waiting_for_merge_.reset();
  ready_ = ready_ || this->merged().Covers(at_boot_);
}

VersionVector Era::durable() const {
  VersionVector vector;
  for (const auto& [origin, log] : logs_) {
    if (!log.has_skipped()) vector.Raise(origin, log.durable());
  }
  return vector;
}

bool Era::Lacks() const {
  return std::any_of(logs_.begin(), logs_.end(),
                     [](const auto& one) { return one.second.lacks(); });
}

Era::Goes Era::GoesOnBehind(const VersionVector& state) const {
  for (const OriginAt& at : state.origins()) {
    const auto log = logs_.find(at.origin);
    if (log == logs_.end() || log->second.durable() < at.seq) return Goes::kNotYet;
  }
  // What is not kept any more here every member holds, or a majority: a later state has it.
  const bool covers = std::all_of(logs_.begin(), logs_.end(), [&](const auto& one) {
    return one.second.dropped().seq <= state.Of(one.first);
  });
  return covers ? Goes::kYes : Goes::kTooOld;
}

VersionVector Era::merged() const {
  VersionVector vector;
  for (const auto& [origin, log] : logs_) vector.Raise(origin, log.merged());
  return vector;
}

Digest Era::StateDigest() const {
  Digest digest = Chain(have_.digest(), merged().digest().value);
  digest = Chain(digest, clock_.last().value());
  digest = Chain(digest, preparing_);
  return Chain(digest, pending());
}

MonoTime Era::NextWakeup() const {
  MonoTime at = std::min({look_at_, collect_at_, date_at_});
  if (!deadlines_.empty()) at = std::min(at, deadlines_.begin()->first);
  for (const EraWrite& write : early_) at = std::min(at, write.deadline);
  if (!read_deadlines_.empty()) at = std::min(at, read_deadlines_.begin()->first);
  if (round_) at = std::min(at, round_->ask_again_at);
  for (const Peer& peer : peers_) {
    if (!peer.up) continue;
    at = std::min(at, peer.resend_at);
    if (Speaks()) at = std::min(at, peer.notice_at);
  }
  return at;
}

Era::Peer* Era::Find(NodeId node) {
  const auto peer =
      std::find_if(peers_.begin(), peers_.end(), [&](const Peer& one) { return one.node == node; });
  return peer == peers_.end() ? nullptr : &*peer;
}

void Era::SyncPeers(const EraContext& context) {
  std::vector<Peer> peers;
  for (const NodeId member : context.members) {
    if (member == self_) continue;
    if (Peer* known = Find(member); known != nullptr) {
      peers.push_back(std::move(*known));
    } else {
      peers.emplace_back().node = member;
    }
  }
  peers_ = std::move(peers);
}

// Who comes or goes serves nobody: it may not hear how the era goes on.
void Era::OnMembers(EraContext& context) {
  SyncPeers(context);
  if (!Contains(context.voters, self_)) RefuseReads(context, EraRefusal::kNoVoter);
}

// Others rely on it: who does not vote any more finishes what it has begun to write first.
void Era::FollowMembers(const EraContext& context) {
  if (goes_by_ == context.members_epoch) return;
  if (preparing_ > 0 && !Contains(context.voters, self_)) return;
  // Of who does not write any more, it says all that it holds.
  const bool is_written = std::all_of(logs_.begin(), logs_.end(), [&](const auto& one) {
    return IsWriter(context, one.first) || one.second.durable() == one.second.last().seq;
  });
  if (!is_written) return;
  goes_by_ = context.members_epoch;
  for (Peer& peer : peers_) peer.tell = true;
}

std::optional<VersionVector> Era::HeldBy(const NodeSet& nodes, std::uint64_t members_epoch) const {
  VersionVector held;
  for (const NodeId node : nodes) {
    const auto peer = std::find_if(peers_.begin(), peers_.end(),
                                   [&](const Peer& one) { return one.node == node; });
    // The epoch alone cannot tell a silent peer from one that has reported in epoch 0.
    if (node != self_ && (peer == peers_.end() || !lag_.HasHeard(node))) return std::nullopt;
    const std::uint64_t goes_by = node == self_ ? goes_by_ : peer->members;
    if (goes_by != members_epoch) return std::nullopt;
    held.Join(node == self_ ? durable() : peer->have);
  }
  return held;
}

NodeSet Era::Lacking(const NodeSet& of, const VersionVector& entries) const {
  NodeSet lacking;
  for (const NodeId node : of) {
    const auto peer = std::find_if(peers_.begin(), peers_.end(),
                                   [&](const Peer& one) { return one.node == node; });
    const bool holds = node == self_ ? durable().Covers(entries)
                                     : peer != peers_.end() && peer->have.Covers(entries);
    if (!holds) Insert(lacking, node);
  }
  return lacking;
}

// ---- disk and map ----------------------------------------------------------------------------------------

void Era::OnPersisted(PersistSeq upto) {
  bool risen = false;
  for (auto& [origin, log] : logs_) {
    const OriginSeq before = log.durable();
    log.OnPersisted(upto);
    risen = risen || log.durable() > before;
  }
  if (!risen) return;
  for (Peer& peer : peers_) {
    if (peer.acknowledge == PersistSeq()) continue;
    peer.tell = true;
    if (peer.acknowledge <= upto) peer.acknowledge = PersistSeq();
  }
}

void Era::OnMerged(EraContext& context, OriginId origin, OriginSeq upto, Digest rows) {
  OriginLog& log = logs_.at(origin);
  rows_ = rows;
  log.OnMerged(upto);
  log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.merged());
  CheckWaiting(context);
  if (ready_) return;
  ready_ = based_ && merged().Covers(at_boot_);
  if (!ready_) return;
  for (Peer& peer : peers_) peer.tell = true;
}

void Era::OnLogRead(EraContext& context, OriginId origin, const OriginPlace& before,
                    const std::vector<OriginEntry>& entries) {
  const auto reading = reading_.find(origin);
  if (reading == reading_.end() || reading->second != Next(before.seq)) return;
  reading_.erase(reading);
  if (entries.empty()) return;
  if (based_ && merging_[origin] == before.seq) {
    SOMETIMES(!ready_, "era.replayed");
    const auto batch = PrefixWithinKeys(entries, context.options.max_entries);
    merge_sizes_[origin] = batch.size();
    EmitMerge(context, origin, Next(before.seq), batch);
  }
  // After a gap only the number is known, and a peer needs the digest.
  if (before.seq > OriginSeq() && before.stamp == Stamp()) return;
  for (Peer& peer : peers_) {
    if (!peer.up) continue;
    // The peer would report the fork too, but the log may be compacted past it before these entries arrive.
    const auto tip = peer.tips.find(origin);
    if (tip != peer.tips.end() && tip->second.last.seq == before.seq && tip->second.last != before)
      OnFork(context, peer, origin);
    const auto pull = peer.pulls.find(origin);
    const bool pulled = pull != peer.pulls.end() && pull->second == before.seq;
    const bool pushed = origin == own_ && peer.sent == before.seq;
    if (!pulled && !pushed) continue;
    if (pulled) peer.pulls.erase(pull);
    const OriginSeq last(before.seq.value() + entries.size());
    if (pushed) {
      peer.sent = last;
      if (peer.resend_at == kNever) peer.resend_at = context.now + peer.resend_after;
    }
    const OriginLog& log = logs_.at(origin);
    const bool oldest = pulled && before == log.dropped();
    context.out.tells.push_back({.to = peer.node,
                                 .after = log.WriteOf(last),
                                 .message = EraEntries{origin, before, entries, oldest}});
  }
}

void Era::Read(EraContext& context, OriginId origin, OriginSeq first) {
  if (reading_.contains(origin)) return;
  const OriginLog& log = logs_.at(origin);
  std::size_t count = context.options.max_entries;
  // What does not fit into the merge would have to be read again.
  if (merge_sizes_.contains(origin) && first == Next(merging_[origin]))
    count = std::min(count, 2 * merge_sizes_[origin]);
  const OriginSeq last(std::min(log.last().seq.value(), first.value() + count - 1));
  reading_[origin] = first;
  context.out.reads.push_back({origin, first, last});
}

// One merge of an origin is out at a time: what comes meanwhile makes the next one larger.
void Era::MergeDue(EraContext& context) {
  for (auto& [origin, log] : logs_) {
    if (!based_ || log.lacks()) {  // until then they are on the disk only
      log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.durable());
      continue;
    }
    const OriginSeq handed = merging_[origin];
    if (handed != log.merged() || handed == log.last().seq) continue;
    const OriginSeq first = Next(handed);
    if (!log.IsCached(first)) {
      Read(context, origin, first);
      continue;
    }
    std::vector<OriginEntry> entries;
    std::size_t bytes = 0;
    std::uint64_t keys = 0;
    for (OriginSeq at = first; at <= log.last().seq; at = Next(at)) {
      keys += KeyCountOf(log.At(at));
      if ((at > first && keys > context.options.max_entries) || bytes >= context.options.max_bytes)
        break;
      entries.push_back(log.At(at));
      bytes += CostOf(entries.back());
    }
    EmitMerge(context, origin, first, entries);
  }
}

void Era::EmitMerge(EraContext& context, OriginId origin, OriginSeq first,
                    std::span<const OriginEntry> entries) {
  const OriginSeq last(first.value() + entries.size() - 1);
  merging_[origin] = last;
  context.out.merges.push_back({.origin = origin,
                                .first = first,
                                .entries = {entries.begin(), entries.end()},
                                .after = logs_.at(origin).WriteOf(last)});
}

// ---- each step ---------------------------------------------------------------------------------------------

void Era::OnTimer(EraContext& context) {
  LookForMissing(context);
  LookWhatMayGo(context);
}

void Era::Finish(EraContext& context) {
  if (!ready_) ready_ = based_ && merged().Covers(at_boot_);
  FollowMembers(context);
  FollowOwnOrigin(context);
  if (!early_.empty()) TakeEarly(context);
  MergeDue(context);
  ResolveHeld(context);
  // A fenced node hides no further keys until it knows how the switch ends: the next era might still show them.
  if (fence_ == Index() && !context.only_wanted) read_date_ms_ = context.read_time_ms;
  if (!reads_.empty() || round_) ServeReads(context);
  if (fence_ != Index()) TellOfFence();
  for (Peer& peer : peers_) {
    if (!peer.up) continue;
    Push(context, peer);
    ServePulls(context, peer);
    Notify(context, peer);
    // Who waits for a state that is to stand for what it lacks needs what lies behind it, too.
    const bool may_ask = Speaks() || Lacks() || !have_.Covers(wanted_);
    if (!may_ask || !std::exchange(peer.ask, false)) continue;
    peer.asked = true;
    context.out.tells.push_back(
        {.to = peer.node, .after = PersistSeq(), .message = EraPull{have_}});
  }
  if (!LacksWhatPeersHave()) {
    look_at_ = kNever;  // whoever has everything sleeps
  } else if (look_at_ == kNever) {
    look_at_ = context.now + context.options.notice * 2;
    looked_ = have_;
  }
  const MonoTime waste_since = based_ ? WasteSince(context) : kNever;
  if (waste_since == kNever) {
    collect_at_ = kNever;
  } else {
    collect_at_ = std::min(collect_at_, waste_since + context.options.collect_every);
  }
}

}  // namespace quorate
