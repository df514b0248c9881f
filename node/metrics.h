// node/metrics.h — what a node tells Prometheus, and how it is counted.
//
// Model: figures of this moment are read from the engine when somebody asks; what happens in between is counted by `Counters`.
//   Names begin with quorate_, units are base units, counters end with _total. HELP says what to do about it.
// Errors: none. Threads: one.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include <map>
#include "net/api/call.h"
#include "node/histogram.h"
#include "node/monitor/resources.h"
#include "storage/state/rocks_block_cache.h"

namespace quorate {

struct Counters final : service::OutcomeObserver {
  void OnRead(const Outcome& outcome, Duration latency) override;
  void OnWrite(const Outcome& outcome, Duration latency) override;

  Histogram reads;   // from the question to the engine's answer
  Histogram writes;  // likewise
  std::map<Refusal, std::uint64_t> refused_reads;
  std::map<Refusal, std::uint64_t> refused_writes;
  std::uint64_t unknown_outcomes = 0;
  std::uint64_t refused_clients = 0;  // one too many
  std::uint64_t evicted_clients = 0;  // held too much
};

struct PeerGauges {
  bool is_up = false;
  Duration round_trip;  // of its connection; 0: not known
};

// What is counted elsewhere.
struct Gauges {
  std::size_t clients = 0;
  std::size_t questions = 0;  // that the engine has not answered yet
  std::uint64_t lost_frames = 0;
  std::uint64_t log_syncs = 0;
  Duration log_sync_time;
  std::map<NodeId, PeerGauges> peers;
  ResourceUsage process = {};
  DiskUsage disk = {};
  std::uint64_t disk_reserve_bytes = 0;
  std::uint64_t disk_reserve_inodes = 0;
  IndexMemory state_indexes = {};
  std::uint64_t fallback_limit_bytes = 0;
  std::vector<ProcessFacts::Certificate> certificates = {};
};

class Host;
class Monitor;
std::string MetricsText(const NodeContext& node, const Host& host, const Monitor& monitor,
                        const Counters& counters, const Gauges& gauges);

}  // namespace quorate
