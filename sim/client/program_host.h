// sim/client/program_host.h — runs the programs of one simulation (sim/scenario/program_script.h).
//
// Model: lockstep. The simulator asks for one step of one program, and simulated time stands still until it has it. It
//   answers a command before it asks that program again, so a pipeline runs as a sequence of commands.
#pragma once
#include <cstdint>
#include <string_view>

#include "absl/status/statusor.h"
#include "sim/scenario/program_script.h"

namespace quorate::sim {

class ProgramHost {
 public:
  virtual ~ProgramHost() = default;
  // The first call starts the program. An error ends the run, and its message continues the program's name.
  // NotFound: it cannot start.
  virtual absl::StatusOr<ProgramStep> Next(std::uint32_t program) = 0;
  // These answer the program's last command.
  virtual void Reply(std::uint32_t program, std::string_view bytes) = 0;
  virtual void Reset(std::uint32_t program) = 0;
};

}  // namespace quorate::sim
