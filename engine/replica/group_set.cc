#include "engine/replica/group_set.h"

#include <algorithm>

namespace quorate {
namespace {

constexpr Generation kFirstGeneration{1};

}  // namespace

GroupSet::GroupSet(const Recovered& recovered, BootNumber boot)
    : self_(recovered.identity.node), boot_(boot) {
  for (const RecoveredGroup& group : recovered.groups)
    groups_.emplace(group.group, Raft(self_, boot_, group));
  REQUIRE(groups_.contains(kSystemGroup));
}

Raft* GroupSet::Find(GroupId group) {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

const Raft* GroupSet::Find(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

std::vector<GroupId> GroupSet::Led() const {
  std::vector<GroupId> led;
  for (const auto& [group, raft] : groups_) {
    if (raft.leads()) led.push_back(group);
  }
  return led;
}

RecoveredGroup GroupSet::Create(StepContext& step, GroupId group, const NamespaceInfo& info) {
  RecoveredGroup created;
  created.group = group;
  created.start.generation = kFirstGeneration;
  // A node that was forced into a new cluster (storage/recovery/alone.h) has no other voters.
  const Configuration& system = groups_.at(kSystemGroup).configuration();
  const bool is_alone = system.Members() == NodeSet{self_};
  created.start.configuration = is_alone ? system : info.configuration;
  created.start.mode.mode = info.mode;
  created.mode = created.start.mode;
  const PersistSeq seq = step.out.Record(ResetLog{group, created.start});
  Raft& raft = groups_.emplace(group, Raft(self_, boot_, created)).first->second;
  step.out.Emit(SwitchGeneration{group, kFirstGeneration, seq, created.mode});
  raft.Start(step);
  // A forgotten disk may have had this group, unless the catalogue created it after a barrier.
  const Index barrier = groups_.at(kSystemGroup).recovery().barrier();
  if (step.is_recovering) raft.BeginRecovery(step, Raft::Evidence::kPasses);
  if (!step.is_waiting || (barrier != Index() && info.born > barrier)) raft.EndWait(step);
  Touch(group);
  return created;
}

void GroupSet::DropStores(StepContext& step, GroupId group) const {
  const Raft& raft = groups_.at(group);
  const PersistSeq seq = step.out.Record(DropGroup{group});
  step.out.Emit(DropGeneration{group, raft.log().start().generation, seq});
  // An incoming snapshot has its own generation, until it is installed.
  const std::optional<Incoming>& incoming = raft.incoming();
  if (incoming && incoming->generation != raft.log().start().generation)
    step.out.Emit(DropGeneration{group, incoming->generation, seq});
}

void GroupSet::Touch(GroupId group) {
  if (!std::ranges::contains(unfinished_, group)) unfinished_.push_back(group);
  if (!std::ranges::contains(touched_, group)) touched_.push_back(group);
}

void GroupSet::FinishTouched(StepContext& step) {
  while (!unfinished_.empty()) {
    const GroupId group = unfinished_.back();
    unfinished_.pop_back();
    if (Raft* raft = Find(group); raft != nullptr) raft->Finish(step);
  }
}

void GroupSet::OnTimer(StepContext& step) {
  if (step.now.mono < wakeup_) return;
  wakeup_ = kNever;
  timers_.BeginPass(step.options.groups_at_once);
  for (auto& [id, raft] : groups_) {
    if (raft.next_wakeup() <= step.now.mono && timers_.Admits(id)) {
      timers_.Count();
      Touch(id);
      raft.OnTimer(step);
    }
    wakeup_ = std::min(wakeup_, raft.next_wakeup());
  }
}

void GroupSet::EndStep() {
  for (const GroupId group : touched_) {
    const Raft* raft = Find(group);
    if (raft == nullptr) continue;
    wakeup_ = std::min(wakeup_, raft->next_wakeup());
    if (raft->leads() && raft->leadership()->view) {
      sending_.insert(group);
    } else {
      sending_.erase(group);
    }
  }
}

bool GroupSet::StartFlush(StepContext& step) {
  if (!flush_wanted_ || flush_ != PortRequest()) return false;
  flush_wanted_ = false;
  step.last_port_request = Next(step.last_port_request);
  flush_ = step.last_port_request;
  for (auto& [id, raft] : groups_) raft.OnFlushStarted(flush_);
  step.out.Emit(FlushMap{flush_});
  return true;
}

bool GroupSet::EndFlush(PortRequest id) {
  if (id != flush_) return false;
  flush_ = PortRequest();
  return true;
}

void GroupSet::OnMapFlushed(StepContext& step, const MapFlushed& flushed) {
  for (auto& [id, raft] : groups_) {
    if (id == kSystemGroup) continue;
    Touch(id);
    raft.OnMapFlushed(step, flushed);
  }
}

}  // namespace quorate
