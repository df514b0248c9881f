// sim/programs/client/request_figures.h — counts a program's request in the clients' figures, in whichever namespace it ran.
#pragma once
#include <cstdint>

#include "sim/network/messages.h"
#include "sim/programs/client/program_commands.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

struct ProgramRequest {
  GroupId group;
  const Socket* socket = nullptr;  // nullptr: no node was running
  std::int64_t begun_ns = 0;
  bool is_write = false;
};

// The request has ended now.
void CountProgramRequest(Shared& shared, const ProgramRequest& request, const ReplyView& reply);
// Adds to a run's counters of operations what its clients' steps tell about their clocks and timeouts.
void CountProgramSteps(std::uint32_t clients, const std::vector<ProgramStep>& steps,
                       Counters& operations);

}  // namespace quorate::sim
