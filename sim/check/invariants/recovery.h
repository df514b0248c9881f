// sim/check/invariants/recovery.h — a crash keeps synced writes, and a boot finds them (I-33).
#pragma once
#include "sim/check/invariants/ghost_cluster.h"

namespace quorate::sim {

class RecoveryCheck {
 public:
  void CheckBootNumber(const GhostNode& node, const Recovered& recovered, BootNumber boot);
  // Compares with the ghost disk. After a wipe or at the first boot, `recovered` becomes that disk.
  static void OnRecovered(GhostNode& node, const Recovered& recovered);
  static void OnWrite(const GhostNode& node, PersistSeq seq);
  void OnDurable(const GhostNode& node) { durable_boots_[node.id.value()] = node.boot; }
  void OnCrash(const GhostNode& node, PersistSeq surviving);
  // Call at a crash, once the surviving writes are durable.
  static void MarkLostWrites(GhostNode& node);

 private:
  Places<BootNumber> durable_boots_;  // by node; a boot's record is its first write
};

}  // namespace quorate::sim
