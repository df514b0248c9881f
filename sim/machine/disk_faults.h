// sim/machine/disk_faults.h — the faults that destroy or change a node's stored data.
//
// Model: remembers what a disk has lost, so that a refused store or a stop can be told from a bug. Faults that change no
//   byte are in sim_disk.h.
// Violations: BOOT-1 an intact store is refused; BOOT-2 a node stops though nothing failed; BOOT-3 it starts without its log;
//   REPAIR-2 it gives up a repair; REPAIR-5 it drops a state too early; OLD-2 it takes a disk for old that has lost nothing;
//   OLD-8 it finds a contradiction inside the fault model.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/replica.h"
#include "net/peer/link.h"
#include "sim/machine/disk_damage.h"
#include "sim/machine/lives_file.h"
#include "sim/machine/old_origins.h"
#include "storage/recovery/recovery.h"

namespace quorate::sim {

// What a node keeps in files beside its stores, and what its next boot will do.
struct DiskMarks {
  bool is_copy = false;            // DATA/log/birth does not match
  std::set<GroupId> contradicted;  // DATA/CONTRADICTED
  bool waits = false;              // its catalogue has cluster version 8
  bool has_cluster_id = false;
};

// A copy of a node's whole disk.
struct DiskImage {
  StoreImages stores;
  Lives lives;
  std::map<GroupId, Index> applied;
  // No fault had changed `stores`, or kept a sync from reaching them.
  bool is_intact = false;
  bool needs_repair = false;
  bool is_recovering = false;  // from an earlier restore
  DiskMarks marks;
  // The rows that repairable damage had made unreadable. `stores` has their former bytes.
  std::vector<std::string> bad_log_keys;
  std::vector<std::string> bad_map_keys;
};

// Each fault asks the fault model first. `replica` is nullptr while no process runs.
class DiskFaults {
 public:
  DiskFaults(Shared& shared, SimDisk& disk, const Identity& identity)
      : shared_(shared), disk_(disk), identity_(identity) {}

  // These return false if there was nothing to hit, or the fault was withheld.
  bool Corrupt(StorePart store, std::int64_t nth);
  bool Damage(StorePart store, std::uint64_t salt, const Replica* replica);
  // What `Damage` would hit.
  risk::Damage RiskOf(StorePart store, std::uint64_t salt) const;
  void TakeImage(const Replica* replica);
  // Returns whether the whole disk has gone back to its image. Requires: no process runs.
  bool Lose(Loss loss);
  // Loses unsynced batches, except `keep`; without it the disk decides. Returns the last write of `log` that survives.
  PersistSeq Crash(const SimLog& log, const std::optional<Kept>& keep);
  // Returns whether the power has failed in the recovery of this boot, counted from 1.
  bool MaybeCrashInRecovery(std::uint64_t boot);

  // At a boot.
  const Lives& ReadLives();
  void StoreLives(Lives lives);
  // Sets what a real node reads from its other files. A rolled-back node gets an unlimited wait (sim/shared/fault_model.h).
  void PrepareBoot(Recovered& recovered, Options& options);
  // The number before that of the boot which begins, given the disk's last one. Real boots are numbered by the date, so a restored
  // node skips the numbers that it has forgotten.
  BootNumber BootToFollow(BootNumber last_on_disk);

  void OnOldDiskReported(NodeId peer);
  // These judge a node's reaction to its disk, and return whether it may continue, or restart after a stop.
  bool OnOpened(const absl::Status& status);
  bool OnRecovered(const absl::StatusOr<RecoveredNode>& node);
  bool OnStarting();
  bool OnStopped(StopReason reason);
  void OnTurn(const Replica& replica);

  DiskDamage& damage() { return damage_; }
  const Lives& lives() const { return lives_.content(); }
  bool has_image() const { return image_.has_value(); }
  bool was_restored() const { return last_forgotten_boot_ != BootNumber(); }
  // The node has found fatal damage, and will not run again.
  bool is_fatal() const { return is_fatal_; }
  bool IsIntact() const { return HasLostOnly(Loss::kNothing) && !disk_.HoldsCorruption(); }
  // The same, but a crash may bring corrupt rows back.
  bool ReadsIntact() const;
  // Only the state store is lost, which the node can rebuild from a healthy quorum.
  bool CanRebuild() const { return HasLostOnly(Loss::kMap) && !disk_.HoldsCorruption(); }
  bool NeedsRepair(const Replica* replica) const;
  // The node has lost its state store, and may still run.
  bool has_lost_states() const { return HasLostOnly(Loss::kMap); }
  FaultModel::Disk ReadDisk(const Replica* replica) const;
  void CheckStatesAreKept() const;

 private:
  bool HasLostOnly(Loss loss) const { return !is_fatal_ && lost_ == loss; }
  bool Is(Hurt how) const { return shared_.budget.Is(endpoint_, how); }
  void LoseStores(Loss loss);
  DiskRows Rows() const;
  bool MayRestore() const;
  risk::Rollback RiskOfRollback() const;
  bool RestoreWholeDisk(RestoreKind kind);
  void UpdateMarks(const Replica& replica);
  void RestoreOnlyOrigins();
  bool HasRecovered(const Replica& replica) const;
  void Diverge(Loss loss);
  Kept KeptInCrash(const std::optional<Kept>& keep);
  void CrashDisk(const Kept& kept);
  void MarkUnrepairable() { shared_.budget.Set(endpoint_, Hurt::kDamaged); }
  void ClearIfRepaired();

  Shared& shared_;
  SimDisk& disk_;
  const Identity identity_;
  const NodeId id_ = identity_.node;
  const Endpoint endpoint_ = shared_.EndpointOf(id_);
  DiskDamage damage_{disk_};
  Loss lost_ = Loss::kNothing;  // or kMap, or kAll once the log is lost
  KvImage map_at_boot_;         // only if the schedule restores old maps
  std::optional<DiskImage> image_;
  LivesFile lives_;
  DiskMarks marks_;
  std::uint64_t contradictions_ = 0;  // dropped messages, in this boot
  BootNumber last_boot_;
  BootNumber last_forgotten_boot_;       // 0: it was never restored
  bool has_lost_synced_writes_ = false;  // in a way that its stores may show
  bool is_fatal_ = false;
  Choice recover_again_{shared_.seed, "process.recover_again", NodeKey(id_)};
  Choice kept_in_recovery_{shared_.seed, "process.kept_in_recovery", NodeKey(id_)};
};

}  // namespace quorate::sim
