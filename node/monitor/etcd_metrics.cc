#include "node/monitor/etcd_metrics.h"

#include <algorithm>
#include <array>
#include <optional>

#include "absl/numeric/int128.h"
#include "node/monitor/monitor.h"

namespace quorate {
namespace {

// As Go prints them, by number.
constexpr std::array kGrpcCodeNames = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

std::string LabelsOfCall(const FinishedCall& call) {
  const std::size_t dot = call.method.rfind('.');
  const char* type = call.streams_responses ? "server_stream" : "unary";
  if (call.streams_requests) type = call.streams_responses ? "bidi_stream" : "client_stream";
  return absl::StrCat(Label("grpc_method", call.method.substr(dot + 1)), ",",
                      Label("grpc_service", call.method.substr(0, dot)), ",",
                      Label("grpc_type", type));
}

// etcd writes member IDs in hexadecimal.
std::string LabelOfPeer(NodeId peer) { return Label("To", absl::StrCat(absl::Hex(peer.value()))); }

// A namespace that this node lacks has no leader, so that the alert fires.
void WriteEtcdServer(const NodeContext& node, const GroupWatch& groups, Page& page) {
  const std::optional<GroupId> group = node.view.FindNamespace(node.settings.etcd_namespace);
  const GroupStatus raft =
      group ? node.view.StatusOf(*group).value_or(GroupStatus()) : GroupStatus();
  const GroupWatch::WriteCounts writes = group ? groups.writes(*group) : GroupWatch::WriteCounts();
  const auto add = [&page](const char* name, const char* type, std::uint64_t value,
                           const char* help) {
    page.Begin(name, type, help);
    page.Add("", value);
  };
  add("etcd_server_has_leader", "gauge", raft.leader == NodeId() ? 0 : 1,
      "1 if this node knows a leader of the etcd namespace.");
  add("etcd_server_is_leader", "gauge", raft.leads ? 1 : 0,
      "1 if this node is the leader of the etcd namespace.");
  add("etcd_server_leader_changes_seen_total", "counter", group ? groups.leader_changes(*group) : 0,
      "Leader changes of the etcd namespace that this node has seen.");
  add("etcd_server_proposals_committed_total", "counter", raft.commit.value(),
      "The commit index of the etcd namespace.");
  add("etcd_server_proposals_applied_total", "counter", raft.applied.value(),
      "The index up to which this node has applied the log of the etcd namespace.");
  add("etcd_server_proposals_pending", "gauge", writes.in_flight,
      "Writes to the etcd namespace that wait on this node. A batch counts once.");
  add("etcd_server_proposals_failed_total", "counter", writes.failed,
      "Writes to the etcd namespace through this node that were rejected or have an unknown "
      "outcome. A batch counts once.");
}

void WriteEtcdSizes(const NodeContext& node, const Gauges& gauges, Page& page) {
  const std::optional<GroupId> group = node.view.FindNamespace(node.settings.etcd_namespace);
  const std::optional<StateSummary> state = group ? node.view.StateOf(*group) : std::nullopt;
  std::optional<std::uint64_t> size;
  std::optional<std::uint64_t> limit;
  if (state) {
    // etcd's alerts divide the size by the limit. The history fills the disk, but does not count against a quota.
    const Quota& quota = state->quota;
    const bool counts_history = quota.bytes == 0 && state->history() != nullptr;
    const std::uint64_t bytes = state->size.bytes + (counts_history ? state->history()->bytes : 0);
    size = bytes;
    const auto limit_to = [&limit](std::uint64_t most) {
      limit = std::min(limit.value_or(most), most);
    };
    if (const ResourceUsage::Figure free = gauges.disk.disks.fullest.free)
      limit_to(bytes + *free - std::min(*free, gauges.disk_reserve_bytes));
    if (quota.bytes != 0) limit_to(quota.bytes);
    if (quota.rows != 0 && state->size.rows != 0) {
      const absl::uint128 when_full = absl::uint128(bytes) * quota.rows / state->size.rows;
      if (absl::Uint128High64(when_full) == 0) limit_to(absl::Uint128Low64(when_full));
    }
  }
  const auto add = [&page](const char* name, std::optional<std::uint64_t> value, const char* help) {
    page.Begin(name, "gauge", help);
    if (value) page.Add("", *value);
  };
  add("etcd_mvcc_db_total_size_in_bytes", size,
      "Size of the keys and values of the etcd namespace, before compression. It includes the "
      "history unless the namespace has a byte quota.");
  add("etcd_mvcc_db_total_size_in_use_in_bytes", size,
      "The same size, because the state store needs no defragmentation.");
  add("etcd_server_quota_backend_bytes", limit,
      "That size when writes will be rejected: at the quota of the namespace, or when the "
      "disk is down to its reserve.");
}

}  // namespace

void EtcdMetrics::OnCall(const FinishedCall& call) {
  auto found = calls_.find(call.method);
  if (found == calls_.end())
    found = calls_.emplace(call.method, Calls{LabelsOfCall(call), {{0, 0}}, {}}).first;
  ++found->second.by_code[call.code];
  found->second.times.Add(call.took);
}

void EtcdMetrics::SamplePeers(const std::map<NodeId, PeerGauges>& peers, MonoTime now) {
  sample_at_ = now + Seconds(1);
  std::erase_if(peers_, [&peers](const auto& one) { return !peers.contains(one.first); });
  for (const auto& [id, seen] : peers) {
    Peer& peer = peers_[id];
    if (!seen.is_up) ++peer.seconds_down;
    if (seen.is_up && seen.round_trip > Duration()) peer.round_trips.Add(seen.round_trip);
  }
}

void EtcdMetrics::WritePeerSamples(Page& page) const {
  page.Begin("etcd_network_peer_sent_failures_total", "counter",
             "Periodic messages, one a second, that could not be sent because the peer was not "
             "connected.");
  for (const auto& [id, peer] : peers_) page.Add(LabelOfPeer(id), peer.seconds_down);
  page.Begin("etcd_network_peer_round_trip_time_seconds", "histogram",
             "TCP round-trip time to the peer, sampled once a second.");
  for (const auto& [id, peer] : peers_) page.AddHistogram(LabelOfPeer(id), peer.round_trips);
}

void EtcdMetrics::WriteCalls(Page& page) const {
  page.Begin("grpc_server_handled_total", "counter",
             "Finished calls of the etcd API, by method and status code.");
  for (const auto& [method, calls] : calls_) {
    for (const auto& [code, count] : calls.by_code) {
      const char* const name = kGrpcCodeNames.at(static_cast<std::size_t>(code));
      page.Add(absl::StrCat(Label("grpc_code", name), ",", calls.labels), count);
    }
  }
  page.Begin("grpc_server_handling_seconds", "histogram",
             "Duration of the calls of the etcd API, by method.");
  for (const auto& [method, calls] : calls_) page.AddHistogram(calls.labels, calls.times);
}

std::string EtcdMetrics::Text(const NodeContext& node, const Monitor& monitor,
                              const Gauges& gauges) const {
  if (node.settings.etcd_namespace.empty()) return "";
  Page page("");
  WriteEtcdServer(node, monitor.groups(), page);
  WriteEtcdSizes(node, gauges, page);
  page.Begin("etcd_disk_wal_fsync_duration_seconds", "histogram",
             "Duration of the syncs of the log, which all namespaces share.");
  page.AddHistogram("", monitor.log_syncs());
  WritePeerSamples(page);
  WriteCalls(page);
  return page.Take();
}

}  // namespace quorate
