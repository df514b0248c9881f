#include "sim/shared/client_statistics.h"

#include <algorithm>

namespace quorate::sim {
namespace {

std::int64_t RoundedLatency(std::int64_t ns) {
  std::int64_t unit = 1;
  while (ns > 1'000 * unit) unit *= 10;
  return (ns + unit - 1) / unit * unit;
}

}  // namespace

void ClientFigures::Add(const ClientFigures& more) {
  requests += more.requests;
  successes += more.successes;
  for (const auto& [latency, count] : more.latencies) latencies[latency] += count;
  longest_write_gap_ns = std::max(longest_write_gap_ns, more.longest_write_gap_ns);
  write_gap_sum_ns += more.write_gap_sum_ns;
  runs_with_writes += more.runs_with_writes;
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

ClientStatistics::Namespace* ClientStatistics::Count(const Request& request, std::int64_t now_ns) {
  if (request.begun_ns < config_.time.warm_up_ns) return nullptr;
  Namespace& name_space = namespaces_[request.name_space];
  if (request.is_write) name_space.writes.push_back({request.begun_ns, now_ns});
  if (now_ns >= end_ns_) return nullptr;
  ++name_space.figures.requests;
  return &name_space;
}

void ClientStatistics::OnSuccess(const Request& request, std::int64_t now_ns) {
  Namespace* const name_space = Count(request, now_ns);
  if (name_space == nullptr) return;
  ++name_space->figures.successes;
  ++name_space->figures.latencies[RoundedLatency(now_ns - request.begun_ns)];
  if (request.is_write) name_space->writes.back().has_succeeded = true;
}

void ClientStatistics::OnFailure(const Request& request, std::int64_t now_ns) {
  Count(request, now_ns);
}

// From the last write backwards. A gap ends with a success or with the healing. It begins with the success before
// that, or later if no write was open then.
std::int64_t ClientStatistics::LongestGap(const std::vector<Write>& writes) const {
  std::int64_t longest = 0;
  std::int64_t gap_end = end_ns_;
  std::int64_t first_begun = gap_end;  // of the writes that end later
  for (auto write = writes.rbegin(); write != writes.rend(); ++write) {
    if (write->has_succeeded) {
      longest = std::max(longest, gap_end - std::max(write->ended_ns, first_begun));
      gap_end = write->ended_ns;
    }
    first_begun = std::min(first_begun, write->begun_ns);
  }
  return std::max(longest, gap_end - first_begun);
}

FiguresByNamespace ClientStatistics::Figures() const {
  FiguresByNamespace all;
  for (std::size_t i = 0; i < namespaces_.size(); ++i) {
    if (namespaces_[i].figures.requests == 0) continue;
    ClientFigures& figures = all[config_.namespaces[i].name] = namespaces_[i].figures;
    figures.longest_write_gap_ns = figures.write_gap_sum_ns = LongestGap(namespaces_[i].writes);
    figures.runs_with_writes = namespaces_[i].writes.empty() ? 0 : 1;
  }
  return all;
}

}  // namespace quorate::sim
