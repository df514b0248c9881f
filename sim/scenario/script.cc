#include "sim/scenario/script.h"

#include <algorithm>
#include <array>

#include "sim/scenario/config.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

std::string NameOfEnd(const LinkEnd& end) { return Cat(end.is_client ? "c" : "n", end.number); }

}  // namespace

std::string NameOf(const LinkName& link) {
  return Cat(NameOfEnd(link.from), ">", NameOfEnd(link.to));
}

std::int64_t ScriptedNode::*UsualTimeOf(NodeSite site) {
  switch (site) {
    case NodeSite::kSync:
      return &ScriptedNode::sync_ns;
    case NodeSite::kRead:
      return &ScriptedNode::read_ns;
    case NodeSite::kWork:
      return &ScriptedNode::work_ns;
    case NodeSite::kFlush:
      return &ScriptedNode::flush_ns;
    case NodeSite::kRestart:
      return &ScriptedNode::restart_ns;
    case NodeSite::kSyncError:
    case NodeSite::kWriteError:
    case NodeSite::kMapError:
    case NodeSite::kCorrupt:
    case NodeSite::kLyingSync:
    case NodeSite::kTail:
    case NodeSite::kSelfFlush:
    case NodeSite::kRecoveryCrash:
    case NodeSite::kCrash:
      break;
  }
  return nullptr;
}

const char* NameOf(NodeSite site) {
  static constexpr std::array kKeys = {"sync",       "read",        "work",           "flush",
                                       "sync_error", "write_error", "map_error",      "corrupt_row",
                                       "self_flush", "restart",     "recovery_crash", "crash",
                                       "lying_sync", "tail"};
  static_assert(kKeys.size() == kNodeSites);
  return kKeys.at(static_cast<std::size_t>(site));
}

std::size_t ScheduledOperationsOf(const RunConfig& config) {
  std::size_t count = 0;
  for (const ScheduleEntry& entry : config.schedule)
    count += std::holds_alternative<OperationAction>(entry.action) ? 1 : 0;
  for (const AimedStep& step : config.aim.plan) count += step.commands.size();
  return count;
}

std::size_t DrawnClientsOf(const RunConfig& config) {
  const WorkloadConfig& work = config.workload;
  return ScheduledOperationsOf(config) +
         static_cast<std::size_t>(work.clients + 1 + (HasBursts(config) ? work.burst.clients : 0) +
                                  work.connections.clients);
}

std::size_t ClientsOf(const RunConfig& config) {
  std::size_t count = 0;
  const auto meet = [&count](const LinkName& link) {
    for (const LinkEnd& end : {link.from, link.to}) {
      if (end.is_client) count = std::max<std::size_t>(count, end.number + 1u);
    }
  };
  for (const ScriptedOperation& operation : config.script->operations)
    count = std::max<std::size_t>(count, operation.client + 1u);
  for (const ScriptedLink& link : config.script->links) meet(link.link);
  for (const FrameDeviation& frame : config.script->frames) meet(frame.link);
  for (const ScheduleEntry& entry : config.schedule) {
    if (const CutAction* cut = std::get_if<CutAction>(&entry.action)) {
      for (const LinkName& link : cut->links) meet(link);
    } else if (const ClogAction* clog = std::get_if<ClogAction>(&entry.action)) {
      for (const LinkName& link : clog->links) meet(link);
    }
  }
  return count;
}

}  // namespace quorate::sim
