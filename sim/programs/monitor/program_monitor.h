// sim/programs/monitor/program_monitor.h — logs what users' programs send to the nodes, and which command wrote each value.
//
// Model: a log entry does not name its client. Its writer is the pending command at the entry's node that fits it best: by
//   its keys, then by its values, then by its age. If different commands fit equally, the writer is not certain.
// Invariants: nothing of a run depends on it.
// Limits: the programs' own bound the commands. Values beyond 200,000 are not logged.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sim/network/messages.h"
#include "sim/programs/monitor/key_changes.h"
#include "sim/programs/monitor/program_hazards.h"
#include "sim/programs/monitor/program_log.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class ProgramMonitor {
 public:
  explicit ProgramMonitor(Shared& shared);

  // A node begins to run the request, and has its reply. A connection has one request at a time.
  void OnCommand(const std::shared_ptr<Socket>& socket, GroupId group, std::string_view request);
  void OnReply(const Socket& socket, std::string_view reply);
  // The program gets that reply.
  void OnDelivered(const Socket& socket);
  void OnEffect(const Replica& replica, const Effect& effect);

  // Returns an example of each kind of hazard. The trace gets them too, and the values of the keys that explain the run's end.
  std::map<std::string, std::string> Conclude(ClientsEnd end);

 private:
  struct Connection {
    std::shared_ptr<const Socket> socket;
    std::optional<std::vector<CommandWords>> queued = {};  // since MULTI
    std::optional<std::size_t> pending = {};               // a command
  };
  struct Writer {
    std::size_t command = 0;
    bool is_certain = true;
  };

  Connection& ConnectionOf(const std::shared_ptr<Socket>& socket);
  // nullptr: its request is not logged.
  ArrivedCommand* PendingOn(const Socket& socket);
  void Log(const AppliedWrite& write);
  std::optional<Writer> BestWriter(const AppliedWrite& write,
                                   const std::vector<std::size_t>& values) const;

  Shared& shared_;
  KeyChangeReader reader_;
  ProgramLog log_;
  std::map<std::uint32_t, std::map<std::uint32_t, Connection>>
      connections_;                       // by program and socket
  std::set<std::uint32_t> disconnected_;  // programs, since their last new connection
  std::set<std::size_t> unmatched_;       // commands that may still write
  std::map<KeyPlace, std::size_t> latest_;
};

}  // namespace quorate::sim
