// sim/network/message_filter.h — a fault that loses or delays one type of message on some links.
//
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <vector>

#include "engine/raft/message.h"
#include "sim/scenario/message_type.h"
#include "sim/shared/partition.h"

namespace quorate::sim {

// Never kSystem.
MessageType MessageTypeOf(const Message& message);

struct MessageFilter {
  // Removes the messages of its type, and returns them.
  std::vector<PeerMessage> TakeFrom(std::vector<PeerMessage>& messages) const;

  std::vector<DirectedLink> links;
  MessageType type;
  std::int64_t delay_ns;  // 0: they are lost
  std::int64_t until_ns;
};

}  // namespace quorate::sim
