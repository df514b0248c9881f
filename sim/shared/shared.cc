#include "sim/shared/shared.h"

#include <algorithm>
#include <utility>

#include "sim/check/dates.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

void CommittedStream::OnApply(const Apply& apply, std::int64_t now_ns) {
  Index& last = last_[apply.group];
  Index index = apply.first;
  // The model of what must come of it goes entry by entry, too.
  if (!verdicts_.Expect(Check::kApplyOrder, index <= Next(last), [&] {
        return "group " + std::to_string(apply.group.value()) + ": an apply begins at " +
               std::to_string(index.value()) + " although no node has applied beyond " +
               std::to_string(last.value());
      })) {
    return;
  }
  for (const Entry& entry : apply.entries) {
    if (index > last) {
      serial_.OnCommitted(apply.group, index, entry);
      connections_.OnCommitted(apply.group, index, entry);
      leases_.OnCommitted(apply.group, now_ns);
      last = index;
    }
    index = Next(index);
  }
}

Index CommittedStream::last(GroupId group) const {
  const auto at = last_.find(group);
  return at == last_.end() ? Index() : at->second;
}

NodeSet FirstMembers(const RunConfig& config) {
  NodeSet members;
  const std::int64_t count =
      std::max<std::int64_t>(config.cluster.nodes - config.cluster.spares, 1);
  for (std::int64_t node = 1; node <= count; ++node)
    members.push_back(NodeId(static_cast<std::uint32_t>(node)));
  return members;
}

service::Limits LimitsOf(const ServiceConfig& config) {
  const auto size = [](std::int64_t value) { return static_cast<std::size_t>(value); };
  return {.max_pipeline = size(config.max_pipeline),
          .max_buffered_bytes = size(config.max_buffered_bytes),
          .max_returned_values = size(config.max_returned_values),
          .max_evaluated_bytes = size(config.max_evaluated_bytes),
          .max_batch_txns = size(config.max_batch_txns),
          .max_write_bytes = size(config.max_write_bytes),
          .max_batch_bytes = size(config.max_batch_bytes),
          .max_long_read_bytes = size(config.max_long_read_bytes),
          .max_feed_bytes = size(config.max_feed_bytes),
          .lease_checkpoint_every = Duration{config.lease_checkpoint_ns},
          .max_watch_bytes = size(config.max_watch_bytes),
          .max_watches = size(config.max_watches),
          .watch_progress_every = Duration{config.watch_progress_ns}};
}

Shared::Shared(const RunConfig& run_config, std::uint64_t run_seed, const RunSettings& settings)
    : config(run_config),
      seed(run_seed, branch),
      nodes(static_cast<std::size_t>(run_config.cluster.nodes)),
      steps(settings.steps),
      trace(settings.trace ? settings.trace_to : nullptr),
      edges(verdicts),
      invariants(verdicts, run_config.cluster.options),
      recorder(HistoryHeader{run_seed, settings.commit, settings.scenario, true}),
      serial(run_config.cluster.options.kv, verdicts),
      connections(
          verdicts, serial, invariants.eras().record,
          {.nodes = nodes,
           .kv = run_config.cluster.options.kv,
           .limits = LimitsOf(run_config.cluster.service),
           .holds = [this](auto... args) { return invariants.cluster().MayHoldDurably(args...); },
           .request_timeout = run_config.cluster.options.request_timeout,
           .election_timeout = run_config.cluster.options.election_timeout_max,
           .late = &invariants.late_writes(),
           .own_writes = &invariants.own_writes()}),
      leases(verdicts, serial),
      committed(serial, connections, leases, verdicts),
      catalogue(run_config.cluster.options.kv, verdicts, FirstMembers(run_config)),
      budget(nodes, static_cast<std::size_t>(run_config.budget.down),
             static_cast<std::size_t>(run_config.budget.wiped)),
      members(nodes, FirstMembers(run_config), catalogue) {
  // Checks that are off still follow the run, because faults, phases and other checks use what they know.
  verdicts.Ignore(run_config.checks.ignored |
                  (run_config.checks.invariants ? CheckSet() : InvariantChecks()));
  if (!has_ghost_state()) {
    verdicts.RestrictTo(ChecksBeyondModel());
    return;
  }
  serial.SetBases([this](GroupId group, std::uint32_t era, Index at, const VersionVector& cut,
                         std::uint64_t date_ms) {
    invariants.dates().OnEnded({group, era}, date_ms);
    return invariants.eras().OnEnded({group, era}, at, cut);
  });
}

bool Shared::MayFail(GroupId group, std::int64_t sent_ns) const {
  return split_vote_at.contains(group) && split_vote_at.at(group) >= sent_ns;
}

}  // namespace quorate::sim
