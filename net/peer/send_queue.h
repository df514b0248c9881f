// net/peer/send_queue.h — the order in which messages leave over a link that is busy.
//
// Model: control messages (heartbeats, votes, acknowledgements) go first. Those that carry data wait in *lanes*, one for each
//   group and kind of message, which take turns of about `piece_bytes`. A larger message is split over several turns, one
//   message at a time. So no namespace delays another one, or a heartbeat, by more than a few pieces.
// Invariants: the messages of a lane keep their order, and so do control messages. All are of one link session.
// Limits: a message that finds `max_bytes` queued is dropped, as on any lossy link. Control messages get an eighth more.
// Time: none. The driver asks for the next piece when the link has room. Threads: none.
#pragma once
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "engine/raft/message.h"

namespace quorate {

struct SendLimits {
  std::size_t piece_bytes = 128 << 10;  // >= 1
  std::size_t max_bytes = std::size_t{64} << 20;
};

class SendQueue {
 public:
  // Whole messages, or part `index` of `count` of a single one.
  struct Piece {
    std::vector<PeerMessage> messages;  // empty unless `index` is 0
    std::size_t bytes = 0;              // about
    std::size_t index = 0;
    std::size_t count = 1;
  };

  explicit SendQueue(SendLimits limits = {}) : limits_(limits) {}

  // Returns how many of the messages were dropped. Those of an earlier session are discarded.
  std::size_t Push(LinkSession session, std::vector<PeerMessage> messages);
  // Requires: !empty().
  Piece Pop();

  bool empty() const { return control_.empty() && turns_.empty(); }
  LinkSession session() const { return session_; }
  const SendLimits& limits() const { return limits_; }

 private:
  using Lane = std::pair<GroupId, std::size_t>;
  struct Split {
    Lane lane;
    Piece next;
  };

  Piece TakeWhole(std::deque<PeerMessage>& messages);
  // nullopt: its first message must wait until another one has been split.
  std::optional<Piece> TakeTurn(Lane lane);

  SendLimits limits_;
  LinkSession session_;
  std::deque<PeerMessage> control_;
  std::map<Lane, std::deque<PeerMessage>> lanes_;
  std::deque<Lane> turns_;  // each lane once
  std::optional<Split> split_;
  std::size_t bytes_ = 0;
};

}  // namespace quorate
