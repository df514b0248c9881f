#include "node/monitor/switch_log.h"

#include <algorithm>
#include <utility>

#include "engine/api/late_summary.h"

namespace quorate {

void SwitchLog::Look(const Replica& replica, const Raft& raft, MonoTime now) {
  const ModeState& mode = raft.mode();
  const auto [found, is_new] = groups_.try_emplace(raft.group());
  Seen& seen = found->second;
  if (is_new) seen = {.mode = mode, .last_at_boot = raft.log().last().index};
  const bool was_replaying = std::exchange(seen.replays, raft.replays());
  if (mode.epoch <= seen.mode.epoch) return;
  if (!was_replaying && raft.applied() > seen.last_at_boot)
    LogChange(replica.catalogue().DisplayName(raft.group()), mode, now, seen);
  seen.mode = mode;
  const bool is_steady = mode.phase == Phase::kSteady;
  const bool has_started = mode.phase == Phase::kPredrain;
  seen.started_at = is_steady ? kNever : has_started ? now : std::min(seen.started_at, now);
  seen.fenced_at = is_steady || has_started ? kNever : now;
}

void SwitchLog::LogChange(const std::string& name, const ModeState& mode, MonoTime now,
                          Seen& seen) {
  const auto ms_since = [now](MonoTime time) { return (now - std::min(time, now)).ns / 1'000'000; };
  if (mode.phase == Phase::kPredrain) {
    journal_.Say(
        "switch.started",
        {{"namespace", name}, {"epoch", mode.epoch}, {"without", NodeIdsText(mode.absent)}});
  } else if (mode.phase != Phase::kSteady) {
    journal_.Say("switch.fenced", {{"namespace", name}, {"epoch", mode.epoch}});
  } else if (mode.given_up == GivenUp::kNot) {
    journal_.Say("switch.completed", {{"namespace", name},
                                      {"mode", NameOf(mode.mode)},
                                      {"epoch", mode.epoch},
                                      {"duration_ms", ms_since(seen.started_at)},
                                      {"fenced_ms", ms_since(seen.fenced_at)}});
  } else {
    if (mode.given_up != GivenUp::kByOrder) ++seen.aborted;
    journal_.Say("switch.aborted", {{"namespace", name},
                                    {"why", NameOf(mode.given_up)},
                                    {"member", mode.blocked_by.value()},
                                    {"epoch", mode.epoch},
                                    {"duration_ms", ms_since(seen.started_at)},
                                    {"fenced_ms", ms_since(seen.fenced_at)}});
  }
}

void SwitchLog::ForgetDropped(const Replica& replica) {
  if (groups_.size() == replica.groups().size()) return;
  std::erase_if(groups_, [&](const auto& one) { return replica.group(one.first) == nullptr; });
}

std::uint64_t SwitchLog::aborted(GroupId group) const {
  const auto seen = groups_.find(group);
  return seen == groups_.end() ? 0 : seen->second.aborted;
}

}  // namespace quorate
