// sim/programs/client/program_state.h — what a program's connections share with each other, and with the client that runs it.
//
// Model: a connection leaves its inputs, pauses and kills here, and ProgramClient acts on them after each event.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/programs/client/program_faults.h"
#include "sim/programs/client/program_host.h"
#include "sim/programs/client/sim_commands.h"

namespace quorate::sim {

struct ProgramState;

// What the programs of a run share.
struct ProgramContext {
  ClientContext& clients;
  ProgramHost& host;
  bool is_replay = false;
  bool is_before_version_4 = false;  // of a replay: see ProgramScript::version
  SimCommands sim_commands = {};
  ExpiringKeys expiring_keys = {};
  std::vector<const ProgramState*> programs = {};
  absl::Status error = {};  // ends the run
  std::uint64_t commands = 0;
  std::uint64_t bytes = 0;
  bool are_clients_running = false;             // only then do faults strike
  std::int64_t faults_end_ns = 0;               // of those that have struck programs so far
  bool has_host_acted = false;                  // since the last call of its TakeWoken
  std::optional<ProgramFault> last_fault = {};  // that has begun in this event
  std::set<std::string> warnings = {};
};

// The first four are of the program, the next three of one of its connections, and the last of ServiceSignals.
enum class ProgramTimer : std::uint8_t {
  kStart,
  kResume,
  kDeadline,
  kWake,
  kSend,
  kDeliver,
  kTimeout,
  kSignal
};

// The place of a step in the run's recording; nullopt: it has none.
using RecordedAs = std::optional<std::size_t>;

struct ProgramState {
  ProgramState(ProgramContext& of_run, std::uint32_t program);
  ProgramState(const ProgramState&) = delete;
  ProgramState& operator=(const ProgramState&) = delete;

  ProgramRole role() const { return RoleOfProgram(number, config.programs.clients); }
  bool meets_faults() const { return MeetsFaults(number, config.programs.clients); }
  // It runs until the end.
  bool is_server() const { return lingers || role() == ProgramRole::kService; }
  void SetTimer(ProgramTimer timer, std::int64_t at, std::uint32_t connection,
                std::uint32_t token) const;
  void Trace(const std::string& text) const;
  // End the run: without a verdict, or as the program's failure.
  void Stop(const absl::Status& why);
  void Fail(const std::string& what);
  void FailLiveness(const std::string& what);

  RecordedAs Record(const ProgramStep& step) const;
  // nullptr: it is not recorded. Valid until the next step is.
  ProgramStep* Recorded(RecordedAs place) const;
  // Counts it against the limits of the run. false: it exceeds one.
  bool Admit(const ProgramStep& step);
  std::optional<ProgramFault> FaultOf(const ProgramStep& step, RecordedAs place,
                                      ProgramFaults::Exposure exposure);
  // At a moment other than a command: see ProgramFault::kStart.
  std::optional<ProgramFault> FaultAt(const char* moment);
  void BeginFault(const ProgramFault& fault);
  // `what`: the request or greeting that gets no reply.
  void Silence(std::uint32_t connection, const std::string& what, const ProgramStep& step);

  // How a connection ends by that fault; if the node has gone, with or without unread bytes; and if the port gives up.
  static ConnectionEnd EndBy(const ProgramFault& fault);
  ConnectionEnd EndWithNode(const Socket& socket) const;
  ConnectionEnd EndByPort() const;
  // The end of a line of the trace, such as "; the program sees ECONNRESET".
  const char* DescribeEnd(ConnectionEnd end) const;
  void EndIdleConnection(std::uint32_t connection, ConnectionEnd end);

  // Connection k of program p goes to node (p + k) mod n, or the next one that runs. nullptr: none runs.
  std::shared_ptr<Socket> Connect(std::uint32_t connection);
  Machine& MachineOf(const Socket& socket) const;
  // `socket` may be nullptr.
  void Disconnect(Socket* socket) const;

  // It gets no turn from now until `delay_ns` + `for_ns` have passed.
  void Pause(std::int64_t delay_ns, std::int64_t for_ns);
  // The think time and `extra_ns`, as far as they cannot make the command time out.
  std::int64_t DelayOfReply(const ProgramStep& command, std::int64_t extra_ns) const;
  // Whether another program is paused, asleep or about to restart, and may be what this one awaits.
  bool IsPeerAway() const;
  // While another client is paused for minutes, a sleep ends later and later, or polling would flood the run.
  std::int64_t EndOfSleep(std::int64_t at) const;

  ProgramContext& context;
  Shared& shared;
  const RunConfig& config;
  const std::uint32_t number;
  Reader reader;
  ProgramFaults faults;
  PollBackoff backoff;
  std::map<GroupId, Revision> revisions;  // the highest that came with a reply
  std::int64_t data_changed_ns = 0;       // when a reply last had a higher one
  std::uint64_t replies_since_change = 0;
  std::uint64_t failed_writes_since_change = 0;  // such as attempts to take a lock
  bool has_read_time = false;                    // with its last command
  std::uint32_t etcd_digest = 0;

  struct SilentConnection {
    std::string what;
    std::int64_t limit_ns = 0;  // by which any timeout would have fired
  };
  std::map<std::uint32_t, SilentConnection> silent;  // that the program has not closed
  bool is_running = false;
  bool lingers = false;  // the setup has exited, and left processes
  std::string last_request;
  std::string last_command;  // likewise, but not a greeting or an event

  std::deque<ProgramInput> inbox;
  std::optional<std::int64_t> restart_after_ns;   // it is to be killed
  ConnectionEnd idle_end = ConnectionEnd::kNone;  // its idle connections are to end
  std::int64_t faults_end_ns = 0;                 // of those that have struck it
  bool is_paused = false;
  std::int64_t paused_since_ns = 0;
  std::int64_t paused_until_ns = 0;
  std::int64_t timers_held_until_ns = 0;  // by SIM.SLEEP
  bool is_idle = false;                   // it sleeps, or is about to restart
  std::uint32_t long_calls = 0;           // SIM.SLEEP, and held commands
};

// One connection of a program.
class ProgramLink {
 public:
  virtual ~ProgramLink() = default;
  virtual void Send(ProgramStep step, RecordedAs place) = 0;
  // These return false if the event was overtaken.
  virtual bool OnAnswer(ClientAnswer answer) = 0;
  virtual bool OnTimer(ProgramTimer timer, std::uint32_t token) = 0;
  // After every event: the node may have reset the connection.
  virtual void NoticeReset() = 0;
  virtual void EndIfIdle(ConnectionEnd end) = 0;
  // The program reads no more, but what it has sent still arrives. `why`: "connection closed" or "killed".
  virtual void Abandon(const char* why) = 0;

  virtual const Socket* socket() const = 0;
  // The program awaits a reply.
  virtual bool is_busy() const = 0;
  virtual bool is_over() const = 0;
};

}  // namespace quorate::sim
