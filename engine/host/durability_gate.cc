#include "engine/host/durability_gate.h"

#include <utility>

namespace quorate::host {

// Older replies leave first, so that the namespace status that they carry never moves backwards.
void DurabilityGate::Add(const Reply& reply) {
  if (reply.after <= durable_ && replies_.empty())
    return clients_.Answer(reply.request, reply.outcome);
  replies_.push_back(reply);
}

void DurabilityGate::Add(GroupId group, PersistSeq after, std::uint64_t load, Work&& work) {
  if (after <= durable_ && work_.empty()) return queue_.PushInOrder(group, load, std::move(work));
  work_.Add({group, after, load, std::move(work)});
}

void DurabilityGate::Release() {
  outbox_.Release(durable_);
  if (!work_.empty()) ReleaseWork();
  if (!replies_.empty()) ReleaseReplies();
}

void DurabilityGate::ReleaseWork() {
  work_.Release(durable_, [&](HeldWork& held, auto& waiting) {
    if (waiting.contains(held.group)) return false;
    if (held.after > durable_) {
      waiting.insert(held.group);
      return false;
    }
    queue_.PushInOrder(held.group, held.load, std::move(held.work));
    return true;
  });
}

void DurabilityGate::ReleaseReplies() {
  std::erase_if(replies_, [this](const Reply& reply) {
    if (reply.after > durable_) return false;
    clients_.Answer(reply.request, reply.outcome);
    return true;
  });
}

void DurabilityGate::Abort() {
  outbox_.Clear();
  work_.Clear();
  // The reason for a refusal and the namespace status depend on the lost write as much as a result does.
  for (const Reply& reply : replies_) {
    const bool refused = reply.outcome.kind == OutcomeKind::kNotApplied;
    const Outcome stopped{.kind = refused ? OutcomeKind::kNotApplied : OutcomeKind::kUnknown,
                          .refusal = Refusal::kStopped,
                          .serial = {},
                          .result = {}};
    clients_.Answer(reply.request, stopped);
  }
  replies_.clear();
}

}  // namespace quorate::host
