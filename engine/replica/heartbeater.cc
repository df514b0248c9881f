#include "engine/replica/heartbeater.h"

#include <algorithm>
#include <utility>

#include "engine/replica/membership_driver.h"

namespace quorate {

void Heartbeater::OnHeartbeat(ReplicaContext& context, NodeId from, const Heartbeat& heartbeat) {
  StepContext& step = context.step;
  for (const HeartbeatItem& item : heartbeat.items) {
    Raft* raft = context.groups.Find(item.group);
    if (raft == nullptr) {
      step.out.Drop(DropReason::kUnknownGroup);
      continue;
    }
    context.groups.Touch(item.group);
    raft->OnHeartbeat(step, from, item);
    TrackSleep(context, item.group);
  }
  const bool agrees = heartbeat.asleep == sleepers_.LedBy(from).digest;
  SOMETIMES(!agrees, "group.woken_by_difference");
  if (agrees) {
    sleepers_.HeardLeader(from, step.now.mono);
  } else {
    WakeUp(context, sleepers_.With(from, from));
  }
  const LinkSession session = step.peers.SessionOf(from);
  if (heartbeat.asleep == 0 || session == LinkSession()) return;
  step.out.Emit(
      Send{.to = from,
           .session = session,
           .after = step.boot_write,
           .message = {kEveryGroup,
                       HeartbeatReply{.items = {}, .asleep = heartbeat.asleep, .agrees = agrees}}});
}

void Heartbeater::OnReply(ReplicaContext& context, NodeId from, const HeartbeatReply& reply) {
  for (const HeartbeatReplyItem& item : reply.items) {
    Raft* raft = context.groups.Find(item.group);
    if (raft == nullptr) {
      context.step.out.Drop(DropReason::kUnknownGroup);
      continue;
    }
    context.groups.Touch(item.group);
    raft->OnHeartbeatReply(context.step, from, item);
  }
  if (reply.asleep == 0) return;
  if (reply.agrees) {
    sleepers_.HeardFollower(from, context.step.now.mono);
  } else if (reply.asleep == sleepers_.FollowedBy(from).digest) {  // otherwise the reply is stale
    WakeUp(context, sleepers_.With(from, context.self()));
  }
}

// ---- quiescing -------------------------------------------------------------------------------------------------

void Heartbeater::TrackSleep(const ReplicaContext& context, GroupId group) {
  const Raft* raft = context.groups.Find(group);
  if (raft == nullptr || !raft->asleep()) return sleepers_.Remove(group);
  Sleepers::Sleeper sleeper{.leader = raft->leader(), .term = raft->term(), .with = {}};
  if (!raft->leads()) {
    sleeper.with = {raft->leader()};
  } else {
    for (const Progress& peer : raft->leadership()->peers) {
      if (context.step.peers.SessionOf(peer.node) == LinkSession()) continue;
      Insert(sleeper.with, peer.node);
    }
  }
  sleepers_.Put(group, sleeper, context.step.now.mono);
}

void Heartbeater::WakeUp(ReplicaContext& context, const std::vector<GroupId>& groups) {
  for (const GroupId group : groups) {
    context.groups.Touch(group);
    context.groups.at(group).WakeUp(context.step);
    TrackSleep(context, group);
  }
}

void Heartbeater::OnLinkChanged(ReplicaContext& context, NodeId peer) {
  WakeUp(context, sleepers_.With(peer));
}

void Heartbeater::Forget(GroupId group) {
  active_.erase(group);
  sleepers_.Remove(group);
}

// ---- timers ----------------------------------------------------------------------------------------------------

bool Heartbeater::OnTimer(ReplicaContext& context) {
  StepContext& step = context.step;
  if (step.now.mono < heartbeat_at_) return false;
  is_due_ = true;
  heartbeat_at_ = step.now.mono + step.options.heartbeat;
  for (const GroupId group : active_) {
    context.groups.Touch(group);
    context.groups.at(group).OnTimer(step);
  }
  return true;
}

void Heartbeater::WakeSilent(ReplicaContext& context) {
  const MonoTime silent{context.step.now.mono.ns - context.step.options.election_timeout_min.ns};
  if (sleepers_.LongestSilence() > silent) return;
  SOMETIMES(true, "group.woken_by_silence");
  const std::vector<GroupId> groups = sleepers_.SilentSince(silent);
  WakeUp(context, groups);
  for (const GroupId group : groups) context.groups.at(group).OnTimer(context.step);
}

MonoTime Heartbeater::NextWakeup(const Options& options) const {
  const MonoTime quiet = sleepers_.LongestSilence();
  return std::min(heartbeat_at_, quiet == kNever ? kNever : quiet + options.election_timeout_min);
}

// ---- the end of a step -----------------------------------------------------------------------------------------

void Heartbeater::TrackTouchedGroups(const ReplicaContext& context) {
  for (const GroupId group : context.groups.touched()) {
    const Raft* raft = context.groups.Find(group);
    if (raft != nullptr && raft->leads() && !raft->asleep()) {
      active_.insert(group);
    } else {
      active_.erase(group);
    }
    TrackSleep(context, group);
  }
}

// For all active groups when the interval is over, and at once for a group that requests it.
void Heartbeater::SendHeartbeats(ReplicaContext& context) {
  StepContext& step = context.step;
  std::vector<GroupId>& wanted = step.out.events.heartbeat_wanted;
  const bool leads = !active_.empty() || sleepers_.Leads();
  if (heartbeat_at_ == kNever) heartbeat_at_ = step.now.mono + step.options.heartbeat;
  if (!leads) heartbeat_at_ = kNever;
  const bool all = std::exchange(is_due_, false);
  if (!all && wanted.empty()) return;
  std::vector<GroupId> quiesced;  // by this heartbeat
  for (const GroupId group : active_) {
    Raft& raft = context.groups.at(group);
    if (!all || !MembershipDriver::HasWantedMembers(context.catalogue, raft) ||
        !raft.FallAsleep(step))
      continue;
    quiesced.push_back(group);
    TrackSleep(context, group);
  }
  for (const PeerLink& link : step.peers.links()) {
    if (link.session == LinkSession()) continue;
    Heartbeat heartbeat;
    for (const GroupId group : active_) {
      if (!all && !std::ranges::contains(wanted, group)) continue;
      const Raft& raft = context.groups.at(group);
      const Progress* peer = raft.progress(link.node);
      if (peer == nullptr) continue;
      const Index known = std::min(raft.commit(), peer->match);
      const std::optional<Term> term = raft.log().TermAt(known);
      heartbeat.items.push_back({.group = group,
                                 .term = raft.term(),
                                 .counter = raft.leadership()->last_counter,
                                 .commit = term ? EntryId{known, *term} : EntryId{},
                                 .sleeps = raft.asleep(),
                                 .lacks_space = raft.QuorumLacksSpace(step),
                                 .ends_recovery = term && raft.HasRecovered(*peer)});
    }
    heartbeat.asleep = sleepers_.FollowedBy(link.node).digest;
    if (heartbeat.items.empty() && (!all || heartbeat.asleep == 0)) continue;
    step.out.Emit(Send{.to = link.node,
                       .session = link.session,
                       .after = step.boot_write,
                       .message = {kEveryGroup, std::move(heartbeat)}});
  }
  wanted.clear();
  for (const GroupId group : quiesced) active_.erase(group);
}

// Only replies that wait for the same write share a message, so that none is delayed by another.
void Heartbeater::SendReplies(StepContext& step) {
  std::vector<RaftEvents::HeartbeatAnswer>& answers = step.out.events.heartbeat_answers;
  while (!answers.empty()) {
    const NodeId to = answers.front().to;
    const PersistSeq after = std::max(answers.front().after, step.boot_write);
    HeartbeatReply reply;
    std::erase_if(answers, [&](const RaftEvents::HeartbeatAnswer& answer) {
      if (answer.to != to || std::max(answer.after, step.boot_write) != after) return false;
      reply.items.push_back(answer.item);
      return true;
    });
    const LinkSession session = step.peers.SessionOf(to);
    if (session == LinkSession()) continue;
    step.out.Emit(Send{
        .to = to, .session = session, .after = after, .message = {kEveryGroup, std::move(reply)}});
  }
}

}  // namespace quorate
