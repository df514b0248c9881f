// Heartbeats of all groups travel together and are judged one by one; those that sleep are spoken of in one number. Source:
// docs/internals/raft.md, rules 14 and 18.
#include <algorithm>
#include <utility>

#include "engine/replica.h"

namespace quorate {

void Replica::OnHeartbeat(StepContext& context, NodeId from, const Heartbeat& heartbeat) {
  for (const HeartbeatItem& item : heartbeat.items) {
    Raft* raft = Find(item.group);
    if (raft == nullptr) {
      context.out.Drop(DropReason::kUnknownGroup);
      continue;
    }
    Touch(item.group);
    raft->OnHeartbeat(context, from, item);
    NoteSleep(context, item.group);
  }
  const bool agrees = heartbeat.asleep == sleepers_.LedBy(from).digest;
  SOMETIMES(!agrees, "group.woken_by_difference");
  if (agrees) {
    sleepers_.HeardLeader(from, context.now.mono);
  } else {
    WakeUp(context, sleepers_.With(from, from));
  }
  const LinkSession session = peers_.SessionOf(from);
  if (heartbeat.asleep == 0 || session == LinkSession()) return;
  context.out.Emit(
      Send{.to = from,
           .session = session,
           .after = boot_write_,
           .message = {kEveryGroup,
                       HeartbeatReply{.items = {}, .asleep = heartbeat.asleep, .agrees = agrees}}});
}

void Replica::OnHeartbeatReply(StepContext& context, NodeId from, const HeartbeatReply& reply) {
  for (const HeartbeatReplyItem& item : reply.items) {
    Raft* raft = Find(item.group);
    if (raft == nullptr) {
      context.out.Drop(DropReason::kUnknownGroup);
      continue;
    }
    Touch(item.group);
    raft->OnHeartbeatReply(context, from, item);
  }
  if (reply.asleep == 0) return;
  if (reply.agrees) {
    sleepers_.HeardFollower(from, context.now.mono);
  } else if (reply.asleep == sleepers_.FollowedBy(from).digest) {  // else it speaks of what was
    WakeUp(context, sleepers_.With(from, identity_.node));
  }
}

// ---- sleep ---------------------------------------------------------------------------------------------------

void Replica::NoteSleep(const StepContext& context, GroupId group) {
  const Raft* raft = Find(group);
  if (raft == nullptr || !raft->asleep()) return sleepers_.Remove(group);
  Sleepers::Sleeper sleeper{.leader = raft->leader(), .term = raft->term(), .with = {}};
  if (!raft->leads()) {
    sleeper.with = {raft->leader()};
  } else {
    for (const Progress& peer : raft->leadership()->peers) {
      if (peers_.SessionOf(peer.node) == LinkSession()) continue;
      Insert(sleeper.with, peer.node);
    }
  }
  sleepers_.Put(group, sleeper, context.now.mono);
}

void Replica::WakeUp(StepContext& context, const std::vector<GroupId>& groups) {
  for (const GroupId group : groups) {
    Touch(group);
    groups_.at(group).WakeUp(context);
    NoteSleep(context, group);
  }
}

std::vector<GroupId> Replica::GroupsLed() const {
  std::vector<GroupId> led;
  for (const auto& [group, raft] : groups_) {
    if (raft.leads()) led.push_back(group);
  }
  return led;
}

// ---- the beat ------------------------------------------------------------------------------------------------

// One message a peer for all groups led here, once a beat; at once for a group that asks for it.
void Replica::SendHeartbeats(StepContext& context) {
  std::vector<GroupId>& wanted = context.out.events.heartbeat_wanted;
  const bool leads = !led_.empty() || sleepers_.Leads();
  if (leads && heartbeat_at_ == kNever) heartbeat_at_ = context.now.mono + options_.heartbeat;
  if (!leads) heartbeat_at_ = kNever;
  const bool all = std::exchange(beat_due_, false);
  if (!all && wanted.empty()) return;
  std::vector<GroupId> asleep;  // from now on
  for (const GroupId group : led_) {
    const Raft& raft = groups_.at(group);
    if (!all || !HasWantedMembers(raft) || !groups_.at(group).FallAsleep(context)) continue;
    asleep.push_back(group);
    NoteSleep(context, group);
  }
  for (const PeerLink& link : peers_.links()) {
    if (link.session == LinkSession()) continue;
    Heartbeat heartbeat;
    for (const GroupId group : led_) {
      if (!all && std::find(wanted.begin(), wanted.end(), group) == wanted.end()) continue;
      const Raft& raft = groups_.at(group);
      const Progress* peer = raft.progress(link.node);
      if (peer == nullptr) continue;
      const Index known = std::min(raft.commit(), peer->match);
      const std::optional<Term> term = raft.log().TermAt(known);
      heartbeat.items.push_back({.group = group,
                                 .term = raft.term(),
                                 .counter = raft.leadership()->last_counter,
                                 .commit = term ? EntryId{known, *term} : EntryId{},
                                 .sleeps = raft.asleep()});
    }
    heartbeat.asleep = sleepers_.FollowedBy(link.node).digest;
    if (heartbeat.items.empty() && (!all || heartbeat.asleep == 0)) continue;
    context.out.Emit(Send{.to = link.node,
                          .session = link.session,
                          .after = boot_write_,
                          .message = {kEveryGroup, std::move(heartbeat)}});
  }
  wanted.clear();
  for (const GroupId group : asleep) led_.erase(group);
}

// Answers that wait for the same write travel together; the others do not wait for them.
void Replica::AnswerHeartbeats(StepContext& context) {
  std::vector<RaftEvents::HeartbeatAnswer>& answers = context.out.events.heartbeat_answers;
  while (!answers.empty()) {
    const NodeId to = answers.front().to;
    const PersistSeq after = std::max(answers.front().after, boot_write_);
    HeartbeatReply reply;
    std::erase_if(answers, [&](const RaftEvents::HeartbeatAnswer& answer) {
      if (answer.to != to || std::max(answer.after, boot_write_) != after) return false;
      reply.items.push_back(answer.item);
      return true;
    });
    const LinkSession session = peers_.SessionOf(to);
    if (session == LinkSession()) continue;
    context.out.Emit(Send{
        .to = to, .session = session, .after = after, .message = {kEveryGroup, std::move(reply)}});
  }
}

}  // namespace quorate
