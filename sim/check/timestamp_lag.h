// sim/check/timestamp_lag.h — a node does not lose races between writes because it is far from its peers.
//
// Model: the checker times every clock notice in true time. Once notices have gone both ways several times, a node can know
//   that the peer's time has moved on by at least the shortest of those delays.
// Reported id: TIME-1. Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "engine/effect.h"
#include "engine/input.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class TimestampLagCheck {
 public:
  struct Step {
    NodeId node;
    std::int64_t now_ns = 0;
    std::int64_t drift_ppm = 0;  // the largest of any monotonic clock
  };

  TimestampLagCheck(Verdicts& verdicts, Duration bound) : verdicts_(verdicts), bound_(bound) {}

  void OnBoot(NodeId node) { heard_.erase(node); }
  // Only frames of the link's current session.
  void OnFrame(const Step& step, const FrameReceived& frame);
  void OnEffects(const Step& step, const Effects& effects);

 private:
  using Pair = std::pair<NodeId, NodeId>;
  struct Heard {
    LinkSession session;
    int round_trips = 0;
    std::int64_t at_ns = 0;
    WallTime time = {};
  };

  void CheckTimestamp(const Step& step, Stamp stamp);

  Verdicts& verdicts_;
  const Duration bound_;
  std::map<std::pair<NodeId, MonoTime>, std::int64_t> sent_ns_;  // by the sender and its clock
  std::map<Pair, std::int64_t> shortest_delay_ns_;   // of both directions; the lower ID first
  std::map<NodeId, std::map<NodeId, Heard>> heard_;  // by receiver and sender
};

}  // namespace quorate::sim
