// sim/phases/equal_disks.h — a cluster whose disks are all equally slow is slow, not down.
//
// Model: it applies as long as every slowdown and stall of a log has hit all nodes alike, and syncs vary little by
//   themselves. While the links hold and no process is paused, no group may then change its leader. After a crash, the
//   remaining majority has to elect one within a multiple of the sync time.
// Reported id: LIVE-11.
// Units: virtual nanoseconds. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "sim/machine/machine.h"
#include "sim/phases/soundness.h"

namespace quorate::sim {

class EqualDisksMonitor {
 public:
  EqualDisksMonitor(Shared& shared, const Machines& machines);

  void OnLook(const Soundness& sound);

 private:
  struct Group {
    const Machine* leader = nullptr;  // at the last look
    Term term;
    std::int64_t changed_ns = 0;
    bool is_settled = false;  // all running nodes follow it
  };

  bool AreDisksEqual() const;
  // Whether anything but the disks may have cost a leader its role since the last look.
  bool IsDisturbed(const Soundness& sound);
  void LookAtGroup(GroupId id);

  Shared& shared_;
  const Machines& machines_;
  const Options& options_;
  bool applies_ = true;
  std::int64_t slow_factor_ = 1;
  std::int64_t longest_sync_ns_ = 0;  // so far
  std::int64_t disturbed_ns_ = 0;
  std::int64_t sped_up_until_ns_ =
      0;  // some disks may be fast again while others finish a slow sync
  std::vector<std::uint64_t> boots_;  // 0: down
  std::map<GroupId, Group> groups_;
};

}  // namespace quorate::sim
