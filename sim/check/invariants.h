// sim/check/invariants.h — the invariants that are checked at every event of a run.
//
// Model: the simulator reports effects, frames, replies, syncs and crashes here. The checkers, one per
//   subject in invariants/, keep ghost state from them and report violations to `Verdicts`. They read
//   only plain views of the engine. Most of the simulator includes this header: keep them out of it.
// Order: hooks are called in the order of events. `OnStep` may come after what left *during* that step.
// Cost: O(what changed); nothing walks over a log, except at a crash or a boot.
// Threads: one.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "engine/effect.h"
#include "net/peer/frame.h"
#include "sim/check/frame_label.h"

namespace quorate {
class Replica;
struct Options;
}  // namespace quorate

namespace quorate::sim {

class ConflictCheck;
class Dates;
class EraRowsCheck;
class EraCheckers;
class ExpiryCheck;
class GhostCluster;
class LateWriteCheck;
class OldDiskCheck;
class OwnWritesCheck;
class StepChecks;
class UpgradeCheck;
class Verdicts;
struct GroupView;
struct NodeView;

class Invariants {
 public:
  // `verdicts` must outlive this. `options` are those of every node (limits are checked against them).
  Invariants(Verdicts& verdicts, const Options& options);
  ~Invariants();

  // ---- hooks: life of a node --------------------------------------------------------------------------
  // Before the replica is made. The first boot of a node ever may find anything (it becomes its disk).
  void OnBoot(NodeId node, const Recovered& recovered, BootNumber boot);
  // After OnBoot, if this process has options of its own.
  void OnOptions(NodeId node, const Options& options);
  // The node's monotonic clock at the steps that follow. Without it, spans of time are not looked at.
  void OnClock(NodeId node, MonoTime now);
  // True time, before the node's start or step. Without it, nothing is said about how old a read may be.
  void OnTime(std::int64_t now_ns);
  // Its wall clock, and the date if a majority agreed on it, at that true time.
  void OnClocks(std::int64_t now_ns, WallTime wall, std::optional<WallTime> agreed);
  // After Host::Start: the first effects of this boot.
  void OnStart(NodeId node, const Replica& replica, const Effects& effects);
  // After every engine step, also after one that a crash cut short: what it asked to be written may have
  // reached the disk. `input` is nullptr where the caller did not make it (Host::RunWork).
  void OnStep(NodeId node, const Replica& replica, const Input* input, const Effects& effects);
  // The process ended; of this boot's writes those up to `surviving` are on the disk (at least what was
  // durable; more if a later write happened to reach it).
  void OnCrash(NodeId node, PersistSeq surviving);
  // The whole store was lost. What the node promised stays promised.
  void OnWiped(NodeId node);
  // What is durable was copied.
  void OnDiskCopied(NodeId node);
  // The stopped node's whole disk is that copy again. Its origin logs are told to `eras()`.
  void OnDiskRestored(NodeId node, RestoreKind kind = RestoreKind::kRollback);
  // Only this eventual namespace is old (sim/machine/old_origins.h).
  void OnOriginsRestored(NodeId id, GroupId group);

  // ---- hooks: borders ---------------------------------------------------------------------------------
  // This boot's writes up to `upto` are on stable storage (whether or not the engine knows already).
  void OnDurable(NodeId node, PersistSeq upto);
  // The log store reported a failed write or sync.
  void OnDiskFailed(NodeId node);
  // The map holds this much of the group's generation durably. Without it, I-31 knows only boots.
  void OnMapDurable(NodeId node, GroupId group, Generation generation, Index applied);
  // The map holds a received state of this entry durably, in a generation that nobody reads yet.
  void OnStateDurable(NodeId node, GroupId group, Generation generation, Index entry);
  // A read of what the disk holds, at the moment at which it was made. `damaged`: it touched a row that
  // somebody spoiled; `ok`: the store gave rows back. The log's are answered by the LogRead with this id.
  void OnLogRead(NodeId node, PortRequest id, bool damaged, bool ok);
  void OnMapRead(NodeId node, bool damaged, bool ok);
  // A frame was handed to the network.
  void OnBatchLeft(NodeId node, const BatchFrame& batch);
  void OnFrameLeft(NodeId node, NodeId to, std::span<const PeerMessage> messages);
  // A frame came in, before the links of the node have judged it.
  void OnFrameCame(NodeId node, const Frame& frame, const FrameLabel& label = {});
  // For a frame that leaves now.
  FrameLabel LabelOf(NodeId from, NodeId to);
  // A client was answered.
  void OnReplyLeft(NodeId node, RequestId request, const Outcome& outcome);
  // A state machine has applied up to `upto` and has this digest now. Also for a state that came with a
  // snapshot. (Of the system group: the catalogue's digest.)
  void OnApplied(NodeId node, GroupId group, EntryId upto, Digest machine);
  // Looked at without having been applied to: its digest must be what it was at `applied`.
  void OnMachineSeen(NodeId node, GroupId group, EntryId applied, Digest machine);

  // A stray row was added to the node's strong state (sim/machine/divergence.h).
  void OnDiverged(NodeId node, GroupId group);
  // The groups in which that has happened.
  const std::set<GroupId>& diverged() const;
  // These checkers have hooks of their own.
  EraCheckers& eras();
  EraRowsCheck& era_rows();
  ConflictCheck& conflicts();
  LateWriteCheck& late_writes();
  OwnWritesCheck& own_writes();
  Dates& dates();
  ExpiryCheck& expiry();
  StepChecks& steps();
  UpgradeCheck& upgrade();
  OldDiskCheck& old_disks();

  // ---- the same on plain views, for tests -------------------------------------------------------------
  void OnStepViews(NodeId node, std::span<const GroupView> touched, const NodeView& whole,
                   const Input* input, const Effects& effects);

  // ---- what was seen ----------------------------------------------------------------------------------
  // What the nodes have written and committed.
  GhostCluster& cluster();
  // How much of the map is durable at the node, as it was told; 0 if nothing was.
  Index map_durable(NodeId node, GroupId group) const;
  // The leader of the highest term so far; 0 = nobody.
  NodeId latest_leader(GroupId group) const;

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace quorate::sim
