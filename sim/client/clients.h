// sim/client/clients.h — the clients of a run, through its phases.
//
// Model: clients are numbered in this order: those of `workload.clients`; the administrator, which creates the namespaces;
//   one for each operation of the schedule and each aimed command; those that act only in bursts (bursts.h); those of `workload.connections`.
//   In a resolved scenario the script says what each does.
// Units: virtual nanoseconds.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/client/client.h"
#include "sim/programs/client/programs.h"

namespace quorate::sim {

class Clients {
 public:
  // How many endpoints the network needs for them.
  static std::size_t EndpointsOf(const RunConfig& config);

  // `machines` may be filled later. `host`: see RunSettings::programs.
  Clients(Shared& shared, Wire& wire, const std::vector<std::unique_ptr<Machine>>& machines,
          ProgramHost* host = nullptr);

  // nullptr: the run has none. Otherwise they replace the clients of `workload.clients`.
  Programs* programs() { return programs_ ? &*programs_ : nullptr; }

  void Start();
  // An event of kind kAnswer, kClientTurn or kClientTimeout. False: it was overtaken.
  bool OnEvent(const Event& event);
  // Whether clients and faults still wait for the scenario's namespaces (cluster.late_namespaces).
  bool awaits_namespaces() const { return context_.awaits_namespaces; }
  void AfterEvent() {
    if (context_.awaits_namespaces) StartIfNamespacesAreReady();
  }
  // The `nth` operation of the schedule. Returns why it was not sent, or else nullptr.
  const char* Issue(std::size_t nth, const OperationAction& action, NodeId node);
  // nullptr: none has come yet.
  const service::Result* ReplyTo(std::size_t nth) const;
  // Every burst client sends a few operations of the namespace to the node.
  void Burst(NodeId node, std::size_t name_space);
  // The node that the client sent its last request to.
  NodeId NodeOf(std::size_t client) const { return clients_[client].node(); }
  // By namespace: how many key operations are pending at the node.
  std::vector<std::size_t> PendingAt(NodeId node) const;

  // ---- phases
  // No client begins anything. Operations continue at these nodes only, and pipelines to others are closed.
  void Hold(const std::vector<NodeId>& nodes);
  void UseOnly(const std::vector<NodeId>& nodes) { context_.directory.UseOnly(nodes); }
  // Whether these nodes have answered every request. `operation_ns`: the bound of one operation.
  // Requires: they have had a leader since `Hold`. Violations: CONN-11 a connection gets no result within every timeout.
  bool Drain(std::int64_t operation_ns);
  // From `Serve` on, requests of the group are sent to these nodes only: others need not know it.
  void AskOnly(GroupId group, std::vector<NodeId> nodes) {
    context_.directory.SetMembers(group, std::move(nodes));
  }
  // All clients continue, and every operation must be answered within `bound_ns`.
  void Serve(std::int64_t bound_ns);
  // No client waits for an operation.
  bool idle() const;

  // nullopt: it is not created yet, as far as clients know.
  std::optional<GroupId> GroupOf(std::size_t name_space) const {
    return context_.directory.GroupOf(name_space);
  }
  std::optional<GroupId> GroupOf(const std::string& name_space) const;
  std::optional<std::vector<GroupId>> Judged() const { return context_.directory.Judged(); }

 private:
  void TakeScript(const Script& script);
  void TakeWorkload();
  void StartIfNamespacesAreReady();
  std::size_t NumberOfScheduled(std::size_t nth) const {
    return static_cast<std::size_t>(shared_.config.workload.clients) + 1 + nth;
  }
  Client& administrator() {
    return clients_[static_cast<std::size_t>(shared_.config.workload.clients)];
  }

  Shared& shared_;
  ClientContext context_;
  std::deque<Client> clients_;
  std::optional<Programs> programs_;
  std::optional<std::int64_t> draining_since_;
};

}  // namespace quorate::sim
