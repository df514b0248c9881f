// sim/shared/client_statistics.h — the service that clients got in the chaos phase, per namespace.
//
// Model: a request counts if it begins after the warm-up and ends before the healing. It succeeds if the client gets its
//   result, also if that says that a condition did not hold. Latencies are those of the successes, retries included.
//   A *write gap* is a time in which no node that clients can reach could complete a write. It is read from the cluster's
//   state (sim/phases/write_outages.h), so it needs no requests. What that state does not show, such as a slow disk, counts
//   as a gap while writes wait at nodes that seem to work, and none succeeds.
// Invariants: adding figures is commutative and associative, so shards add up to the whole suite.
// Units: virtual nanoseconds. A set of nodes has bit i - 1 for node i.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/scenario/config.h"

namespace quorate::sim {

// The reason of a request that may have taken effect.
inline constexpr std::string_view kUnknownOutcome = "unknown";

inline std::uint32_t BitOf(NodeId node) { return std::uint32_t{1} << (node.value() - 1); }

struct ClientFigures {
  std::uint64_t requests = 0;
  std::uint64_t successes = 0;
  // Successes by latency, which is rounded up to three significant digits.
  std::map<std::int64_t, std::uint64_t> latencies;
  std::int64_t longest_write_gap_ns = 0;
  // For the mean of each run's longest gap.
  std::int64_t write_gap_sum_ns = 0;
  std::uint64_t runs_with_writes = 0;
  // By reason: the name of a refusal, the code of a Redis error, or kUnknownOutcome.
  std::map<std::string, std::uint64_t> failures;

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
    std::uint32_t nodes = 0;  // to which it was sent
  };
  struct Availability {
    std::int64_t from_ns = 0;
    std::int64_t until_ns = 0;
    std::uint32_t impaired = 0;  // nodes that cannot complete the writes of every client
    bool is_out = false;         // no node can complete that of any
  };

  explicit ClientStatistics(const RunConfig& config);

  // The scenario's namespaces have their numbers in it. Any other gets the next one.
  std::size_t NumberOf(const std::string& name);
  const std::string& name(std::size_t name_space) const { return namespaces_[name_space].name; }
  std::size_t size() const { return namespaces_.size(); }

  // Requires: `now_ns` does not decrease.
  void OnSuccess(const Request& request, std::int64_t now_ns);
  void OnFailure(const Request& request, std::int64_t now_ns,
                 std::string_view reason = kUnknownOutcome);
  // Requires: the spans of a namespace ascend.
  void OnAvailability(std::size_t name_space, const Availability& span);
  // The chaos phase ends before its horizon.
  void EndAt(std::int64_t now_ns) { end_ns_ = std::min(end_ns_, now_ns); }
  std::int64_t end_ns() const { return end_ns_; }
  // Of the namespaces that had requests.
  FiguresByNamespace Figures() const;

 private:
  struct Write {
    std::int64_t begun_ns = 0;
    std::int64_t ended_ns = 0;
    bool has_succeeded = false;
    bool is_explained = false;  // by an impaired node, or by what it asks for
  };
  struct Namespace {
    std::string name;
    ClientFigures figures = {};
    std::vector<Write> writes = {};                    // by their end
    std::vector<std::int64_t> impaired_until_ns = {};  // by node
    std::optional<std::int64_t> out_since_ns = {};
    std::int64_t longest_outage_ns = 0;
  };

  // nullptr: the request does not count.
  Namespace* Count(const Request& request, std::int64_t now_ns, Write write);
  std::int64_t LongestUnexplainedGap(const std::vector<Write>& writes) const;

  const std::int64_t warm_up_ns_;
  std::int64_t end_ns_;
  std::vector<Namespace> namespaces_;
};

}  // namespace quorate::sim
