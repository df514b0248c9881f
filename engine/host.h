// engine/host.h — carries out what the engine asks for, and holds what must wait.
//
// Model: the same object in the simulator and in the node; only the ports differ. A *turn* is any number of
//   `Handle` calls followed by one `EndTurn`: what leaves for one peer in a turn is one frame per distinct
//   `after`, and the log is synced once. The state machines live here; their work is queued and done one
//   piece at a time by `RunWork`, whose answers go back into the engine as inputs.
// Invariants: nothing leaves before the write it rests on is durable; order is kept within (receiver,
//   group), but for heartbeats, which are of every group; a state machine never applies an entry that is not durable here.
// Disk reads: a write waits until its rows are loaded (host/entry_loads.h), and a query that needs the disk is handed back.
//   An entry of more than `max_apply_bytes` is evaluated in one piece of work and written in another, with a break between.
// Damage: a state in which any reader finds damage is *discarded*: the engine is told, and no more work is done on it.
//   After a read error no work is done at all, until read_retries.h has decided. The interrupted piece then runs again.
// Threads: one.
#pragma once
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <map>
#include <set>
#include "engine/health/health_monitor.h"
#include "engine/host/entry_loads.h"
#include "engine/host/peer_outbox.h"
#include "engine/host/waiting_work.h"
#include "engine/kv/state_machine.h"
#include "engine/ports.h"
#include "engine/read_retries.h"
#include "engine/repair/damage_trap.h"
#include "engine/repair/state_builder.h"
#include "engine/replica.h"

namespace quorate {

struct HostPorts {
  LogPort& log;
  MapPort& map;
  WirePort& wire;
  ClientsPort& clients;
  StepWatch* watch = nullptr;   // nullptr: nobody looks on
  RowLoader* loader = nullptr;  // of `map`; nullptr: work waits for the disk
};

// What the state store has found in the background, by its scrub and its compactions.
struct StoreFaults {
  std::vector<MapSpace> unreadable = {};
  std::string read_error = {};        // empty: none
  std::string compaction_error = {};  // likewise
};

class Host {
 public:
  // `map` must already be what `recovered` speaks of. The ports must outlive the host.
  Host(const Recovered& recovered, const Options& options, HostPorts ports);
  ~Host();

  // The first effects of this boot. Once, before anything else.
  void Start(Now now);
  // Takes one input and carries out everything it leads to, but for what must wait.
  void Handle(Now now, const Input& input);
  // The map port finished flush `id`: the engine is told what is durable now.
  void OnMapFlushed(Now now, PortRequest id, bool ok);
  // Replaces the last report.
  void OnStoreFaults(Now now, StoreFaults faults);
  // Frames leave, the log is told to sync.
  void EndTurn();

  // State-machine work that is released and waits to be done. The driver decides when. While the state store's backlog
  // is full or its reads fail, the only work is to deal with its faults.
  bool HasWork() const {
    return HasFaultToHandle() || ((!work_.empty() || waiting_.IsDue()) && !is_paused_);
  }
  bool is_backlogged() const { return is_backlogged_; }
  // Does the first piece and feeds its answer to the engine. Requires: HasWork().
  void RunWork(Now now);

  MonoTime NextWakeup() const {
    return std::min({replica_.NextWakeup(), is_retry_due_ ? kNever : retries_.NextRetry(),
                     waiting_.NextWakeup()});
  }
  const Replica& replica() const { return replica_; }
  const HealthMonitor& health() const { return health_; }
  bool stopped() const { return replica_.stopped(); }
  // It has stopped because a new process would find a state that this one cannot use.
  bool needs_restart() const { return needs_restart_; }
  // The states that are in use and not discarded.
  std::vector<MapSpace> LiveSpaces() const;
  PersistSeq durable() const { return durable_; }
  // nullptr if the group has none here.
  const StateMachine* machine(GroupId group) const;
  RowLoader* loader() const { return ports_.loader; }
  // A view for another thread. That thread reports a failed read with `OnReadFailed`, while the host does not run.
  absl::StatusOr<std::unique_ptr<MapReader>> Pin(const MapSpace& space) const {
    return ports_.map.Pin(space);
  }
  void OnReadFailed(const MapSpace& space, const absl::Status& status) const {
    map_.Check(space, status);
  }

  // What the last Handle, RunWork, OnMapFlushed or Start made the engine ask for (for checkers, traces).
  const Effects& last_effects() const { return replica_.last_effects(); }
  // The input that the last RunWork or OnMapFlushed fed to the engine; nullptr if it fed none.
  const Input* last_answer() const { return last_answer_ ? &*last_answer_ : nullptr; }

  struct HeldSize {
    std::size_t sends = 0;
    std::size_t applies = 0;
    std::size_t replies = 0;
  };
  HeldSize held() const;

 private:
  struct CheckState {  // received in full, and not known to be right yet
    ChunkInstalled answer;
    MapSpace space;
    StateCheck check;
  };
  struct Reload {  // of a state machine after a read error
    MapSpace space;
    Index known_applied;                  // to the engine
    std::optional<Applied> applied = {};  // the answer that waits for it, if the batch was written
    std::optional<Merged> merged = {};
  };
  struct StagedApply {  // evaluated, and not written yet
    Apply apply;
    std::vector<ApplyResult> results;
    StateMachine::StagedBatch batch;
  };
  using Work =
      std::variant<Apply, RunQuery, OpenSnapshot, ReadChunk, CloseSnapshot, InstallChunk,
                   SwitchGeneration, DropGeneration, Prepare, MergeEntries, FindWaste, CheckState,
                   GenerationSwitched, Reload, RebuildStep, std::shared_ptr<StagedApply>>;
  struct HeldWork {  // waits for its write, and for the group's work before it
    GroupId group;
    PersistSeq after;
    std::uint64_t load;
    Work work;
  };
  struct View {  // the pinned state of one group, and where its chunks begin
    MapSpace space;
    std::unique_ptr<MapReader> reader;
    std::vector<std::string> starts;
  };
  struct PendingFlush {
    PortRequest id;
    std::vector<FlushedGroup> groups;  // as they were when it began
  };

  void Carry(const Effects& effects);
  void Feed(Now now, const Input& input);
  void CarryStep(const Effects& effects);
  void Release();
  void StartLoads(const Persist& persist);
  void Queue(GroupId group, PersistSeq after, Work work);
  // What is never held back, but for a state machine that is not there yet.
  void QueueNow(GroupId group, Work work);
  void QueuePrepare(const Prepare& prepare);
  void OpenedFully(GroupId group);
  void Stopped();
  // nullptr: the group has none, or a discarded one.
  StateMachine* Usable(GroupId group);
  bool IsInUse(const MapSpace& space) const;
  bool IsLive(const MapSpace& space) const { return IsInUse(space) && !discarded_.contains(space); }
  std::optional<StateDamaged> DiscardDamagedState();
  bool MustPause() const { return is_backlogged_ || retries_.pauses_work(); }
  bool HasFaultToHandle() const;
  std::optional<Input> HandleReadErrors(MonoTime now);
  // Whether a read error has interrupted the current piece of work.
  bool IsInterrupted(const MapSpace& space) const {
    return map_.HasFailedRead(space) && IsLive(space);
  }
  // Makes it the first piece when work resumes. Returns no answer.
  std::nullopt_t Postpone(Work work);
  // An answer that makes the engine stop with StopReason::kStorageFailed.
  static Input StorageFailure();
  void StartFlush(PortRequest id);
  absl::Status DropState(const MapSpace& space);
  bool DropFormerStates(const MapSpace& current);

  // The feed that would show the machine's changes before they are written, or miss them.
  bool HasFeed(const StateMachine& machine) const;
  bool MayStage(const StateMachine& machine, const Apply& apply) const;
  std::optional<Input> Conclude(const StateMachine& machine, Applied applied, const Reload& reload);
  // nullopt: the read is handed back to the clients' port.
  std::optional<absl::StatusOr<Payload>> Evaluate(const StateMachine& machine,
                                                  const QueryItem& item, std::uint64_t date_ms);

  std::optional<Input> Do(const Apply& apply);
  std::optional<Input> Do(const std::shared_ptr<StagedApply>& staged);
  std::optional<Input> Do(const RunQuery& query);
  std::optional<Input> Do(const OpenSnapshot& open);
  std::optional<Input> Do(const ReadChunk& read);
  std::optional<Input> Do(const CloseSnapshot& close);
  std::optional<Input> Do(const InstallChunk& install);
  std::optional<Input> Do(const CheckState& state);
  std::optional<Input> Do(const SwitchGeneration& to);
  static std::optional<Input> Do(const GenerationSwitched& deferred);
  std::optional<Input> Do(const DropGeneration& drop);
  std::optional<Input> Do(const Prepare& prepare);
  std::optional<Input> Do(const MergeEntries& merge);
  std::optional<Input> Do(const FindWaste& find);
  std::optional<Input> Do(const Reload& reload);
  std::optional<Input> Do(const RebuildStep& step);

  Options options_;
  HostPorts ports_;
  DamageTrap map_{ports_.map};
  StateBuilder builder_{ports_.map, options_};
  Replica replica_;
  HealthMonitor health_;
  PersistSeq durable_;
  bool is_backlogged_ = false;
  ReadRetries retries_;
  bool is_retry_due_ = false;
  bool is_paused_ = false;  // as the engine was told
  bool needs_restart_ = false;
  PeerOutbox outbox_;
  std::deque<Reply> held_replies_;
  std::deque<HeldWork> held_work_;
  std::deque<Work> work_;
  EntryLoads loads_{ports_.loader, ports_.clients, options_.kv};
  WaitingWork<Work> waiting_{ports_.loader, options_.election_timeout_max,
                             work_};  // after `held_work_`, before `work_`
  std::map<GroupId, StateMachine> machines_;
  // State machines that are about to be opened: of namespaces just born, once the birth is durable, and of received states,
  // once they are this node's and hold what the one before had shown. What is asked of them meanwhile comes first then,
  // in order.
  struct Opening {
    Generation generation;
    std::vector<Work> waits;
    VersionVector owed = {};
  };
  std::map<GroupId, Opening> opening_;
  std::map<GroupId, View> views_;
  std::set<MapSpace> discarded_;  // their rows stay until a snapshot has replaced them
  std::optional<PendingFlush> flush_;
  std::optional<Input> last_answer_;
  bool data_lost_ = false;  // a state machine could not be opened at boot
};

}  // namespace quorate
