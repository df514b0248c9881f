// sim/shared/client_statistics.h — the service that clients got in the chaos phase, per namespace.
//
// Model: a request counts if it begins after the warm-up and ends before the healing. It succeeds if the client gets its
//   result, also if that says that a condition did not hold. Latencies are those of the successes, retries included.
//   A *write gap* is a time in which some client waits for a write and no write succeeds.
// Invariants: adding figures is commutative and associative, so shards add up to the whole suite.
// Units: virtual nanoseconds.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/scenario/config.h"

namespace quorate::sim {

struct ClientFigures {
  std::uint64_t requests = 0;
  std::uint64_t successes = 0;
  // Successes by latency, which is rounded up to three significant digits.
  std::map<std::int64_t, std::uint64_t> latencies;
  std::int64_t longest_write_gap_ns = 0;
  // For the mean of each run's longest gap.
  std::int64_t write_gap_sum_ns = 0;
  std::uint64_t runs_with_writes = 0;

  void Add(const ClientFigures& more);
  // 0 without a success.
  std::int64_t Percentile(std::uint64_t percent) const;
  std::int64_t MeanWriteGap() const;
  friend bool operator==(const ClientFigures&, const ClientFigures&) = default;
};
using FiguresByNamespace = std::map<std::string, ClientFigures>;

class ClientStatistics {
 public:
  struct Request {
    std::size_t name_space = 0;
    std::int64_t begun_ns = 0;
    bool is_write = false;
  };

  explicit ClientStatistics(const RunConfig& config)
      : config_(config), end_ns_(config.time.horizon_ns), namespaces_(config.namespaces.size()) {}

  // Requires: `now_ns` does not decrease.
  void OnSuccess(const Request& request, std::int64_t now_ns);
  void OnFailure(const Request& request, std::int64_t now_ns);
  // The chaos phase ends before its horizon.
  void EndAt(std::int64_t now_ns) { end_ns_ = std::min(end_ns_, now_ns); }
  // Of the namespaces that had requests.
  FiguresByNamespace Figures() const;

 private:
  struct Write {
    std::int64_t begun_ns = 0;
    std::int64_t ended_ns = 0;
    bool has_succeeded = false;
  };
  struct Namespace {
    ClientFigures figures;
    std::vector<Write> writes;  // by their end
  };

  // nullptr: the request does not count.
  Namespace* Count(const Request& request, std::int64_t now_ns);
  std::int64_t LongestGap(const std::vector<Write>& writes) const;

  const RunConfig& config_;
  std::int64_t end_ns_;
  std::vector<Namespace> namespaces_;
};

}  // namespace quorate::sim
