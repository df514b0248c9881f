// sim/programs/client/sim_commands.h — SIM.TIME, SIM.SLEEP, SIM.EVENT, SIM.EVENTS and SIM.ASSERT, which the simulator answers itself.
//
// Model: they reach no node, cannot be lost, and use true simulated time. docs/simulate/applications.md describes them.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/programs/client/program_commands.h"

namespace quorate::sim {

class SimCommands {
 public:
  struct Result {
    std::string reply = {};
    std::int64_t sleep_ns = 0;
    std::optional<std::string> failed_assertion = {};
  };

  // nullopt: the command is for a node. `now_ms`: Unix time.
  std::optional<Result> Run(std::uint32_t program, const Arguments& command, std::int64_t now_ms);

 private:
  struct Recorded {
    std::int64_t at_ms = 0;
    std::uint32_t program = 0;
    std::string text;
  };

  std::vector<Recorded> events_;
};

}  // namespace quorate::sim
