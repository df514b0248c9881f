#include "engine/host/peer_outbox.h"

#include <utility>

namespace quorate {

void PeerOutbox::Add(const Send& send, PersistSeq durable) {
  if (send.after <= durable && held_.empty()) return AddToFrame(send);
  held_.Add(send);
}

// Lets go of what has become durable. Something that still waits holds back only what follows it to the same
// receiver in the same group. Heartbeats and their answers are of every group and hold back nothing: each of
// their items stands for itself, and what a group says in them never rests on less than what it said before.
void PeerOutbox::Release(PersistSeq durable) {
  if (held_.empty()) return;
  held_.Release(durable, [&](const Send& send, auto& blocked) {
    // What replicas of an era tell each other is no business of the group's log, and takes none of its time.
    const bool of_the_log = !std::holds_alternative<EraGossip>(send.message.message);
    const Lane key{send.to, send.message.group, of_the_log};
    // A client's request promises nothing, so it need not wait for the sync that an acknowledgement waits for.
    const bool ordered = send.message.group != kEveryGroup &&
                         !std::holds_alternative<Forward>(send.message.message) &&
                         !std::holds_alternative<ReadIndexRequest>(send.message.message);
    const bool behind = ordered && blocked.contains(key);
    if (!behind && send.after <= durable) {
      AddToFrame(send);
      return true;
    }
    if (ordered && !behind) blocked.insert(key);
    return false;
  });
}

void PeerOutbox::AddToFrame(const Send& send) {
  for (PendingFrame& pending : frames_) {
    if (pending.frame.to != send.to || pending.after != send.after ||
        pending.frame.session != send.session) {
      continue;
    }
    pending.frame.messages.push_back(send.message);
    return;
  }
  frames_.push_back(
      {.after = send.after,
       .frame = {.to = send.to, .session = send.session, .messages = {send.message}}});
}

void PeerOutbox::Flush(WirePort& wire) {
  for (PendingFrame& pending : frames_) wire.Send(std::move(pending.frame));
  frames_.clear();
}

void PeerOutbox::Clear() {
  held_.Clear();
  frames_.clear();
}

}  // namespace quorate
