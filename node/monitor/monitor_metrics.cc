#include "node/monitor/monitor_metrics.h"

#include <array>
#include <utility>

#include "net/api/readiness.h"
#include "node/monitor/resources.h"

namespace quorate {
namespace {

void WriteResourceMetrics(const Gauges& gauges, Page& page) {
  const ResourceUsage& usage = gauges.process;
  const DiskUsage& disk = gauges.disk;
  const auto gauge = [&page](const char* name, ResourceUsage::Figure value, const char* help) {
    page.Begin(name, "gauge", help);
    if (value) page.Add("", *value);
  };
  gauge("disk_size_bytes", disk.disks.fullest.size,
        "Size of the file system of the data directory. If the stores are on several, it is the "
        "one with the least free space.");
  gauge("disk_free_bytes", disk.disks.fullest.free,
        "Space on that file system that is available to the node.");
  gauge("disk_reserve_bytes", gauges.disk_reserve_bytes,
        "The disk_reserve_mb setting. With less free space, writes are rejected with NOSPACE.");
  gauge("disk_inodes", disk.disks.fullest.inodes,
        "Inodes of that file system. Absent if it has no fixed number.");
  gauge("disk_free_inodes", disk.disks.fullest.free_inodes,
        "Inodes that are available to the node. Each file needs one.");
  gauge("disk_reserve_inodes", gauges.disk_reserve_inodes,
        "With fewer free inodes, writes are rejected with NOSPACE, unless disk_reserve_mb is 0.");
  page.Begin("disk_used_bytes", "gauge", "Disk space used by the log store and the state store.");
  if (disk.stores.log) page.Add(Label("store", "log"), *disk.stores.log);
  if (disk.stores.state) page.Add(Label("store", "state"), *disk.stores.state);
  gauge("state_index_bytes", gauges.state_indexes.total_bytes,
        "Size of the indexes and filters of the state store's files.");
  gauge("state_index_cache_bytes", gauges.state_indexes.cached_bytes,
        "The part of cache_mb that they get. If it is less than their size, uncached reads slow "
        "down.");
  gauge("memory_resident_bytes", usage.resident, "Resident memory (RSS) of the process.");
  gauge("memory_limit_bytes", usage.memory_limit,
        "Memory limit of the process's control group, or else the machine's memory.");
  gauge("open_fds", usage.open_descriptors, "Open file descriptors, including connections.");
  gauge("max_fds", usage.max_descriptors, "Limit on open file descriptors.");
  page.Begin("cpu_seconds_total", "counter", "CPU time used by all threads of the process.");
  page.Add("", SecondsOf(usage.cpu));
}

void WriteLoopMetrics(const LoopWatch& loop, Page& page) {
  page.Begin("event_loop_iteration_seconds", "histogram",
             "Duration of an event-loop iteration, including any delay in waking up. Requests and "
             "heartbeats wait for that long.");
  page.AddHistogram("", loop.iterations());
  page.Begin("event_loop_stalls_total", "counter",
             "Event-loop iterations of 100 ms or longer. Check for a slow disk, swapping or CPU "
             "throttling.");
  page.Add("", loop.stalls());
  page.Begin("event_loop_stall_seconds_total", "counter", "Total duration of those stalls.");
  page.Add("", SecondsOf(loop.stalled()));
}

void WriteTransferMetrics(const TransferWatch& transfers, Page& page) {
  const std::array directions = {std::pair(Label("direction", "send"), transfers.sent()),
                                 std::pair(Label("direction", "receive"), transfers.received())};
  page.Begin("snapshot_transfers_active", "gauge", "Snapshot transfers in progress.");
  for (const auto& [label, counts] : directions) page.Add(label, counts.active);
  page.Begin("snapshot_transfers_total", "counter",
             "Snapshot transfers that were completed or aborted. Repeated aborts mean that a "
             "member cannot catch up.");
  for (const auto& [label, counts] : directions) {
    page.Add(absl::StrCat(label, ",", Label("result", "completed")), counts.completed);
    page.Add(absl::StrCat(label, ",", Label("result", "aborted")), counts.aborted);
  }
  page.Begin("snapshot_bytes_total", "counter",
             "Bytes of snapshot chunks, including retransmissions.");
  for (const auto& [label, counts] : directions) page.Add(label, counts.bytes);
}

void WriteLateMetrics(const NodeContext& node, const Gauges& gauges, Page& page) {
  std::vector<std::pair<std::string, LateSummary>> used;
  for (const auto& [group, name] : node.view.Namespaces()) {
    LateSummary late = node.view.LateOf(group);
    if (late.is_used) used.emplace_back(Label("namespace", name), std::move(late));
  }
  page.Begin("namespace_fallback_allowed", "gauge",
             "1 if the namespace allows fallback. This and the other metrics of fallback and late "
             "writes omit namespaces that have never used either.");
  for (const auto& [label, late] : used) page.Add(label, late.allows_fallback ? 1 : 0);
  page.Begin("namespace_fallback_active", "gauge",
             "1 while this node serves the namespace without a quorum.");
  for (const auto& [label, late] : used)
    page.Add(label, late.fallback.phase == FallbackPhase::kActive ? 1 : 0);
  page.Begin("namespace_fallback_bytes", "gauge",
             "Memory of this node's undecided fallback writes.");
  for (const auto& [label, late] : used) page.Add(label, late.fallback.overlay_bytes);
  page.Begin("namespace_late_owing_members", "gauge", "Members that may still hold late writes.");
  for (const auto& [label, late] : used) page.Add(label, late.owed_by.size());
  page.Begin("namespace_late_pending_entries", "gauge",
             "Log entries with late writes that this node has yet to deliver.");
  for (const auto& [label, late] : used) page.Add(label, late.pending_entries);
  page.Begin("namespace_late_applied_total", "counter", "Late writes that were applied.");
  for (const auto& [label, late] : used) page.Add(label, late.applied_total);
  page.Begin("namespace_late_listed_total", "counter", "Writes that were added to the late list.");
  for (const auto& [label, late] : used) page.Add(label, late.listed_total);
  page.Begin("namespace_late_unreadable_entries_total", "counter",
             "Log entries with late writes that were lost to damage.");
  for (const auto& [label, late] : used) page.Add(label, late.unreadable_total);
  page.Begin("namespace_late_list_records", "gauge", "Writes in the late list.");
  for (const auto& [label, late] : used) page.Add(label, late.list_records);
  page.Begin(
      "namespace_late_list_bytes", "gauge",
      "Size of the late list. Above 256 MiB it blocks fallback and switches without a member.");
  for (const auto& [label, late] : used) page.Add(label, late.list_bytes);
  page.Begin("fallback_limit_bytes", "gauge",
             "Limit on the memory of fallback writes, in all namespaces together.");
  page.Add("", gauges.fallback_limit_bytes);
}

}  // namespace

void WriteMonitorMetrics(const NodeContext& node, const Monitor& monitor, const Gauges& gauges,
                         Page& page) {
  page.Begin("slow_requests_total", "counter", "Requests that took slow_request_ms or longer.");
  page.Add("", monitor.requests().slow_requests());
  WriteResourceMetrics(gauges, page);
  WriteLoopMetrics(monitor.loop(), page);
  WriteTransferMetrics(monitor.transfers(), page);
  WriteLateMetrics(node, gauges, page);
  page.Begin("ready", "gauge", "1 if /readyz returns 200.");
  page.Add("", IsReady(node) ? 1 : 0);
  page.Begin("namespace_ready", "gauge",
             "1 if this node's replica of the namespace serves requests and has caught up.");
  for (const auto& [group, name] : node.view.Namespaces())
    page.Add(Label("namespace", name), node.view.WhyNotReady(group) == nullptr ? 1 : 0);
}

std::string ProcessMetricsText(const Monitor& monitor, const ResourceUsage& usage) {
  Page page("process_");
  const auto gauge = [&page](const char* name, ResourceUsage::Figure value, const char* help) {
    page.Begin(name, "gauge", help);
    if (value) page.Add("", *value);
  };
  page.Begin("cpu_seconds_total", "counter", "User and system CPU time of the process.");
  page.Add("", SecondsOf(usage.cpu));
  gauge("open_fds", usage.open_descriptors, "Open file descriptors.");
  gauge("max_fds", usage.max_descriptors, "Limit on open file descriptors.");
  gauge("resident_memory_bytes", usage.resident, "Resident memory (RSS).");
  gauge("virtual_memory_bytes", usage.mapped, "Virtual memory.");
  gauge("virtual_memory_max_bytes", usage.max_mapped, "Limit on virtual memory.");
  page.Begin("start_time_seconds", "gauge", "When the node started, in Unix time.");
  page.Add("", SecondsOf(Duration{monitor.started_at().ns}));
  return page.Take();
}

}  // namespace quorate
