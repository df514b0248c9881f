#include "sim/phases/equal_disks.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

EqualDisksMonitor::EqualDisksMonitor(Shared& shared, const Machines& machines)
    : shared_(shared), machines_(machines), options_(shared.config.cluster.options) {}

void EqualDisksMonitor::OnLook(const Soundness& sound) {
  applies_ = applies_ && options_.rebalance_every == Duration() && AreDisksEqual();
  if (!applies_) return;
  const std::int64_t now = shared_.now();
  const SimDisk& disk = machines_.front()->disk();
  const std::int64_t factor = disk.SlowFactor(StorePart::kLog);
  const std::int64_t sync_ns = shared_.config.disk.sync_ns.At(NodeKey(NodeId(1))).max;
  longest_sync_ns_ =
      std::max({longest_sync_ns_, sync_ns * factor, disk.StalledUntil(StorePart::kLog) - now});
  if (factor < std::exchange(slow_factor_, factor))
    sped_up_until_ns_ = now + longest_sync_ns_ + options_.election_timeout_max.ns;
  if (IsDisturbed(sound)) disturbed_ns_ = now;
  for (const GroupId group : shared_.members.groups()) LookAtGroup(group);
}

bool EqualDisksMonitor::AreDisksEqual() const {
  const SimDisk& first = machines_.front()->disk();
  const Dist sync = shared_.config.disk.sync_ns.At(NodeKey(NodeId(1)));
  return sync.max <= 2 * sync.min && std::ranges::all_of(machines_, [&](const auto& machine) {
           const SimDisk& disk = machine->disk();
           return shared_.config.disk.sync_ns.At(NodeKey(machine->id())) == sync &&
                  disk.SlowFactor(StorePart::kLog) == first.SlowFactor(StorePart::kLog) &&
                  disk.StalledUntil(StorePart::kLog) == first.StalledUntil(StorePart::kLog) &&
                  !machine->backlogged_since() && !machine->has_lacked_space() && machine->whole();
         });
}

bool EqualDisksMonitor::IsDisturbed(const Soundness& sound) {
  std::vector<std::uint64_t> boots;
  bool is_disturbed = shared_.membership.last_transfer_order_ns() > disturbed_ns_;
  for (const auto& machine : machines_) {
    boots.push_back(machine->serving() ? machine->boots() : 0);
    if (!machine->serving()) continue;
    is_disturbed |= machine->resumed_ns() > disturbed_ns_ || machine->paused() ||
                    machine->NeedsRepair() || !machine->replica()->catalogue().members().empty();
    for (const auto& other : machines_) {
      is_disturbed |= other->serving() && !sound.IsLinked(shared_.EndpointOf(machine->id()),
                                                          shared_.EndpointOf(other->id()));
    }
  }
  const auto down = static_cast<std::size_t>(std::ranges::count(boots, std::uint64_t{0}));
  return std::exchange(boots_, boots) != boots || is_disturbed || 2 * down >= boots.size();
}

void EqualDisksMonitor::LookAtGroup(GroupId id) {
  const std::int64_t now = shared_.now();
  Group current;
  current.changed_ns = now;
  for (const auto& machine : machines_) {
    if (!machine->Leads(id) || machine->replica()->group(id)->term() < current.term) continue;
    current.leader = machine.get();
    current.term = machine->replica()->group(id)->term();
  }
  Group& known = groups_.try_emplace(id, current).first->second;
  if (shared_.catalogue.IsGone(id)) return;
  const std::int64_t calm_ns = now - std::max(known.changed_ns, disturbed_ns_);
  // An election takes up to four syncs, and its last messages may come later still.
  const std::int64_t round_ns = 4 * longest_sync_ns_ + 2 * options_.election_timeout_max.ns;
  if (current.leader == nullptr && known.leader == nullptr) {
    shared_.verdicts.Expect(Check::kEqualDisksKeepLeader, calm_ns <= 8 * round_ns, [&] {
      return absl::StrCat("group ", id.value(), " has no leader for ", calm_ns,
                          " ns, although a majority runs and no sync takes over ", longest_sync_ns_,
                          " ns");
    });
    return;
  }
  if (current.leader == known.leader && current.term == known.term) {
    // Until then, a rival's request for a later term may still wait for a sync.
    known.is_settled = calm_ns > 2 * options_.election_timeout_max.ns &&
                       std::ranges::all_of(machines_, [&](const auto& machine) {
                         if (!machine->serving()) return true;
                         const Raft* const raft = machine->replica()->group(id);
                         return raft != nullptr && raft->term() == known.term &&
                                raft->leader() == known.leader->id() && raft->hard_state_durable();
                       });
    return;
  }
  const bool was_settled = known.is_settled && disturbed_ns_ < now;
  shared_.verdicts.Expect(
      Check::kEqualDisksKeepLeader, !was_settled || now <= sped_up_until_ns_, [&] {
        return absl::StrCat(NodeName(known.leader->id()), " no longer leads group ", id.value(),
                            ", although every disk is as slow as its own");
      });
  known = current;
}

}  // namespace quorate::sim
