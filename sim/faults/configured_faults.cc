#include "sim/faults/configured_faults.h"

#include <algorithm>
#include <utility>

#include "sim/faults/random.h"

namespace quorate::sim {
namespace {

class Names {
 public:
  void Add(bool configured, std::string name) {
    if (configured) names_.push_back(std::move(name));
  }
  std::vector<std::string> Take() { return std::move(names_); }

 private:
  std::vector<std::string> names_;
};

bool Comes(const Episode& episode) { return episode.mtbf_ns.Highest() > 0; }
bool On(const PerEntity& parts) { return parts.Highest() > 0; }

void AddPartitions(const PartitionConfig& config, Names& names) {
  const std::vector<std::int64_t> shares = SharesOfShapes(config);
  bool any = false;
  for (std::size_t i = 0; i < shares.size(); ++i) {
    if (shares[i] == 0) continue;
    any = true;
    const std::string name =
        std::string("network.partition.") + NameOf(static_cast<PartitionShape>(i));
    // A ring is cut both ways, whatever was drawn.
    const bool ring = static_cast<PartitionShape>(i) == PartitionShape::kRing;
    names.Add(ring || config.one_way_parts < kWhole, name);
    names.Add(!ring && config.one_way_parts > 0, name + ".one_way");
  }
  names.Add(any && config.flap_parts > 0 && config.flap_every_ns > 0, "network.partition.flapping");
}

void AddNetwork(const NetworkConfig& config, bool has_peers, Names& names) {
  names.Add(On(config.loss_parts) || On(config.client_loss_parts), "network.drop");
  names.Add(On(config.duplicate_parts), "network.duplicate");
  names.Add(On(config.reorder_parts), "network.reorder");
  names.Add(On(config.tail_parts), "network.delay");
  names.Add(On(config.corrupt_parts), "network.corrupt");
  names.Add(On(config.capacity_bytes), "network.overflow");
  if (!has_peers) return;
  names.Add(Comes(config.clog) || config.swizzle_mtbf_ns > 0, "network.held");
  const bool partitions = config.partition.mtbf_ns > 0;
  if (partitions) AddPartitions(config.partition, names);
  names.Add(partitions || Comes(config.disconnect), "network.cut");
}

void AddProcess(const ProcessConfig& config, std::int64_t zones, Names& names) {
  names.Add(Comes(config.fork), "network.cut");
  const bool crashes = config.crash_mtbf_ns.Highest() > 0;
  if (!crashes && config.aimed_crash_parts.AlwaysZero()) return;
  names.Add(!config.crash_mid_turn_parts.AlwaysZero(), "process.crash_mid_turn");
  names.Add(config.crash_zone_parts > 0 && zones > 0, "process.crash_zone");
  names.Add(!config.old_image_parts.AlwaysZero(), "process.image");
  names.Add(!config.old_image_parts.AlwaysZero(), "process.old_image");
  for (const char* loss : {"process.wipe", "process.wipe_log", "process.wipe_map"}) {
    names.Add(!config.wipe_parts.AlwaysZero(), loss);
  }
}

void AddDisk(const DiskConfig& config, Names& names) {
  names.Add(On(config.self_flush_parts), "disk.self_flush");
  names.Add(On(config.tail_parts), "disk.tail");
  names.Add(On(config.sync_error_parts), "disk.sync_error");
  names.Add(On(config.write_error_parts), "disk.write_error");
  names.Add(On(config.map_error_parts), "disk.map_error");
  names.Add(On(config.corrupt_row_parts), "disk.corrupt_row");
  names.Add(On(config.lying_sync_parts), "disk.lying_sync");
}

// With what comes along.
void AddSchedule(const std::vector<ScheduleEntry>& schedule, Names& names) {
  for (const ScheduleEntry& entry : schedule) {
    const Action& action = entry.action;
    names.Add(true, std::string("scheduled.") + NameOf(action));
    names.Add(std::holds_alternative<WipeAction>(action), "process.wipe");
    names.Add(std::holds_alternative<OldImageAction>(action), "process.old_image");
    names.Add(std::holds_alternative<LyingSyncAction>(action), "disk.lying_sync");
    names.Add(std::holds_alternative<CorruptAction>(action), "disk.corrupt_row");
    const CrashAction* crash = std::get_if<CrashAction>(&action);
    names.Add(crash != nullptr && crash->lose == Loss::kRow, "disk.other_row");
    names.Add(crash != nullptr && crash->lose == Loss::kStrongRow, "disk.stray_row");
    names.Add(TraitsOf(action).ends == Ends::kAtDeadlineOrHeal, "network.cut");
    const bool holds =
        std::holds_alternative<ClogAction>(action) || std::holds_alternative<SwizzleAction>(action);
    names.Add(holds, "network.held");
  }
}

// Whether a process is ever started again before the core is healed.
bool Restarts(const RunConfig& config) {
  const bool fails = On(config.disk.sync_error_parts) || On(config.disk.write_error_parts) ||
                     On(config.disk.map_error_parts);
  return fails || config.process.crash_mtbf_ns.Highest() > 0 ||
         std::any_of(config.schedule.begin(), config.schedule.end(), [](const ScheduleEntry& one) {
           return TraitsOf(one.action).ends == Ends::kAtRestart ||
                  std::holds_alternative<WriteErrorAction>(one.action) ||
                  std::holds_alternative<MapErrorAction>(one.action) ||
                  std::holds_alternative<SyncErrorAction>(one.action);
         });
}

}  // namespace

std::vector<std::string> ConfiguredFaults(const RunConfig& config) {
  Names names;
  // A node alone has no links to others, but its clients have links to it.
  const bool has_peers = config.cluster.nodes > 1;
  for (const RandomFault& fault : RandomFaultsOf(config))
    names.Add(fault.rate.is_on && (has_peers || !fault.key.starts_with("network.")), fault.key);
  // The rest are faults of single frames and operations, and the variants and consequences of faults.
  AddNetwork(config.network, has_peers, names);
  AddProcess(config.process, config.cluster.zones, names);
  AddDisk(config.disk, names);
  names.Add(On(config.clocks.step_rate) && config.clocks.step_by_ns.min < 0, "clock.step_back");
  if (config.has_programs()) {
    names.Add(config.programs.lost_request_parts > 0, "programs.lost_request");
    names.Add(config.programs.lost_reply_parts > 0, "programs.lost_reply");
    names.Add(config.programs.pause_parts > 0, "programs.pause");
    names.Add(config.programs.hold_parts > 0, "programs.hold");
    names.Add(config.programs.late_request_parts > 0, "programs.late_request");
    names.Add(config.programs.kill_parts > 0, "programs.kill");
    names.Add(config.programs.refuse_parts > 0, "programs.refuse");
    names.Add(config.programs.silence_parts > 0, "programs.silence");
    names.Add(config.programs.idle_close_parts > 0, "programs.idle_close");
    const bool has_skew = config.programs.clock_skew_ns > 0;
    names.Add(has_skew && config.programs.clock_offset_parts > 0, "programs.clock_offset");
    names.Add(has_skew && config.programs.clock_step_parts > 0, "programs.clock_step");
    const bool has_services = config.programs.services > 0;
    names.Add(has_services && config.programs.sigterm_parts > 0, "programs.sigterm");
    names.Add(has_services && config.programs.sigkill_parts > 0, "programs.sigkill");
  }
  names.Add(config.workload.change_members_rate > 0 && has_peers, "members.change");
  AddSchedule(config.schedule, names);
  names.Add(Restarts(config), "process.crash_in_recovery");
  return names.Take();
}

}  // namespace quorate::sim
