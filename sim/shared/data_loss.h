// sim/shared/data_loss.h — which faults have destroyed the last copy of something.
//
// Model: the disks are read just before and just after each fault that can destroy data (sim/check/copies.h). A namespace is
//   excused only if it could be rebuilt before and cannot after, so a loss that the nodes cause themselves is never excused.
//   If the bytes still exist and the product cannot use them, the excuse names that limit (sim/check/exemptions.h).
// Reported id: REPAIR-5.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "absl/functional/function_ref.h"
#include "engine/ports.h"
#include "sim/check/copies.h"
#include "sim/check/invariants.h"
#include "sim/check/violation.h"
#include "sim/shared/members.h"

namespace quorate::sim {

class DataLoss {
 public:
  struct Disk {
    DiskRows rows;
    bool is_lost = false;  // its node will never run again
    bool has_lost_states = false;
    // For `IsWithinBudget` alone: whether the node may not be able to use its state of a namespace.
    std::function<bool(GroupId)> may_discard;
  };
  struct Loss {
    Exempt exemption;
    std::string why;
  };
  // What a fault would make unreadable.
  struct Hit {
    NodeId node;
    std::vector<std::string> log_keys = {};
    std::vector<std::string> map_keys = {};
    bool fails_reads = false;
  };

  DataLoss(Verdicts& verdicts, Invariants& invariants, const Members& members)
      : verdicts_(verdicts), invariants_(invariants), members_(members) {}

  void AddDisk(NodeId node, std::function<Disk()> read) { disks_[node] = std::move(read); }

  // Calls `inject`, and records what it has destroyed.
  void Judge(NodeId node, std::string_view fault, absl::FunctionRef<void()> inject);
  // By namespace: what was lost, and by which fault. Those that a copy in memory has saved since are left out,
  // and so are entries that their rows give back.
  std::map<GroupId, Loss> Excuses() const;
  // The namespaces whose damaged states no rebuild is sure to combine. Ask once the nodes have had their time.
  std::map<GroupId, Loss> FindLimitsOfRebuild(ClusterVersion version) const;
  // Whether all disks together, those of stopped and removed nodes too, hold every namespace.
  bool HasAllData() const;
  void CheckStatesAreKept();
  // Whether a node may give up a repair. It must not while rows can give an entry back, because its stop may lose them.
  bool MayStop() const;

  void OnStateHit(NodeId node, const MapSpace& space) { hit_states_.emplace(node, space); }
  bool WasStateHit(NodeId node, const MapSpace& space) const {
    return hit_states_.contains({node, space});
  }

  // Whether afterwards at most `max_states` replicas of each namespace have a damaged state (0: a minority), and no repair
  // depends on one of those. They compact their logs without knowing of the damage.
  bool IsWithinBudget(const Hit& hit, std::size_t max_states) const;
  // Whether the hit would take the last copy of something, in a namespace that has lost nothing yet.
  bool WouldLoseLastCopy(const Hit& hit) const;

 private:
  using Disks = std::map<NodeId, Disk>;
  using Losses = std::map<GroupId, std::string>;

  Disks ReadDisks() const;
  std::vector<DiskCopy> CopiesOf(const Disks& disks, GroupId group) const;
  CopyContext ContextOf(GroupId group) const;
  Losses FindLosses(const Disks& disks) const;
  bool ExistsOnAnyDisks(const Disks& disks, GroupId group) const;
  // Why the product cannot use the bytes of a lost namespace; kLastCopy: they are gone.
  Exempt LimitOfLoss(const Disks& disks, GroupId group) const;
  bool MustRecoverFromRows(const Disks& disks, GroupId group) const;
  bool MustRebuild(const Disks& disks, GroupId group, ClusterVersion version) const;

  Verdicts& verdicts_;
  Invariants& invariants_;
  const Members& members_;
  std::map<NodeId, std::function<Disk()>> disks_;
  std::map<GroupId, std::string> excuses_;  // empty: the namespace was saved after all
  std::set<std::pair<NodeId, MapSpace>> hit_states_;
};

}  // namespace quorate::sim
