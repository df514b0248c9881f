// sim/scenario/config.h — all that one run is to do: a scenario resolved for one seed.
//
// Model: plain values. What concerns the whole run is an integer; what differs from node to node or
//   link to link is a `PerEntity`; what differs from event to event is a `Dist` to be sampled with
//   keyed bits.
// Units: as the name's ending says. `_parts`: of 2^32. `_rate`: micro-events a second. A mean time
//   between faults of 0 says "never"; a fault class that is off in this run has 0 in its mean time
//   or probability.
// Invariants: kept by the reader (ranges, min <= max, nodes that exist).
#pragma once
#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "engine/mode/mode.h"
#include "engine/options.h"
#include "engine/raft/configuration.h"
#include "sim/check/cost_amounts.h"
#include "sim/check/ids.h"
#include "sim/scenario/actions.h"
#include "sim/scenario/aim.h"
#include "sim/scenario/draw.h"
#include "sim/scenario/script.h"
#include "sim/scenario/variation.h"

namespace quorate::sim {

// A fault that comes, lasts, and goes: per node or link, exponential gaps of `mtbf_ns` between the
// end of one and the start of the next. 0 = never.
struct Episode {
  PerEntity mtbf_ns;
  Dist for_ns;
  std::int64_t all_nodes_parts = 0;  // of some kinds: an occurrence hits every node at once
};

struct TimeConfig {
  std::int64_t warm_up_ns = 0;  // no faults yet; namespaces are created, a leader is found
  std::int64_t horizon_ns = 0;  // end of warm-up and chaos together; then a core is healed
  std::int64_t serve_ns = 0;    // after convergence: clients go on on the healed core
  std::int64_t quiet_every_ns =
      0;  // during chaos: start of quiet windows, one after the other; 0 = none
  std::int64_t quiet_for_ns = 0;  // nothing new is injected in a quiet window
};

// The limits of engine/api/request.h, and the pace of a node's event loop.
struct ServiceConfig {
  std::int64_t max_pipeline = 1;
  std::int64_t max_buffered_bytes = 1;
  std::int64_t max_returned_values = 1;
  std::int64_t max_evaluated_bytes = 1;
  std::int64_t max_write_bytes = 1;
  std::int64_t max_batch_txns = 1;
  std::int64_t max_batch_bytes = 1;
  std::int64_t max_long_read_bytes = 1;
  std::int64_t max_feed_bytes = 1;
  std::int64_t lease_checkpoint_ns = 1;
  std::int64_t max_watch_bytes = 1;
  std::int64_t max_watches = 1;
  std::int64_t watch_progress_ns = 1;
  std::int64_t iteration_ns = 1;
};

inline constexpr Duration kDrawnStartWait{-1};  // in `Options::start_wait`, until a run is drawn

// Release 0.6.0 had no wait and rarely skipped terms. Its recordings of programs include the terms that etcd's clients saw.
inline void RunAtVersion7(Options& options) {
  options.start_wait = {};
  options.term_stride = 1;
  options.max_cluster_version = kBaseClusterVersion;
}

struct ClusterConfig {
  std::int64_t nodes = 0;             // 1 … 9
  std::int64_t spares = 0;            // of these, the last ones; all others vote in the beginning
  std::int64_t zones = 0;             // node n lies in zone (n - 1) mod zones
  std::int64_t extra_namespaces = 0;  // more strong namespaces, named "extra1", "extra2", …
  std::int64_t late_namespaces = 0;   // 1: they are created while faults and clients run
  std::int64_t vary_settings = 0;     // 1: each boot of each node draws its own (boot_options.h)
  std::int64_t old_release_until_ns = 0;  // earlier boots may run the previous release
  std::int64_t old_version = 0;           // of that release
  std::int64_t small_limits_parts = 0;    // the chance of each limit to be drawn small
  Options options;                        // seed filled in too
  ServiceConfig service;
};

struct NamespaceConfig {
  std::string name;  // "default" is always there, whether listed or not, and always first
  Mode mode = Mode::kStrong;
  friend bool operator==(const NamespaceConfig&, const NamespaceConfig&) = default;
};

struct ZoneConfig {
  std::string name;
  std::vector<NodeId> nodes = {};
  std::int64_t clients = 1;                   // its share of them
  std::vector<std::int64_t> latency_ns = {};  // to each zone
};

struct ClockConfig {
  PerEntity wall_offset_ns;  // at start; signed
  PerEntity drift_ppm;       // of the wall clock's rate; signed
  PerEntity mono_drift_ppm;  // of the monotonic clock's rate; signed
  PerEntity step_rate;       // per node: sudden jumps of the wall clock
  Dist step_by_ns;           // signed
  Episode freeze;            // the wall clock stands still
};

struct PartitionConfig {
  std::int64_t mtbf_ns = 0;        // of the whole cluster; 0 = never
  Dist mttr_ns;                    // how long one lasts
  std::int64_t one_way_parts = 0;  // only one direction is cut
  std::int64_t clients_parts = 0;  // clients are cut off with the nodes of one side
  std::int64_t flap_parts = 0;     // goes and comes while it lasts
  std::int64_t flap_every_ns = 0;
  // Shares of the shapes.
  std::int64_t isolate = 0;  // one node from all others
  std::int64_t halves = 0;   // two groups
  std::int64_t groups = 0;   // three groups or more
  std::int64_t ring = 0;     // each node sees a majority, no two the same
  std::int64_t bridge = 0;   // two groups that share one node
  std::int64_t leader = 0;   // a leader, from all others
};

struct NetworkConfig {
  DistPerEntity latency_ns;  // per directed link, per frame
  PerEntity tail_parts;      // a frame takes `tail_ns` more
  Dist tail_ns;
  PerEntity loss_parts;  // per directed link
  PerEntity duplicate_parts;
  PerEntity reorder_parts;  // a frame may be overtaken; else a link keeps its order
  Dist reorder_by_ns;
  PerEntity corrupt_parts;   // a byte of a frame is changed
  PerEntity capacity_bytes;  // under way per directed link; more is dropped; 0 = no limit
  Episode clog;              // per directed link: nothing arrives, then all at once
  std::int64_t swizzle_mtbf_ns =
      0;  // whole cluster: links clog one by one, unclog in another order; 0 = never
  Dist swizzle_for_ns;
  Episode disconnect;  // per pair of nodes: the connection breaks and can be made again after
  PerEntity foreign_hello_mtbf_ns;  // per node
  Episode drop_large;               // per node
  PerEntity drop_large_bytes;
  PartitionConfig partition;
  DistPerEntity client_latency_ns;  // per directed link between a client and a node
  PerEntity client_loss_parts;      // of requests and of answers
  // Bytes a second of each directed link between nodes; 0 = no limit. Applies to resolved scenarios too.
  std::int64_t bandwidth = 0;
};

enum class CrashUnsynced : std::uint8_t {
  kKeep,        // nothing is lost; must be the first: it is what "off" gives
  kLoseSuffix,  // a suffix of the batches that were not synced, of a length that the seed decides
  kLoseAll,     // every batch that was not synced
};

struct DiskConfig {
  DistPerEntity sync_ns;   // a sync of the log, per node
  DistPerEntity read_ns;   // a read of the log
  DistPerEntity work_ns;   // one piece of state-machine work
  DistPerEntity flush_ns;  // of the map
  PerEntity tail_parts;    // per read or flush: it takes `tail_ns` longer
  Dist tail_ns;
  PerEntity crash_unsynced;  // of CrashUnsynced, per node
  PerEntity
      self_flush_parts;  // after a piece of work the map makes all that it holds durable by itself
  PerEntity sync_error_parts;   // per sync: it fails, the dirty data is gone
  PerEntity write_error_parts;  // per append
  PerEntity map_error_parts;    // per write of the map
  PerEntity corrupt_row_parts;  // per read: the row or range reads as corrupt from now on
  PerEntity lying_sync_parts;   // per sync: it says that all is durable, and nothing is
  Episode full;                 // no space left
  Episode stall;                // nothing finishes
  Episode slow;                 // everything takes `slow_factor` times as long
  Episode damage;               // lasts until a scrub begins
  Episode read_errors;
  Episode write_errors;
  PerEntity slow_factor;
  PerEntity
      one_store_parts;  // per stall or slowdown: it affects only the log, or only the state store's flushes
  // Above 0: nodes run the real segment log and write buffer. Applies to resolved scenarios too.
  std::int64_t segment_bytes = 0;
  std::int64_t capacity_bytes = 0;  // 0 = no limit. Likewise.
};

struct ProcessConfig {
  PerEntity crash_mtbf_ns;  // per node; 0 = never
  PerEntity
      crash_mid_turn_parts;  // a crash falls between two effects of a turn, else between turns
  std::int64_t crash_zone_parts =
      0;  // a crash takes all nodes of the zone along, as far as the budget allows
  Dist restart_after_ns;
  PerEntity aimed_crash_parts;  // a log that is cut, dropped or replaced: its node crashes
  PerEntity wipe_parts;         // a crash empties the node's disk, as far as the budget allows
  PerEntity old_image_parts;    // a crash puts the last image of the node's disk back
  PerEntity image_mtbf_ns;      // between images; taken only if one may be put back
  Episode pause;                // the process does not run; its monotonic clock goes on
  Episode starve;
  PerEntity starve_runs_every_ns;
  Episode fork;  // lasts while the restored node is partitioned
};

struct BudgetConfig {
  // Nodes that may be down, stopped, paused or failed at once by random faults. Schedules do not
  // ask.
  std::int64_t down = 0;
  std::int64_t wiped = 0;           // of those, nodes whose disk was emptied
  std::int64_t damaged_states = 0;  // of one namespace; 0: a minority of its voters
  bool over_budget = false;         // no fault is withheld (sim/shared/fault_model.h)
  bool enforce_clock_bound = false;
  std::int64_t clock_bound_ns =
      0;  // no wall clock is further from true time than this, if enforced
};

// The state of a node, in one namespace, that a burst of load can be aimed at.
enum class BurstTarget : std::uint8_t {
  kLeader,
  kIsolatedLeader,
  kIsolatedFollower,
  kLeavingMember,
  kJoiningMember,
  kRestarted,
  kSwitching,
  kSnapshot,
  kBadDisk,
  kPaused,
};
inline constexpr std::size_t kBurstTargets = 10;

struct BurstConfig {
  // By target: the chance of a burst each time that a node enters that state.
  std::array<std::int64_t, kBurstTargets> on_parts{};
  std::int64_t clients = 0;  // in addition to the workload's; they are idle between bursts
  Dist operations;           // of each client in one burst
  Dist gap_ns;               // before each operation
};

// What connection clients send; fields_connections.cc describes each.
enum class ConnectionOp : std::uint8_t {
  kSet,
  kSetIf,
  kGetAndWrite,
  kExpire,
  kIncrement,
  kAppend,
  kSetMany,
  kDelete,
  kGet,
  kCount,
  kMulti,
  kWatch,
  kWait,
  kRead,
  kWrite,
  kTransaction,
  // History requests:
  kConfigureHistory,
  kHistoryWrite,
  kHistoryIf,
  kHistoryRead,
  kHistoryErase,
  kCompact,
  kGrantLease,
  kRenewLease,
  kRevokeLease,
  kWatchStream,  // no request, but a command on a watch stream
  kProcedure,
  kFields,
};
inline constexpr std::size_t kConnectionOps = 28;

struct ConnectionsConfig {
  std::int64_t clients = 0;
  Dist gap_ns;  // between two pipelines of a client
  Dist pipeline;
  Dist lease_ttl_ns;
  std::int64_t slow_procedure_parts = 0;
  Dist procedure_time_ns;
  // Before a pipeline:
  std::int64_t close_parts = 0;
  std::int64_t slow_parts = 0;
  Dist slow_for_ns;
  // When a client selects a namespace:
  std::int64_t stale_parts = 0;
  std::int64_t pinned_parts = 0;
  std::array<std::int64_t, kConnectionOps> shares{};
};

struct WorkloadConfig {
  std::int64_t clients = 0;
  std::int64_t rate = 0;        // operations of all clients together, in micro-events a second
  std::int64_t keys = 0;        // per namespace
  std::int64_t skew_parts = 0;  // Zipf exponent of the choice of keys
  Dist value_bytes;
  Dist ttl_ns;                  // of rows that are given one
  std::int64_t timeout_ns = 0;  // a client gives up: unknown
  std::int64_t sessions_parts =
      0;  // share of clients that open a session and retry under one number
  std::int64_t named_clients = 0;  // the first so many name their sessions instead
  Dist retry_after_ns;
  std::int64_t move_parts = 0;    // before an operation: the client goes over to another node
  std::int64_t range_limit = 0;   // highest limit that a range asks for
  std::int64_t batch_size = 0;    // most writes of a batch
  std::int64_t pinned_parts = 0;  // of the clients: they require the strong mode
  std::int64_t stay_parts = 0;    // of the clients: they never leave their node
  std::int64_t switch_without_parts = 0;
  std::int64_t switch_force_parts = 0;
  Dist fallback_after_ns;
  // Shares of the clients that use these protocols.
  std::int64_t shared_tokens_parts = 0;
  std::int64_t redis_parts = 0;
  std::int64_t etcd_parts = 0;
  std::int64_t lock_clients = 0;  // a number, besides `clients`
  // Shares of the operations.
  std::int64_t put = 0;
  std::int64_t get = 0;
  std::int64_t stale_get = 0;
  std::int64_t cas = 0;  // by value
  std::int64_t cas_version = 0;
  std::int64_t put_if_absent = 0;
  std::int64_t expiring_put = 0;
  std::int64_t set_expiry = 0;
  std::int64_t increment = 0;
  std::int64_t del = 0;  // "delete"
  std::int64_t batch = 0;
  std::int64_t range = 0;
  std::int64_t transfer = 0;  // of the leadership of a namespace
  std::int64_t drop_namespace = 0;
  std::int64_t switch_mode = 0;
  std::int64_t set_quota = 0;
  std::int64_t allow_fallback = 0;
  std::int64_t deny_fallback = 0;
  std::int64_t start_fallback = 0;
  std::int64_t clear_late_writes = 0;
  std::int64_t lww_hashes = 0;
  std::int64_t replace_member = 0;       // of the cluster
  std::int64_t change_members_rate = 0;  // orders of the administrator, in micro-events a second
  BurstConfig burst;
  ConnectionsConfig connections;
};

// Of the programs of `quorate-sim test` (program_script.h). The chances are per command of a client.
struct ProgramsConfig {
  std::int64_t think_ns = 0;
  std::int64_t timeout_ns = 0;
  std::int64_t lost_request_parts = 0;
  std::int64_t lost_reply_parts = 0;
  std::int64_t pause_parts = 0;
  Dist pause_ns;
  std::int64_t max_ttl_ns = 0;
  std::int64_t hold_parts = 0;
  std::int64_t late_request_parts = 0;
  std::int64_t kill_parts = 0;
  Dist restart_ns;
  std::int64_t refuse_parts = 0;
  Dist refuse_ns;
  std::int64_t silence_parts = 0;
  std::int64_t idle_close_parts = 0;
  std::int64_t reset_parts = 0;
  Dist signal_gap_ns;
  std::int64_t sigterm_parts = 0;
  std::int64_t sigkill_parts = 0;
  std::int64_t recovery_ns = 0;
  std::int64_t deadline_ns = 0;
  std::int64_t clock_skew_ns = 0;
  std::int64_t clock_offset_parts = 0;  // per program
  std::int64_t clock_step_parts = 0;
  std::int64_t calm_parts = 0;  // per run
  // Not from keys of the file:
  std::uint32_t services = 0;
  std::uint32_t clients = 0;
  std::uint64_t seed = 0;
  std::int64_t epoch_ms = kDefaultEpochMs;
};

struct CheckConfig {
  bool invariants = true;
  bool all_after_data_loss = false;       // of a run with `over_budget`
  std::vector<std::string> linearizable;  // names of namespaces; "*" = every one
  std::vector<std::string> converges;
  std::int64_t codec_parts = 0;   // of frames go through encode and decode
  std::int64_t search_parts = 0;  // of runs: Wing–Gong–Lowe search too (a failing run always)
  std::int64_t search_steps = 0;  // then it is unknown
  std::int64_t log_bytes = 0;     // the most that a node's logs may take; 0 = not checked
  std::int64_t state_bytes = 0;   // the same for its state store
  std::int64_t catch_up_ns = 0;   // the longest that a running node may lag; 0 = not checked
  Costs costs = Costs::Unlimited();
  CheckSet ignored;  // violations of these are counted and fail nothing
};

struct AtTime {
  std::int64_t at_ns = 0;
  friend bool operator==(const AtTime&, const AtTime&) = default;
};
struct OnMark {
  std::string mark;
  std::uint64_t nth = 1;  // the nth time that the mark is reached in this run
  friend bool operator==(const OnMark&, const OnMark&) = default;
};
struct ScheduleEntry {
  std::variant<AtTime, OnMark> when;
  Action action;
  std::int64_t for_ns = 0;  // 0 = until something else ends it
  // Only in a scenario, not in a run's configuration: the share of runs that omit the entry, and
  // the highest node ID that it names. Runs without that node omit it too.
  std::int64_t off_parts = 0;
  std::int64_t needs_nodes = 0;
  std::optional<std::size_t> zone = {};      // likewise: it stands for the action's node (zones.h)
  std::optional<std::size_t> position = {};  // in the file's schedule, if it is from there
  friend bool operator==(const ScheduleEntry& a, const ScheduleEntry& b) {
    return std::tie(a.when, a.action, a.for_ns, a.off_parts, a.needs_nodes, a.zone) ==
           std::tie(b.when, b.action, b.for_ns, b.off_parts, b.needs_nodes, b.zone);
  }
};

struct RunConfig {
  std::uint64_t seed = 0;
  TimeConfig time;
  ClusterConfig cluster;
  std::vector<NamespaceConfig> namespaces;  // "default" first, listed ones, then the extra ones
  std::vector<ZoneConfig> zones;            // empty: see `cluster.zones`
  ClockConfig clocks;
  NetworkConfig network;
  DiskConfig disk;
  ProcessConfig process;
  BudgetConfig budget;
  WorkloadConfig workload;
  ProgramsConfig programs;
  std::vector<ScheduleEntry> schedule;
  Aim aim;
  CheckConfig checks;
  std::vector<Branch> branches;
  std::int64_t chaos_cut_ns = 0;  // by which a variation has shortened `time.horizon_ns`
  // Of a resolved scenario: what stands here instead of chances. Then `clocks`, `network`, `disk`, `process`,
  // `budget` and the shares of `workload` say nothing.
  std::optional<Script> script;

  bool has_programs() const { return programs.clients > 0; }
  // Whether only the checks that hold beyond the fault model apply.
  bool has_weaker_promise() const { return budget.over_budget && !checks.all_after_data_loss; }
  // Writes that a node composes for programs or lock clients are in no client's history.
  bool has_unrecorded_writes() const { return has_programs(); }
};

// Whether the run may start bursts. In a script their operations are already written out.
inline bool HasBursts(const RunConfig& config) {
  return !config.script && config.workload.burst.on_parts != BurstConfig().on_parts;
}

std::size_t ScheduledOperationsOf(const RunConfig& config);
// The clients of all kinds (sim/client/clients.h) in a run without a script.
std::size_t DrawnClientsOf(const RunConfig& config);
// One more than the highest number of a client that the script or the schedule speaks of. Requires: a script.
std::size_t ClientsOf(const RunConfig& config);

}  // namespace quorate::sim
