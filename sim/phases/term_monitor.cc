#include "sim/phases/term_monitor.h"

#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

void TermMonitor::Start() {
  started_ns_ = shared_.now();
  led_terms_ = first_terms_ = core_.Terms();
}

void TermMonitor::RecordSplitVotes() {
  for (const auto& [group, term] : core_.Terms()) {
    Term& led = led_terms_.try_emplace(group, term).first->second;
    const GhostCluster& seen = shared_.invariants.cluster();
    if (seen.WithoutSkips(group, term) > Next(seen.WithoutSkips(group, led)))
      shared_.split_vote_at[group] = shared_.now();
    const Machine* const leader = FindLeader(machines_, group);
    if (leader != nullptr) led = leader->replica()->group(group)->term();
  }
}

void TermMonitor::CheckTerms() {
  for (const auto& [group, after] : core_.Terms()) {
    const auto before = first_terms_.find(group);
    if (before == first_terms_.end()) continue;
    shared_.edges.OnTermSpan(
        {.group = group,
         .before = shared_.invariants.cluster().WithoutSkips(group, before->second),
         .after = shared_.invariants.cluster().WithoutSkips(group, after),
         .span = shared_.now() - started_ns_,
         .patience = shared_.config.cluster.options.election_timeout_max.ns});
  }
}

}  // namespace quorate::sim
