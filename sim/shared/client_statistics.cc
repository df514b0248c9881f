#include "sim/shared/client_statistics.h"

#include <algorithm>
#include <bit>

namespace quorate::sim {
namespace {

std::int64_t RoundedLatency(std::int64_t ns) {
  std::int64_t unit = 1;
  while (ns > 1'000 * unit) unit *= 10;
  return (ns + unit - 1) / unit * unit;
}

// Whether the same request could have succeeded at another time.
bool IsOutage(std::string_view reason) {
  constexpr std::string_view kOfTheRequest[] = {
      "wrong-mode", "wrong-epoch", "too-big", "too-few-replicas", "malformed", "no-such-namespace"};
  constexpr std::string_view kRedisOutages[] = {
      "BUSY", "CLOCKSKEWED", "CLUSTERDOWN", "LOADING", "NOSPACE", "STOPPED", "TIMEOUT", "TRYAGAIN"};
  const bool is_redis_error = !reason.empty() && reason[0] >= 'A' && reason[0] <= 'Z';
  return is_redis_error ? std::ranges::count(kRedisOutages, reason) > 0
                        : std::ranges::count(kOfTheRequest, reason) == 0;
}

}  // namespace

void ClientFigures::Add(const ClientFigures& more) {
  requests += more.requests;
  successes += more.successes;
  for (const auto& [latency, count] : more.latencies) latencies[latency] += count;
  longest_write_gap_ns = std::max(longest_write_gap_ns, more.longest_write_gap_ns);
  write_gap_sum_ns += more.write_gap_sum_ns;
  runs_with_writes += more.runs_with_writes;
  for (const auto& [reason, count] : more.failures) failures[reason] += count;
}

std::int64_t ClientFigures::Percentile(std::uint64_t percent) const {
  std::uint64_t below = 0;
  for (const auto& [latency, count] : latencies) {
    below += count;
    if (below * 100 >= successes * percent) return latency;
  }
  return 0;
}

std::int64_t ClientFigures::MeanWriteGap() const {
  return runs_with_writes == 0 ? 0 : write_gap_sum_ns / static_cast<std::int64_t>(runs_with_writes);
}

ClientStatistics::ClientStatistics(const RunConfig& config)
    : warm_up_ns_(config.time.warm_up_ns), end_ns_(config.time.horizon_ns) {
  for (const auto& name_space : config.namespaces) namespaces_.push_back({name_space.name});
}

std::size_t ClientStatistics::NumberOf(const std::string& name) {
  const auto found = std::ranges::find(namespaces_, name, &Namespace::name);
  const auto number = static_cast<std::size_t>(found - namespaces_.begin());
  if (number == namespaces_.size()) namespaces_.push_back({name});
  return number;
}

ClientStatistics::Namespace* ClientStatistics::Count(const Request& request, std::int64_t now_ns,
                                                     Write write) {
  if (request.begun_ns < warm_up_ns_) return nullptr;
  Namespace& name_space = namespaces_[request.name_space];
  for (std::size_t node = 0; node < name_space.impaired_until_ns.size(); ++node) {
    write.is_explained |=
        (request.nodes >> node & 1) != 0 && name_space.impaired_until_ns[node] > request.begun_ns;
  }
  if (request.is_write) name_space.writes.push_back(write);
  if (now_ns >= end_ns_) return nullptr;
  ++name_space.figures.requests;
  return &name_space;
}

void ClientStatistics::OnSuccess(const Request& request, std::int64_t now_ns) {
  Namespace* const name_space = Count(request, now_ns, {request.begun_ns, now_ns, true});
  if (name_space == nullptr) return;
  ++name_space->figures.successes;
  ++name_space->figures.latencies[RoundedLatency(now_ns - request.begun_ns)];
}

void ClientStatistics::OnFailure(const Request& request, std::int64_t now_ns,
                                 std::string_view reason) {
  constexpr std::size_t kMaxReasons = 32;  // a script can make up error codes
  Namespace* const name_space =
      Count(request, now_ns, {request.begun_ns, now_ns, false, !IsOutage(reason)});
  if (name_space == nullptr) return;
  auto& failures = name_space->figures.failures;
  const std::string key(reason);
  ++failures[failures.size() < kMaxReasons || failures.contains(key) ? key : "other"];
}

void ClientStatistics::OnAvailability(std::size_t number, const Availability& span) {
  Namespace& name_space = namespaces_[number];
  std::vector<std::int64_t>& impaired = name_space.impaired_until_ns;
  impaired.resize(
      std::max(impaired.size(), static_cast<std::size_t>(std::bit_width(span.impaired))));
  for (std::size_t node = 0; node < impaired.size(); ++node) {
    // The state is sampled, so a node stays impaired until a span says otherwise.
    const bool is_impaired = (span.impaired >> node & 1) != 0;
    impaired[node] = is_impaired ? INT64_MAX : std::min(impaired[node], span.from_ns);
  }
  if (!span.is_out) return name_space.out_since_ns.reset();
  const std::int64_t since_ns =
      name_space.out_since_ns.emplace(name_space.out_since_ns.value_or(span.from_ns));
  name_space.longest_outage_ns =
      std::max(name_space.longest_outage_ns,
               std::min(span.until_ns, end_ns_) - std::max(since_ns, warm_up_ns_));
}

// From the last write backwards. Between two successes, a gap reaches from the beginning of the first write that waits to
// the end of the last.
std::int64_t ClientStatistics::LongestUnexplainedGap(const std::vector<Write>& writes) const {
  std::int64_t longest = 0;
  std::int64_t next_success = end_ns_;
  std::int64_t first_begun = end_ns_;  // of the writes that end later
  std::int64_t last_waiting = 0;       // before the next success
  for (auto write = writes.rbegin(); write != writes.rend(); ++write) {
    if (write->has_succeeded && write->ended_ns < end_ns_) {
      longest = std::max(longest, last_waiting - std::max(write->ended_ns, first_begun));
      next_success = write->ended_ns;
      last_waiting = first_begun < next_success ? next_success : 0;
    }
    if (write->is_explained || write->begun_ns >= end_ns_) continue;
    first_begun = std::min(first_begun, write->begun_ns);
    last_waiting = std::max(last_waiting, std::min(write->ended_ns, next_success));
  }
  return std::max(longest, last_waiting - first_begun);
}

FiguresByNamespace ClientStatistics::Figures() const {
  FiguresByNamespace all;
  for (const Namespace& name_space : namespaces_) {
    if (name_space.figures.requests == 0) continue;
    ClientFigures& figures = all[name_space.name] = name_space.figures;
    if (name_space.writes.empty()) continue;
    figures.longest_write_gap_ns = figures.write_gap_sum_ns =
        std::max(name_space.longest_outage_ns, LongestUnexplainedGap(name_space.writes));
    figures.runs_with_writes = 1;
  }
  return all;
}

}  // namespace quorate::sim
