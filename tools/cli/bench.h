// tools/cli/bench.h — how many commands a second, and how long each takes. Works with whatever speaks the protocol of Redis.
//
// Model: closed loop: each connection has `depth` commands under way, and sends the next when a reply comes. Open loop
//   (`rate`): commands are due at fixed times, and their time runs from then on, whether they could be sent or not: what a
//   slow server keeps its clients waiting is not left out.
//   The workload `preload` is a closed loop without warm-up that ends when it has written every key once.
// Units: microseconds. Threads: one.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/cli/bench_data.h"
#include "tools/cli/connection.h"

namespace quorate::cli {

inline constexpr std::int64_t kMostRate = 1'000'000;

inline constexpr std::string_view kPreloadWorkload = "preload";

bool IsBenchWorkload(std::string_view name);

struct BenchSettings {
  std::vector<Endpoint> nodes;
  Credentials as;
  std::string space;
  std::string what = "set";  // see IsBenchWorkload
  std::int64_t clients = 64;
  std::int64_t depth = 1;
  std::int64_t seconds = 5;
  BenchDataOptions data;
  std::int64_t rate = 0;     // commands a second, kMostRate at most; 0: closed loop
  bool reads_stale = false;  // READONLY
  // Closed loop only. Above 0: `depth` commands are followed by a WAIT for so many members, and are done when that is.
  // In a mix, reads alone are not followed by one.
  std::int64_t wait = 0;
};

struct BenchResult {
  std::uint64_t sent = 0;  // the warm-up's, too
  std::uint64_t done = 0;
  std::uint64_t errors = 0;
  std::uint64_t warm_up_errors = 0;
  std::uint64_t misses = 0;  // null replies, which also count as done
  std::string first_error;
  double seconds = 0;
  std::int64_t p50 = 0;
  std::int64_t p99 = 0;
  std::int64_t p999 = 0;
  std::int64_t most = 0;
};

// Nodes that are not there are left out, which is said on the standard error output. What was under way on a connection that breaks
// has failed, and the next node takes its place. An interrupt ends it early.
absl::StatusOr<BenchResult> RunBench(const BenchSettings& settings);

}  // namespace quorate::cli
