// sim/shared/fault_model.h — decides, before a fault or a command, whether the store has to survive it.
//
// Model: a node is *fragile* while its disk is damaged, and for good once it has been lost, declared lost or rolled back. The other
//   nodes are *sound*. They must be a majority of every set of voters that is in force, that a pending change may lead through,
//   or that has been in force since a copy which has returned. Damage to single rows makes a node fragile only for those:
//     a Raft entry      Each entry has a minority of its own.
//     an origin entry   The node is fragile in that namespace, and a sound voter must hold the entry durably.
//     a state           The node is fragile in that namespace. If nothing else is wrong, each key may have a minority of its own;
//                       in a strong namespace, another voter must then have the same row.
//   The promise covers a rollback only if the node's wait after its start does not run out, so that wait has no limit. A copy from
//   before cluster version 8 does not wait. Every voter must then have heard the node since the copy, so that any of them reveals it.
// Invariants: it reads the disks only to withhold a fault, and never affects a check. Its decisions depend on the state of the run
//   alone, so a replay repeats them. With `budget.over_budget` it allows everything.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "sim/check/copies.h"
#include "sim/check/invariants.h"
#include "sim/scenario/config.h"
#include "sim/shared/members.h"

namespace quorate::sim {

// The actions that can take a run beyond the model. All others are always allowed.
namespace risk {

// Makes these rows unreadable. The node has to repair them.
struct Damage {
  NodeId node;
  std::vector<std::string> log_keys = {};
  std::vector<std::string> map_keys = {};
  bool hits_files = false;  // of the log; a power failure can turn that into a lost disk
};
// Loses a store, or corrupts a row that the node may not be able to repair.
struct DiskLoss {
  NodeId node;
};
struct Rollback {
  NodeId node;
  // What the node had applied when the copy was taken. A group that is missing counts from its start.
  std::map<GroupId, Index> applied;
  // The node had lost no data, knew the cluster's ID, and its peers counted its writes.
  bool is_copy_usable = false;
  bool needs_witnesses = false;  // the node neither notices it by itself, nor waits
};
struct LyingSync {};
// Of one namespace.
struct VoterChange {
  GroupId group;
  ChangeMembersAction change;
};
// It would make a planted wrong row part of the strong state, if no member had the right one.
struct SwitchToStrong {
  GroupId group;
  std::uint32_t era = 0;
};

}  // namespace risk

using Risk = std::variant<risk::Damage, risk::DiskLoss, risk::Rollback, risk::LyingSync,
                          risk::VoterChange, risk::SwitchToStrong, ChangeMembers>;

class FaultModel {
 public:
  struct Disk {
    DiskRows rows;  // its bad keys include those that a crash would bring back
    bool is_fragile = false;
    bool is_lost = false;  // its node will never run again
    bool is_running = false;
  };
  struct Node {
    std::function<Disk()> read_disk;
    // Makes the node store durably what it has heard of its peers, as it does once a second anyway.
    std::function<void()> sync_watermarks;
  };

  // The arguments must outlive it.
  FaultModel(const RunConfig& config, Invariants& invariants, const Members& members)
      : config_(config), invariants_(invariants), members_(members) {}

  void AddNode(NodeId id, Node node) { nodes_[id] = std::move(node); }

  bool Allows(const Risk& risk) const;
  // As `Allows`, for an action that happens now if the result is true.
  bool Admit(const Risk& risk);
  // No copy of an admitted change is in flight any more.
  void OnAnswered(const ChangeMembers& change);
  // How many actions `Admit` has refused.
  std::uint64_t withheld() const { return withheld_; }

  // Whether the node has an unreadable origin entry that no sound voter holds. Damaged files can spread to one.
  bool HasLostOnlyCopy(NodeId node) const;

 private:
  // What admitted actions leave behind, apart from the disks.
  struct Record {
    NodeSet fragile;                               // for good
    std::vector<std::map<GroupId, Index>> copies;  // Rollback::applied
    std::vector<ChangeMembers> pending;
    NodeSet need_witnesses = {};  // for a rollback
  };
  // The cluster as it would be after an action.
  struct Outlook {
    Record record;
    std::map<NodeId, Disk> disks;
    std::optional<risk::VoterChange> change = {};

    bool IsFragile(NodeId node) const;
  };
  struct GroupDamage;

  static void Add(const Risk& risk, Record& record);
  Outlook Now() const;
  // The nodes that are rolled back, and that only the watermarks of their peers protect.
  NodeSet Unprotected() const;
  bool IsNoticed(const risk::Rollback& rollback, const Outlook& outlook) const;
  bool IsSurvivable(const Outlook& outlook, GroupId group) const;
  std::vector<NodeSet> VoterSets(const Outlook& outlook, GroupId group) const;
  static GroupDamage DamageOf(const Outlook& outlook, GroupId group);
  bool HasLostOnlyCopy(const GroupDamage& damage, const std::vector<NodeSet>& sets,
                       const DiskCopy& copy) const;
  static bool CanRebuild(const Outlook& outlook, const GroupDamage& damage, const NodeSet& voters);

  const RunConfig& config_;
  Invariants& invariants_;
  const Members& members_;
  std::map<NodeId, Node> nodes_;
  Record record_;
  std::uint64_t withheld_ = 0;
};

}  // namespace quorate::sim
