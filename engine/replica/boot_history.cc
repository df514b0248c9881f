#include "engine/replica/boot_history.h"

namespace quorate {

BootHistory::BootHistory(const Recovered& recovered, std::size_t max_boots)
    : past_boots_(recovered.past_boots) {
  if (past_boots_.size() > max_boots)
    past_boots_.erase(past_boots_.begin(),
                      past_boots_.end() - static_cast<std::ptrdiff_t>(max_boots));
}

void BootHistory::Store(ReplicaContext& context) {
  if (counted_from_ || (past_boots_.empty() && context.catalogue.version() < kClusterVersion7))
    return;
  counted_from_ = context.step.out.Record(SetPastBoots{past_boots_});
}

void BootHistory::OnOldDisk(ReplicaContext& context, const OldDisk& claim) {
  if (finding_) return;
  StepContext& step = context.step;
  past_boots_.clear();
  finding_ = {claim, step.now.mono, step.out.Record(SetPastBoots{})};
  counted_from_ = counted_from_.value_or(finding_->write);
  for (auto& [group, raft] : context.groups.all()) {
    raft.BeginRecovery(step);
    context.groups.Touch(group);
  }
}

PersistSeq BootHistory::SyncedWrites(PersistSeq durable) const {
  return counted_from_ && *counted_from_ <= durable ? durable : PersistSeq();
}

}  // namespace quorate
