#include "node/monitor/monitor.h"

#include <utility>
#include <variant>

namespace quorate {

Monitor::Monitor(const Settings& settings, Journal& journal)
    : journal_(journal),
      groups_(settings.engine.election_timeout_min),
      health_log_(journal),
      switches_(journal),
      late_events_(journal),
      transfers_(journal),
      requests_(journal, groups_, settings.slow_request),
      loop_(journal) {}

void Monitor::OnStart(Now now) {
  now_ = now.mono;
  started_at_ = now.wall;
}

void Monitor::OnInput(Now now, const Input& input) {
  now_ = now.mono;
  if (const auto* const frame = std::get_if<FrameReceived>(&input)) {
    transfers_.OnReceived(*frame);
  } else if (const auto* const batch = std::get_if<ClientRequests>(&input)) {
    requests_.OnRequests(*batch, now_);
  } else if (const auto* const synced = std::get_if<Persisted>(&input)) {
    if (synced->took > Duration()) log_syncs_.Add(synced->took);
  } else if (const auto* const disk = std::get_if<DiskSpace>(&input)) {
    groups_.OnDiskSpace(disk->space);
    affects_all_groups_ = true;
  } else if (std::holds_alternative<LinkUp>(input) || std::holds_alternative<LinkDown>(input)) {
    affects_all_groups_ = true;
  }
}

void Monitor::OnStepped(const Replica& replica) {
  for (const Effect& effect : replica.last_effects()) {
    if (const auto* const send = std::get_if<Send>(&effect)) {
      transfers_.OnSent(replica, *send, now_);
    } else if (const auto* const reply = std::get_if<Reply>(&effect)) {
      requests_.OnReply(*reply);
    } else if (const auto* const apply = std::get_if<Apply>(&effect)) {
      for (const Entry& entry : apply->entries) applied_bytes_ += CostOf(entry);
    } else if (const auto* const merge = std::get_if<MergeEntries>(&effect)) {
      for (const OriginEntry& entry : merge->entries) applied_bytes_ += CostOf(entry);
    }
  }
  if (std::exchange(affects_all_groups_, false)) {
    for (const auto& one : replica.groups()) Look(replica, one.second);
  } else {
    for (const GroupId group : replica.touched()) {
      if (const Raft* const raft = replica.group(group)) Look(replica, *raft);
    }
  }
  transfers_.Settle(replica, now_);
}

void Monitor::Look(const Replica& replica, const Raft& raft) {
  health_log_.Look(replica, raft);
  switches_.Look(replica, raft, now_);
  transfers_.Look(replica, raft, now_);
  if (!groups_.Look(replica, raft, now_)) return;
  journal_.Say("namespace.leader", {{"namespace", replica.catalogue().DisplayName(raft.group())},
                                    {"leader", raft.leader().value()},
                                    {"term", raft.term().value()}});
}

void Monitor::EndIteration(const Replica& replica, MonoTime now) {
  requests_.EndIteration(replica, now);
  late_events_.Look(replica, now);
  if (now >= sweep_at_) {
    sweep_at_ = now + Seconds(1);
    groups_.ForgetDropped(replica);
    switches_.ForgetDropped(replica);
  }
  loop_.End(now);
}

}  // namespace quorate
