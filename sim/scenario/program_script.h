// sim/scenario/program_script.h — users' programs in a run (`quorate-sim test`): what they did, and what struck them.
//
// Model: with N clients, the programs 0 to N - 1 are the clients, N is the setup and N + 1 the check. Each has the
//   network endpoint of the simulated client with its number.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace quorate::sim {

inline constexpr std::uint32_t kMaxProgramClients = 64;

// From the command line. An empty command does nothing and succeeds.
struct ProgramCommands {
  std::string setup = {};
  std::string client = {};  // empty: there are no programs
  std::string check = {};
  std::uint32_t clients = 0;  // 0: the default
  std::uint64_t timeout_s = 10;
  std::string directory = {};  // in which each run gets one of its own
};

struct ProgramFault {
  enum class Kind : std::uint8_t { kPause, kLostRequest, kLostReply };
  std::uint32_t client = 0;
  std::uint64_t nth = 0;  // its command, from 0, not counting those that open a connection
  Kind kind = Kind::kPause;
  std::int64_t for_ns = 0;  // of a pause, which begins when the command ends
  friend bool operator==(const ProgramFault&, const ProgramFault&) = default;
};

struct ProgramStep {
  enum class Kind : std::uint8_t { kCommand, kClose, kExit };
  std::uint32_t program = 0;
  Kind kind = Kind::kExit;
  std::uint32_t connection = 0;  // from 0, in the order in which the program opened them
  std::vector<std::string> arguments = {};
  std::string reply =
      {};  // as shown to people; empty if the command opens a connection, or has not ended
  int exit_code = 0;
  std::string output = {};  // its end; only if the exit code is not 0
  friend bool operator==(const ProgramStep&, const ProgramStep&) = default;
};

struct ProgramScript {
  std::uint32_t clients = 0;  // 0: the run has no programs
  std::uint64_t seed = 0;     // QUORATE_SEED
  std::vector<ProgramFault> faults = {};
  std::vector<ProgramStep> steps = {};  // in the order in which the simulator took them
  friend bool operator==(const ProgramScript&, const ProgramScript&) = default;
};

// "client 0", "the setup", "the check"
inline std::string NameOfProgram(std::uint32_t program, std::uint32_t clients) {
  if (program < clients) return "client " + std::to_string(program);
  return program == clients ? "the setup" : "the check";
}

}  // namespace quorate::sim
