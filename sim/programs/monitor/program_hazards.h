// sim/programs/monitor/program_hazards.h — common mistakes of Redis clients, found without knowing what the program is for.
//
// Model: each rule reads the log of one run. It judges only the clients, and only values whose writer is certain.
//   applied_twice   A write took effect, its client could not know, and sent the same write next, which changed the key
//                   again. Numbers that clients go on to use, such as IDs and fencing tokens, may have gaps and are exempt.
//                   So are clients that send equally many such commands however many fail: they skip, and do not retry.
//   foreign_delete  A client that has tried to take a lock deleted another client's token, which it had not seen.
//   lost_ttl        A key that had a TTL was written without one, and no EXPIRE or delete by that client made up for it.
//   lost_watch      A connection ended with a WATCH, and the transaction then ran on another one without it.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "sim/programs/monitor/program_log.h"
#include "sim/programs/scenario/hazard_kinds.h"
#include "sim/programs/scenario/program_script.h"

namespace quorate::sim {

enum class ClientsEnd : std::uint8_t { kExited, kCutShort };

struct Hazard {
  std::string_view kind;
  std::string example;              // one line
  std::vector<std::size_t> values;  // that show it
};

// The first of each kind. `steps` also have the commands that no node got.
std::vector<Hazard> FindHazards(const ProgramLog& log, const std::vector<ProgramStep>& steps,
                                ClientsEnd end);

}  // namespace quorate::sim
