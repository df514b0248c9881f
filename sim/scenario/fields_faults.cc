// Clocks, network, disks, processes, and the budget that holds them all.
#include "sim/scenario/field_groups.h"

namespace quorate::sim {
namespace {

ClockConfig& Clocks(RunConfig& c) { return c.clocks; }
NetworkConfig& Net(RunConfig& c) { return c.network; }
PartitionConfig& Partition(RunConfig& c) { return c.network.partition; }
DiskConfig& Disk(RunConfig& c) { return c.disk; }
ProcessConfig& Process(RunConfig& c) { return c.process; }

constexpr const char* kLatency = R"({"dist":"exp","min":"0.1ms","mean":"1ms","max":"100ms"})";
constexpr std::int64_t kMostDrift = 100'000;

// A fault that shared storage or a shared host brings to every node at once.
void AddSharedEpisode(std::vector<Field>& fields, const std::string& group,
                      const std::function<Episode&(RunConfig&)>& at, std::string_view lasts,
                      std::string_view what) {
  AddEpisode(fields, group, at, lasts, what);
  Add(fields, group + ".all_nodes",
      PerRun{[at](RunConfig& c, std::int64_t v) { at(c).all_nodes_parts = v; }}, Chance("0"),
      "Share of occurrences that hit every node at once, whatever the budget.");
}

void AddPartition(std::vector<Field>& fields) {
  const std::string group = "network.partition";
  AddMtbf(fields, group + ".mtbf", PerRun{Into(Partition, &PartitionConfig::mtbf_ns)},
          "Mean time from the end of one partition to the next.");
  Add(fields, group + ".mttr", PerEvent{Into(Partition, &PartitionConfig::mttr_ns)},
      Span(R"({"dist":"exp","mean":"1s","max":"30s"})"), "How long a partition lasts.");
  Add(fields, group + ".one_way", PerRun{Into(Partition, &PartitionConfig::one_way_parts)},
      Chance("0"), "Share of partitions that cut only one direction.");
  Add(fields, group + ".clients", PerRun{Into(Partition, &PartitionConfig::clients_parts)},
      Chance("0"), "Share of partitions that also affect clients.");
  Add(fields, group + ".flap", PerRun{Into(Partition, &PartitionConfig::flap_parts)}, Chance("0"),
      "Share of partitions that flap on and off.");
  Add(fields, group + ".flap_every", PerRun{Into(Partition, &PartitionConfig::flap_every_ns)},
      {Unit::kDuration, "\"200ms\"", Milliseconds(1).ns, kHour},
      "Time between the changes of a flapping partition.");
  AddOff(fields, group);
  AddShare(fields, group + ".shapes.isolate", PerRun{Into(Partition, &PartitionConfig::isolate)},
           "3", "Weight: one node is isolated from all others.");
  AddShare(fields, group + ".shapes.halves", PerRun{Into(Partition, &PartitionConfig::halves)}, "2",
           "Weight: two groups.");
  AddShare(fields, group + ".shapes.groups", PerRun{Into(Partition, &PartitionConfig::groups)}, "1",
           "Weight: three or more groups.");
  AddShare(fields, group + ".shapes.ring", PerRun{Into(Partition, &PartitionConfig::ring)}, "1",
           "Weight: every node reaches a majority, but no two reach the same one.");
  AddShare(fields, group + ".shapes.bridge", PerRun{Into(Partition, &PartitionConfig::bridge)}, "1",
           "Weight: two groups with one node in common.");
  AddShare(fields, group + ".shapes.leader", PerRun{Into(Partition, &PartitionConfig::leader)}, "3",
           "Weight: a leader is isolated from all others.");
}

void AddFrames(std::vector<Field>& fields) {
  Add(fields, "network.latency", PerEventOfEntity{Into(Net, &NetworkConfig::latency_ns)},
      Span(kLatency), "Frame latency, per directed link between nodes.");
  Add(fields, "network.tail", PerNodeOrLink{Into(Net, &NetworkConfig::tail_parts)}, Chance("0"),
      "Share of frames that take network.tail_by longer.");
  Add(fields, "network.tail_by", PerEvent{Into(Net, &NetworkConfig::tail_ns)},
      Span(R"({"dist":"pareto","mean":"50ms","max":"2s"})"),
      "Extra latency of the frames chosen by network.tail.");
  Add(fields, "network.loss", PerNodeOrLink{Into(Net, &NetworkConfig::loss_parts)}, Chance("0"),
      "Share of frames lost, per directed link.");
  Add(fields, "network.duplicate", PerNodeOrLink{Into(Net, &NetworkConfig::duplicate_parts)},
      Chance("0"), "Share of frames that arrive twice, per directed link.");
  Add(fields, "network.reorder", PerNodeOrLink{Into(Net, &NetworkConfig::reorder_parts)},
      Chance("0"), "Share of frames that others may overtake, per directed link.");
  Add(fields, "network.reorder_by", PerEvent{Into(Net, &NetworkConfig::reorder_by_ns)},
      Span(R"({"dist":"exp","mean":"5ms","max":"500ms"})"), "Extra latency of a reordered frame.");
  Add(fields, "network.corrupt", PerNodeOrLink{Into(Net, &NetworkConfig::corrupt_parts)},
      Chance("0"), "Share of frames with a corrupt byte, per directed link.");
  Field& capacity =
      Add(fields, "network.capacity", PerNodeOrLink{Into(Net, &NetworkConfig::capacity_bytes)},
          Size("\"unlimited\"", 1),
          "Maximum bytes in flight on a directed link; further frames are dropped.");
  capacity.words = {{"unlimited", 0}};
  Field& bandwidth =
      Add(fields, "network.bandwidth", InOut(Net, &NetworkConfig::bandwidth),
          Size("\"unlimited\"", 1024),
          "Bytes per second on each directed link between nodes, until time.horizon. Messages wait "
          "in the node's real send queue.");
  bandwidth.words = {{"unlimited", 0}};
}

}  // namespace

void AddClockFields(std::vector<Field>& fields) {
  Add(fields, "clocks.wall_offset", PerNodeOrLink{Into(Clocks, &ClockConfig::wall_offset_ns)},
      {Unit::kDuration, "\"0s\"", -24 * kHour, 24 * kHour},
      "Initial offset of each node's wall clock.");
  Add(fields, "clocks.drift", PerNodeOrLink{Into(Clocks, &ClockConfig::drift_ppm)},
      {Unit::kDrift, "\"0ppm\"", -kMostDrift, kMostDrift}, "Drift of each node's wall clock.");
  Add(fields, "clocks.mono_drift", PerNodeOrLink{Into(Clocks, &ClockConfig::mono_drift_ppm)},
      {Unit::kDrift, "\"0ppm\"", -kMostDrift, kMostDrift}, "Drift of each node's monotonic clock.");
  Add(fields, "clocks.step.rate", PerNodeOrLink{Into(Clocks, &ClockConfig::step_rate)},
      {Unit::kRate, "\"0/s\"", 0, kAnyRate}, "Rate of jumps of each node's wall clock.")
      .gate = true;
  Add(fields, "clocks.step.size", PerEvent{Into(Clocks, &ClockConfig::step_by_ns)},
      {Unit::kDuration, R"(["-1s","1s"])", -24 * kHour, 24 * kHour}, "Size of a jump.");
  AddOff(fields, "clocks.step");
  AddEpisode(
      fields, "clocks.freeze", [](RunConfig& c) -> Episode& { return c.clocks.freeze; },
      R"(["100ms","2s"])", "A node's wall clock freezes");
}

void AddNetworkFields(std::vector<Field>& fields) {
  AddFrames(fields);
  AddEpisode(
      fields, "network.clog", [](RunConfig& c) -> Episode& { return c.network.clog; },
      R"(["50ms","1s"])", "A directed link holds all frames, then delivers them at once");
  AddMtbf(fields, "network.swizzle.mtbf", PerRun{Into(Net, &NetworkConfig::swizzle_mtbf_ns)},
          "Mean time between swizzles, in which links clog one by one and are freed in a different "
          "order.");
  Add(fields, "network.swizzle.for", PerEvent{Into(Net, &NetworkConfig::swizzle_for_ns)},
      Span(R"(["200ms","2s"])"), "How long one swizzle takes.");
  AddOff(fields, "network.swizzle");
  AddMtbf(fields, "network.foreign_hello.mtbf",
          PerNodeOrLink{Into(Net, &NetworkConfig::foreign_hello_mtbf_ns)},
          "Mean time between hellos that a node receives from another cluster with the same name.");
  AddOff(fields, "network.foreign_hello");
  AddEpisode(
      fields, "network.disconnect", [](RunConfig& c) -> Episode& { return c.network.disconnect; },
      R"(["1ms","500ms"])", "The connection between two nodes breaks");
  AddEpisode(
      fields, "network.drop_large", [](RunConfig& c) -> Episode& { return c.network.drop_large; },
      R"(["500ms","5s"])", "A node's links lose only large frames");
  Add(fields, "network.drop_large.above",
      PerNodeOrLink{Into(Net, &NetworkConfig::drop_large_bytes)},
      {Unit::kBytes, "\"200B\"", 1, 1 << 16}, "Size of the largest frame that passes.");
  AddPartition(fields);
  Add(fields, "network.client_latency",
      PerEventOfEntity{Into(Net, &NetworkConfig::client_latency_ns)}, Span(kLatency),
      "Latency between a client and a node.");
  Add(fields, "network.client_loss", PerNodeOrLink{Into(Net, &NetworkConfig::client_loss_parts)},
      Chance("0"), "Share of client requests and replies that are lost.");
}

void AddDiskFields(std::vector<Field>& fields) {
  Field& segment = Add(
      fields, "disk.segment_bytes", InOut(Disk, &DiskConfig::segment_bytes),
      {Unit::kBytes, "\"none\"", 256, 1 << 20},
      "If set, nodes run the real segment log, with files of this size that crashes tear, and the "
      "real write buffer. A draw with `off` selects a share of the runs.");
  segment.words = {{"none", 0}};
  Field& capacity = Add(fields, "disk.capacity", InOut(Disk, &DiskConfig::capacity_bytes),
                        Size("\"unlimited\"", 1024),
                        "Size of each node's disk, until time.horizon. A quarter of it is the "
                        "node's reserve.");
  capacity.words = {{"unlimited", 0}};
  Add(fields, "disk.sync", PerEventOfEntity{Into(Disk, &DiskConfig::sync_ns)},
      Span(R"({"dist":"exp","min":"0.1ms","mean":"1ms","max":"50ms"})"), "Duration of a log sync.");
  Add(fields, "disk.read", PerEventOfEntity{Into(Disk, &DiskConfig::read_ns)},
      Span(R"({"dist":"exp","mean":"0.2ms","max":"20ms"})"), "Duration of a log read.");
  Add(fields, "disk.work", PerEventOfEntity{Into(Disk, &DiskConfig::work_ns)},
      Span(R"({"dist":"exp","mean":"0.05ms","max":"10ms"})"),
      "Duration of one unit of state machine work.");
  Add(fields, "disk.flush", PerEventOfEntity{Into(Disk, &DiskConfig::flush_ns)},
      Span(R"({"dist":"exp","min":"0.5ms","mean":"5ms","max":"200ms"})"),
      "Duration of a state store flush.");
  Add(fields, "disk.tail", PerNodeOrLink{Into(Disk, &DiskConfig::tail_parts)}, Chance("0"),
      "Share of log reads, background reads and flushes that take disk.tail_by longer.");
  Add(fields, "disk.tail_by", PerEvent{Into(Disk, &DiskConfig::tail_ns)},
      Span(R"({"dist":"log","min":"10ms","max":"2s"})"),
      "Extra duration of the operations chosen by disk.tail.");
  Field& unsynced =
      Add(fields, "disk.crash_unsynced", PerNodeOrLink{Into(Disk, &DiskConfig::crash_unsynced)},
          {Unit::kWord, "\"lose-suffix\"", 0, 2}, "What a crash does to unsynced batches.");
  unsynced.words = {{"keep", static_cast<std::int64_t>(CrashUnsynced::kKeep)},
                    {"lose-suffix", static_cast<std::int64_t>(CrashUnsynced::kLoseSuffix)},
                    {"lose-all", static_cast<std::int64_t>(CrashUnsynced::kLoseAll)}};
  Add(fields, "disk.self_flush", PerNodeOrLink{Into(Disk, &DiskConfig::self_flush_parts)},
      Chance("0.01"), "Probability that the state store flushes by itself after a unit of work.");
  Add(fields, "disk.sync_error", PerNodeOrLink{Into(Disk, &DiskConfig::sync_error_parts)},
      Chance("0"),
      "Share of log syncs and state store flushes that fail and lose the unsynced data.");
  Add(fields, "disk.write_error", PerNodeOrLink{Into(Disk, &DiskConfig::write_error_parts)},
      Chance("0"), "Share of log appends that fail.");
  Add(fields, "disk.map_error", PerNodeOrLink{Into(Disk, &DiskConfig::map_error_parts)},
      Chance("0"), "Share of state store writes that fail.");
  Add(fields, "disk.corrupt_row", PerNodeOrLink{Into(Disk, &DiskConfig::corrupt_row_parts)},
      Chance("0"),
      "Share of reads after which a row of the log or state store is corrupt. A boot reads all "
      "rows.");
  Add(fields, "disk.lying_sync", PerNodeOrLink{Into(Disk, &DiskConfig::lying_sync_parts)},
      Chance("0"),
      "Share of log syncs that report success without making anything durable. Requires "
      "budget.over_budget.");
  AddSharedEpisode(
      fields, "disk.full", [](RunConfig& c) -> Episode& { return c.disk.full; },
      R"(["200ms","3s"])", "A disk is full");
  AddSharedEpisode(
      fields, "disk.stall", [](RunConfig& c) -> Episode& { return c.disk.stall; },
      R"(["100ms","3s"])", "A disk stalls");
  AddSharedEpisode(
      fields, "disk.slow", [](RunConfig& c) -> Episode& { return c.disk.slow; },
      R"(["500ms","5s"])", "A disk is slow");
  AddEpisode(
      fields, "disk.damage", [](RunConfig& c) -> Episode& { return c.disk.damage; },
      R"({"dist":"log","min":"10ms","max":"3s"})",
      "A disk has damage that its node must repair, and that no scrub has looked for yet");
  AddSharedEpisode(
      fields, "disk.read_errors", [](RunConfig& c) -> Episode& { return c.disk.read_errors; },
      R"(["100ms","2s"])", "A disk's reads fail, and then work again");
  AddSharedEpisode(
      fields, "disk.write_errors", [](RunConfig& c) -> Episode& { return c.disk.write_errors; },
      R"(["100ms","2s"])", "A disk's writes and syncs fail, and then work again");
  Add(fields, "disk.slow.factor", PerNodeOrLink{Into(Disk, &DiskConfig::slow_factor)},
      Number("20", 2, 10'000), "Factor by which a slow disk's operations take longer.");
  Add(fields, "disk.one_store", PerNodeOrLink{Into(Disk, &DiskConfig::one_store_parts)},
      Chance("0"),
      "Share of stalls, slowdowns, read errors and write errors that affect only the log, or only "
      "the state store.");
}

void AddProcessFields(std::vector<Field>& fields) {
  AddMtbf(fields, "process.crash.mtbf", PerNodeOrLink{Into(Process, &ProcessConfig::crash_mtbf_ns)},
          "Mean time between crashes of a node.");
  Add(fields, "process.crash.mid_turn",
      PerNodeOrLink{Into(Process, &ProcessConfig::crash_mid_turn_parts)}, Chance("0.5"),
      "Share of crashes aimed between two effects of an event-loop iteration. If the iteration "
      "ends before the chosen point, the crash follows it.");
  Add(fields, "process.crash.zone", PerRun{Into(Process, &ProcessConfig::crash_zone_parts)},
      Chance("0"), "Share of crashes that hit the node's whole zone, within the budget.");
  AddOff(fields, "process.crash");
  Add(fields, "process.aimed_crash",
      PerNodeOrLink{Into(Process, &ProcessConfig::aimed_crash_parts)}, Chance("0"),
      "Probability that a node crashes within 30ms of truncating or replacing part of a log. Half "
      "of it applies after a restart, and an eighth after a compaction.");
  Add(fields, "process.restart.after", PerEvent{Into(Process, &ProcessConfig::restart_after_ns)},
      Span(R"({"dist":"log","min":"10ms","max":"5s"})"), "How long a crashed node stays down.");
  AddSharedEpisode(
      fields, "process.pause", [](RunConfig& c) -> Episode& { return c.process.pause; },
      R"(["10ms","2s"])", "A process pauses while its clocks run");
  AddSharedEpisode(
      fields, "process.starve", [](RunConfig& c) -> Episode& { return c.process.starve; },
      R"(["500ms","3s"])", "A process gets a twentieth of the time");
  Add(fields, "process.starve.runs_every",
      PerNodeOrLink{Into(Process, &ProcessConfig::starve_runs_every_ns)},
      {Unit::kDuration, "\"100ms\"", Milliseconds(1).ns, kHour},
      "Interval at which a starved process runs.");
  AddEpisode(
      fields, "process.fork", [](RunConfig& c) -> Episode& { return c.process.fork; },
      R"(["1s","3s"])",
      "A node restarts with the disk of its last image, partitioned from most peers");
  Add(fields, "process.wipe", PerNodeOrLink{Into(Process, &ProcessConfig::wipe_parts)}, Chance("0"),
      "Share of crashes that wipe the node's disk, within budget.wiped. The node then refuses to "
      "start.");
  Add(fields, "process.old_image", PerNodeOrLink{Into(Process, &ProcessConfig::old_image_parts)},
      Chance("0"),
      "Share of crashes that restore the node's whole disk from its last image: a third as "
      "a copy of the files, and the others as a rollback.");
  Add(fields, "process.image_every", PerNodeOrLink{Into(Process, &ProcessConfig::image_mtbf_ns)},
      {Unit::kDuration, "\"1s\"", Milliseconds(1).ns, kHour},
      "Mean time between images of a node's disk, for process.old_image and process.fork.");
  Field& down =
      Add(fields, "budget.down", PerRun{[](RunConfig& c, std::int64_t v) { c.budget.down = v; }},
          Number("\"minority\"", 0, 9),
          "Maximum nodes that random faults may take out of service at once.");
  down.words = {{"none", 0}, {"minority", kMinority}, {"all", kAllNodes}};
  Field& wiped =
      Add(fields, "budget.wiped", PerRun{[](RunConfig& c, std::int64_t v) { c.budget.wiped = v; }},
          Number("\"none\"", 0, 9),
          "Maximum nodes that process.wipe may wipe; they count towards budget.down.");
  wiped.words = {{"none", 0}, {"minority", kMinority}, {"all", kAllNodes}};
  Field& states =
      Add(fields, "budget.damaged_states",
          PerRun{[](RunConfig& c, std::int64_t v) { c.budget.damaged_states = v; }},
          Number("\"minority\"", 1, 9),
          "Maximum nodes whose state stores disk.damage and disk.read_errors may hit at "
          "once.");
  states.words = {{"minority", 0}, {"all", 9}};
  Field& bound = Add(fields, "budget.clock_bound",
                     PerRun{[](RunConfig& c, std::int64_t v) {
                              c.budget.enforce_clock_bound = v != 0;
                              c.budget.clock_bound_ns = v;
                            },
                            [](const RunConfig& c) {
                              return c.budget.enforce_clock_bound ? c.budget.clock_bound_ns : 0;
                            }},
                     {Unit::kDuration, "\"none\"", Milliseconds(1).ns, 24 * kHour},
                     "Maximum error of any wall clock (\"enforce\" = 500ms). Random faults stay "
                     "within it; fixed or scheduled ones that exceed it are refused.");
  bound.words = {{"none", 0}, {"enforce", Milliseconds(500).ns}};
  Add(fields, "budget.over_budget",
      YesOrNo{[](RunConfig& c, bool is_on) { c.budget.over_budget = is_on; }},
      {Unit::kWord, "false", 0, 0},
      "Goes beyond the fault model: no fault is withheld, and only the weaker promise is checked. "
      "Lying syncs and wiping all nodes require it.");
}

}  // namespace quorate::sim
