// engine/host/peer_outbox.h — holds messages to peers until their write is durable, and gathers them into frames.
//
// Model: what leaves for one peer in an event-loop iteration is one frame for each distinct write that it depends on.
// Invariants: order is kept within (receiver, group), except for heartbeats and clients' requests.
#pragma once
#include <cstddef>
#include <tuple>
#include <vector>

#include "engine/host/held_effects.h"
#include "engine/ports.h"

namespace quorate {

class PeerOutbox {
 public:
  // `durable`: the last write that is.
  void Add(const Send& send, PersistSeq durable);
  void Release(PersistSeq durable);
  // Sends the frames.
  void Flush(WirePort& wire);
  void Clear();

  std::size_t held() const { return held_.size(); }

 private:
  using Lane = std::tuple<NodeId, GroupId, bool>;
  struct PendingFrame {
    PersistSeq after;
    Outgoing frame;
  };

  void AddToFrame(const Send& send);

  HeldEffects<Send, Lane> held_;
  std::vector<PendingFrame> frames_;
};

}  // namespace quorate
