// sim/programs/scenario/program_script.h — users' programs in a run (`quorate-sim test`): what they did, and what struck them.
//
// Model: with N clients, the programs 0 to N - 1 are the clients, N is the setup and N + 1 the check. If there are
//   services, N + 2 is their readiness probe, and they follow it. Each program has the
//   network endpoint of the simulated client with its number. A program has at most one Redis command in flight on each
//   of its connections. A client that is killed starts again under its number.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace quorate::sim {

inline constexpr std::uint32_t kMaxProgramClients = 64;
// The Unix time at which a run starts, unless it has a date of its own: a day in 2023.
inline constexpr std::int64_t kDefaultEpochMs = 1'700'000'000'000;
inline constexpr std::int64_t kRealDate = 0;  // --date now
inline constexpr std::int64_t kMaxClockSkewNs = 24 * 3'600'000'000'000;
inline constexpr std::uint32_t kMaxProgramServices = 16;
inline constexpr std::int64_t kProgramsVersion = 5;  // stored: docs/reference/formats.md

enum class ProgramRole : std::uint8_t { kClient, kSetup, kCheck, kProbe, kService };

inline std::uint32_t FirstService(std::uint32_t clients) { return clients + 3; }
inline std::uint32_t CountPrograms(std::uint32_t clients, std::uint32_t services) {
  return services == 0 ? clients + 2 : FirstService(clients) + services;
}
inline ProgramRole RoleOfProgram(std::uint32_t program, std::uint32_t clients) {
  if (program < clients) return ProgramRole::kClient;
  if (program >= FirstService(clients)) return ProgramRole::kService;
  return static_cast<ProgramRole>(program - clients + 1);
}
inline bool MeetsFaults(std::uint32_t program, std::uint32_t clients) {
  return program < clients || program >= FirstService(clients);
}

// From the command line. An empty command does nothing and succeeds.
struct ProgramCommands {
  bool has_programs() const { return !client.empty() || !service.empty(); }

  std::string setup = {};
  std::string client = {};  // empty: one client waits until time.horizon
  std::string service = {};
  std::string ready = {};                          // empty: the probe waits for the services' ports
  std::uint32_t services = 0;                      // 0: the default
  bool refuses = false;                            // --refuse, like `kills`
  bool silences = false;                           // --silence, likewise
  bool restarts = false;                           // --restart, likewise
  std::optional<std::int64_t> clock_skew_ns = {};  // --clock-skew, instead of programs.clock_skew
  std::string check = {};
  std::uint32_t clients = 0;  // 0: the default
  std::uint64_t timeout_s = 10;
  // --date: the Unix time at which the programs start, or kRealDate.
  std::optional<std::int64_t> date_ms = {};
  bool kills = false;  // --kill: clients are killed even if the scenario has no programs.kill
  bool is_concurrent = false;   // --concurrent: two runs of one seed may differ
  bool is_paced = false;        // --real-time: every program is ProgramClock::kPaced
  bool has_real_clock = false;  // --no-preload: no program gets the clock library
  std::string directory = {};   // in which each run gets one of its own
};

// It strikes one command of a client or a service: a Redis command that is no greeting, or the bytes that complete an etcd request.
// A signal strikes a service at a time instead, and a clock's offset strikes a program before its first start.
struct ProgramFault {
  enum class Kind : std::uint8_t {
    kPause,        // the command runs; the client is frozen for `for_ns` before it sees the reply
    kLostRequest,  // the connection is reset, and no node gets the command
    kLostReply,    // the command runs, and the connection is reset
    kPauseBefore,  // the client is frozen for `for_ns`, and only then the command leaves
    kHold,         // the command arrives `for_ns` late, even if the client has given up by then
    kLateRequest,  // the connection is reset at once, and the command still arrives `for_ns` later
    kKillBefore,   // no node gets the command; the client dies, and starts again after `for_ns`
    kKillAfter,    // likewise, but the command runs first
    kRefuse,       // as kLostRequest, and new connections are refused for `for_ns`
    kSilentRequest,  // no node gets the command; the connection stays open, and carries nothing more
    kSilentReply,    // likewise, but the command runs first
    kIdleClose,      // the reply arrives, and then all idle connections of the program end
    kSigterm,        // the service starts again `for_ns` after its exit
    kSigkill,        // likewise
    kClockOffset,    // the program's wall clock is `clock_error_ns` ahead of the true time
    kClockStep,      // it is set to that error while the command is in flight
  };
  // In the place of a command's name: the other moments at which connections are refused or fall silent.
  static constexpr const char* kStart = "start";
  static constexpr const char* kGreeting = "greeting";
  static constexpr const char* kEvent = "event";  // of an etcd stream
  static constexpr const char* kTime = "time";    // of a signal

  bool is_signal() const { return kind == Kind::kSigterm || kind == Kind::kSigkill; }
  bool is_of_clock() const { return kind == Kind::kClockOffset || kind == Kind::kClockStep; }

  std::uint32_t client = 0;
  // Counts from 0, through restarts, the client's commands with the name `command`; all of them if that is empty.
  std::uint64_t nth = 0;
  Kind kind = Kind::kPause;
  std::int64_t for_ns = 0;
  std::string command = {};  // in upper case
  // ---- since version 4
  bool resets = false;     // the connections that it ends get a TCP reset, and not an end of file
  std::int64_t at_ns = 0;  // of a signal
  // ---- since version 5
  // Negative: it is behind. It does not add to earlier errors, so a run stays within its bound if any of them is removed.
  std::int64_t clock_error_ns = 0;
  friend bool operator==(const ProgramFault&, const ProgramFault&) = default;
};

// What a program's clocks, sleeps and timeouts follow.
enum class ProgramClock : std::uint8_t {
  kSimulated,  // the clock library applies to all its processes
  kReal,  // it does not; simulated time stands still while the program sleeps, and its timeouts do not fire
  kPaced,  // simulated time follows real time
};

struct ProgramStep {
  enum class Kind : std::uint8_t {
    kCommand,  // of Redis, or SIM.*
    kClose,    // the program has closed a connection
    kExit,
    kKill,       // by a fault. The program's later steps are those of a new process
    kRunning,    // the program was still running when another one failed the run
    kEtcdBytes,  // what it wrote to an etcd connection, in `arguments[0]`; only for replays
    // A request in those bytes, decoded for people. `arguments`: the method, such as "KV.Put", and the request as text.
    // A message of a stream that answers no request, such as a watch event, has only the method and a `reply`.
    kEtcdCall,
    // Not an action. `output` explains the run's failure by a service's port or a blocked client, and `program` is the one to blame.
    kDiagnosis,
    kHang,  // it is blocked with no timer and no request in flight, and no other program can wake it
    kLimit,  // it has exceeded a limit of its host, which `output` describes
  };
  static constexpr std::int64_t kNoTimeout = -1;

  std::uint32_t program = 0;
  Kind kind = Kind::kExit;
  // From 0, in the order in which the program opened them, through restarts. A new number is a reconnect.
  std::uint32_t connection = 0;
  std::vector<std::string> arguments = {};
  // As shown to people; empty if the command opens a connection, or has not ended. It starts with "ok", "fail" or
  // "info". If a node ran the command and the program never saw the result, it is "info WHY (the reply is lost: RESULT)",
  // and WHY is "connection reset", "connection closed" (the program gave up first) or "killed".
  std::string reply = {};
  int exit_code = 0;
  // Of kExit, kKill and kRunning: the end of what that process printed. Version 1 has it only if the exit code is not 0.
  std::string output = {};

  // ---- since version 2
  std::int64_t at_ns = 0;  // when the simulator took the step
  std::int64_t ended_ns =
      0;  // when `reply` was known; the program sees it after the think time or a pause
  // How many replies and resets the program had been given. A replay takes the step after as many, and not before `at_ns`.
  std::uint64_t after = 0;
  std::uint32_t node = 0;   // of a command or call: where it was sent; 0: nowhere
  std::uint64_t group = 0;  // likewise: the ID of the namespace that its connection had selected
  // Of a command: how long the program was prepared to wait, by the first timer that it set with it.
  std::int64_t timeout_ns = kNoTimeout;
  std::optional<ProgramFault::Kind> fault = {};  // that struck this command or call
  bool overlaps = false;  // of a command: the program was also waiting on another connection
  // Of kClose: a command was in flight, so the program has given up on it, usually after a timeout.
  bool gives_up = false;
  ProgramClock clock = ProgramClock::kSimulated;  // at this step; kReal throughout version 1
  // Of kExit, kKill and kRunning: the process slept on the real clock while simulated time stood still.
  bool has_really_slept = false;
  std::uint32_t etcd_digest =
      0;  // of kExit: of the replies to its etcd calls, which a replay compares

  // ---- since version 3
  bool lingers = false;  // of the setup's kExit: it has left processes, whose steps follow
  friend bool operator==(const ProgramStep&, const ProgramStep&) = default;
};

struct ProgramScript {
  std::uint32_t clients = 0;  // 0: the run has no programs
  std::uint64_t seed = 0;     // QUORATE_SEED
  std::vector<ProgramFault> faults = {};
  std::vector<ProgramStep> steps = {};  // in the order in which the simulator took them
  std::int64_t epoch_ms = kDefaultEpochMs;
  std::uint32_t services = 0;
  // 3 also stands for the earlier ones. Their replays keep a client's idle connections open, and etcd's JSON in base64.
  std::int64_t version = kProgramsVersion;
  friend bool operator==(const ProgramScript&, const ProgramScript&) = default;
};

// It follows from what the programs did. Only a run in lockstep has to repeat from its seed; all replay from their file.
enum class ProgramMode : std::uint8_t {
  kLockstep,    // each program had one command in flight at a time
  kConcurrent,  // one had several, used etcd, or was a server
  kPaced,       // one was paced by real time
};

inline ProgramMode ModeOf(const ProgramScript& programs) {
  ProgramMode mode = programs.services > 0 ? ProgramMode::kConcurrent : ProgramMode::kLockstep;
  for (const ProgramStep& step : programs.steps) {
    if (step.clock == ProgramClock::kPaced) return ProgramMode::kPaced;
    if (step.overlaps || step.lingers || step.kind == ProgramStep::Kind::kEtcdBytes)
      mode = ProgramMode::kConcurrent;
  }
  return mode;
}

// "client 0", "the setup", "the check", "service 0"
inline std::string NameOfProgram(std::uint32_t program, std::uint32_t clients) {
  if (program < clients) return "client " + std::to_string(program);
  if (program >= FirstService(clients))
    return "service " + std::to_string(program - FirstService(clients));
  if (RoleOfProgram(program, clients) == ProgramRole::kProbe) return "the readiness probe";
  return program == clients ? "the setup" : "the check";
}

}  // namespace quorate::sim
