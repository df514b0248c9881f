// engine/host/durability_gate.h — holds messages, replies and work until the log write that each depends on is durable.
//
// Model: messages leave for the wire, replies for the clients, and work for the work queue. An effect passes at once if its
//   write is durable and nothing of its kind is held. Otherwise it waits at least until the next `Release`.
// Invariants: work keeps its order within a group, and messages as peer_outbox.h describes. Replies that leave together keep
//   their order.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "engine/host/held_effects.h"
#include "engine/host/peer_outbox.h"
#include "engine/host/work_queue.h"
#include "engine/ports.h"

namespace quorate::host {

class DurabilityGate {
 public:
  // All must outlive it.
  DurabilityGate(WirePort& wire, ClientsPort& clients, WorkQueue& queue)
      : wire_(wire), clients_(clients), queue_(queue) {}

  void Add(const Send& send) { outbox_.Add(send, durable_); }
  void Add(const Reply& reply);
  // `load`: what it then waits for in the queue.
  void Add(GroupId group, PersistSeq after, std::uint64_t load, Work&& work);

  void OnPersisted(PersistSeq upto) { durable_ = std::max(durable_, upto); }
  void Release();
  // Released messages are gathered into frames until this call.
  void SendFrames() { outbox_.Flush(wire_); }
  // The pending writes will never be durable. Drops the messages and the work, and fails the replies.
  void Abort();

  PersistSeq durable() const { return durable_; }
  std::size_t held_sends() const { return outbox_.held(); }
  std::size_t held_replies() const { return replies_.size(); }
  std::size_t held_work() const { return work_.size(); }

 private:
  struct HeldWork {
    GroupId group;
    PersistSeq after;
    std::uint64_t load;
    Work work;
  };

  void ReleaseWork();
  void ReleaseReplies();

  WirePort& wire_;
  ClientsPort& clients_;
  WorkQueue& queue_;
  PersistSeq durable_;
  PeerOutbox outbox_;
  std::deque<Reply> replies_;
  HeldEffects<HeldWork, GroupId> work_;
};

}  // namespace quorate::host
