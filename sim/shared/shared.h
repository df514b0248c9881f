// sim/shared/shared.h — what all parts of one run share.
//
// Model: configuration, event queue, trace, checkers and counters of one run. Parts (machines, wire, clients,
//   faults, phases) never call one another's insides: they push events, report to the checkers here, and are
//   told what happens by the world's loop.
// Threads: one a run. Errors: none.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/check/catalogue_check.h"
#include "sim/check/connections.h"
#include "sim/check/costs.h"
#include "sim/check/edges.h"
#include "sim/check/invariants.h"
#include "sim/check/lag.h"
#include "sim/check/leases.h"
#include "sim/check/membership.h"
#include "sim/check/rebalancing.h"
#include "sim/check/serial_check.h"
#include "sim/history/history.h"
#include "sim/shared/budget.h"
#include "sim/shared/choice.h"
#include "sim/shared/event_queue.h"
#include "sim/shared/fault_model.h"
#include "sim/shared/marks.h"
#include "sim/shared/members.h"
#include "sim/shared/partition.h"
#include "sim/shared/recording.h"
#include "sim/shared/run_types.h"
#include "sim/shared/trace.h"

namespace quorate::sim {

// Hands every committed entry to the serial-point check, once and in order: the first Apply that any node
// asks for shows it.
class CommittedStream {
 public:
  CommittedStream(SerialChecker& serial, ConnectionCheck& connections, LeaseCheck& leases,
                  Verdicts& verdicts)
      : serial_(serial), connections_(connections), leases_(leases), verdicts_(verdicts) {}
  void OnApply(const Apply& apply, std::int64_t now_ns);
  Index last(GroupId group) const;

 private:
  SerialChecker& serial_;
  ConnectionCheck& connections_;
  LeaseCheck& leases_;
  Verdicts& verdicts_;
  std::map<GroupId, Index> last_;
};

// How often each thing happened that spoils a run on purpose, or that was looked at. Names are stored in
// reports: never rename one.
class Tally {
 public:
  void Add(const std::string& name, std::uint64_t count = 1) {
    if (count > 0) counts_[name] += count;
  }
  const Counters& counts() const { return counts_; }

 private:
  Counters counts_;
};

class LockClients;
class ProgramMonitor;

// Of the new cluster.
NodeSet FirstMembers(const RunConfig& config);
service::Limits LimitsOf(const ServiceConfig& config);

struct Shared {
  Shared(const RunConfig& run_config, std::uint64_t run_seed, const RunSettings& settings);

  std::int64_t now() const { return queue.now(); }
  // Tells the invariants.
  template <class Tell>
  void Watch(const Tell& tell) {
    if (has_ghost_state()) tell(invariants);
  }
  // That check has to know every write.
  template <class Tell>
  void WatchConnections(const Tell& tell) {
    if (has_ghost_state() && !config.has_unrecorded_writes()) tell(connections);
  }
  // Under the weaker promise, nodes may contradict what they have promised, so the checkers keep no record of it.
  bool has_ghost_state() const { return !config.has_weaker_promise(); }
  // Whether a request to the healed cluster may fail or time out: an election that it has met took several terms. I-19
  // limits those.
  bool MayFail(GroupId group, std::int64_t sent_ns) const;
  Endpoint EndpointOf(NodeId node) const { return static_cast<Endpoint>(node.value() - 1); }
  Endpoint EndpointOfClient(std::size_t client) const {
    return static_cast<Endpoint>(nodes + client);
  }

  const RunConfig& config;
  BranchState branch;
  const ChoiceSeed seed;
  const std::size_t nodes;
  RecordedRun* const steps;  // nullptr: nobody wants to know
  EventQueue queue;
  Trace trace;
  MarkCounter marks;
  Verdicts verdicts;
  EdgeChecks edges;
  Invariants invariants;
  Recorder recorder;
  SerialChecker serial;
  ConnectionCheck connections;
  LeaseCheck leases;
  LagCheck lag{verdicts};
  CommittedStream committed;
  CatalogueCheck catalogue;
  MembershipCheck membership{verdicts, catalogue,
                             2 * config.cluster.options.election_timeout_max.ns};
  RebalancingCheck rebalancing{verdicts};
  CostCheck costs{verdicts, config.checks.costs, config.time.horizon_ns};
  MarkCounter unheard;  // of what checkers make the engine's code do
  FaultBudget budget;
  Members members;
  FaultModel fault_model{config, invariants, members};
  // By node: the fault that waits for it to do something delicate.
  std::vector<std::optional<std::uint32_t>> aimed_crashes =
      std::vector<std::optional<std::uint32_t>>(nodes);
  Tally injected;
  Tally operations;
  ClientStatistics client_statistics{config};
  std::uint64_t events = 0;
  bool has_restored_origins = false;
  // A state store is read for watches, leases, long reads or procedures, and not by a host.
  bool is_in_service = false;
  bool has_repairable_damage = false;             // has struck in this run
  std::map<GroupId, std::int64_t> split_vote_at;  // the last one since the healing
  // An injected error has failed a read of these states, and their host has not read them since the errors ended.
  std::set<std::pair<NodeId, GroupId>> unreadable_states;
  Recording* recording = nullptr;  // where what is decided is written down; nullptr: nowhere
  ProgramMonitor* program_monitor = nullptr;  // nullptr: the run has no programs
  LockClients* lock_clients = nullptr;
};

// Marks that the world sees and the engine cannot know of.
inline void Mark(Shared& shared, const char* name) { shared.marks.Reach(name); }

inline void TraceNode(Shared& shared, NodeId node, std::string_view text) {
  if (shared.trace.textual()) shared.trace.Say(NodeName(node).append(" ").append(text));
}

}  // namespace quorate::sim
