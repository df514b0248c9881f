// sim/programs/client/program_host.h — runs the programs of one simulation (sim/programs/scenario/program_script.h).
//
// Model: the simulator gives one program a turn, in which simulated time stands still. It delivers what has arrived for
//   the program, and takes its steps until the program waits. A Redis connection yields its next command only after
//   the reply to the last one, so a pipeline runs as a sequence of commands.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "sim/programs/scenario/program_script.h"

namespace quorate::sim {

enum class ConnectionEnd : std::uint8_t {
  kNone,
  kClose,  // FIN: the program reads an end of file, and its second send gets EPIPE
  kReset,  // RST: its next read or send gets ECONNRESET
};

// What arrives on one of a program's connections.
struct ProgramInput {
  // Instead of a number: all connections on which the program has sent nothing yet.
  static constexpr std::uint32_t kUnusedConnections = UINT32_MAX;

  std::uint32_t connection = 0;
  std::string bytes = {};
  ConnectionEnd end = ConnectionEnd::kNone;  // after the bytes
  bool silences = false;    // nothing more arrives, and what the program sends is discarded
  bool terminates = false;  // instead, on no connection: SIGTERM
};

// The program does nothing more before its next input, or before that time.
struct ProgramWait {
  std::optional<std::int64_t> until_ns = {};
  bool is_blocked =
      false;  // it has no timer and expects no input, so only another program can wake it
};

using ProgramAction = std::variant<ProgramStep, ProgramWait>;

class ProgramHost {
 public:
  virtual ~ProgramHost() = default;
  virtual void BeginTurn(std::uint32_t program, std::int64_t now_ns) = 0;
  virtual void Deliver(std::uint32_t program, const ProgramInput& input) = 0;
  // Starts the program if it does not run. An error ends the run, and its message continues the program's name.
  // NotFound: it cannot start.
  virtual absl::StatusOr<ProgramAction> Next(std::uint32_t program) = 0;
  // It must not run before its next turn.
  virtual void Freeze(std::uint32_t program) = 0;
  // Kills it. The result has its output, and what is known about its clock.
  virtual ProgramStep Kill(std::uint32_t program, std::int64_t now_ns) = 0;
  // Its ports refuse connections until then.
  virtual void Refuse(std::uint32_t program, std::int64_t until_ns) = 0;
  // From now on, through restarts, its wall clock is so far ahead of the true time.
  virtual void SetClockError(std::uint32_t program, std::int64_t error_ns) = 0;
  // The program has failed. Returns a step of the kind kDiagnosis if a service's port or a blocked client may explain that.
  virtual std::optional<ProgramStep> Diagnose(std::uint32_t program) = 0;
  // It is blocked, and no other program can act. Unless it wakes by itself, its next step is of the kind kHang.
  virtual void SuspectHang(std::uint32_t program) = 0;
  // After a turn or a kill: the programs that another one has woken, such as a server with a request. Each needs a turn.
  virtual std::vector<std::uint32_t> TakeWoken() = 0;
};

}  // namespace quorate::sim
