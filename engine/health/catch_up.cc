#include "engine/health/catch_up.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "engine/eventual/era_members.h"
#include "engine/health/health_monitor.h"
#include "engine/raft/quorum.h"

namespace quorate {
namespace {

// An append carries the leader's commit index. A heartbeat carries only what the follower is known to hold, but a leader
// that has more sends an append before its second heartbeat.
constexpr int kEnoughEvidence = 2;
// On a new link that may take longer: the leader has to find where the log ends, or repeat an append that came before the link
// was up here. Only an append counts until then.
constexpr int kEvidenceOfAppend = kEnoughEvidence + 1;
constexpr Duration kNewLink = Milliseconds(500);
constexpr Duration kLongSilence = Seconds(2);
// For the frames that queued up during a silence.
constexpr Duration kTimeToDrain = Milliseconds(500);

bool AwaitsSnapshot(const Raft& raft, const Era* era) {
  return raft.incoming() || raft.needs_state() || raft.state_fault() != StateFault::kNone ||
         (era != nullptr && era->state().has_diverged());
}

}  // namespace

const char* NameOf(Freshness freshness) {
  switch (freshness) {
    case Freshness::kCaughtUp:
      return "caught up";
    case Freshness::kUnconfirmed:
      return "waiting for peers";
    case Freshness::kBehind:
      return "catching up";
    case Freshness::kNeedsSnapshot:
      return "needs a snapshot";
  }
  UNREACHABLE("freshness");
}

CatchUp::Group& CatchUp::Touched(GroupId id) {
  Group& group = groups_[id];
  if (!group.is_touched) touched_.push_back(id);
  group.is_touched = true;
  return group;
}

void CatchUp::Touch(GroupId group) { Touched(group); }

void CatchUp::TouchAll(const Replica& replica) {
  for (const auto& one : groups_) Touched(one.first);
  for (const auto& one : replica.groups()) Touched(one.first);
}

// ---- what the other members report -----------------------------------------------------------------------------

void CatchUp::OnInput(const Input& input, MonoTime now) {
  if (const auto* const frame = std::get_if<FrameReceived>(&input)) {
    OnFrame(*frame, now);
  } else if (const auto* const merged = std::get_if<Merged>(&input)) {
    Touched(merged->group);
  } else if (const auto* const chunk = std::get_if<ChunkInstalled>(&input)) {
    if (chunk->ok) snapshot_progress_at_ = now;
  } else if (const auto* const up = std::get_if<LinkUp>(&input)) {
    contacts_[up->peer] = {now, now};
    DoubtGroupsLedBy(up->peer, now);
  } else if (const auto* const down = std::get_if<LinkDown>(&input)) {
    contacts_.erase(down->peer);
    // Writes that only that member holds cannot be fetched now.
    for (auto& [id, group] : groups_) {
      if (group.vectors.erase(down->peer) > 0) Touched(id).round.reset();
    }
  }
}

void CatchUp::OnFrame(const FrameReceived& frame, MonoTime now) {
  const auto contact = contacts_.find(frame.from);
  if (contact == contacts_.end()) return;
  if (now - contact->second.heard_at > kLongSilence)
    DoubtGroupsLedBy(frame.from, now + kTimeToDrain);
  contact->second.heard_at = now;
  for (const PeerMessage& message : frame.messages) OnMessage(frame.from, message);
}

void CatchUp::OnMessage(NodeId from, const PeerMessage& message) {
  if (const auto* const append = std::get_if<AppendRequest>(&message.message)) {
    Group& group = Touched(message.group);
    group.NoteCommit(append->commit, append->term);
    if (append->term >= group.term) group.evidence = kEvidenceOfAppend;
  } else if (const auto* const chunk = std::get_if<SnapshotChunk>(&message.message)) {
    Group& group = Touched(message.group);
    group.NoteCommit(chunk->name.entry.index, chunk->term);
  } else if (const auto* const heartbeat = std::get_if<Heartbeat>(&message.message)) {
    for (const HeartbeatItem& item : heartbeat->items) {
      Group& group = Touched(item.group);
      // A node with an old disk lacks entries that its leader believes it to hold.
      group.NoteCommit(item.commit.index, item.term);
      // A leader commits an entry of its own term first. With an earlier one, or none, this log lacks some, or may.
      if (item.term >= group.term && item.commit.term == item.term &&
          group.evidence < kEnoughEvidence)
        ++group.evidence;
    }
  } else if (const auto* const gossip = std::get_if<EraGossip>(&message.message)) {
    Group& group = Touched(message.group);
    const auto* const have = std::get_if<EraHave>(&gossip->message);
    if (have == nullptr) return;
    // The peer has an old disk. Nobody may hold the round's writes any more.
    auto& reported = group.vectors[from];
    if (reported.era == gossip->era && !have->have.Covers(reported.have)) group.round.reset();
    reported = {gossip->era, have->have};
  }
}

void CatchUp::DoubtGroupsLedBy(NodeId leader, MonoTime until) {
  for (auto& [id, group] : groups_) {
    if (group.leader != leader) continue;
    Doubt(Touched(id));
    group.evidence = 0;
    group.trusted_from = until;
  }
}

void CatchUp::Doubt(Group& group) {
  group.freshness = Freshness::kUnconfirmed;
  group.round.reset();
}

// ---- rounds ----------------------------------------------------------------------------------------------------

void CatchUp::Update(const Replica& replica, MonoTime now) {
  if (touched_.empty()) return;
  for (const GroupId id : touched_) {
    const Raft* const raft = replica.group(id);
    if (raft == nullptr) {
      groups_.erase(id);
      continue;
    }
    Group& group = groups_.at(id);
    if (group.is_new && catalogue_caught_up_at_) {
      const auto info = replica.catalogue().namespaces().find(id);
      if (info != replica.catalogue().namespaces().end() &&
          info->second.born > *catalogue_caught_up_at_)
        group.freshness = Freshness::kCaughtUp;
    }
    group.is_new = group.is_touched = false;
    FollowLeader(*raft, now, group);
    FollowFutureWrites(replica, id, now, group);
    Examine(replica, *raft, now, group);
    NoteProgress(replica, *raft, now, group);
    group.has_started = group.has_started || group.freshness == Freshness::kCaughtUp ||
                        group.unled_since < now - replica.options().election_timeout_max * 4;
  }
  touched_.clear();
  if (FreshnessOf(kSystemGroup) != Freshness::kCaughtUp) {
    catalogue_caught_up_at_.reset();
  } else if (!catalogue_caught_up_at_) {
    catalogue_caught_up_at_ = replica.group(kSystemGroup)->applied();
  }
}

// An ordinary election changes nothing. After a longer time without a leader, others may have had one.
void CatchUp::FollowLeader(const Raft& raft, MonoTime now, Group& group) {
  group.leader = raft.leader();
  group.term = raft.term();
  if (group.leader == NodeId()) {
    group.leaderless_since = std::min(group.leaderless_since, now);
    group.evidence = 0;
    return;
  }
  if (group.leaderless_since < now - kCaughtUpWithin) Doubt(group);
  group.leaderless_since = kNever;
}

void CatchUp::FollowFutureWrites(const Replica& replica, GroupId id, MonoTime now, Group& group) {
  if (group.freshness == Freshness::kCaughtUp && group.ahead.empty()) return;
  const Era* const era = replica.era(id);
  NodeSet ahead;
  if (era != nullptr && replica.clock().verified()) {
    const WallTime date = DateOfMillis(replica.clock().ReadTimeAt(now));
    ahead = HoldersAfter(era->core(), {date.ns + replica.options().era.clock.bound.ns});
  }
  if (std::exchange(group.ahead, ahead) != ahead) group.round.reset();
}

void CatchUp::Examine(const Replica& replica, const Raft& raft, MonoTime now, Group& group) const {
  const Era* const era = replica.era(raft.group());
  if (AwaitsSnapshot(raft, era)) {
    group.freshness = Freshness::kNeedsSnapshot;
    group.evidence = 0;
    if (!group.round) group.round = NextRound(raft, era, group, now);
    group.round->is_informed = false;
    if (era != nullptr)
      group.round->writes.Meet(era->logs().have());  // it may have adopted a shorter branch
    return;
  }
  // Returns whether the round has ended.
  const auto advance = [&](const Round& round) {
    const Duration took = now - round.started_at;
    const bool is_same_era = raft.mode().era == round.era;
    const bool has_writes =
        era == nullptr || !is_same_era || era->logs().merged().Covers(round.writes);
    const bool has_ended = raft.applied() >= round.commit && has_writes;
    const bool serves = !raft.replays() && (era == nullptr || era->state().is_ready());
    if (has_ended && serves && is_same_era && round.is_informed && took <= kCaughtUpWithin) {
      group.freshness = Freshness::kCaughtUp;
    } else if (group.freshness != Freshness::kCaughtUp || (!has_ended && took > kBehindAfter)) {
      group.freshness =
          has_ended && !round.is_informed ? Freshness::kUnconfirmed : Freshness::kBehind;
    }
    return has_ended;
  };
  // A commit in a later term includes all earlier ones, unless old disks have made the cluster forget those.
  if (group.commit > raft.commit() && raft.log().TermAt(raft.commit()) > group.commit_term) {
    group.commit = raft.commit();
    group.round.reset();
  }
  if (group.round && group.round->configuration != raft.configuration_index()) group.round.reset();
  // A leader's round waits for its barrier. Later leaders may have shorter logs, which never reach that index.
  if (group.round && !raft.leads() && group.round->commit > std::max(raft.commit(), group.commit))
    group.round.reset();
  if (group.round && !advance(*group.round)) return;
  group.round = NextRound(raft, era, group, now);
  if (advance(*group.round)) group.round.reset();
}

void CatchUp::NoteProgress(const Replica& replica, const Raft& raft, MonoTime now, Group& group) {
  // A leader that has lost its quorum steps down within an election timeout, so one that lasts longer works.
  const bool is_led = raft.leader() != NodeId() &&
                      (raft.log().TermAt(raft.commit()) == raft.term() ||
                       now - raft.leader_changed_at() > replica.options().election_timeout_max * 2);
  const bool was_reported_leaderless =
      group.unled_since <= now - HealthMonitor::AlarmAfter(replica.options());
  group.unled_since = is_led ? kNever : std::min(group.unled_since, now);

  // Checking and flushing a large snapshot takes long. A disk that hangs meanwhile has an alarm of its own.
  const std::optional<Incoming>& incoming = raft.incoming();
  if (incoming &&
      (incoming->installing != PortRequest() || incoming->phase > InstallPhase::kWaiting))
    snapshot_progress_at_ = now;
  std::uint64_t progress = raft.applied().value();
  if (const Era* const era = replica.era(raft.group())) {
    const VersionVector merged = era->logs().merged();
    for (const OriginAt& at : merged.origins()) progress += at.seq.value();
  }
  // While an era is open, a follower's own clients can wait for the verdicts among its entries.
  const bool awaits_commits = raft.leads() || raft.late().is_open();
  // Behind a fence, every replica lacks the entry that ends the pause, whether or not it has heard of it.
  const bool lacks = group.round || raft.mode().phase > Phase::kPredrain ||
                     (awaits_commits && raft.applied() < raft.log().last().index);
  const bool has_gained = std::exchange(group.progress, progress) != progress;
  // A mere change of leader does not restart the time, or repeated changes would hide a stall for good.
  if (!lacks || has_gained || was_reported_leaderless) group.stalled_since = kNever;
  if (lacks) group.stalled_since = std::min(group.stalled_since, now);
}

// A member that stays silent is loading, or in another era: it is not waited for, as long as a majority has reported.
bool CatchUp::HasAllVectors(const Raft& raft, const Group& group, MonoTime now) const {
  const auto has_reported = [&](NodeId node) {
    const auto vector = group.vectors.find(node);
    return node == raft.self() ||
           (vector != group.vectors.end() && vector->second.era == raft.mode().era);
  };
  return IsQuorum(raft.configuration(), has_reported) &&
         std::all_of(contacts_.begin(), contacts_.end(), [&](const auto& one) {
           return has_reported(one.first) || now - one.second.linked_at > kLongSilence;
         });
}

CatchUp::Round CatchUp::NextRound(const Raft& raft, const Era* era, const Group& group,
                                  MonoTime now) const {
  const Leader* const leader = raft.leadership();
  const auto contact = contacts_.find(raft.leader());
  const bool is_new_link = contact != contacts_.end() && now - contact->second.linked_at < kNewLink;
  const int needed = is_new_link ? kEvidenceOfAppend : kEnoughEvidence;
  const bool knows_commit = leader != nullptr || raft.asleep() || group.evidence >= needed;
  Round round{.started_at = now,
              .is_informed = knows_commit && now >= group.trusted_from,
              .commit = std::max(
                  {raft.commit(), group.commit, leader == nullptr ? Index() : leader->barrier}),
              .configuration = raft.configuration_index(),
              .era = raft.mode().era,
              .writes = {}};
  if (era == nullptr) return round;
  // A replica that has caught up is behind only if several others all have more. Otherwise one member that returns with a
  // backlog of its own writes would make the whole cluster unready.
  const bool has_caught_up = group.freshness == Freshness::kCaughtUp;
  int reports = 0;
  for (const auto& [peer, vector] : group.vectors) {
    if (vector.era != round.era || !raft.configuration().IsMember(peer)) continue;
    if (Contains(group.ahead, peer)) continue;
    if (has_caught_up && reports > 0) {
      round.writes.Meet(vector.have);
    } else {
      round.writes.Join(vector.have);
    }
    ++reports;
  }
  if (has_caught_up && reports < 2) round.writes = {};
  round.writes.Join(era->logs().have());
  round.is_informed = round.is_informed && !has_caught_up && HasAllVectors(raft, group, now);
  return round;
}

Freshness CatchUp::FreshnessOf(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? Freshness::kUnconfirmed : found->second.freshness;
}

bool CatchUp::HasStarted(GroupId group) const {
  const auto found = groups_.find(group);
  return found != groups_.end() && found->second.has_started;
}

Duration CatchUp::LagOf(GroupId group, MonoTime now) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || !found->second.round) return {};
  return now - found->second.round->started_at;
}

Duration CatchUp::StalledFor(GroupId group, MonoTime now) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || found->second.stalled_since == kNever ||
      found->second.unled_since != kNever)
    return {};
  return now - std::max(found->second.stalled_since, snapshot_progress_at_);
}

Duration CatchUp::LeaderlessFor(GroupId group, MonoTime now) const {
  const auto found = groups_.find(group);
  if (found == groups_.end() || found->second.unled_since == kNever) return {};
  return now - found->second.unled_since;
}

}  // namespace quorate
