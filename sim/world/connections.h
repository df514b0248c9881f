// sim/world/connections.h — the connection clients of a run: they send pipelines, read slowly and disconnect.
//
// Model: a client has at most one connection, to the service of one node (adapter.h). It does not wait for results: at each
//   turn it performs the steps that its workload draws, or that the script has for that time. Clients act during the
//   chaos phase only; afterwards their pending requests must be answered.
// Violations: CONN-11 a connection to the healed core gets no result within every timeout.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "sim/world/adapter.h"
#include "sim/world/clients.h"
#include "sim/world/connection_workload.h"
#include "sim/world/machine.h"

namespace quorate::sim {

class Connections {
 public:
  // `machines` may be filled later.
  Connections(Shared& shared, const std::vector<std::unique_ptr<Machine>>& machines,
              const Clients& clients);

  void Start();
  // An event of kind kConnectionTurn. False: the chaos phase is over.
  bool OnEvent(const Event& event);
  // Nothing more is sent, and connections to nodes outside the core are closed.
  void Hold(const std::vector<NodeId>& core);
  // Closes the connections that are finished, and returns whether all are. `operation_ns`: the bound of one operation.
  // Requires: the core has had a leader since `Hold`.
  bool Drain(std::int64_t operation_ns);

 private:
  struct Client {
    Socket socket;
    std::optional<ConnectionWorkload> workload;
    std::deque<const ScriptedOperation*> script;
  };

  Machine& MachineOf(NodeId node) const { return *machines_[node.value() - 1]; }
  void ScheduleTurn(Client& client);
  void Perform(Socket& socket, const ScriptedOperation& operation);
  void Close(Socket& socket);

  Shared& shared_;
  const std::vector<std::unique_ptr<Machine>>& machines_;
  const Clients& plain_;  // they know the namespaces
  std::map<std::uint32_t, Client> clients_;
  bool is_holding_ = false;
  std::optional<std::int64_t> draining_since_;
};

}  // namespace quorate::sim
