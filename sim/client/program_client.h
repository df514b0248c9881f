// sim/client/program_client.h — one program as a client of the simulated cluster.
//
// Model: it takes a command from the host, sends it, and gives the reply to the program after the think time, a pause or a
//   backoff. Connection k of program p goes to node (p + k) mod n, or the next one that runs, as behind a load balancer.
//   The greetings that open a connection take no time and meet no fault, so the client library does not affect the schedule.
// Invariants: neither keys nor values affect a random choice or the trace's digest.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "sim/client/client.h"
#include "sim/client/program_commands.h"
#include "sim/client/program_host.h"
#include "sim/client/sim_commands.h"

namespace quorate::sim {

// What the programs of a run share.
struct ProgramContext {
  ClientContext& clients;
  ProgramHost& host;
  SimCommands sim_commands = {};
  absl::Status error = {};  // ends the run
  std::uint32_t away = 0;   // programs that are paused or sleep
  std::uint64_t commands = 0;
  std::uint64_t bytes = 0;
};

class ProgramClient {
 public:
  ProgramClient(ProgramContext& context, std::uint32_t number);
  ProgramClient(const ProgramClient&) = delete;
  ProgramClient& operator=(const ProgramClient&) = delete;

  void StartAt(std::int64_t at) { SetTimer(EventKind::kClientTurn, at); }
  // false: the event was overtaken.
  bool OnEvent(const Event& event);
  // Ends its command if the node has reset the connection.
  void NoticeReset();
  bool has_exited() const { return has_exited_; }

 private:
  struct Connection {
    std::shared_ptr<Socket> socket = {};  // nullptr: no node was running
    GroupId group = kDefaultNamespace;
    bool is_greeted = false;
  };
  struct Call {
    ProgramStep step;
    std::optional<std::size_t> recorded_as = {};
    std::int64_t begun_ns = 0;
    bool is_greeting = false;
    bool loses_reply = false;
    std::int64_t pause_ns = 0;
    bool has_ended = false;
    bool has_data_changed = false;  // since the reply before
    std::string reply = {};         // empty: none
    bool resets = false;
    bool is_away = false;
  };

  bool is_client() const { return number_ < config_.programs.clients; }
  // Whether think times and random faults apply.
  bool is_in_chaos() const { return is_client() && shared_.now() < config_.time.horizon_ns; }
  Machine& MachineOf(const Socket& socket) const;
  void SetTimer(EventKind kind, std::int64_t at);
  void Trace(const std::string& text) const;
  void Stop(const absl::Status& why);
  void Fail(const std::string& what);

  // Delivers the last reply, and takes steps until one needs time.
  void Run();
  void Deliver();
  // These return whether the command has ended without taking time.
  bool Begin(ProgramStep step, std::optional<std::size_t> recorded_as);
  bool Greet(Connection& connection);
  bool RunSimCommand(SimCommands::Result result);
  void Send(Connection& connection);
  void OnAnswer(RespAnswer answer);
  void OnReset(const std::string& why, std::int64_t delay_ns);
  // Ends a command that was for a node.
  void Finish(const ReplyView& reply, std::int64_t delay_ns);
  void NoteReply(const ReplyView& reply);
  void Wait(std::int64_t delay_ns);
  void CountRequest(const ReplyView& reply);
  void Exit(const ProgramStep& step);

  Connection& Open(std::uint32_t connection);
  void Close(std::uint32_t connection);
  std::optional<ProgramFault> FaultAt(std::uint64_t nth, bool reaches_node);

  ProgramContext& context_;
  Shared& shared_;
  const RunConfig& config_;
  const std::uint32_t number_;
  Reader reader_;
  Choice fault_;
  std::map<std::uint32_t, Connection> connections_;
  std::optional<Call> call_;
  PollBackoff backoff_;
  std::map<GroupId, Revision> revisions_;  // the highest that came with a reply
  std::uint64_t commands_ = 0;             // without greetings
  std::int64_t last_ttl_ns_ = 0;
  bool has_read_time_ = false;  // with its last command
  bool has_exited_ = false;
  std::uint32_t timer_ = 0;  // which event counts
};

}  // namespace quorate::sim
