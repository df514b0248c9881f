// engine/time/link_delays.h — how long a message from each peer takes, measured with the clock notices.
//
// Model: each notice echoes the send time of the last one received, plus the time since it arrived. That gives a round trip
//   without comparing clocks. Queues only add to it, so the delay is half of the shortest recent one. It is wrong by half
//   of the difference between the two directions.
// Invariants: nothing is carried over to another link session, because a reboot may restart the monotonic clock.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "engine/eventual/message.h"

namespace quorate {

class LinkDelays {
 public:
  explicit LinkDelays(std::size_t max_samples) : max_samples_(max_samples) {}

  // For a notice that is sent now.
  NoticeTiming TimingFor(NodeId peer, LinkSession session, MonoTime now) const;
  void OnNotice(NodeId peer, LinkSession session, const NoticeTiming& timing, MonoTime now);
  // nullopt: there are too few measurements.
  std::optional<Duration> DelayFrom(NodeId peer) const;

 private:
  struct Link {
    LinkSession session;
    Duration offset = {};                    // the last notice's send time minus its arrival time
    std::vector<Duration> round_trips = {};  // the latest, oldest first
  };

  std::map<NodeId, Link> links_;
  std::size_t max_samples_;
};

}  // namespace quorate
