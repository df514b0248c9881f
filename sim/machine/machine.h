// sim/machine/machine.h — a simulated node: boots, pauses and kills processes on its hardware.
//
// Model: a boot runs the real recovery. A process (node_process.h) may be paused, so that its events wait. It may die
//   between turns or at any port call, and then loses some of its unsynced writes (disk_faults.h).
// Invariants: no event of a dead process reaches the next one.
// Violations: I-47 a recovery differs when it is repeated. Units: virtual nanoseconds.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "engine/host.h"
#include "sim/machine/hardware.h"
#include "sim/machine/holders.h"
#include "sim/shared/liveness.h"

namespace quorate::sim {

class Adapter;
class NodeProcess;
class ResumedNode;

// The clocks and the pace of a node, from the script or else from the seed.
ScriptedNode SettingsOfNode(const RunConfig& config, std::uint64_t seed, NodeId id);

class Machine {
 public:
  Machine(Shared& shared, Wire& wire, Landmarks& landmarks, NodeId id);
  ~Machine();

  // Formats the disk for a new cluster or, without members, for a node that waits to be added.
  void Format(const Configuration& members);
  // Starts a process, unless one runs.
  void Boot();
  // Returns whether the event had an effect.
  bool OnEvent(const Event& event);

  // Without `restart_after` the node stays down, even if an earlier crash has planned a restart.
  void Crash(std::optional<std::int64_t> restart_after);
  // The process dies in its next turn, at the port call with this number (from 0), or at the turn's end.
  void CrashInTurn(std::uint32_t call, std::optional<std::int64_t> restart_after);
  // What the next crash does to the disk. Without a process, the loss happens now.
  void KeepInCrash(const Kept& kept) { next_crash_.keep = kept; }
  void LoseInCrash(Loss loss);
  void CallOffCrash();
  // Of the disk and the memory, for a later crash to return to.
  void TakeImage();

  // Each of these conditions lasts until all faults that cause it have ended.
  void Pause(FaultId fault);
  void Resume(FaultId fault);
  void FillDisk(FaultId fault);
  void EmptyDisk(FaultId fault);
  void FreezeClock(FaultId fault);
  void ThawClock(FaultId fault);
  // What is left of the disk's capacity. A disk that a fault has filled has none.
  void SetSpace(Space space, std::optional<std::uint64_t> headroom_bytes = {});
  // One pass, now or after the next boot.
  void StartScrub();

  // These have no effect on a node that is down or paused.
  void Order(const Input& input);
  void Disconnect(NodeId peer);
  // False: the node does not listen, or has no defence yet (foreign_hello.h).
  bool ReceiveForeignHello();

  // Requires: it runs.
  Adapter& adapter();
  // After a client has changed its socket.
  void ScheduleService();

  NodeId id() const { return id_; }
  Now now() const { return hardware_.now(); }
  std::uint64_t boots() const { return hardware_.boots; }
  SimClock& clock() { return hardware_.clock; }
  SimDisk& disk() { return hardware_.disk; }
  const SimDisk& disk() const { return hardware_.disk; }
  DiskFaults& disk_faults() { return hardware_.disk_faults; }
  bool damaged() const { return hardware_.disk_faults.is_fatal(); }
  bool whole() const { return hardware_.disk_faults.IsIntact(); }
  bool NeedsRepair() const { return hardware_.disk_faults.NeedsRepair(replica()); }
  Space space() const { return space_; }
  std::optional<std::uint64_t> headroom_bytes() const { return headroom_bytes_; }
  // Whether any of its processes was told that the disk is short of space.
  bool has_lacked_space() const { return has_lacked_space_; }
  bool running() const { return process_ != nullptr; }
  // Runs and has not stopped by itself.
  bool serving() const { return running() && !host()->stopped(); }
  bool paused() const { return paused_; }
  // When its last pause ended.
  std::int64_t resumed_ns() const { return resumed_ns_; }

  // Of the process; null, false or empty while none runs.
  const Host* host() const;
  const Replica* replica() const { return running() ? &host()->replica() : nullptr; }
  bool Leads(GroupId group) const;
  // Whether the wait after its start may still keep it from completing a majority.
  bool MayWait() const;
  bool LeadsAny() const;
  // Since when it has waited for its current log sync, and for its state store to take writes again.
  std::optional<std::int64_t> syncing_since() const;
  std::optional<std::int64_t> backlogged_since() const;
  const std::map<GroupId, Demand>& demands() const;

 private:
  struct Stores;
  struct PlannedCrash {
    std::optional<std::int64_t> restart_after;
    std::optional<Kept> keep;
    Loss loss = Loss::kNothing;
  };

  std::optional<Stores> Recover();
  // Calls the process unless it is down or paused, and handles its death or stop.
  template <class Call>
  void Run(const Call& call);
  void FinishCrash();
  void Lose(Loss loss);
  void SyncWatermarks();
  void OnStopped();
  void OnFrame(std::uint32_t slot);
  void OnRequest(std::uint32_t slot);
  void ReportSpace();

  Shared& shared_;
  const NodeId id_;
  Hardware hardware_;
  std::unique_ptr<NodeProcess> process_;
  std::unique_ptr<const ResumedNode> memory_image_;
  std::unique_ptr<ResumedNode> resumed_;  // only while no process runs
  PlannedCrash next_crash_;
  bool stays_down_ = false;
  bool has_stopped_ = false;
  bool paused_ = false;
  std::int64_t resumed_ns_ = 0;
  std::vector<Event> parked_;
  Holders pauses_, fillings_, freezes_;
  Space space_ = Space::kEnough;
  std::optional<std::uint64_t> headroom_bytes_;
  bool has_lacked_space_ = false;
  std::uint64_t foreign_hellos_ = 0;
  Choice restart_{shared_.seed, "process.restart", NodeKey(id_)};
};

using Machines = std::vector<std::unique_ptr<Machine>>;

}  // namespace quorate::sim
