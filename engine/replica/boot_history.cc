#include "engine/replica/boot_history.h"

#include <algorithm>

namespace quorate {

// A disk without past boots has made no promise that peers count.
BootHistory::BootHistory(const Recovered& recovered, std::size_t max_boots)
    : past_boots_(recovered.past_boots), is_copy_(recovered.is_copy && !past_boots_.empty()) {
  if (past_boots_.size() > max_boots)
    past_boots_.erase(past_boots_.begin(),
                      past_boots_.end() - static_cast<std::ptrdiff_t>(max_boots));
}

void BootHistory::Start(ReplicaContext& context) {
  if (is_copy_) BeginRecovery(context, Raft::Evidence::kLasts);
}

void BootHistory::OnLinkUp(const StepContext& step) {
  wait_ends_at_ = std::min(wait_ends_at_, step.now.mono + step.options.start_wait);
}

// No link comes up before the catalogue is replayed, so the version is known before any reply has to carry the flag.
void BootHistory::EndWaitIfDue(ReplicaContext& context) {
  if (!is_waiting_) return;
  const bool is_unsupported =
      context.catalogue.version() < kClusterVersion8 && !context.groups.at(kSystemGroup).replays();
  if (!is_unsupported && context.step.now.mono < wait_ends_at_) return;
  context.step.is_waiting = is_waiting_ = false;
  for (auto& [group, raft] : context.groups.all()) {
    if (!raft.recovery().is_waiting()) continue;
    SOMETIMES(!is_unsupported && context.step.options.start_wait > Duration(),
              "start.wait_ran_out");
    raft.EndWait(context.step);
    context.groups.Touch(group);
  }
}

void BootHistory::Store(ReplicaContext& context) {
  if (!counted_from_) counted_from_ = context.step.out.Record(SetPastBoots{past_boots_});
}

void BootHistory::OnOldDisk(ReplicaContext& context) {
  if (claim_write_) return;
  past_boots_.clear();
  claim_write_ = context.step.out.Record(SetPastBoots{});
  counted_from_ = counted_from_.value_or(*claim_write_);
  BeginRecovery(context, Raft::Evidence::kPasses);
}

void BootHistory::BeginRecovery(ReplicaContext& context, Raft::Evidence evidence) {
  found_old_at_ = context.step.now.mono;
  for (auto& [group, raft] : context.groups.all()) {
    raft.BeginRecovery(context.step, evidence);
    context.groups.Touch(group);
  }
  context.step.is_recovering = context.groups.at(kSystemGroup).recovery().may_have_forgotten();
}

PersistSeq BootHistory::SyncedWrites(PersistSeq durable) const {
  return counted_from_ && *counted_from_ <= durable ? durable : PersistSeq();
}

}  // namespace quorate
