// Who remembers what, and the order in which a step is looked at.
#include "sim/check/elections.h"

#include <algorithm>

#include "sim/check/messages.h"

namespace quorate::sim {

Elections::Elections(Verdicts& verdicts, const Options& options)
    : verdicts_(verdicts), options_(options) {}

Elections::Seat& Elections::SeatOf(Node& node, GroupId group) {
  for (Seat& seat : node.seats) {
    if (seat.group == group) return seat;
  }
  node.seats.emplace_back().group = group;
  return node.seats.back();
}

void Elections::OnBoot(NodeId node) { At(node) = Node{}; }

void Elections::OnClock(NodeId node, MonoTime now) {
  Node& at = At(node);
  if (at.clock_known && at.durable < at.written)
    at.sync_wait = at.sync_wait + std::min(now - at.now, OptionsOf(at).heartbeat);
  at.now = now;
  at.clock_known = true;
}

void Elections::OnStep(NodeId id, std::span<const GroupView> touched, const Input* input,
                       const Effects& effects) {
  Node& node = At(id);
  NoteWrites(node, input, effects);
  StepOf step{id, node, input, nullptr, effects, false};
  if (input != nullptr) {
    NoteLinks(node, *input);
    step.frame = std::get_if<FrameReceived>(input);
    if (step.frame != nullptr &&
        std::find(node.links.begin(), node.links.end(),
                  std::pair(step.frame->from, step.frame->session)) == node.links.end()) {
      step.frame = nullptr;
    }
    step.wakes = std::holds_alternative<Wakeup>(*input);
    NoteDisks(step);
    NoteBeats(step);
  }
  for (const GroupView& view : touched) {
    if (view.configuration == nullptr) continue;
    Seat& seat = SeatOf(node, view.group);
    NoteSleep(step, view, seat);
    if (seat.known && input != nullptr) {
      NoteGrants(step, seat);
      CheckCampaign(step, view, seat);
      CheckChance(step, view, seat);
      CheckLeaving(step, view, seat);
      CheckMessages(step, view, seat);
      CheckFollows(step, view, seat);
    }
    CheckOrder(step, view);
    NoteCampaign(step, view, seat);
    NoteContacts(step, view, seat);
    NoteTimer(step, view, seat);
    if (seat.known && input != nullptr) {
      CheckWon(step, view, seat);
      CheckContact(step, view, seat);
      CheckTimer(step, view, seat);
    }
    seat.led_until_now = seat.role == Role::kLeader || view.role == Role::kLeader;
    seat.known = true;
    seat.term = view.term;
    seat.vote = view.vote;
    seat.role = view.role;
    seat.last = view.last;
    seat.deadline = view.wakeup;
  }
  CheckWords(step, touched);
}

// ---- what is remembered ----------------------------------------------------------------------------

void Elections::NoteWrites(Node& node, const Input* input, const Effects& effects) {
  const auto* persisted = input == nullptr ? nullptr : std::get_if<Persisted>(input);
  if (persisted != nullptr && persisted->upto > node.durable) {
    node.durable = persisted->upto;
    node.sync_wait = {};
    node.last_sync = persisted->took;
  }
  for (const Effect& effect : effects) {
    const Persist* persist = std::get_if<Persist>(&effect);
    if (persist != nullptr) node.written = persist->seq;
  }
}

void Elections::NoteLinks(Node& node, const Input& input) {
  if (const auto* up = std::get_if<LinkUp>(&input)) {
    std::erase_if(node.links, [&](const auto& link) { return link.first == up->peer; });
    node.links.emplace_back(up->peer, up->session);
  } else if (const auto* down = std::get_if<LinkDown>(&input)) {
    std::erase(node.links, std::pair(down->peer, down->session));
  }
}

void Elections::NoteDisks(const StepOf& step) {
  if (step.frame == nullptr) return;
  for (const PeerMessage& message : step.frame->messages) {
    const auto* const disk = std::get_if<DiskNotice>(&message.message);
    if (disk == nullptr) continue;
    Remove(step.node.stalled_peers, step.frame->from);
    if (disk->condition == DiskCondition::kStalled)
      Insert(step.node.stalled_peers, step.frame->from);
  }
}

namespace {

using Times = absl::InlinedVector<std::pair<NodeId, MonoTime>, 8>;

void SetTime(Times& times, NodeId node, MonoTime now) {
  for (auto& [known, at] : times) {
    if (known == node) at = now;
  }
  if (std::none_of(times.begin(), times.end(), [&](const auto& one) { return one.first == node; }))
    times.emplace_back(node, now);
}

MonoTime TimeOf(const Times& times, NodeId node) {
  for (const auto& [known, at] : times) {
    if (known == node) return at;
  }
  return MonoTime();
}

// Only who follows in this very term says such things.
bool Follows(const PeerMessage& message, const GroupView& view) {
  if (TermTold(message, view.group) != view.term) return false;
  if (const auto* reply = std::get_if<HeartbeatReply>(&message.message)) {
    return std::any_of(reply->items.begin(), reply->items.end(),
                       [&](const auto& item) { return item.group == view.group && item.follows; });
  }
  return std::holds_alternative<AppendReply>(message.message) ||
         std::holds_alternative<SnapshotReply>(message.message);
}

bool IsFlagged(const auto& reply) { return reply.is_recovering || reply.is_waiting; }

bool SaysItRecovers(const PeerMessage& message, GroupId group) {
  if (const auto* reply = std::get_if<HeartbeatReply>(&message.message)) {
    return std::ranges::any_of(
        reply->items, [&](const auto& item) { return item.group == group && IsFlagged(item); });
  }
  const auto* const append = std::get_if<AppendReply>(&message.message);
  return append != nullptr ? IsFlagged(*append)
                           : IsFlagged(std::get<SnapshotReply>(message.message));
}

const HeartbeatItem* ItemOf(const PeerMessage& message, GroupId group) {
  const auto* beat = std::get_if<Heartbeat>(&message.message);
  if (beat == nullptr) return nullptr;
  for (const HeartbeatItem& item : beat->items) {
    if (item.group == group) return &item;
  }
  return nullptr;
}

}  // namespace

// Whether a follower agrees is its own word, here as there.
void Elections::NoteBeats(const StepOf& step) {
  if (step.frame == nullptr) return;
  const NodeId from = step.frame->from;
  for (const PeerMessage& message : step.frame->messages) {
    const auto* reply = std::get_if<HeartbeatReply>(&message.message);
    if (reply != nullptr && reply->asleep != 0 && reply->agrees)
      SetTime(step.node.followers_awake, from, step.node.now);
  }
  for (const Effect& effect : step.effects) {
    const Send* send = std::get_if<Send>(&effect);
    if (send == nullptr || send->to != from) continue;
    const auto* reply = std::get_if<HeartbeatReply>(&send->message.message);
    if (reply != nullptr && reply->asleep != 0 && reply->agrees)
      SetTime(step.node.leaders_awake, from, step.node.now);
  }
}

void Elections::NoteSleep(const StepOf& step, const GroupView& view, Seat& seat) {
  if (seat.sleeps && seat.role == Role::kLeader) {
    for (Peer& peer : seat.peers) {
      const MonoTime agreed = TimeOf(step.node.followers_awake, peer.node);
      peer.seen = std::max(peer.seen, agreed);
      // What was said of an earlier sleep and comes late says nothing of this one.
      if (agreed > seat.asleep_since) peer.followed = std::max(peer.followed, agreed);
    }
  } else if (seat.sleeps) {
    const MonoTime heard = TimeOf(step.node.leaders_awake, seat.heard.leader);
    seat.heard.at = std::max(seat.heard.at, heard);
    seat.patient_since = std::max(seat.patient_since, heard);
    seat.deadline =
        seat.patient_since + OptionsOf(step.node).election_timeout_min;  // at the earliest
  }
  if (step.frame != nullptr) {
    for (const PeerMessage& message : step.frame->messages) {
      if (!IsOfALeader(message) || TermTold(message, view.group) != view.term) continue;
      const HeartbeatItem* item = ItemOf(message, view.group);
      seat.sleeps = item != nullptr && item->sleeps;
    }
  }
  for (const Effect& effect : step.effects) {
    const Send* send = std::get_if<Send>(&effect);
    const HeartbeatItem* item = send == nullptr ? nullptr : ItemOf(send->message, view.group);
    if (item == nullptr) continue;
    if (item->sleeps && !seat.sleeps) seat.asleep_since = step.node.now;
    seat.sleeps = item->sleeps;
  }
  // Whoever has set its timer again waits for words of this group alone.
  if (view.role != Role::kLeader && view.wakeup != kNever) seat.sleeps = false;
}

void Elections::NoteGrants(const StepOf& step, Seat& seat) {
  if (step.frame == nullptr) return;
  for (const PeerMessage& message : step.frame->messages) {
    const auto* reply = std::get_if<VoteReply>(&message.message);
    if (reply == nullptr || message.group != seat.group) continue;
    const Asked& asked = seat.asked;
    if (reply->campaign != asked.campaign || reply->kind != asked.kind) continue;
    const NodeId voter = step.frame->from;
    const bool has_granted = IsAmong(asked.granted, voter);
    if (reply->proposed != asked.proposed || (has_granted && !reply->granted)) continue;
    if (reply->granted && !has_granted) seat.asked.granted.push_back(voter);
    // A voter's latest grant says whether it is trusted.
    Remove(seat.asked.recovering, voter);
    if (IsFlagged(*reply)) Insert(seat.asked.recovering, voter);
  }
}

void Elections::NoteCampaign(const StepOf& step, const GroupView& view, Seat& seat) {
  const bool asks = view.role == Role::kPreCandidate || view.role == Role::kCandidate;
  if (!asks) {
    if (seat.role != Role::kLeader) seat.recovering = std::move(seat.asked.recovering);
    seat.asked = Asked{};
    return;
  }
  const bool anew = view.role != seat.role || view.term != seat.term || step.wakes;
  if (!anew) return;
  Asked asked;
  for (const Effect& effect : step.effects) {
    const Send* send = std::get_if<Send>(&effect);
    if (send == nullptr || send->message.group != view.group) continue;
    const auto* request = std::get_if<VoteRequest>(&send->message.message);
    // The last one counts: a campaign may have begun and given way to another in this step.
    if (request == nullptr || request->campaign < asked.campaign) continue;
    asked.campaign = request->campaign;
    asked.kind = request->kind;
    asked.proposed = request->proposed;
  }
  // With a slow disk, the campaign outlasts its timer, and may repeat its requests.
  const bool same = view.role == seat.role && view.term == seat.term;
  // A pre-candidate without links begins campaigns that send nothing. Earlier grants do not count in them.
  const bool is_superseded =
      view.role == Role::kPreCandidate && view.campaign > seat.asked.campaign;
  if (same && !is_superseded &&
      (asked.campaign == Campaign() || asked.campaign == seat.asked.campaign))
    return;
  if (view.role == Role::kCandidate) {
    for (const Effect& effect : step.effects) {
      if (const Persist* persist = std::get_if<Persist>(&effect)) asked.own_vote = persist->seq;
    }
  }
  seat.asked = std::move(asked);
}

void Elections::NoteContacts(const StepOf& step, const GroupView& view, Seat& seat) {
  if (view.role != Role::kLeader) {
    seat.peers.clear();
    return;
  }
  const bool fresh = seat.role != Role::kLeader || seat.term != view.term;
  if (fresh) {
    seat.peers.clear();
    seat.leads_since = step.node.now;
  }
  if (fresh || seat.configured != view.configuration_index) {
    seat.configured = view.configuration_index;
    seat.configured_since = step.node.now;
  }
  // Who was put out is another one when it comes back.
  const auto gone = [&](const Peer& one) {
    return std::none_of(view.peers.begin(), view.peers.end(),
                        [&](const PeerView& peer) { return peer.node == one.node; });
  };
  seat.peers.erase(std::remove_if(seat.peers.begin(), seat.peers.end(), gone), seat.peers.end());
  for (const PeerView& peer : view.peers) {
    const bool known = std::any_of(seat.peers.begin(), seat.peers.end(),
                                   [&](const Peer& one) { return one.node == peer.node; });
    if (!known) seat.peers.push_back({peer.node, step.node.now, step.node.now});
  }
  const auto note_recovery = [&seat](NodeId node, bool is_recovering) {
    Remove(seat.recovering, node);
    if (is_recovering) Insert(seat.recovering, node);
  };
  note_recovery(step.id, view.is_untrusted());
  if (step.frame == nullptr || MessagesFor(*step.frame, view.group) == 0) return;
  bool follows = false;
  for (const PeerMessage& message : step.frame->messages) {
    if (!Follows(message, view)) continue;
    follows = true;
    note_recovery(step.frame->from, SaysItRecovers(message, view.group));
  }
  for (Peer& peer : seat.peers) {
    if (peer.node != step.frame->from) continue;
    peer.seen = step.node.now;
    if (follows) peer.followed = step.node.now;
  }
}

// What may set an election timer: a change of term or role, a campaign, a vote that was given, a word of the
// leader, and its own end.
void Elections::NoteTimer(const StepOf& step, const GroupView& view, Seat& seat) {
  bool set = !seat.known || view.term != seat.term || view.role != seat.role;
  if (step.wakes && seat.deadline <= step.node.now) set = true;
  if (step.frame != nullptr) {
    for (const PeerMessage& message : step.frame->messages) {
      const std::optional<Term> told = TermTold(message, view.group);
      if (!told) continue;
      if (view.role != Role::kLeader && *told == view.term && IsOfALeader(message)) {
        seat.heard = {step.frame->from, view.term, step.node.now};
        set = true;
      }
      const auto* request = std::get_if<VoteRequest>(&message.message);
      if (request == nullptr || request->kind == VoteKind::kPreVote) continue;
      const VoteReply* answer = AnswerTo(step.effects, step.frame->from, view.group, *request);
      if (answer != nullptr && answer->granted && seat.vote != view.vote) set = true;
    }
  }
  const auto* const down = step.input == nullptr ? nullptr : std::get_if<LinkDown>(step.input);
  const bool has_lost_link =
      down != nullptr && down->peer == seat.heard.leader &&
      std::none_of(step.node.links.begin(), step.node.links.end(),
                   [down](const auto& link) { return link.first == down->peer; });
  if (view.role != Role::kFollower || seat.heard.term != view.term || has_lost_link)
    seat.heard = Heard{};
  if (set) seat.patient_since = step.node.now;
}

}  // namespace quorate::sim
