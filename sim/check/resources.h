// sim/check/resources.h — what a node keeps in memory and on disk, and how long it lags.
//
// Model: the world takes a sample of every node several times a second, until the core is healed.
// Violations: RES-1 a cache above its budget; RES-2 logs above the scenario's limit; RES-3 a node that lags for too long.
// Units: bytes of payloads in memory, of keys and values on disk; virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <tuple>

#include "engine/base/strong.h"
#include "engine/base/writer_id.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class ResourceCheck {
 public:
  struct Limits {
    std::uint64_t cache_bytes = 0;
    std::uint64_t log_bytes = 0;   // 0: not checked
    std::int64_t lag_ns = 0;       // a node lags if it lacks what another one had this long ago
    std::int64_t catch_up_ns = 0;  // 0: not checked
  };
  // By group, era and origin: how many entries are in the state store. Origin 0 is the Raft log.
  using Positions = std::map<std::tuple<GroupId, std::uint32_t, WriterId>, std::uint64_t>;
  struct Sample {
    NodeId node;
    bool is_running = true;
    std::uint64_t cache_bytes = 0;
    std::uint64_t log_bytes = 0;
    Positions positions = {};
    bool may_wait = false;  // after its start
  };

  ResourceCheck(Verdicts& verdicts, const Limits& limits) : verdicts_(verdicts), limits_(limits) {}

  void OnSamples(std::int64_t now, std::span<const Sample> samples);

 private:
  struct Front {
    std::int64_t at = 0;
    Positions positions;  // the highest of any node
  };

  void CheckLag(std::int64_t now, std::span<const Sample> samples);

  Verdicts& verdicts_;
  Limits limits_;
  std::deque<Front> fronts_;  // the first one is the latest that is `lag_ns` old, if any is
  std::map<NodeId, std::int64_t> lags_since_;
};

}  // namespace quorate::sim
