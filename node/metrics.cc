#include "node/metrics.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/health/route.h"
#include "engine/host.h"
#include "node/metrics_page.h"
#include "node/monitor/monitor.h"
#include "node/monitor/monitor_metrics.h"

namespace quorate {

namespace {

void WriteAlarms(const NodeContext& node, Page& page) {
  page.Begin("alarm", "gauge", "1 if the alarm is active and needs attention.");
  for (const Alarm& alarm : node.alarms())
    page.Add(Label("alarm", alarm.name), alarm.is_active ? 1 : 0);
}

void WritePeers(const Host& host, Now now, const Gauges& gauges, Page& page) {
  const ClusterClock& agreed = host.replica().clock();
  page.Begin(
      "clock_offset_seconds", "gauge",
      "Offset of a member's clock from cluster time. Above one second, check NTP on that member.");
  page.Add(Label("member", std::to_string(host.replica().self().value())),
           SecondsOf(agreed.OwnError(now)));
  for (const auto& one : gauges.peers) {
    if (const std::optional<Duration> error = agreed.ErrorOf(one.first, now))
      page.Add(Label("member", std::to_string(one.first.value())), SecondsOf(*error));
  }
  page.Begin("clock_lag_seconds", "gauge",
             "Estimate of how far link delays keep this node behind cluster time. Eventual writes "
             "allow for it.");
  page.Add("", SecondsOf(agreed.lag()));
  const UnreplicatedBytes unreplicated = host.replica().Unreplicated();
  page.Begin("unreplicated_bytes", "gauge",
             "Eventual writes in this node's logs that no majority is known to hold.");
  page.Add("", unreplicated.used);
  page.Begin("unreplicated_limit_bytes", "gauge",
             "Above this many unreplicated bytes, the node refuses eventual puts.");
  if (unreplicated.limit != kNoByteLimit) page.Add("", unreplicated.limit);
  page.Begin("member_change_pending_seconds", "gauge",
             "For how long a membership change has been pending on this node; 0 if none is.");
  page.Add("",
           SecondsOf(host.replica().PendingMemberChange(now.mono).value_or(PendingChange{}).age));
  page.Begin("cluster_version", "gauge",
             "The cluster version. It rises once every member supports a higher one.");
  page.Add("", std::uint64_t{host.replica().cluster_version().value()});
  page.Begin("peer_max_cluster_version", "gauge",
             "The highest cluster version that the peer has agreed to. Shows which member holds "
             "back an upgrade.");
  for (const auto& one : gauges.peers) {
    page.Add(Label("peer", std::to_string(one.first.value())),
             std::uint64_t{host.replica().VersionSupportedBy(one.first).value()});
  }
  page.Begin("peer_up", "gauge",
             "1 if this node is connected to the peer. If 0, check the peer and the network.");
  for (const auto& [peer, seen] : gauges.peers)
    page.Add(Label("peer", std::to_string(peer.value())), seen.is_up ? 1 : 0);
  page.Begin("peer_round_trip_seconds", "gauge",
             "TCP round-trip time to the peer, measured by the kernel. A strong write needs at "
             "least one round trip.");
  for (const auto& [peer, seen] : gauges.peers) {
    if (seen.round_trip > Duration())
      page.Add(Label("peer", std::to_string(peer.value())), SecondsOf(seen.round_trip));
  }
  page.Begin("peer_send_failures_total", "counter",
             "Frames to peers that were dropped because the connection was down or its send buffer "
             "was full; the protocol retransmits. Growth indicates a slow member or network.");
  page.Add("", gauges.lost_frames);
}

void WriteCertificates(const Gauges& gauges, Page& page) {
  page.Begin("tls_certificate_expiry_timestamp_seconds", "gauge",
             "When the certificate loaded from this setting expires. Renew it and send SIGHUP.");
  for (const ProcessFacts::Certificate& one : gauges.certificates)
    page.Add(Label("setting", one.setting), one.validity.end);
}

template <class Refusals>
void WriteRefusals(const char* name, const char* help, const Refusals& refusals, Page& page) {
  page.Begin(name, "counter", help);
  for (const auto& [refusal, count] : refusals) page.Add(Label("reason", NameOf(refusal)), count);
}

void WriteNode(const Host& host, const Counters& counters, const GroupWatch& groups,
               const Gauges& gauges, Page& page) {
  const Replica& replica = host.replica();
  page.Begin("log_syncs_total", "counter", "Syncs of the log to disk.");
  page.Add("", gauges.log_syncs);
  page.Begin(
      "log_sync_seconds_total", "counter",
      "Time spent syncing the log. Divide by quorate_log_syncs_total for the mean sync latency.");
  page.Add("", SecondsOf(gauges.log_sync_time));
  page.Begin("commit_seconds", "histogram",
             "Time from the leader appending an entry until it is committed, including disk and "
             "network. Sampled: one entry at a time per namespace.");
  page.AddHistogram("", groups.commits());
  page.Begin("clients", "gauge",
             "Open client connections. At max_clients, new connections are refused.");
  page.Add("", gauges.clients);
  page.Begin("clients_refused_total", "counter",
             "Client connections refused because max_clients was reached.");
  page.Add("", counters.refused_clients);
  page.Begin("clients_evicted_total", "counter",
             "Client connections closed to stay within client_memory_mb. CLIENT LIST shows the "
             "memory of each client.");
  page.Add("", counters.evicted_clients);
  page.Begin("requests_under_way", "gauge",
             "Requests in flight. At max_requests, new requests are rejected with BUSY.");
  page.Add("", gauges.questions);
  page.Begin("request_seconds", "histogram",
             "Time from submitting a client request to the engine until the engine replies.");
  page.AddHistogram(Label("kind", "read"), counters.reads);
  page.AddHistogram(Label("kind", "write"), counters.writes);
  WriteRefusals("reads_refused_total", "Reads that were rejected, by reason.",
                counters.refused_reads, page);
  WriteRefusals("proposals_failed_total", "Writes that were definitely not applied, by reason.",
                counters.refused_writes, page);
  page.Begin(
      "proposals_in_doubt_total", "counter",
      "Writes with an unknown outcome (INDOUBT), for example after a leader failure or a timeout.");
  page.Add("", counters.unknown_outcomes);
  page.Begin("messages_dropped_total", "counter",
             "Peer messages dropped as stale, duplicate or misdirected, by reason. Small numbers "
             "are normal.");
  for (std::size_t i = 0; i < static_cast<std::size_t>(DropReason::kCount_); ++i) {
    const DropReason reason = static_cast<DropReason>(i);
    if (replica.drops(reason) > 0) page.Add(Label("reason", NameOf(reason)), replica.drops(reason));
  }
}

// One family after the other, as the format wants it.
template <class Each>
void ForEach(const Host& host, const Each& each) {
  for (const auto& [group, info] : host.replica().catalogue().namespaces()) {
    const Raft* const raft = host.replica().group(group);
    if (raft != nullptr) each(group, Label("namespace", info.name), *raft);
  }
}

void WriteRaft(const Host& host, Now now, const GroupWatch& groups, Page& page) {
  page.Begin("namespace_has_leader", "gauge",
             "1 if this node knows a leader of the namespace. If 0, check that a majority of "
             "members is up.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, raft.leader() == NodeId() ? 0 : 1);
  });
  page.Begin("namespace_is_leader", "gauge", "1 if this node is the leader of the namespace.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, raft.leads() ? 1 : 0);
  });
  page.Begin("namespace_quorum_reachable", "gauge",
             "1 if this node reaches a majority of the namespace's voters, and a leader that can "
             "commit.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, HasQuorum(host.replica(), raft, now.mono) ? 1 : 0);
  });
  page.Begin("namespace_write_unavailable_seconds_total", "counter",
             "Time during which the namespace could not accept writes through this node: it had "
             "no leader or no quorum that could take entries, was switching modes, or no waiting "
             "write succeeded for election_timeout_min_ms or longer.");
  ForEach(host, [&](GroupId group, const std::string& label, const Raft&) {
    page.Add(label, SecondsOf(groups.unavailable(group, now.mono)));
  });
  page.Begin("namespace_leader_changes_total", "counter",
             "Leader changes seen by this node. More than a few per hour indicate slow disks or an "
             "unreliable network.");
  ForEach(host, [&](GroupId group, const std::string& label, const Raft&) {
    page.Add(label, groups.leader_changes(group));
  });
  page.Begin("namespace_term", "gauge",
             "Current Raft term of the namespace. Increases with every election.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, raft.term().value());
  });
  page.Begin("namespace_proposals_pending", "gauge",
             "Log entries not yet committed, reported by the leader only. A persistently high "
             "value indicates slow disks or a slow network.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    if (raft.leads()) page.Add(label, raft.log().last().index.value() - raft.commit().value());
  });
  page.Begin("namespace_proposals_committed_total", "counter",
             "Log entries that this node has learned are committed.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, groups.committed(raft));
  });
  page.Begin("namespace_proposals_applied_total", "counter",
             "Log entries applied to this node's state store. If it falls far behind the committed "
             "count, the node cannot keep up.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, groups.applied(raft));
  });
}

void WriteModes(const Host& host, Now now, const SwitchLog& switches, Page& page) {
  page.Begin("namespace_mode", "gauge",
             "1 for the current mode of the namespace (strong or eventual).");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(absl::StrCat(label, ",", Label("mode", NameOf(raft.mode().mode))), 1);
  });
  page.Begin("namespace_epoch", "gauge",
             "Epoch of the namespace: a fencing number that increases during mode switches.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, raft.mode().epoch);
  });
  page.Begin("namespace_era", "gauge",
             "Era of the namespace: the number of completed mode switches.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(label, raft.mode().era);
  });
  page.Begin(
      "namespace_switch_phase", "gauge",
      "1 for the current phase of a mode switch; the phase is steady if no switch is in progress.");
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    page.Add(absl::StrCat(label, ",", Label("phase", NameOf(raft.mode().phase))), 1);
  });
  page.Begin("namespace_switches_aborted_total", "counter",
             "Switches to strong that were aborted, other than by an operator.");
  ForEach(host, [&](GroupId group, const std::string& label, const Raft&) {
    page.Add(label, switches.aborted(group));
  });
  page.Begin("namespace_switch_blocked_on", "gauge",
             "1 for each reason that blocks a mode switch in progress, as seen by the leader. The "
             "member label is the blocking node, or 0 if there is none.");
  ForEach(host, [&](GroupId group, const std::string& label, const Raft& raft) {
    if (raft.mode().phase == Phase::kSteady) return;
    const std::optional<SwitchOutlook> outlook = host.replica().Outlook(now, group);
    if (!outlook) return;
    for (const SwitchBlocker& blocker : outlook->blockers) {
      page.Add(absl::StrCat(label, ",", Label("why", NameOf(blocker.why)), ",",
                            Label("member", std::to_string(blocker.member.value()))),
               1);
    }
  });
}

void WriteContents(const Host& host, Page& page) {
  const auto each = [&host](const auto& show) {
    ForEach(host, [&](GroupId group, const std::string& label, const Raft&) {
      const StateMachine* const machine = host.machine(group);
      if (machine != nullptr) show(label, *machine);
    });
  };
  page.Begin("namespace_rows", "gauge", "Number of keys in this node's replica of the namespace.");
  each([&](const std::string& label, const StateMachine& machine) {
    page.Add(label, machine.size().rows);
  });
  page.Begin("namespace_bytes", "gauge",
             "Total size of the keys and values in this node's replica of the namespace.");
  each([&](const std::string& label, const StateMachine& machine) {
    page.Add(label, machine.size().bytes);
  });
  page.Begin("namespace_tombstones", "gauge",
             "Deleted keys that this node's replica still stores. Deletes in an eventual namespace "
             "leave them until every member has caught up; if the number keeps growing, look for "
             "an unreachable member.");
  each([&](const std::string& label, const StateMachine& machine) {
    page.Add(label, machine.stored().meta.row_count - machine.size().rows);
  });
  page.Begin("namespace_lww_overwrites_total", "counter",
             "Conflicts between concurrent writes in an eventual namespace. In each, "
             "last-writer-wins discards one write.");
  each([&](const std::string& label, const StateMachine& machine) {
    page.Add(label, machine.merge_counts().conflicts);
  });
}

void WriteLag(const Host& host, Now now, Page& page) {
  const auto each = [&](const auto& show) {
    ForEach(host, [&](GroupId group, const std::string& label, const Raft&) {
      const std::optional<EraFigures> figures = host.replica().Figures(now, group);
      if (figures) show(label, *figures);
    });
  };
  page.Begin("namespace_convergence_lag_seconds", "gauge",
             "Convergence lag of an eventual namespace: writes older than this have reached every "
             "member.");
  each([&](const std::string& label, const EraFigures& figures) {
    page.Add(label, SecondsOf(figures.convergence_lag));
  });
  page.Begin("namespace_replication_lag_entries", "gauge",
             "Entries that a member has not yet received. For a strong namespace, reported by the "
             "leader only.");
  const auto of_member = [](const std::string& label, NodeId member) {
    return absl::StrCat(label, ",", Label("member", std::to_string(member.value())));
  };
  each([&](const std::string& label, const EraFigures& figures) {
    for (const MemberLag& lag : figures.members)
      page.Add(of_member(label, lag.member), lag.entries);
  });
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    if (raft.mode().mode == Mode::kEventual || !raft.leads()) return;
    for (const Progress& peer : raft.leadership()->peers)
      page.Add(of_member(label, peer.node), raft.log().last().index.value() - peer.match.value());
  });
  page.Begin("namespace_divergent_members", "gauge",
             "Members whose data has diverged although they hold the same entries as the others. "
             "Indicates a bug or faulty hardware.");
  each([&](const std::string& label, const EraFigures& figures) {
    page.Add(label, figures.damaged.size());
  });
  ForEach(host, [&](GroupId, const std::string& label, const Raft& raft) {
    if (raft.mode().mode == Mode::kEventual) return;
    const bool is_outvoted = raft.state_fault() == StateFault::kDiverged;
    page.Add(label, is_outvoted ? 1 : host.replica().digests().Disagreeing(raft).size());
  });
}

}  // namespace

void Counters::OnRead(const Outcome& outcome, Duration latency) {
  reads.Add(latency);
  if (outcome.kind == OutcomeKind::kNotApplied) ++refused_reads[outcome.refusal];
}

void Counters::OnWrite(const Outcome& outcome, Duration latency) {
  writes.Add(latency);
  if (outcome.kind == OutcomeKind::kUnknown) ++unknown_outcomes;
  if (outcome.kind == OutcomeKind::kNotApplied) ++refused_writes[outcome.refusal];
}

std::string MetricsText(const NodeContext& node, const Host& host, const Monitor& monitor,
                        const Counters& counters, const Gauges& gauges) {
  const Now now = node.now;
  Page page;
  WriteAlarms(node, page);
  WritePeers(host, now, gauges, page);
  WriteNode(host, counters, monitor.groups(), gauges, page);
  WriteMonitorMetrics(node, monitor, gauges, page);
  WriteRaft(host, now, monitor.groups(), page);
  WriteModes(host, now, monitor.switches(), page);
  WriteContents(host, page);
  WriteLag(host, now, page);
  WriteCertificates(gauges, page);
  return page.Take();
}

}  // namespace quorate
