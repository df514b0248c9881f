// sim/network/uplink.h — a process's outgoing links, when their bandwidth is limited.
//
// Model: the real send queue (net/peer/send_queue.h) decides the order. Each link transmits one piece at a time, and hands a frame
//   to the network when its last byte has left. From `time.horizon` on, transmitting takes no time.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "net/peer/link_table.h"
#include "net/peer/send_queue.h"
#include "sim/network/wire.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class Uplink {
 public:
  Uplink(Shared& shared, Wire& wire, NodeId self, LinkTable& links);

  void Send(Outgoing outgoing);
  // Ends the transmissions that are due, and starts the next ones.
  void Advance();
  // nullopt: nothing is being transmitted.
  std::optional<std::int64_t> NextDue() const;

 private:
  struct Line {
    SendQueue queue;
    std::optional<SendQueue::Piece> piece = {};  // being transmitted
    LinkSession session = {};                    // of that
    std::vector<PeerMessage> split = {};         // until its last piece has left
    std::int64_t busy_since = 0;
    std::int64_t done_at = 0;
  };

  void Advance(NodeId to, Line& line);
  void Deliver(NodeId to, Line& line);

  Shared& shared_;
  Wire& wire_;
  NodeId self_;
  LinkTable& links_;
  std::map<NodeId, Line> lines_;
};

}  // namespace quorate::sim
